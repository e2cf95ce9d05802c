"""Keep track of which videos count for a training step, and of which process logged them.

The videos of a step are stored in `logged/<step name>/`. The file `log.json` there has one entry per logged video.
"""

from __future__ import annotations

import itertools
import time
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence, Set
from dataclasses import asdict, dataclass, replace
from pathlib import Path

import msgspec

from bench._system.console import abbreviate
from bench._system.containers import group_by
from bench.config.prompt import Prompt
from bench.errors import CorruptFileError
from bench.inputs.manifest import VideoEntry
from bench.monitoring.writer import Writer, is_running
from bench.store.external_videos import NONFINITE_MARK
from bench.store.files import check_format, read_json, write_json
from bench.store.store import open_store

FORMAT = 1
"""Version of `log.json`."""


@dataclass(frozen=True)
class NewVideo:
    """A video in a temporary file, with the SHA-256 of that file. Identical frames give identical files."""

    path: Path
    prompt: str
    sha256: str
    has_nonfinite: bool = False


@dataclass(frozen=True)
class LogEntry:
    """A video as logged by one process. Several entries share a seed, and a file, if their frames are identical.

    Attributes:
        explicit_seed: whether the caller chose the seed.
        writer: the process that logged the video; None if a release without `log.json` stored it.
        logged: Unix time of the call.
        has_nonfinite: whether the frames had NaN or infinite values, which the file cannot hold.
    """

    prompt: str
    seed: int
    sha256: str
    explicit_seed: bool = False
    writer: Writer | None = None
    logged: float = 0.0
    has_nonfinite: bool = False

    @property
    def file_name(self) -> str:
        """The name of the video in the step's folder."""
        return f"{_prompt_hash(self.prompt)}-{self.seed}.mkv"


