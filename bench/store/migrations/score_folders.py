"""Open folders written by `score` in release 0.1.0 (d6e5b39), which have one JSON file per video and no run.json.

The results are converted to the current format in a temporary folder. The first write copies the converted files into
the original folder, next to the old ones.
"""

import re
import weakref
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from bench._system.console import to_one_line
from bench.config.prompt import Prompt
from bench.store.backends import Folder, create_local_folder
from bench.store.external_videos import size_on_disk
from bench.store.file_operations import list_visible, make_folders, read_bytes, write_bytes
from bench.store.json_files import read_json
from bench.store.migrations.releases import FIRST_RELEASE
from bench.store.records import Record, StoredScore, write_record
from bench.store.run_info import OWN_PROMPTS, SCHEMA, RunInfo, external_method_info, write_info
from generators.paths import exists, list_files_below
from metrics.api import MetricInfo
from metrics.decoding import VideoReader
from metrics.errors import VideoError
from metrics.registry import metric_entry_points

RESULT_FILE_NAME = re.compile(r"[0-9a-f]{16}\.json")
"""The name of a result file: a hash of the video and of the scoring settings."""

METRIC_VERSION = "1"
"""The version of every metric in that release."""


def holds_earlier_scores(folder: Path) -> bool:
    """Return whether a folder has result files of that release and no run.json."""
    return not exists(folder / "run.json") and any(
        RESULT_FILE_NAME.fullmatch(path.name) for path in list_visible(folder, "*.json")
    )


class EarlierScores(Folder):
    """A view of such a folder in the current format. It lives in a temporary folder until the first write."""

    def __init__(self, folder: Path) -> None:
        path, remove = create_local_folder()
        weakref.finalize(self, remove.close)
        super().__init__(path)
        self._folder = folder
        records = list(_convert_results(folder))
        for record in records:
            write_record(path / "cells" / record.method / f"{record.key}.json", record)
        write_info(path / "run.json", _build_run_info(folder, records))

    @property
    def location(self) -> str:
        """The absolute path of the original folder."""
        return str(self._folder.absolute())

    def address(self, name: str = "") -> str:
        """Return the path of a file in the original folder, spelled as the user gave it."""
        return str(self._folder / name)

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Copy the converted files into the original folder, and use that folder from now on."""
        if self.path == self._folder:
            return
        # `shutil.copytree` fails on file systems without modes. run.json completes the conversion, and sorts last.
        for file in list_files_below(self.path):
            target = self._folder / file.relative_to(self.path)
            make_folders(target.parent)
            write_bytes(target, read_bytes(file))
        self.path = self._folder


def _convert_results(folder: Path) -> Iterator[Record]:
    """Yield a record for each result file. Videos with the same model, prompt and seed get distinct seeds."""
    results = {
        path: read_json(path) for path in list_visible(folder, "*.json") if RESULT_FILE_NAME.fullmatch(path.name)
    }
    scored = {path: result for path, result in results.items() if result.get("job") and result.get("status") == "ok"}
    taken = set[tuple[str, str, int]]()
    names: dict[str, str] = {}
    for path, result in sorted(scored.items(), key=lambda item: str(item[1]["job"]["path"])):
        job = result["job"]
        title = to_one_line(job["method"]) or to_one_line(Path(job["path"]).parent.name) or "videos"
        name = names.setdefault(title, _unique_name(title, names.values()))
        seed = int(job["seed"]) if job["seed"].isdecimal() else 0
        while (name, job["prompt"], seed) in taken:
            seed += 1
        taken.add((name, job["prompt"], seed))
        prompt = Prompt(path.stem[:8], job["prompt"])
        record = Record(path.stem, name, title, prompt, seed, "ok", num_frames=result["num_frames"])
        yield replace(
            record,
            scores={metric: _convert_score(score) for metric, score in result["scores"].items()},
            cost={"metric_seconds": sum(result["seconds"].values())},
            release=FIRST_RELEASE,
            **_probe_video(_locate_video(job["path"], folder)),
        )


def _unique_name(title: str, taken: Collection[str]) -> str:
    base_name = re.sub(r"[^a-z0-9]+", "_", title.lower()).strip("_")[:60] or "videos"
    return next(
        name for name in (base_name, *(f"{base_name}_{number}" for number in range(2, 999))) if name not in taken
    )


def _convert_score(score: Mapping[str, Any]) -> StoredScore:
    return StoredScore(score["value"], score["parts"], score["series"], METRIC_VERSION, score["reason"])


def _locate_video(path: str, folder: Path) -> Path:
    """Find a video whose path is relative to an unknown working directory: the current one or a parent of `folder`."""
    parents = folder.absolute().parents
    return next(
        (directory / path for directory in (Path.cwd(), *parents) if exists(directory / path)), Path.cwd() / path
    )


def _probe_video(path: Path) -> dict[str, Any]:
    """Return the record fields that describe a video file. If it cannot be read, return only its path."""
    try:
        properties, size = VideoReader(path).probe(), size_on_disk(path)
    except OSError, VideoError:
        return {"source": str(path)}
    return {
        "source": str(path),
        "height": properties.height,
        "width": properties.width,
        "fps": properties.fps,
        "video_bytes": size,
        "lossy": properties.lossy,
    }


def _build_run_info(folder: Path, records: Sequence[Record]) -> RunInfo:
    """Return the content of run.json for the converted records."""
    titles = {record.method: record.title for record in records}
    prompts = {record.prompt.text: record.prompt for record in records if record.prompt.text}
    metrics = dict.fromkeys(metric for record in records for metric in record.scores)
    return RunInfo(
        schema=SCHEMA,
        name=folder.absolute().name,
        created=datetime.fromtimestamp(folder.stat().st_mtime, UTC).isoformat(timespec="seconds"),
        prompt_set=OWN_PROMPTS,
        methods=tuple(titles),
        metrics=tuple(_metric_info(metric) for metric in metrics),
        prompts=tuple(prompts.values()),
        seeds=tuple(sorted({record.seed for record in records})),
        profile="",
        settings={},
        provenance={},
        cells=tuple(record.cell_name for record in records),
        method_infos={name: external_method_info(name, title) for name, title in titles.items()},
        release=FIRST_RELEASE,
    )


def _metric_info(name: str) -> MetricInfo:
    """Return the description of a metric, or a placeholder with its name if it is not installed."""
    entry_points = metric_entry_points()
    if name not in entry_points:
        return MetricInfo(name, name, "", "neither", METRIC_VERSION)
    info: MetricInfo = entry_points[name].load().info
    return info
