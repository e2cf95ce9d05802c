"""Remove local directory names and host names from a bundle, because they can identify its author.

Example:
    >>> PathRedactor(["/home/ada/videos"]).redact_text("/home/ada/videos/fox.mp4 is cut off")
    'fox.mp4 is cut off'
"""

from __future__ import annotations

import html
import io
import os
import re
import sys
import zipfile
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from pathlib import Path, PurePath
from typing import Any

from bench._system.console import escape_text
from bench.analysis.records.sources import Sources
from bench.reporting.tables.tex_source import escape_latex
from bench.reporting.templates import escape_markdown
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo

TEXT_EXTENSIONS = (".csv", ".json", ".md", ".tex", ".txt")
"""Extensions of the text files that may contain paths. Figures contain none."""

FOLDER_PATTERN = re.compile(r"""(?<![\w./:-])/(?:[^\s/"'`<>|,;:()]+/)+""")
"""An absolute directory path inside a longer string."""

TRACEBACK_FOLDER_PATTERN = re.compile(r'(?<=File ")[^"\n]*[/\\]')
"""The directory of a file in a traceback, which may come from another machine."""


class PathRedactor:
    """Removes known directory prefixes from paths, and replaces host names with numbers.

    Args:
        folders: The absolute directories to remove. File system roots are ignored.
        computers: The host names to replace.
    """

    def __init__(self, folders: Iterable[str | PurePath], computers: Iterable[str] = ()) -> None:
        self._host_aliases = {name: f"computer {number}" for number, name in enumerate(sorted(set(computers)), 1)}
        prefixes = {f"{path}{os.sep}" for path in map(PurePath, folders) if path != path.parent}
        spellings = {
            escape(path)
            for path in prefixes
            for escape in (str, escape_text, html.escape, escape_markdown, escape_latex)
        }
        longest_first = "|".join(map(re.escape, sorted(spellings, key=len, reverse=True)))
        self._prefix_pattern = re.compile(rf"(?<![\w./-])(?:{longest_first})" if spellings else r"(?!)")

    def redact_text(self, text: str) -> str:
        """Redact a string, which may be a sentence or a whole page."""
        for name, number in self._host_aliases.items():
            # Hardware of an unknown type is labeled with its host name.
            for device in ("processor", "CPU", "GPU"):
                text = text.replace(f"{device} of {name}", f"{device} of {number}")
        return self._prefix_pattern.sub("", text)

    def redact_record(self, record: Record) -> Record:
        """Redact a record's video path, host name, error messages, tracebacks and settings."""
        return replace(
            record,
            source=PurePath(record.source).name,
            reason=self.redact_text(record.reason),
            traceback=self._redact_traceback(record.traceback),
            machine={name: self._host_aliases.get(text, text) for name, text in record.machine.items()},
            lost=tuple(map(self.redact_text, record.lost)),
            extra={name: self.redact_text(text) for name, text in record.extra.items()},
            scores={name: self._redact_score(score) for name, score in record.scores.items()},
        )

    def redact_run_info(self, info: RunInfo) -> RunInfo:
        """Redact the plugin paths, settings and provenance of a run, and drop its cluster address."""
        run = {name: value for name, value in info.settings.get("run", {}).items() if name != "address"}
        return replace(
            info,
            plugins=tuple(PurePath(plugin).name for plugin in info.plugins),
            settings=self._redact_json({**info.settings, **({"run": run} if run else {})}),
            provenance=self._redact_json(info.provenance),
        )

    def redact_file(self, name: str, content: bytes) -> bytes:
        """Redact the content of a report file according to its extension."""
        if name.endswith(TEXT_EXTENSIONS):
            return self.redact_text(content.decode()).encode()
        redactors = {".parquet": self._redact_parquet, ".xlsx": self._redact_workbook}
        return redactors.get(PurePath(name).suffix, lambda figure: figure)(content)

    def _redact_parquet(self, content: bytes) -> bytes:
        """Redact all string columns of a Parquet file."""
        import pyarrow as pa
        import pyarrow.parquet as pq

        table = pq.read_table(pa.BufferReader(content))
        for number, field in enumerate(table.schema):
            if field.type == pa.string():
                column = table.column(number).combine_chunks().dictionary_encode()
                redacted = pa.array([self.redact_text(text) for text in column.dictionary.to_pylist()], pa.string())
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
        if isinstance(value, str):
            return self.redact_text(value)
        if isinstance(value, Mapping):
            return {name: self._redact_json(item) for name, item in value.items()}
        return [self._redact_json(item) for item in value] if isinstance(value, list | tuple) else value


def create_redactor(sources: Sources) -> PathRedactor:
    """Return a redactor for the results, video and plugin folders, and for any folder that the records mention."""
    runs = {store.path.absolute() for store, _ in sources.places.values()}
    files = {PurePath(record.source) for record in sources.records if record.source}
    files |= set(map(PurePath, sources.info.plugins))
    free_text = [
        (r.reason, r.lost, r.extra, [(s.reason, s.settings) for s in r.scores.values()]) for r in sources.records
    ]
    mentioned = set(_find_folders([sources.info.settings, sources.info.provenance, *free_text]))
    installed = {Path(__file__).resolve().parents[3], Path(sys.prefix)}
    home = os.path.expanduser("~")  # noqa: PTH111 - Path.home() raises if the user has no home directory
    return PathRedactor(
        {*runs, *(file.parent for file in files), *mentioned, *installed, Path(home), Path.cwd()},
        [node for record in sources.records if (node := record.machine.get("node"))],
    )


def _find_folders(value: Any) -> Iterator[PurePath]:
    """Yield the directories that the strings in a JSON value mention."""
    if isinstance(value, str):
        if value.startswith("/"):
            yield PurePath(value).parent
        yield from map(PurePath, FOLDER_PATTERN.findall(value))
    elif isinstance(value, Mapping):
        yield from _find_folders([*value.values()])
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _find_folders(item)
