"""Read a file of pairwise judgements: the page's export, another tool's table, or a stored copy of either."""

import hashlib
import json
import os
import re
from itertools import product
from pathlib import Path
from typing import Any

from bench._system.console import escape_text
from bench.errors import ConfigError
from bench.human_eval.answer_file_versions import FILE_NAME
from bench.human_eval.answer_files import BUNDLE, COLUMNS, HAS_ALIASES, SEPARATES_ROUNDS
from bench.human_eval.platform_columns import describes_submission
from bench.human_eval.video_names import CONTENT_FIELDS
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.reader import UnknownColumnsError, read_table
from bench.store.json_files import check_format

JUDGEMENT_FORMAT = "longvideo-bench judgements 1"
"""The value of an export's `format` field. A plain table has no such field."""

_STATUS_LIST = TableSchema("judgements", ("submission_id", "participant_id", "status"), ("status",))
"""The list of submissions that Prolific exports. The answers are in the file of the study's own site."""

_PAGE_FILE_START = re.compile(rb'\s*\{\s*"format"\s*:\s*"longvideo-bench')

_CONTENT_HASH = re.compile(r"[0-9a-f]{64}(@.+)?")
"""A video's content hash, as the page exports it."""


def read_import(path: Path, *, quiet: bool = False) -> dict[str, Any]:
    """Read a file that the user has passed to `judge`. See `read_table` for `quiet`.

    Raises:
        ConfigError: The file has neither answers nor statuses, or is damaged.
    """
    try:
        content = read_export(path, quiet=quiet)
    except UnknownColumnsError as error:
        if not (statuses := _read_statuses(path)):
            raise ConfigError(f"{error}. Or pass an answer file from the page's blind review or comparison") from error
        content = {"format": JUDGEMENT_FORMAT, "answers": statuses}
    except ConfigError:
        _refuse_damaged_export(path)
        raise
    return {**content, FILE_NAME: path.name, SEPARATES_ROUNDS: True}


def read_export(path: Path, *, quiet: bool = False) -> dict[str, Any]:
    """Read answers in any table format. See `read_table` for `quiet`."""
    table = read_table(path, COLUMNS, quiet)
    check_format(path, table.beside, JUDGEMENT_FORMAT)
    if table.beside.get("format", JUDGEMENT_FORMAT) != JUDGEMENT_FORMAT:
        raise ConfigError(
            f"{path}: not judgements of version {JUDGEMENT_FORMAT!r}; save the answer file from the page again"
        )
    answers = [{**row.columns, **row.known} for row in table.rows]
    if "format" not in table.beside:  # Another tool's `a_video` may be a file name, which must not override `a`.
        for answer, name in product(answers, CONTENT_FIELDS.values()):
            if name in answer and not _CONTENT_HASH.fullmatch(str(answer[name])):
                del answer[name]
    content = {"format": JUDGEMENT_FORMAT, **table.beside, "answers": answers}
    if HAS_ALIASES in content:  # If a bundle does not identify itself, its folder does.
        content.setdefault(BUNDLE, hashlib.sha256(os.fsencode(path.resolve().parent)).hexdigest()[:16])
    return content


def _read_statuses(path: Path) -> list[dict[str, Any]]:
    """Read Prolific's list of submissions as rows without an answer, and without the participants' demographics."""
    try:
        rows = read_table(path, _STATUS_LIST, quiet=True).rows
    except UnknownColumnsError:
        return []
    if not all("participant_id" in row.known and {"a", "b"}.isdisjoint(row.columns) for row in rows):
        return []
    if 2 * len({row.known["participant_id"] for row in rows}) <= len(rows):  # Answers under other column names.
        return []
    return [
        {name: cell for name, cell in row.columns.items() if describes_submission(name)} | {"answer": ""}
        for row in rows
    ]


def _refuse_damaged_export(path: Path) -> None:
    """Raise ConfigError if a file starts like the page's export, but is not valid JSON."""
    if not path.is_file() or not _PAGE_FILE_START.match(content := path.read_bytes()):
        return
    try:
        json.loads(content)
    except ValueError as cause:
        raise ConfigError(
            f"{escape_text(str(path))} is cut off or damaged ({cause}). Ask the person to export it again from the "
            "page. Their browser keeps the answers"
        ) from cause
