"""Does one task after another in one process: draws a first chunk, makes and scores a video, or scores it again.

Frames flow once: each chunk that a method yields is checked, timed, written and given to every metric, and then
forgotten, so memory does not grow with the length of a video. What a method raises ends up in the record of its cell.
"""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import accumulate
from pathlib import Path
from typing import Any

import numpy as np

from bench._system.console import log_message
from bench.config.catalog import find_plugins
from bench.errors import (
    CorruptFileError,
    MethodFailure,
    MetricFailure,
    StoreError,
    format_traceback,
    interruptible,
    storage_errors,
    wrap_errors,
)
from bench.execution.contracts import generate_checked_chunks, validate_frames
from bench.execution.cost import CostMeter, describe_machine
from bench.execution.external_scoring import score_external
from bench.execution.isolation import (
    changed_state_warnings,
    isolated_state,
    plugin_step,
    seed_from_key,
    seed_generators,
)
from bench.execution.methods import LoadedMethod, release_free_memory
from bench.execution.reference_scoring import PairScorer
from bench.execution.scorer import Scorer
from bench.planning.grid import FIRST_CHUNK, Grid, empty_record, first_chunk_class
from bench.planning.readiness import explain_skipped_method
from bench.planning.task import Outcome, Task, TaskPlanner
from bench.store.cell import Cell
from bench.store.ffv1 import VideoWriter, read_verified_video
from bench.store.files import file_digest
from bench.store.records import Record
from bench.store.store import Store
from generators.api import Frames, InitialChunk, Request, UnsupportedRequestError
from generators.weights import MissingWeightsError
from metrics.features.cache import FeatureCache

SKIP_ERRORS = (MissingWeightsError, UnsupportedRequestError)
"""Errors of a method that skip the cell instead of failing it."""


