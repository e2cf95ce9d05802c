"""Save the options of a report in its folder, so that `judge` can write the same report again.

Options that name files are not repeated, because a folder may come from someone else. A report loads the plugins that
this user has passed before in any case.
"""

from dataclasses import asdict
from pathlib import Path

import msgspec
import numpy as np

from bench._system.console import log_message
from bench.report_content.sections.report_options import SHARED_PROMPTS, ReportOptions
from bench.store.report_list import FILE_LIST, read_file_list

FILE_OPTIONS = ("bundle", "columns", "compact", "imports", "plugins")


def encode_options(options: ReportOptions) -> dict[str, object]:
    """Return the fields that `read_saved_options` reads from a report's `FILE_LIST`."""
    fields = {}
    for name, value in asdict(options).items():
        if name not in FILE_OPTIONS and value is not None:
            fields[name] = value.item() if isinstance(value, np.generic) else value  # JSON has no NumPy scalars.
    if options.columns is not None:
        fields["has_columns"] = True
    if options.prompts != SHARED_PROMPTS:
        fields["has_prompt_list"] = bool(fields.pop("prompts"))
    return {**fields, "has_imports": bool(options.imports)}


def read_saved_options(folder: Path) -> ReportOptions:
    """Return the options of the report in a folder, or the defaults if it has none."""
    fields = read_file_list(folder)
    if fields.get("has_imports"):
        log_message("warning: the report is written without its imported scores. Repeat `report --import` to add them.")
    if fields.get("has_columns"):
        log_message("warning: the report is written without your own columns. Repeat `report --columns` to add them.")
    if fields.get("has_prompt_list") or fields.get("prompts", SHARED_PROMPTS) != SHARED_PROMPTS:
        log_message("warning: the report is written with all prompts. Repeat `report --prompts` to select them.")
        fields = {**fields, "prompts": ""}
    try:
        return msgspec.convert({name: fields[name] for name in fields if name not in FILE_OPTIONS}, ReportOptions)
    except msgspec.ValidationError as cause:
        log_message(f"warning: {folder / FILE_LIST} is corrupt ({cause}), so the report gets the default options.")
        return ReportOptions()
