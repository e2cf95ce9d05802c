"""Remove local directory names and host names from a bundle, because they can identify its author.

Example:
    >>> PathRedactor(["/home/ada/videos"]).redact_text("/home/ada/videos/fox.mp4 is cut off")
    'fox.mp4 is cut off'
"""

import html
import io
import json
import os
import re
import sys
import zipfile
from collections.abc import Iterable, Iterator
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

import pyarrow as pa
import pyarrow.parquet as pq

from bench._system.console import escape_text
from bench._system.grouping import list_strings
from bench._system.portability import parse_stored_path
from bench.analysis.records.sources import Sources
from bench.reporting.renderers.markdown import escape_markdown
from bench.reporting.renderers.tex_source import escape_latex
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo
from generators.supervision.redaction import map_texts

TEXT_EXTENSIONS = (".csv", ".json", ".md", ".tex", ".txt")
"""Extensions of the text files that may contain paths. Figures contain none."""

FOLDER_PATTERN = re.compile(r"""(?<![\w./:-])/(?:[^\s/"'`<>|,;:()]+/)+""")
"""An absolute directory path inside a longer string."""

WINDOWS_FOLDER_PATTERN = re.compile(r"""(?<![\w\\])(?:[A-Za-z]:[\\/]|\\\\)(?:[^\s\\/"'`<>|,;:()]+[\\/]+)+""")
"""The same for a path that starts with a drive letter or a network share."""

TRACEBACK_FOLDER_PATTERN = re.compile(r'(?<=File ")[^"\n]*[/\\]')
"""The directory of a file in a traceback, which may come from another machine."""


class PathRedactor:
    """Removes known directory prefixes from paths, and replaces host names with numbers.

    Args:
        folders: The absolute directories to remove. File system roots are ignored.
        computers: The host names to replace.
    """

    def __init__(self, folders: Iterable[str | PurePath], computers: Iterable[str] = ()) -> None:
        host_names = sorted(set(computers))
        self._host_aliases = {name: f"computer {number}" for number, name in enumerate(host_names, 1)}
        self._prefix_pattern = _compile_prefix_pattern(folders)

    def redact_text(self, text: str) -> str:
        """Redact a string, which may be a sentence or a whole page."""
        for name, number in self._host_aliases.items():
            # Hardware of an unknown type is labeled with its host name.
            for device in ("processor", "CPU", "GPU"):
                text = text.replace(f"{device} of {name}", f"{device} of {number}")
        return self._prefix_pattern.sub("", text)

    def redact_record(self, record: Record) -> Record:
        """Redact a record's video path, host name, error messages, tracebacks, settings and program calls."""
        return replace(
            record,
            source=PurePath(record.source).name,
            reason=self.redact_text(record.reason),
            traceback=self._redact_traceback(record.traceback),
            machine={name: self._host_aliases.get(text, text) for name, text in record.machine.items()},
            lost=tuple(map(self.redact_text, record.lost)),
            extra={name: self.redact_text(text) for name, text in record.extra.items()},
            scores={name: self._redact_score(score) for name, score in record.scores.items()},
            calls=tuple(replace(call, **self._redact_json(vars(call))) for call in record.calls),
            unkeyed_settings={},
            failure=None,  # These two only tell `run` and `score` what to try again.
            failed_rescoring={},
        )

    def redact_run_info(self, info: RunInfo) -> RunInfo:
        """Redact the plugin paths, settings and provenance of a run, and drop its cluster address."""
        settings = dict(info.settings)
        if "run" in settings:
            settings["run"] = {name: value for name, value in settings["run"].items() if name != "address"}
        return replace(
            info,
            plugins=tuple(PurePath(plugin).name for plugin in info.plugins),
            settings=self._redact_json(settings),
            provenance=self._redact_json(info.provenance),
        )

    def redact_file(self, name: str, content: bytes) -> bytes:
        """Redact the content of a report file according to its extension."""
        if name.endswith(TEXT_EXTENSIONS):
            return self.redact_text(content.decode()).encode()
        if name.endswith(".parquet"):
            return self._redact_parquet(content)
        if name.endswith(".xlsx"):
            return self._redact_workbook(content)
        return content

    def _redact_parquet(self, content: bytes) -> bytes:
        """Redact all string columns of a Parquet file."""
        table = pq.read_table(pa.BufferReader(content))
        for number, field in enumerate(table.schema):
            if field.type == pa.string():
                # Most strings repeat in many rows, so each distinct string is redacted once.
                column = table.column(number).combine_chunks().dictionary_encode()
                distinct = column.dictionary.to_pylist()
                redacted = pa.array([self.redact_text(text) for text in distinct], pa.string())
                table = table.set_column(number, field, redacted.take(column.indices))
        out = pa.BufferOutputStream()
        pq.write_table(table, out)
        return bytes(out.getvalue())

    def _redact_workbook(self, content: bytes) -> bytes:
        """Redact an Excel workbook, which is a ZIP archive of XML files."""
        out = io.BytesIO()
        with zipfile.ZipFile(io.BytesIO(content)) as old, zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as new:
            for entry in old.infolist():
                new.writestr(entry, self.redact_text(old.read(entry).decode()))
        return out.getvalue()

    def _redact_score(self, score: StoredScore) -> StoredScore:
        reason = self.redact_text(score.reason)
        traceback = self._redact_traceback(score.traceback)
        return replace(score, reason=reason, traceback=traceback, settings=self._redact_json(score.settings))

    def _redact_traceback(self, text: str) -> str:
        return self.redact_text(TRACEBACK_FOLDER_PATTERN.sub("", text))

    def _redact_json(self, value: Any) -> Any:
        """Redact every string in a JSON value."""
        return map_texts(value, lambda _name, text: self.redact_text(text))


