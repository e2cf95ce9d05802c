"""Opens folders that `score` of release 0.1.0 (d6e5b39) wrote: one file for each video beside each other, no run.json.

Their content is read as that of a run. The folder gets today's files, beside its own, when a command writes into it.
"""

from __future__ import annotations

import re
import shutil
import weakref
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from bench._system.console import to_one_line
from bench.config.prompt import Prompt
from bench.errors import StoreError
from bench.store.external_videos import size_on_disk
from bench.store.files import list_visible, read_json
from bench.store.folder import Folder, create_local_folder
from bench.store.records import UNNAMED_RELEASES, Record, StoredScore, write_record
from bench.store.run_info import SCHEMA, RunInfo, external_method_info, write_info
from metrics.api import MetricInfo
from metrics.decoding import VideoReader
from metrics.errors import VideoError
from metrics.registry import metric_entry_points

RESULT_FILE_NAME = re.compile(r"[0-9a-f]{16}\.json")
"""Names of the files with results: a hash of the video and of how it was scored."""

METRIC_VERSION = "1"
"""Version that every metric of that release had."""


def holds_earlier_scores(folder: Path) -> bool:
    """Returns whether a folder holds results of that release, and no run."""
    return not (folder / "run.json").exists() and any(
        RESULT_FILE_NAME.fullmatch(path.name) for path in list_visible(folder, "*.json")
    )


class EarlierScores(Folder):
    """The results in such a folder as the files of a run, in a folder of this process until one of them is kept."""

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
        """Absolute path of the folder."""
        return str(self._folder.absolute())

    def address(self, name: str = "") -> str:
        """Returns the path of a file in the folder, or of the folder, as the user gave it."""
        return str(self._folder / name)

    def upload(self, name: str, *, keep: bool = True) -> None:
        """Copies today's files into the folder, where they stay, and goes on there."""
        if self.path == self._folder:
            return
        try:
            shutil.copytree(self.path, self._folder, dirs_exist_ok=True)
        except (OSError, shutil.Error) as cause:
            raise StoreError(
                f"{self._folder}: cannot write results there ({cause}); choose a folder with --out"
            ) from cause
        self.path = self._folder


def _convert_results(folder: Path) -> Iterator[Record]:
    """Yields a record for every result in the folder; two of one row, prompt and seed get different seeds."""
    found = {path: read_json(path) for path in list_visible(folder, "*.json") if RESULT_FILE_NAME.fullmatch(path.name)}
    scored = {path: result for path, result in found.items() if result.get("job") and result.get("status") == "ok"}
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
            release=UNNAMED_RELEASES[0],
            **_probe_video(_locate_video(job["path"], folder)),
        )


def _unique_name(title: str, taken: Collection[str]) -> str:
    plain = re.sub(r"[^a-z0-9]+", "_", title.lower()).strip("_")[:60] or "videos"
    return next(name for name in (plain, *(f"{plain}_{number}" for number in range(2, 999))) if name not in taken)


def _convert_score(score: Mapping[str, Any]) -> StoredScore:
    return StoredScore(score["value"], score["parts"], score["series"], METRIC_VERSION, score["reason"])


def _locate_video(path: str, folder: Path) -> Path:
    """Returns where a video is: its path is relative to where the command was given, at the results or above them."""
    above = folder.absolute().parents
    return next((place / path for place in (Path.cwd(), *above) if (place / path).exists()), Path.cwd() / path)


def _probe_video(path: Path) -> dict[str, Any]:
    """Returns the fields of a record that describe a video file; those that nobody noted stay 0 if it is gone."""
    try:
        facts, size = VideoReader(path).probe(), size_on_disk(path)
    except (OSError, VideoError):
        return {"source": str(path)}
    return {
        "source": str(path),
        "height": facts.height,
        "width": facts.width,
        "fps": facts.fps,
        "video_bytes": size,
        "lossy": facts.lossy,
    }


def _build_run_info(folder: Path, records: Sequence[Record]) -> RunInfo:
    """Returns what run.json of the folder would say."""
    titles = {record.method: record.title for record in records}
    prompts = {record.prompt.text: record.prompt for record in records if record.prompt.text}
    metrics = dict.fromkeys(metric for record in records for metric in record.scores)
    return RunInfo(
        schema=SCHEMA,
        name=folder.absolute().name,
        created=datetime.fromtimestamp(folder.stat().st_mtime, UTC).isoformat(timespec="seconds"),
        prompt_set="of the videos",
        methods=tuple(titles),
        metrics=tuple(_metric_info(metric) for metric in metrics),
        prompts=tuple(prompts.values()),
        seeds=tuple(sorted({record.seed for record in records})),
        profile="",
        settings={},
        provenance={},
        cells=tuple(f"{record.method}/{record.key}" for record in records),
        method_infos={name: external_method_info(name, title) for name, title in titles.items()},
        release=UNNAMED_RELEASES[0],
    )


def _metric_info(name: str) -> MetricInfo:
    """Returns the description of a metric; of one that is not installed there is only the name."""
    known = metric_entry_points()
    if name not in known:
        return MetricInfo(name, name, "", "neither", METRIC_VERSION)
    info: MetricInfo = known[name].load().info
    return info
