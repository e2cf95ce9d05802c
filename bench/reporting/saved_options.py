"""Save the options of a report in its folder, so that `judge` can write the same report again.

Options that name files are not saved, because a folder may come from someone else. A report loads the plugins that
this user has passed before in any case.
"""

from collections.abc import Mapping
from dataclasses import asdict, replace
from pathlib import Path

import msgspec
import numpy as np

from bench._system.console import join_words
from bench.errors import ConfigError
from bench.report_content.sections.report_options import SHARED_PROMPTS, ReportOptions
from bench.store.report_list import FILE_LIST, read_file_list

FILE_OPTIONS = ("bundle", "columns", "compact", "imports", "plugins")

ADDED_FILE_OPTIONS = (
    "all_videos",
    "baseline",
    "by",
    "export",
    "filmstrip",
    "filmstrip_at",
    "pairs",
    "questions",
    "review_prompts",
    "xlsx",
)
"""The options that add files to a report, or choose their videos."""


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


def encode_table_options(options: ReportOptions, folder: Path) -> dict[str, object]:
    """Like `encode_options`, after `--tables-only`. The folder keeps its other files, and so their options."""
    earlier = read_saved_options(folder)
    kept = {name: getattr(earlier, name) for name in ADDED_FILE_OPTIONS if not getattr(options, name)}
    if options.baseline or options.pairs:  # Either option replaces the earlier ablation.
        kept |= {"baseline": options.baseline, "pairs": options.pairs}
    if earlier.questions and not options.questions:  # The highlighted model selects the study's pairs.
        kept["highlight"] = earlier.highlight
    return encode_options(replace(options, tables_only=False, **kept))


def read_saved_options(folder: Path) -> ReportOptions:
    """Return the options of the report in a folder, or the defaults if it has no valid ones."""
    try:
        return _decode_options(read_file_list(folder))
    except msgspec.ValidationError:
        return ReportOptions()  # `require_saved_options` reports this.


def require_saved_options(folder: Path) -> None:
    """Raise ConfigError with the reason if `read_saved_options` does not give all options of a folder's report."""
    fields = read_file_list(folder)
    is_used = {
        "imported scores": fields.get("has_imports"),
        "--columns": fields.get("has_columns"),
        "--prompts": has_prompt_list(fields),
    }
    if unsaved := [option for option in is_used if is_used[option]]:
        raise ConfigError(f"it was written with {join_words(unsaved)}, and does not store the names of your files")
    try:
        _decode_options(fields)
    except msgspec.ValidationError as cause:
        raise ConfigError(f"{FILE_LIST} is corrupt ({cause})") from cause


def has_prompt_list(fields: Mapping[str, object]) -> bool:
    """Return whether the saved options of a report limit it to a list of prompts."""
    return bool(fields.get("has_prompt_list")) or fields.get("prompts", "") not in ("", SHARED_PROMPTS)


def _decode_options(fields: Mapping[str, object]) -> ReportOptions:
    kept = {name: value for name, value in fields.items() if name not in FILE_OPTIONS}
    if kept.get("prompts") != SHARED_PROMPTS:
        kept["prompts"] = ""
    if isinstance(prompt := kept.get("filmstrip"), str):  # A single prompt may be stored without a list.
        kept["filmstrip"] = [prompt] if prompt else []
    return msgspec.convert(kept, ReportOptions)