def _compile_prefix_pattern(folders: Iterable[str | PurePath]) -> re.Pattern[str]:
    """Return a pattern that matches a folder at the start of a path, as any file format of a report spells it."""
    spellings = set()
    for prefix in _list_prefixes(folders):
        spellings.add(prefix)
        for escape in (escape_text, html.escape, escape_markdown, escape_latex, _double_backslashes, _escape_json):
            spellings.update((escape(prefix), escape(escape_text(prefix))))
    if not spellings:
        return re.compile(r"(?!)")  # matches nothing
    longest_first = sorted(spellings, key=len, reverse=True)
    alternatives = "|".join(map(re.escape, longest_first))
    return re.compile(rf"(?<![\w./-])(?:{alternatives})")


def _list_prefixes(folders: Iterable[str | PurePath]) -> Iterator[str]:
    """Yield each folder with a final separator. A folder of Windows or on a network share has two spellings."""
    for folder in folders:
        path = parse_stored_path(str(folder))
        if path == path.parent:  # a file system root
            continue
        prefix = f"{path.as_posix()}/"
        yield prefix
        if path.drive or prefix.startswith("//"):
            yield prefix.replace("/", "\\")


def _double_backslashes(text: str) -> str:
    """Spell a path as Python's error messages do."""
    return text.replace("\\", "\\\\")


def _escape_json(text: str) -> str:
    return json.dumps(text)[1:-1]


def create_redactor(sources: Sources) -> PathRedactor:
    """Return a redactor for the results, video and plugin folders, and for any folder that the records mention."""
    home = os.path.expanduser("~")  # noqa: PTH111 - Path.home() raises if the user has no home directory
    installation = Path(__file__).resolve().parents[3]
    folders: set[PurePath] = {Path(home), Path.cwd(), installation, Path(sys.prefix)}
    folders.update(store.path.absolute() for store, _ in sources.places.values())
    folders.update(parse_stored_path(plugin).parent for plugin in sources.info.plugins)
    folders.update(_find_folders([sources.info.settings, sources.info.provenance]))
    host_names = set()
    for record in sources.records:
        if record.source:
            folders.add(parse_stored_path(record.source).parent)
        folders.update(_find_folders([record.reason, record.lost, record.extra]))
        folders.update(_find_folders([call.argv[0] for call in record.calls if call.argv]))
        for score in record.scores.values():
            folders.update(_find_folders([score.reason, score.settings]))
        if record.machine.get("node"):
            host_names.add(record.machine["node"])
    return PathRedactor(folders, host_names)


def _find_folders(value: Any) -> Iterator[PurePath]:
    """Yield the directories that the strings in a JSON value mention."""
    for text in list_strings(value):
        if (path := parse_stored_path(text)).is_absolute():
            yield path.parent
        for pattern in (FOLDER_PATTERN, WINDOWS_FOLDER_PATTERN):
            yield from map(parse_stored_path, pattern.findall(text))
