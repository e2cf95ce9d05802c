"""Takes the folders of this machine out of what a bundle carries: names are enough, and say nothing of their owner.

Example:
    >>> Shortener(["/home/ada/videos"]).text("/home/ada/videos/fox.mp4 is cut off")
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
from bench.analysis.sources import Sources
from bench.reporting.tables.latex import escape_latex
from bench.reporting.templates import escape_markdown
from bench.store.records import Record, StoredScore
from bench.store.run_info import RunInfo

TEXT_EXTENSIONS = (".csv", ".json", ".md", ".tex", ".txt")
"""Ends of the names of files that may name paths; figures do not."""

FOLDER_PATTERN = re.compile(r"""(?<![\w./:-])/(?:[^\s/"'`<>|,;:()]+/)+""")
"""Folder in the middle of a text."""

TRACEBACK_FOLDER_PATTERN = re.compile(r'(?<=File ")[^"\n]*[/\\]')
"""Folder of a file in a traceback, which may be of another machine."""


class PathRedactor:
    """Shortens paths below some folders to what stands behind the folder.

    Args:
        folders: absolute paths; the root of a disk is none.
        computers: their names, which become numbers.
    """

    def __init__(self, folders: Iterable[str | PurePath], computers: Iterable[str] = ()) -> None:
        self._computers = {name: f"computer {number}" for number, name in enumerate(sorted(set(computers)), 1)}
        whole = {f"{path}{os.sep}" for path in map(PurePath, folders) if path != path.parent}
        written = {
            write(path) for path in whole for write in (str, escape_text, html.escape, escape_markdown, escape_latex)
        }
        longest_first = "|".join(map(re.escape, sorted(written, key=len, reverse=True)))
        self._below = re.compile(rf"(?<![\w./-])(?:{longest_first})" if written else r"(?!)")

    def text(self, text: str) -> str:
        """Returns a text, such as a sentence or a whole page, with short paths."""
        for name, number in self._computers.items():  # where a record names no processor or GPU
            text = text.replace(f"processor of {name}", f"processor of {number}")
            text = text.replace(f"GPU of {name}", f"GPU of {number}")
        return self._below.sub("", text)

    def record(self, record: Record) -> Record:
        """Returns a record that names its video, and gives reasons, settings and tracebacks with short paths."""
        return replace(
            record,
            source=PurePath(record.source).name,
            reason=self.text(record.reason),
            traceback=self._traceback(record.traceback),
            machine={name: self._computers.get(text, text) for name, text in record.machine.items()},
            lost=tuple(map(self.text, record.lost)),
            extra={name: self.text(text) for name, text in record.extra.items()},
            scores={name: self._score(score) for name, score in record.scores.items()},
        )

    def info(self, info: RunInfo) -> RunInfo:
        """Returns a run.json that names its plugins and gives its settings with short paths."""
        run = {name: value for name, value in info.settings.get("run", {}).items() if name != "address"}
        return replace(
            info,
            plugins=tuple(PurePath(plugin).name for plugin in info.plugins),
            settings=self._values({**info.settings, **({"run": run} if run else {})}),
            provenance=self._values(info.provenance),
        )

    def file(self, name: str, content: bytes) -> bytes:
        """Returns the content of a report's file with short paths."""
        if name.endswith(TEXT_EXTENSIONS):
            return self.text(content.decode()).encode()
        kinds = {".parquet": self.parquet, ".xlsx": self.workbook}
        return kinds.get(PurePath(name).suffix, lambda figure: figure)(content)

    def parquet(self, content: bytes) -> bytes:
        """Returns a Parquet file whose texts have short paths."""
        import pyarrow as pa
        import pyarrow.parquet as pq

        table = pq.read_table(pa.BufferReader(content))
        for number, field in enumerate(table.schema):
            if field.type == pa.string():
                column = table.column(number).combine_chunks().dictionary_encode()
                short = pa.array([self.text(text) for text in column.dictionary.to_pylist()], pa.string())
                table = table.set_column(number, field, short.take(column.indices))
        out = pa.BufferOutputStream()
        pq.write_table(table, out)
        return bytes(out.getvalue())

    def workbook(self, content: bytes) -> bytes:
        """Returns a workbook, which is a ZIP file of XML, whose texts have short paths."""
        out = io.BytesIO()
        with zipfile.ZipFile(io.BytesIO(content)) as old, zipfile.ZipFile(out, "w", zipfile.ZIP_DEFLATED) as new:
            for entry in old.infolist():
                new.writestr(entry, self.text(old.read(entry).decode()))
        return out.getvalue()

    def _score(self, score: StoredScore) -> StoredScore:
        reason, traceback = self.text(score.reason), self._traceback(score.traceback)
        return replace(score, reason=reason, traceback=traceback, settings=self._values(score.settings))

    def _traceback(self, text: str) -> str:
        return self.text(TRACEBACK_FOLDER_PATTERN.sub("", text))

    def _values(self, value: Any) -> Any:
        """Returns a value of JSON with short paths in all its texts."""
        if isinstance(value, str):
            return self.text(value)
        if isinstance(value, Mapping):
            return {name: self._values(item) for name, item in value.items()}
        return [self._values(item) for item in value] if isinstance(value, list | tuple) else value


def create_redactor(sources: Sources) -> PathRedactor:
    """Returns what shortens the paths of a run: of its folders, videos and plugins, and of all that its texts name."""
    runs = {store.path.absolute() for store, _ in sources.places.values()}
    files = {PurePath(record.source) for record in sources.records if record.source}
    files |= set(map(PurePath, sources.info.plugins))
    said = [(r.reason, r.lost, r.extra, [(s.reason, s.settings) for s in r.scores.values()]) for r in sources.records]
    named = set(_find_folders([sources.info.settings, sources.info.provenance, *said]))
    installed = {Path(__file__).resolve().parents[3], Path(sys.prefix)}
    home = os.path.expanduser("~")  # noqa: PTH111 - Path.home raises for a user without one; "~" is left then
    return PathRedactor(
        {*runs, *(file.parent for file in files), *named, *installed, Path(home), Path.cwd()},
        [node for record in sources.records if (node := record.machine.get("node"))],
    )


def _find_folders(value: Any) -> Iterator[PurePath]:
    """Yields the folders that the texts in a value of JSON name."""
    if isinstance(value, str):
        if value.startswith("/"):
            yield PurePath(value).parent
        yield from map(PurePath, FOLDER_PATTERN.findall(value))
    elif isinstance(value, Mapping):
        yield from _find_folders([*value.values()])
    elif isinstance(value, list | tuple):
        for item in value:
            yield from _find_folders(item)