class Worker:
    """Does tasks, and keeps the weights of methods and metrics loaded from one to the next."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self.grid = grid
        self.store = store.absolute()  # a plugin may change the working directory
        self._catalog = find_plugins(grid.plugins).with_sections(grid.profile.methods)
        self._methods: dict[str, LoadedMethod] = {}
        self._latest = ""  # name of the one that was at work last
        self._scorer = Scorer(self._catalog, grid.profile.run.weights_dir, grid.profile.name)
        self._pair_scorer = PairScorer(grid, self._catalog, self.store)
        self._damage: list[str] = []  # sentences about files that the task under way made again
        self._warnings = self._scorer.warnings  # likewise about what plugins changed
        self._seed = 0  # of the global generators for that task

    def run(self, task: Task) -> Outcome:
        """Does what another command, or a lost worker, has left of a task; its files are in the store afterwards.

        Raises StoreError where the storage fails: files stay as they are.
        """
        cell, start = task.cell, task.kind == "start"
        self._check_plugins()
        if task.reference is not None:
            return self._pair_scorer.run(task)
        with storage_errors(), self.store.lock(cell, start=start, wait=task.waits) as mine:
            if not mine:
                return Outcome(task, "locked")
            if start and self.store.has_start(cell.start_key):
                return Outcome(task, "ok")
            known = None if start else self.store.find_valid(cell)
            if known is not None:
                if (left := self._wanted.task(cell, known)) is None:
                    return Outcome.of(task, known)
                task = replace(task, kind=left.kind, stale=left.stale)
            self._damage.clear()
            self._warnings.clear()
            self._seed, began = seed_from_key(cell.start_key if start else cell.key), time.perf_counter()
            with interruptible(), isolated_state(self._seed, self.grid.profile.run.threads, self._warnings):
                if start:
                    outcome = self._drawn(task)
                elif known is not None and task.kind == "scores":
                    outcome = self._saved(task, self._score(cell, known, task.stale))
                else:
                    outcome = self._saved(task, self._make(cell))
        seconds = time.perf_counter() - began
        return replace(outcome, seconds=seconds, damage=tuple(self._damage), warnings=tuple(self._warnings))

    def load_metrics(self, names: Sequence[str], prompt: str) -> None:
        """Load metrics and their weights ahead of the first task.

        Raises:
            BenchError: If a metric is unknown in this process or fails to load. Missing weights are not an error.
        """
        metrics = {name: self.grid.metrics[name] for name in self._catalog.choose_metrics(names)}
        with isolated_state(0, self.grid.profile.run.threads, self._warnings):
            video = self._scorer.begin(metrics, prompt, self.grid.profile.video.fps)
        if reasons := video.list_failures():
            raise MetricFailure(reasons[0])

    def _saved(self, task: Task, made: Record) -> Outcome:
        """Stores a record, and says what it keeps of an earlier one, and which new scores gave way."""
        record = self.store.save(replace(made, lost=(*made.lost, *task.lost)))
        if record.status != made.status:
            self._warnings.append(f"{made.method} · {made.prompt.id}: its earlier video stays, because {made.reason}")
        unscored = {name: score for name, score in made.scores.items() if record.scores[name] != score}
        return replace(Outcome.of(task, record), unscored=unscored)

    def _check_plugins(self) -> None:
        """Raises StoreError if a drop-in file is not the one that the keys of the cells were made from."""
        found = self._catalog.hashes(self.grid.plugins)
        for file, planned in self.grid.plugin_hashes.items():
            if found.get(file) != planned:
                raise StoreError(f"plugin {file} changed while the command ran: give the same command again")

    # -- videos --------------------------------------------------------------------------------------------------------

    def _make(self, cell: Cell) -> Record:
        """Makes or reads the video of a cell, and scores it; the record says why where there is none."""
        record = empty_record(self.grid, cell, "failed", "")
        if cell.external is not None:
            return self._score(cell, record, self.grid.metrics)
        try:
            start, digest = self._stored_start(cell)
            record = replace(record, start=digest)
            while record.status != "ok":
                try:
                    record = self._write_and_score(cell, start, record)
                except MethodFailure as error:  # until the block ends, the traceback holds every tensor of this try
                    self._methods[cell.method].prepare_retry(error)
        except MissingWeightsError as missing:
            reason = explain_skipped_method(missing, cell.method, self.grid.profile.run.weights_dir)
            record = replace(record, status="skipped", reason=reason)
        except UnsupportedRequestError as refusal:
            record = replace(record, status="skipped", reason=str(refusal), refused=True)
        except MethodFailure as error:
            record = replace(record, reason=str(error), traceback=format_traceback(error))
        memory = self._methods[cell.method].memory if cell.method in self._methods else ""
        return replace(record, memory=memory, machine=self._machine)

    def _write_and_score(self, cell: Cell, start: InitialChunk, record: Record) -> Record:
        """Writes the video chunk by chunk and shows each chunk to the metrics; returns the finished record."""
        seed_generators(self._seed)
        video, info = self.grid.profile.video, self._catalog.methods[cell.method].info
        scored = self._scorer.begin(self.grid.metrics, cell.prompt.scored_text, video.fps)
        meter = self._turn_to(cell.method).meter(counts=cell.counts_flops)
        shared = start.frames[: video.num_frames if info.continues_start else 0]
        with VideoWriter(self.store.prepare_video_path(cell), video.fps) as writer:
            for frames in self._chunks(cell, start, shared, meter):
                writer.write(frames)
                scored.update(frames)
        ends = accumulate([len(shared), *(chunk.frames for chunk in meter.chunks)])
        seams = tuple(end for end in ends if 0 < end < video.num_frames)
        scores = scored.scores(seams)
        return replace(
            record,
            status="ok",
            num_frames=video.num_frames,
            height=video.height,
            width=video.width,
            fps=video.fps,
            seams=seams,
            video_sha256=file_digest(writer.path),
            video_bytes=writer.path.stat().st_size,
            cost=meter.finish(sum(scored.seconds.values())),
            scores=scores,
            chunks=meter.chunks,
            lossy=meter.lossy,
            follows_prompts=info.follows_prompts,
        )

    def _chunks(self, cell: Cell, start: InitialChunk, shared: Frames, meter: CostMeter) -> Iterator[Frames]:
        """Yields the frames of a video: those that are `shared`, then the method's, checked and timed."""
        name, request = cell.method, self._request(cell)
        if len(shared):
            yield shared
        if len(shared) == request.num_frames:
            return
        settings: dict[str, Any] = {}  # of torch and NumPy, as the method left them at its last step
        with plugin_step(settings), wrap_errors(MethodFailure, name, passing=SKIP_ERRORS):
            chunks = generate_checked_chunks(self._methods[name].instance(), name, request, start, len(shared))
        while True:
            with meter.step(), plugin_step(settings), wrap_errors(MethodFailure, name, passing=SKIP_ERRORS):
                chunk = next(chunks, None)
            if chunk is None:
                break
            meter.add(chunk)
            yield np.asarray(chunk)  # no subclass, which could compute otherwise
        self._warnings += changed_state_warnings(name, settings)

    def _request(self, cell: Cell) -> Request:
        video = self.grid.profile.video
        prompt, size = cell.prompt, (video.height, video.width)
        return Request(prompt.text, cell.seed, video.num_frames, *size, video.fps, prompt.changes)

    def _score(self, cell: Cell, record: Record, names: Iterable[str]) -> Record:
        """Returns a record with further scores of a video that is there; one of ours that is damaged is made again."""
        metrics = {name: self.grid.metrics[name] for name in names}
        if cell.external is not None:
            scored = score_external(record, cell.external, metrics, self._scorer, self._cache)
            return replace(scored, machine=self._machine)
        video = self._scorer.begin(metrics, cell.prompt.scored_text, record.fps)
        if video.active:
            try:
                path = self.store.verified_video(record)
            except CorruptFileError as damage:
                self._damage.append(str(damage))
                return self._make(cell)
            video.read(read_verified_video(path, record.num_frames))
        scores = {**record.scores, **video.scores(record.seams)}
        spent = (record.cost.get("metric_seconds") or 0.0) + sum(video.seconds.values())
        return replace(record, scores=scores, cost={**record.cost, "metric_seconds": spent})

    # -- first chunks --------------------------------------------------------------------------------------------------

    def _drawn(self, task: Task) -> Outcome:
        """Draws and stores the first chunk of a cell; the outcome says why where there is none."""
        try:
            self._draw(task.cell)
        except MissingWeightsError as missing:
            return Outcome(task, "skipped", str(missing))
        except MethodFailure as error:
            return Outcome(task, "failed", str(error))
        return Outcome(task, "ok")

    def _draw(self, cell: Cell) -> None:
        request, name, start = self._request(cell), "first chunk", None
        model = self._turn_to(FIRST_CHUNK)
        while start is None:
            seed_generators(self._seed)
            meter = model.meter()
            try:
                with meter.step(), plugin_step(), wrap_errors(MethodFailure, name, passing=(MissingWeightsError,)):
                    drawn: InitialChunk = model.instance().draw(request)
                    start = InitialChunk(np.asarray(validate_frames(drawn.frames, request, name)), drawn.base)
            except MissingWeightsError as missing:
                raise MissingWeightsError(f"{name}: {missing}") from None
            except MethodFailure as error:
                model.prepare_retry(error)
        meter.add(start.frames)
        self.store.save_start(cell.start_key, start, request.fps, meter.finish(0.0), model.memory)

    def _stored_start(self, cell: Cell) -> tuple[InitialChunk, str]:
        """Returns the first chunk and its hash, an empty one where the method reads none; draws a damaged one again."""
        if not cell.start_key:
            none = np.empty((0, self.grid.profile.video.height, self.grid.profile.video.width, 3), np.uint8)
            return InitialChunk(none, none), ""
        try:
            return self.store.load_start(cell.start_key)
        except CorruptFileError as damage:
            self._damage.append(str(damage))
        self._draw(cell)
        return self.store.load_start(cell.start_key)

    # -- what a worker keeps -------------------------------------------------------------------------------------------

    def _turn_to(self, name: str) -> LoadedMethod:
        """Returns a method, or the model of `FIRST_CHUNK`; the one before is unloaded, unless all fit together."""
        if name != self._latest:
            if self._latest and not self.grid.together:
                self._methods[self._latest].unload()
            release_free_memory()
            self._latest = name
        if name == FIRST_CHUNK:
            cls, settings = first_chunk_class(self._catalog, self.grid.profile), self.grid.first_chunk
        else:
            cls, settings = self._catalog.methods[name].cls, self.grid.methods[name]
        return self._methods.setdefault(name, LoadedMethod(name, cls, settings))

    @cached_property
    def _wanted(self) -> TaskPlanner:
        return TaskPlanner(self._catalog, self.grid.metrics, self.grid.redo, self.grid.profile.run.weights_dir)

    @cached_property
    def _machine(self) -> dict[str, str]:
        return describe_machine(self.grid.profile.run.device)

    @cached_property
    def _cache(self) -> FeatureCache | None:
        folder = self.grid.feature_cache
        return FeatureCache(Path(folder), warn=lambda text: log_message(f"warning: {text}")) if folder else None
