"""Does one task after another in one process: draws a first chunk, makes and scores a video, or scores it again.

Frames flow once: each chunk that a method yields is checked, timed, written and given to every metric, and then
forgotten, so memory does not grow with the length of a video. What a method raises ends up in the record of its cell.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Any, TypeVar

import numpy as np

from bench.config.catalog import find_plugins
from bench.config.messages import say
from bench.errors import (
    CorruptFileError,
    MethodFailure,
    StoreError,
    interruptible,
    storage_errors,
    traceback_of,
    wrap_errors,
)
from bench.execution.contracts import check_total, checked_chunks, checked_frames
from bench.execution.cost import Meter, machine_facts
from bench.execution.external import score_external
from bench.execution.isolation import contained, plugin_step, seed_generators, seed_of
from bench.execution.methods import LoadedMethods
from bench.execution.scorer import Scorer
from bench.grid.grid import FIRST_CHUNK, Grid, empty_record
from bench.grid.readiness import missing_reason
from bench.grid.task import Outcome, Task, scored_otherwise, stale_scores, wanted_scores
from bench.store.cell import Cell, ExternalVideo
from bench.store.ffv1 import VideoWriter, file_digest, read_sound_video
from bench.store.files import LONG_PAUSES, insist
from bench.store.records import Record
from bench.store.store import Store
from generators.api import Frames, Method, Request, Start, TimedFrames, UnsupportedRequestError
from generators.weights import MissingWeightsError
from metrics.features.cache import FeatureCache

T = TypeVar("T")

SKIPPING = (MissingWeightsError, UnsupportedRequestError)
"""Errors of a method that skip the cell instead of failing it."""


class Worker:
    """Does tasks, and keeps the weights of methods and metrics loaded from one to the next."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self.grid = grid
        self.store = store.settled()  # a plugin may change the working directory
        self._catalog = find_plugins(grid.plugins).with_sections(grid.profile.methods)
        self._methods = LoadedMethods(self._catalog, grid)
        self._scorer = Scorer(self._catalog, grid.profile.run.weights_dir, grid.profile.name)
        self._damage: list[str] = []  # sentences about files that the task under way made again
        self._warnings = self._scorer.warnings  # likewise about what plugins changed
        self._seed = 0  # of the global generators for that task

    def run(self, task: Task) -> Outcome:
        """Does a task and returns its outcome; its files are in the store.

        Where the storage fails, files stay as they are, and the task is tried a few times before StoreError is raised.
        """
        return insist(lambda: self._try(task), LONG_PAUSES)

    def _try(self, task: Task) -> Outcome:
        self._check_plugins()
        with storage_errors(), self.store.lock(task.cell, start=task.kind == "start") as mine:
            if not mine:
                return Outcome(task, "locked", "locked by another process", 0.0)
            left = self._left(task)
            if left is None:
                done = None if task.kind == "start" else self.store.find(task.cell)
                return Outcome(task, done.status if done else "ok", done.reason if done else "", 0.0, done)
            return self._contained(left)

    def _contained(self, task: Task) -> Outcome:
        """Does a task and puts back what plugins change in this process meanwhile."""
        cell, began = task.cell, time.perf_counter()
        self._damage.clear()
        self._warnings.clear()
        self._seed = seed_of(cell.start_key if task.kind == "start" else cell.key)
        with interruptible(), contained(self._seed, self.grid.profile.run.threads) as traces:
            if task.kind == "start":
                outcome = self._drawn(task)
            elif cell.external is not None:
                outcome = self._saved(task, self._score_external(task, cell.external))
            elif task.kind == "video":
                outcome = self._saved(task, self._make(cell))
            else:
                outcome = self._saved(task, self._score_again(cell, task.metrics))
        plugins = "first chunk" if task.kind == "start" else f"{cell.method} or one of its metrics"
        self._warnings += [f"{plugins} changed {name}, which was put back" for name in traces.changes]
        self._warnings += [f"{plugins} left behind {what}" for what in traces.leftovers]
        return replace(
            outcome,
            seconds=time.perf_counter() - began,
            damage=tuple(self._damage),
            warnings=tuple(self._warnings),
            spent=bool(traces.leftovers),
        )

    def _tried(self, name: str, make: Callable[[], T]) -> T:
        """Returns what a method makes, of another try where memory or the counting of operations stood in its way."""
        while True:
            seed_generators(self._seed)
            try:
                return make()
            except MethodFailure as error:  # until the block ends, the traceback holds every tensor of this try
                self._methods.change(name, error)

    def _saved(self, task: Task, made: Record) -> Outcome:
        """Stores a record, and says what it keeps of an earlier one, and which new scores gave way."""
        made = replace(made, lost=(*made.lost, *task.lost))
        record = insist(lambda: self.store.save(made), LONG_PAUSES)  # it may have taken hours
        if record.status != made.status:
            kept = f"{made.method} · {made.prompt.id}: its earlier video stays, because {made.reason}"
            self._warnings.append(kept)
            return Outcome(task, record.status, record.reason, 0.0, record)
        unscored = {name: score for name, score in made.scores.items() if record.scores[name] != score}
        return Outcome(task, record.status, record.reason, 0.0, record, unscored=unscored)

    def _check_plugins(self) -> None:
        """Raises StoreError if a drop-in file is not the one that the keys of the cells were made from."""
        found = self._catalog.hashes(self.grid.plugins)
        for file, planned in self.grid.plugin_hashes.items():
            if found.get(file) != planned:
                raise StoreError(f"plugin {file} changed while the command ran: give the same command again")

    def _left(self, task: Task) -> Task | None:
        """Returns what another command has left of a task since it was planned; None if nothing."""
        if not self.store.changed_since(task.cell, task.state, start=task.kind == "start"):
            return task
        if task.kind == "start":
            return None
        record = None
        with suppress(CorruptFileError):
            record = self.store.find(task.cell)
        if record is None:
            return task
        if record.status != "ok":
            return None
        other = scored_otherwise(record, task.cell, self._catalog)
        stale = stale_scores(record, wanted_scores(self._catalog, self.grid.metrics), other=other)
        not_ok = [name for name in task.metrics if name in record.scores and record.scores[name].status != "ok"]
        metrics = tuple(dict.fromkeys((*stale, *not_ok)))
        return replace(task, kind="scores", metrics=metrics) if metrics else None

    # -- first chunks --------------------------------------------------------------------------------------------------

    def _drawn(self, task: Task) -> Outcome:
        """Draws and stores the first chunk of a cell; the outcome says why where there is none."""
        try:
            self._draw(task.cell)
        except MissingWeightsError as missing:
            return Outcome(task, "skipped", str(missing), 0.0)
        except MethodFailure as error:
            return Outcome(task, "failed", str(error), 0.0)
        return Outcome(task, "ok", "", 0.0)

    def _draw(self, cell: Cell) -> None:
        try:
            start, cost = self._tried(FIRST_CHUNK, lambda: self._first_chunk(cell))
        except MissingWeightsError as missing:
            raise MissingWeightsError(f"first chunk: {missing}") from None
        memory = self._methods.memory(FIRST_CHUNK)
        self.store.save_start(cell.start_key, start, self.grid.profile.video.fps, cost, memory)

    def _first_chunk(self, cell: Cell) -> tuple[Start, dict[str, float | None]]:
        """Returns a new first chunk and what it cost."""
        meter = self._methods.meter(FIRST_CHUNK)
        with meter.chunk() as length, wrap_errors(MethodFailure, "first chunk", passing=(MissingWeightsError,)):
            start: Start = self._methods.load(FIRST_CHUNK).draw(self._request(cell))
            frames = checked_frames(start.frames, self.grid.profile.video, "first chunk")
            length.append(len(frames))
        self._methods.finished()
        return Start(frames, start.base), meter.cost(0.0)

    def _stored_start(self, cell: Cell) -> tuple[Start, str]:
        """Returns the stored first chunk and its hash; draws a damaged one again."""
        try:
            return self.store.load_start(cell.start_key)
        except CorruptFileError as damage:
            self._damage.append(str(damage))
        self._draw(cell)
        return self.store.load_start(cell.start_key)

    # -- videos --------------------------------------------------------------------------------------------------------

    def _make(self, cell: Cell) -> Record:
        """Makes and scores the video of a cell; the record says why where there is none."""
        record = empty_record(self.grid, cell, "failed", "")
        try:
            start, digest = self._stored_start(cell) if cell.start_key else (self._no_start, "")
            record = replace(record, start=digest)
            record = self._tried(cell.method, lambda: self._write_and_score(cell, start, record))
        except MissingWeightsError as missing:
            reason = missing_reason(missing, cell.method, self.grid.profile.run.weights_dir)
            record = replace(record, status="skipped", reason=reason)
        except UnsupportedRequestError as refusal:
            record = replace(record, status="skipped", reason=str(refusal), refused=True)
        except MethodFailure as error:
            record = replace(record, reason=str(error), traceback=traceback_of(error))
        return replace(record, memory=self._methods.memory(cell.method), machine=self._machine)

    def _write_and_score(self, cell: Cell, start: Start, record: Record) -> Record:
        """Writes the video chunk by chunk and shows each chunk to the metrics; returns the finished record."""
        video, path = self.grid.profile.video, self.store.cell_video(cell)
        scored = self._scorer.begin(self.grid.metrics, cell.prompt.scored_text, video.fps)
        meter, seams = self._methods.meter(cell.method, counts=cell.counts_flops), list[int]()
        with VideoWriter(path, video.fps) as writer:
            for frames, begins in self._chunks(cell, start, meter):
                if writer.num_frames and begins:
                    seams.append(writer.num_frames)
                writer.write(frames)
                scored.update(frames)
        self._methods.finished()
        scores = scored.scores(seams)
        return replace(
            record,
            status="ok",
            num_frames=video.num_frames,
            height=video.height,
            width=video.width,
            fps=video.fps,
            seams=tuple(seams),
            video_sha256=file_digest(path),
            video_bytes=path.stat().st_size,
            cost=meter.cost(sum(scored.seconds.values())),
            scores=scores,
            chunks=meter.chunks,
            follows_prompts=self._catalog.methods[cell.method].info.follows_prompts,
        )

    def _chunks(self, cell: Cell, start: Start, meter: Meter) -> Iterator[tuple[Frames, bool]]:
        """Yields the chunks of a video, the shared first one included; checks and times those that the method makes.

        A chunk may come in parts: the second item says whether one begins.
        """
        video, name = self.grid.profile.video, cell.method
        missing = wanted = video.num_frames
        if self._catalog.methods[name].info.continues_start:
            first = start.frames[: video.num_frames]
            missing = wanted = video.num_frames - len(first)
            yield first, True
        if missing == 0:
            return
        settings: dict[str, Any] = {}  # of torch and NumPy, as the method left them at its last step
        with plugin_step(settings), wrap_errors(MethodFailure, name, passing=SKIPPING):
            method: Method = self._methods.load(name)
            chunks = checked_chunks(method.generate(self._request(cell), start), name)
        while missing >= 0:
            with meter.chunk() as length, plugin_step(settings), wrap_errors(MethodFailure, name, passing=SKIPPING):
                chunk = next(chunks, None)
                if chunk is not None:
                    frames = checked_frames(chunk, video, name)
                    times = chunk.times if isinstance(chunk, TimedFrames) else None
                    begins = times is not None or not isinstance(chunk, TimedFrames)
                    if begins:
                        length.append(len(frames))
                    else:
                        meter.go_on(len(frames))
                    if times is not None:
                        meter.tell(times)
            if chunk is None:
                break
            missing -= len(frames)
            if missing >= 0:
                yield frames, begins
        self._warnings += [f"{name} changed {setting}, which was put back" for setting in settings]
        check_total(missing, wanted, video, name)

    @cached_property
    def _no_start(self) -> Start:
        """Stands for the first chunk where a method reads none."""
        none = np.empty((0, self.grid.profile.video.height, self.grid.profile.video.width, 3), np.uint8)
        return Start(none, none)

    def _request(self, cell: Cell) -> Request:
        video = self.grid.profile.video
        prompt, size = cell.prompt, (video.height, video.width)
        return Request(prompt.text, cell.seed, video.num_frames, *size, video.fps, prompt.changes)

    # -- scores --------------------------------------------------------------------------------------------------------

    def _score_again(self, cell: Cell, metrics: tuple[str, ...]) -> Record:
        """Computes scores of a finished video; one that is damaged is made again."""
        record = self.store.find(cell)
        assert record is not None
        wanted = {name: self.grid.metrics[name] for name in metrics}
        video = self._scorer.begin(wanted, cell.prompt.scored_text, record.fps)
        try:
            path = self.store.verified_video(record) if video.active else self.store.video_path(record)
        except CorruptFileError as damage:
            self._damage.append(str(damage))
            return self._make(cell)
        if video.active:
            video.read(read_sound_video(path, record.num_frames))
        scores = {**record.scores, **video.scores(record.seams)}
        spent = (record.cost.get("metric_seconds") or 0.0) + sum(video.seconds.values())
        return replace(record, scores=scores, cost={**record.cost, "metric_seconds": spent})

    def _score_external(self, task: Task, external: ExternalVideo) -> Record:
        """Scores a video that was made elsewhere."""
        known = self.store.find(task.cell) if task.kind == "scores" else None
        metrics = {name: self.grid.metrics[name] for name in (task.metrics if known else self.grid.metrics)}
        record = known or empty_record(self.grid, task.cell, "failed", "")
        scored = score_external(record, external, metrics, self._scorer, self._cache)
        return replace(scored, machine=self._machine)

    # -- what a worker keeps ---------------------------------------------------------------------------------------

    @cached_property
    def _machine(self) -> dict[str, str]:
        return machine_facts(self.grid.profile.run.device)

    @cached_property
    def _cache(self) -> FeatureCache | None:
        folder = self.grid.feature_cache
        return FeatureCache(Path(folder), warn=lambda text: say(f"warning: {text}")) if folder else None
