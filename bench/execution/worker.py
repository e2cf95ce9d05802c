"""Run tasks one at a time: generate a first chunk, generate and score a video, or add scores to a stored video.

Frames are streamed. Each chunk that a method yields is validated, timed, written and passed to every metric, and then
released, so memory does not grow with the length of the video. A method's errors are stored in the video's record.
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
from bench._system.resources import count_usable_cores
from bench.config.catalog import find_plugins
from bench.errors import (
    CorruptFileError,
    MethodFailure,
    MetricFailure,
    PluginError,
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
from metrics.content import ContentCheck
from metrics.features.cache import FeatureCache

SKIP_ERRORS = (MissingWeightsError, UnsupportedRequestError)
"""Errors of a method that mark the video as skipped rather than failed."""


class Worker:
    """Runs tasks, and keeps the weights of methods and metrics loaded between them."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self.grid = grid
        self.store = store.absolute()  # A plugin may change the working directory.
        self._catalog = find_plugins(grid.plugins).with_sections(grid.profile.methods)
        self._methods: dict[str, LoadedMethod] = {}
        self._active_method = ""  # The name of the method that ran last.
        self._scorer = Scorer(self._catalog, grid.profile.run.weights_dir, grid.profile.name)
        self._pair_scorer = PairScorer(grid, self._catalog, self.store)
        self._corruption_notes: list[str] = []  # Messages about corrupt files that the current task regenerated.
        self._warnings = self._scorer.warnings  # Messages about global state that plugins changed.
        self._seed = 0  # The seed of the global generators for the current task.
        self._cores = count_usable_cores()

    def run(self, task: Task) -> Outcome:
        """Run a task and store its results. Work that another command or worker has finished is not repeated.

        Raises:
            StoreError: The storage failed. Existing files are unchanged.
        """
        cell = task.cell
        is_first_chunk = task.kind == "start"
        self._check_plugins()
        if task.reference is not None:
            return self._pair_scorer.run(task)
        with storage_errors(), self.store.lock(cell, start=is_first_chunk, wait=task.waits) as acquired:
            if not acquired:
                return Outcome(task, "locked")
            if is_first_chunk and self.store.has_start(cell.start_key):
                return Outcome(task, "ok")
            stored = None if is_first_chunk else self.store.find_valid(cell)
            if stored is not None:
                if (remaining := self._planner.task(cell, stored)) is None:
                    return Outcome.of(task, stored)
                task = replace(task, kind=remaining.kind, stale=remaining.stale)
            self._corruption_notes.clear()
            self._warnings.clear()
            self._seed = seed_from_key(cell.start_key if is_first_chunk else cell.key)
            start_time = time.perf_counter()
            with interruptible(), isolated_state(self._seed, self._count_threads(task), self._warnings):
                if is_first_chunk:
                    outcome = self._run_first_chunk_task(task)
                elif stored is not None and task.kind == "scores":
                    outcome = self._save_outcome(task, self._score(cell, stored, task.stale))
                else:
                    outcome = self._save_outcome(task, self._produce_video(cell))
        seconds = time.perf_counter() - start_time
        return replace(outcome, seconds=seconds, damage=tuple(self._corruption_notes), warnings=tuple(self._warnings))

    def limit_cores(self, cores: int) -> None:
        """Score with this many cores from now on. The scores of torch's networks may change by rounding."""
        import cv2

        cv2.setNumThreads(cores)
        self._scorer.single_core = cores == 1
        self._cores = cores

    def _count_threads(self, task: Task) -> int:
        """Return the number of torch threads for a task: the profile's, but no more than this worker has cores.

        Generation on a CPU is the exception. It amplifies rounding errors, so its frames depend on the exact number.
        """
        run = self.grid.profile.run
        if task.cell.external is None and task.kind != "scores" and run.device == "cpu":
            return run.threads
        return min(run.threads, self._cores)

    def load_metrics(self, names: Sequence[str], prompt: str) -> None:
        """Load metrics and their weights ahead of the first task.

        Raises:
            BenchError: If a metric is unknown in this process or fails to load. Missing weights are not an error.
        """
        metrics = {name: self.grid.metrics[name] for name in self._catalog.choose_metrics(names)}
        with isolated_state(0, 1, self._warnings):
            video = self._scorer.begin(metrics, prompt, self.grid.profile.video.fps)
        if reasons := video.list_failures():
            raise MetricFailure(reasons[0])

    def _save_outcome(self, task: Task, attempt: Record) -> Outcome:
        """Store a record and return the outcome, which reports any earlier video or scores that were kept instead."""
        record = self.store.save(replace(attempt, lost=(*attempt.lost, *task.lost)))
        if record.status != attempt.status:
            self._warnings.append(
                f"{attempt.method} · {attempt.prompt.id}: kept the earlier video, because {attempt.reason}"
            )
        unscored = {name: score for name, score in attempt.scores.items() if record.scores[name] != score}
        return replace(Outcome.of(task, record), unscored=unscored)

    def _check_plugins(self) -> None:
        """Raise StoreError if a plugin file has changed since the cache keys were computed from it."""
        hashes = self._catalog.hashes(list(self.grid.plugin_hashes))
        for file, planned in self.grid.plugin_hashes.items():
            if hashes.get(file) != planned:
                raise StoreError(f"plugin {file} changed while the command ran. Run the command again.")

    # -- videos --------------------------------------------------------------------------------------------------------

    def _produce_video(self, cell: Cell) -> Record:
        """Generate or read a video and score it. If that fails, the returned record has the reason."""
        record = empty_record(self.grid, cell, "failed", "")
        if cell.external is not None:
            return self._score(cell, record, self.grid.metrics)
        try:
            start, digest = self._load_first_chunk(cell)
            record = replace(record, start=digest)
            while record.status != "ok":
                try:
                    record = self._write_and_score(cell, start, record)
                except MethodFailure as error:  # The traceback keeps this attempt's tensors alive until the block ends.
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
        """Write the video chunk by chunk, pass each chunk to the metrics, and return the finished record."""
        seed_generators(self._seed)
        video = self.grid.profile.video
        info = self._catalog.methods[cell.method].info
        video_scorer = self._scorer.begin(self.grid.metrics, cell.prompt.scored_text, video.fps)
        meter = self._activate(cell.method).meter(counts=cell.counts_flops)
        shared = start.frames[: video.num_frames if info.continues_start else 0]
        check = ContentCheck(video.fps)
        with VideoWriter(self.store.prepare_video_path(cell), video.fps) as writer:
            for frames in check.watch(self._chunks(cell, start, shared, meter)):
                writer.write(frames)
                video_scorer.update(frames)
        ends = accumulate([len(shared), *(chunk.frames for chunk in meter.chunks)])
        seams = tuple(end for end in ends if 0 < end < video.num_frames)
        scores = video_scorer.scores(seams)
        return replace(
            record.with_findings(check.compute()),
            status="ok",
            num_frames=video.num_frames,
            height=video.height,
            width=video.width,
            fps=video.fps,
            seams=seams,
            video_sha256=file_digest(writer.path),
            video_bytes=writer.path.stat().st_size,
            cost=meter.finish(sum(video_scorer.seconds.values())),
            scores=scores,
            chunks=meter.chunks,
            lossy=meter.lossy,
            follows_prompts=info.follows_prompts,
            fingerprints=self._methods[cell.method].identity.get_fingerprints(),
        )

    def _chunks(self, cell: Cell, start: InitialChunk, shared: Frames, meter: CostMeter) -> Iterator[Frames]:
        """Yield the `shared` frames of the first chunk, then the method's chunks, validated and timed."""
        name = cell.method
        request = self._request(cell)
        if len(shared):
            yield shared
        if len(shared) == request.num_frames:
            return
        method = self._methods[name]
        settings: dict[str, Any] = {}  # The torch and NumPy settings that the method's last step left.
        with method.activate(self._warnings), plugin_step(settings), wrap_errors(MethodFailure, name, SKIP_ERRORS):
            chunks = generate_checked_chunks(method.instance(), name, request, start, len(shared))
        while True:
            with (
                method.activate(self._warnings),
                meter.step(),
                plugin_step(settings),
                wrap_errors(MethodFailure, name, passing=SKIP_ERRORS),
            ):
                chunk = next(chunks, None)
            if chunk is None:
                break
            meter.add(chunk)
            yield np.asarray(chunk)  # An ndarray subclass could override arithmetic.
        try:
            self._warnings += [f"{name}: {warning}" for warning in method.identity.check_new_imports()]
        except PluginError as conflict:
            raise MethodFailure(f"{name}: {conflict}") from None
        self._warnings += changed_state_warnings(name, settings)

    def _request(self, cell: Cell) -> Request:
        video = self.grid.profile.video
        prompt = cell.prompt
        return Request(prompt.text, cell.seed, video.num_frames, video.height, video.width, video.fps, prompt.changes)

    def _score(self, cell: Cell, record: Record, names: Iterable[str]) -> Record:
        """Return the record with the scores of more metrics. A corrupt generated video is regenerated."""
        metrics = {name: self.grid.metrics[name] for name in names}
        if cell.external is not None:
            conversion = self.grid.profile.run.color_conversion
            scored = score_external(record, cell.external, metrics, self._scorer, self._cache, conversion)
            return replace(scored, machine=self._machine)
        video = self._scorer.begin(metrics, cell.prompt.scored_text, record.fps)
        if video.active:
            try:
                path = self.store.verified_video(record)
            except CorruptFileError as error:
                self._corruption_notes.append(str(error))
                return self._produce_video(cell)
            check = ContentCheck(record.fps)
            video.read(check.watch(read_verified_video(path, record.num_frames)))
            record = record.with_findings(check.compute())
        scores = {**record.scores, **video.scores(record.seams)}
        seconds = (record.cost.get("metric_seconds") or 0.0) + sum(video.seconds.values())
        return replace(record, scores=scores, cost={**record.cost, "metric_seconds": seconds})

    # -- first chunks --------------------------------------------------------------------------------------------------

    def _run_first_chunk_task(self, task: Task) -> Outcome:
        """Generate and store the first chunk of a task. If that fails, the outcome has the reason."""
        try:
            self._generate_first_chunk(task.cell)
        except MissingWeightsError as missing:
            return Outcome(task, "skipped", str(missing))
        except MethodFailure as error:
            return Outcome(task, "failed", str(error))
        return Outcome(task, "ok")

    def _generate_first_chunk(self, cell: Cell) -> None:
        request = self._request(cell)
        name = "first chunk"
        start = None
        model = self._activate(FIRST_CHUNK)
        while start is None:
            seed_generators(self._seed)
            meter = model.meter()
            try:
                with (
                    model.activate(self._warnings),
                    meter.step(),
                    plugin_step(),
                    wrap_errors(MethodFailure, name, passing=(MissingWeightsError,)),
                ):
                    generated: InitialChunk = model.instance().draw(request)
                    start = InitialChunk(np.asarray(validate_frames(generated.frames, request, name)), generated.base)
            except MissingWeightsError as missing:
                raise MissingWeightsError(f"{name}: {missing}") from None
            except MethodFailure as error:
                model.prepare_retry(error)
        meter.add(start.frames)
        cost = meter.finish(0.0)
        self.store.save_start(cell.start_key, start, request.fps, cost, model.memory, model.identity.get_fingerprints())

    def _load_first_chunk(self, cell: Cell) -> tuple[InitialChunk, str]:
        """Return the first chunk and its hash, or an empty chunk if the method needs none. Regenerate it if corrupt."""
        if not cell.start_key:
            empty = np.empty((0, self.grid.profile.video.height, self.grid.profile.video.width, 3), np.uint8)
            return InitialChunk(empty, empty), ""
        try:
            return self.store.load_start(cell.start_key)
        except CorruptFileError as error:
            self._corruption_notes.append(str(error))
        self._generate_first_chunk(cell)
        return self.store.load_start(cell.start_key)

    # -- loaded state --------------------------------------------------------------------------------------------------

    def _activate(self, name: str) -> LoadedMethod:
        """Switch to a method or to `FIRST_CHUNK`, and unload the previous one unless all stay loaded together."""
        if name != self._active_method:
            if self._active_method and not self.grid.together:
                self._methods[self._active_method].unload()
            release_free_memory()
            self._active_method = name
        if name == FIRST_CHUNK:
            cls, settings = first_chunk_class(self._catalog, self.grid.profile), self.grid.first_chunk
        else:
            cls, settings = self._catalog.methods[name].cls, self.grid.methods[name]
        if name not in self._methods:
            self._methods[name] = LoadedMethod(name, cls, settings)
        return self._methods[name]

    @cached_property
    def _planner(self) -> TaskPlanner:
        return TaskPlanner.for_grid(self.grid, self._catalog)

    @cached_property
    def _machine(self) -> dict[str, str]:
        return describe_machine(self.grid.profile.run.device)

    @cached_property
    def _cache(self) -> FeatureCache | None:
        folder = self.grid.feature_cache
        return FeatureCache(Path(folder), warn=lambda text: log_message(f"warning: {text}")) if folder else None