class StepLog:
    """The videos of one step. The caller holds the lock `lock_path` while it reads or changes them."""

    def __init__(self, out: Path, step_name: str) -> None:
        self._out = out
        self._step_name = step_name
        self.folder = (out / "logged" / step_name).absolute()
        self.lock_path = self.folder / ".lock"
        self._path = self.folder / "log.json"

    def videos(self) -> list[VideoEntry]:
        """Return the videos that count for the step, each once."""
        entries = {entry.file_name: entry for entry in self._read()}
        videos = []
        for name, entry in entries.items():
            extra = (NONFINITE_MARK,) if entry.has_nonfinite else ()
            videos.append(VideoEntry(str(self.folder / name), entry.prompt, self._step_name, str(entry.seed), extra))
        return videos

    def add(self, videos: Sequence[NewVideo], first_seed: int | None, writer: Writer) -> None:
        """Move new videos into the step, and delete the videos that they replace. See `Monitor.log` for the rules."""
        before = self._read()
        prompts = {_prompt_hash(video.prompt) for video in videos}
        entries = [
            entry
            for entry in before
            if _prompt_hash(entry.prompt) not in prompts or not self._is_superseded(entry, first_seed, writer)
        ]
        redistributed = self._find_redistributed(before, prompts, first_seed, writer)
        entries = [entry for entry in entries if entry.writer not in redistributed]
        samples = Counter[str]()
        for video in videos:
            prompt = _prompt_hash(video.prompt)
            siblings = [entry for entry in entries if _prompt_hash(entry.prompt) == prompt]
            seed = _free_seed(siblings) if first_seed is None else first_seed + samples[prompt]
            samples[prompt] += 1
            explicit_seed = first_seed is not None
            new = LogEntry(video.prompt, seed, video.sha256, explicit_seed, writer, time.time(), video.has_nonfinite)
            entries = [entry for entry in entries if entry.file_name != new.file_name or entry.sha256 == new.sha256]
            identical = next((entry for entry in siblings if entry.sha256 == new.sha256), None)
            if identical is not None and not video.has_nonfinite:  # Different videos can fail to the same black frames.
                new = replace(new, seed=identical.seed)
            video.path.replace(self.folder / new.file_name)
            entries.append(new)
        write_json(self._path, {"format": FORMAT, "entries": [asdict(entry) for entry in entries]})
        for name in {entry.file_name for entry in before} - {entry.file_name for entry in entries}:
            (self.folder / name).unlink(missing_ok=True)

    def describe_imbalance(self) -> str:
        """Return a warning if the ranks' videos may not add up to one validation set, and otherwise ""."""
        entries = self._read()
        ranks = Counter(entry.writer.rank for entry in entries if entry.writer)
        world_sizes = {entry.writer.world_size for entry in entries if entry.writer and entry.writer.world_size}
        if len(world_sizes) > 1:
            return (
                "its mean includes runs with different numbers of ranks. If one of them was abandoned, delete "
                f"{self.folder}, and log the step again"
            )
        if world_sizes != {len(ranks)} or len(set(ranks.values())) > 1:  # Padding gives all ranks equally many videos.
            return ""
        by_prompt = group_by({entry.file_name: entry for entry in entries}.values(), lambda entry: entry.prompt)
        fewest = min(map(len, by_prompt.values()))
        repeated = [
            repr(prompt)
            for prompt, own in by_prompt.items()
            if len(own) > fewest and len({entry.writer.rank for entry in own if entry.writer}) > 1
        ]
        if not repeated:
            return ""
        return (
            f"these prompts repeat across ranks, and weigh more in the mean: {abbreviate(repeated, 3)}. If a sampler "
            "pads the prompts, pass the same `seed` on all ranks, so that a repeat replaces the first video"
        )

    def _find_redistributed(
        self, entries: Sequence[LogEntry], prompts: Set[str], first_seed: int | None, writer: Writer
    ) -> set[Writer]:
        """Return the processes of an ended run whose work `writer` repeats, but with another division among ranks."""
        if writer.rank >= writer.world_size:  # The number of ranks is unknown.
            return set()
        ended = set()
        earlier_writers: dict[str, set[Writer]] = defaultdict(set)  # Of each prompt that is logged again.
        for entry in entries:
            if entry.writer is not None and self._has_ended_before(entry, writer):
                ended.add(entry.writer)
                is_other_seed = entry.explicit_seed and first_seed not in (None, entry.seed)
                if _prompt_hash(entry.prompt) in prompts and not is_other_seed:
                    earlier_writers[entry.prompt].add(entry.writer)
        # Only a predecessor of the same rank proves a restart. Other ranks may just have finished early.
        is_restart = writer.world_size > 1 and any(other.rank == writer.rank for other in ended)
        has_shrunk = any(other.rank >= writer.world_size for other in ended)
        for others in earlier_writers.values():
            sizes = {other.world_size for other in others} - {0}  # Releases up to 0.15.0 stored none.
            is_resized = has_shrunk or bool(sizes - {writer.world_size})
            has_moved = (is_restart or not sizes) and all(other.rank != writer.rank for other in others)
            if is_resized or has_moved:
                return ended
        return set()

    def _is_superseded(self, entry: LogEntry, first_seed: int | None, writer: Writer) -> bool:
        """Return whether an entry is from an earlier, ended process that `writer` resumes."""
        if entry.explicit_seed and first_seed is not None:
            return False  # One process per seed is a sweep, not a restart. Equal seeds replace each other in `add`.
        if entry.writer is None:
            return first_seed is None
        return entry.writer.rank == writer.rank and self._has_ended_before(entry, writer)

    def _has_ended_before(self, entry: LogEntry, writer: Writer) -> bool:
        """Return whether an entry was logged before `writer` started, by a process that has ended."""
        if entry.writer is None or entry.writer.id == writer.id:
            return False
        return entry.logged < writer.started and not is_running(self._out, entry.writer.id)

    def _read(self) -> list[LogEntry]:
        if not self._path.exists():
            return self._entries_from_records()
        content = read_json(self._path)
        check_format(self._path, content, FORMAT)
        try:
            return msgspec.convert(content.get("entries"), list[LogEntry])
        except msgspec.ValidationError as error:
            raise CorruptFileError(f"{self._path} is corrupt ({error}): delete it and log the step again") from error

    def _entries_from_records(self) -> list[LogEntry]:
        """Return the entries of a step that an earlier release logged."""
        records = open_store(str(self._out)).records_of_methods([self._step_name])
        entries = [LogEntry(record.prompt.text, record.seed, record.video_sha256) for record in records]
        latest = {entry.file_name: entry for entry in entries}
        return [entry for name, entry in latest.items() if (self.folder / name).exists()]


def _prompt_hash(prompt: str) -> str:
    return Prompt("", prompt).text_hash


def _free_seed(entries: Iterable[LogEntry]) -> int:
    taken = {entry.seed for entry in entries}
    return next(seed for seed in itertools.count() if seed not in taken)
