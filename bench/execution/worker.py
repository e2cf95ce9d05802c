"""Run tasks one at a time: generate a first chunk, generate and score a video, or add scores to a stored video.

Each chunk that a method yields is validated, timed, written and released. The metrics then read the lossless file, so
memory does not grow with the length of the video, and a finished video survives an interruption of its scoring. A
method's errors are stored in the video's record.
"""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from functools import cached_property
from itertools import accumulate
from pathlib import Path
from typing import TypeVar

import numpy as np

from bench._system.console import log_message
from bench._system.processes import describe_losses
from bench._system.resources import available_memory, count_usable_cores
from bench.config.catalog import find_plugins
from bench.errors import CorruptFileError, MetricFailure, StoreError, interruptible, storage_errors
from bench.execution.cost import describe_machine
from bench.execution.external_scoring import score_external
from bench.execution.isolation import isolated_state, seed_from_key, seeded_generators
from bench.execution.method_process import MethodProcess, ProcessLost, Setup
from bench.execution.methods import (
    Attempt,
    AttemptFailed,
    LoadedMethod,
    MethodRunner,
    has_broken_gpu_context,
    release_free_memory,
)
from bench.execution.reference_scoring import PairScorer
from bench.execution.scorer import Scorer
from bench.planning.grid import FIRST_CHUNK, Grid, empty_record
from bench.planning.task import Outcome, Task, TaskPlanner
from bench.store.cell import Cell
from bench.store.ffv1 import VideoWriter, read_verified_video
from bench.store.files import file_digest
from bench.store.records import Record, Status
from bench.store.store import Store
from generators.api import InitialChunk, Request
from metrics.content import ContentCheck
from metrics.features.cache import FeatureCache

IDLE_MEMORY_FRACTION = 0.2
"""The processes of methods that wait for their next video may take this share of the available memory, in total."""

T = TypeVar("T")


class Worker:
    """Runs tasks, and keeps the weights of methods and metrics loaded between them."""

    def __init__(self, grid: Grid, store: Store) -> None:
        self.grid = grid
        self.store = store.absolute()  # A plugin may change the working directory.
        self._environment = dict(os.environ)
        self._plugin_files = [file for file in grid.plugins if file not in grid.placement.hidden_plugins]
        self._catalog = find_plugins(self._plugin_files, user_methods=False)
        self._methods: dict[str, MethodRunner] = {}
        self._num_videos = Counter[str]()  # The number of videos that each method has attempted.
        self._lost: list[str] = []  # How each process of the current task's method died.
        self._active_method = ""  # The name of the method that ran last.
        self._scorer = Scorer(self._catalog, grid.profile.run.weights_dir, grid.profile.name)
        self._pair_scorer = PairScorer(grid, self._catalog, self.store)
        self._corruption_notes: list[str] = []  # Messages about corrupt files that the current task regenerated.
        self._warnings = self._scorer.warnings  # Messages about global state that plugins changed.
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
            if task.is_retry and stored is not None and stored.status == "failed":
                stored = None
            if stored is not None:
                if (remaining := self._planner.task(cell, stored)) is None:
                    return Outcome.of(task, stored)
                task = replace(task, kind=remaining.kind, stale=remaining.stale)
            self._corruption_notes.clear()
            self._warnings.clear()
            self._lost.clear()
            seed = seed_from_key(cell.start_key if is_first_chunk else cell.key)
            start_time = time.perf_counter()
            with interruptible(), isolated_state(seed, self._count_threads(task), self._warnings):
                if is_first_chunk:
                    outcome = self._run_first_chunk_task(task)
                elif stored is not None and task.kind == "scores":
                    outcome = self._save_outcome(task, self._score(cell, stored, task.stale))
                else:
                    outcome = self._save_outcome(task, self._produce_video(cell))
        seconds = time.perf_counter() - start_time
        return replace(
            outcome,
            seconds=seconds,
            damage=tuple(self._corruption_notes),
            warnings=tuple(self._warnings),
            breaks_worker=outcome.status == "failed" and has_broken_gpu_context(),
        )

    def close(self, *, now: bool = False) -> None:
        """End the processes of all methods, immediately if `now` is set and otherwise after they have cleaned up."""
        for process in self._list_processes().values():
            if now:
                process.kill()
            else:
                process.unload()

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
        record = self.store.save(replace(attempt, lost=(*attempt.lost, *task.lost, *self._lost)))
        if record.status != attempt.status:
            self._warnings.append(
                f"{attempt.method} · {attempt.prompt.id}: kept the earlier video, because {attempt.reason}"
            )
        unscored = {name: score for name, score in attempt.scores.items() if record.scores[name] != score}
        return replace(Outcome.of(task, record), unscored=unscored)

    def _check_plugins(self) -> None:
        """Raise StoreError if a plugin file has changed since the cache keys were computed from it."""
        hashes = self._catalog.hashes(self._plugin_files)
        for file, planned in self.grid.plugin_hashes.items():
            if file in self._plugin_files and hashes.get(file) != planned:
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
            record = self._retry(cell.method, lambda method: self._write_video(method, cell, start, record))
        except AttemptFailed as failure:
            status: Status = "skipped" if failure.status == "skipped" else "failed"
            record = replace(
                record, status=status, reason=failure.reason, traceback=failure.traceback, refused=failure.refused
            )
        memory = self._methods[cell.method].memory if cell.method in self._methods else ""
        record = replace(record, memory=memory, machine=self._machine)
        self._count_video(cell.method)
        return self._score_new_video(cell, record) if record.status == "ok" else record

    def _write_video(self, method: MethodRunner, cell: Cell, start: InitialChunk, record: Record) -> Record:
        """Write the video chunk by chunk, and return its record without scores."""
        video = self.grid.profile.video
        info = self.grid.sources[cell.method].info
        assert info is not None
        shared = start.frames[: video.num_frames if info.continues_start else 0]
        attempt = Attempt(self._request(cell), seed_from_key(cell.key), start, len(shared), cell.counts_flops)
        with VideoWriter(self.store.prepare_video_path(cell), video.fps) as writer:
            if len(shared):
                writer.write(shared)
            generation = method.generate(attempt, writer.write)
        ends = accumulate([len(shared), *(chunk.frames for chunk in generation.chunks)])
        return replace(
            record,
            status="ok",
            num_frames=video.num_frames,
            height=video.height,
            width=video.width,
            fps=video.fps,
            seams=tuple(end for end in ends if 0 < end < video.num_frames),
            video_sha256=file_digest(writer.path),
            video_bytes=writer.path.stat().st_size,
            cost=generation.cost,
            chunks=generation.chunks,
            lossy=generation.lossy,
            follows_prompts=info.follows_prompts,
            fingerprints=generation.fingerprints,
        )

    def _score_new_video(self, cell: Cell, record: Record) -> Record:
        """Store a video's record, so that the video is not lost if the scoring is, and return it with its scores."""
        stored = self.store.find_valid(cell)
        if stored is None or stored.video_sha256 != record.video_sha256:
            self.store.save(record, keep_video=True)
        with seeded_generators(seed_from_key(cell.key)):  # As for a stored video, wherever the method has run.
            video = self._scorer.begin(self.grid.metrics, cell.prompt.scored_text, record.fps)
            check = ContentCheck(record.fps)
            for frames in check.watch(read_verified_video(self.store.video_path(record), record.num_frames)):
                video.update(frames)
            scores = video.scores(record.seams)
        if cell.method in self.grid.placement.own_process:
            release_free_memory()  # The method needs the GPU next.
        cost = {**record.cost, "metric_seconds": sum(video.seconds.values())}
        return replace(record.with_findings(check.compute()), scores=scores, cost=cost)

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
        except AttemptFailed as failure:
            status: Status = "skipped" if failure.status == "skipped" else "failed"
            return Outcome(task, status, failure.reason, traceback=failure.traceback)
        return Outcome(task, "ok")

    def _generate_first_chunk(self, cell: Cell) -> None:
        attempt = Attempt(self._request(cell), seed_from_key(cell.start_key))
        generation = self._retry(FIRST_CHUNK, lambda model: model.generate(attempt, lambda frames: None))
        assert generation.first_chunk is not None
        memory = self._methods[FIRST_CHUNK].memory
        self.store.save_start(
            cell.start_key,
            generation.first_chunk,
            attempt.request.fps,
            generation.cost,
            memory,
            generation.fingerprints,
        )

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

    def _retry(self, name: str, attempt: Callable[[MethodRunner], T]) -> T:
        """Call `attempt` with a method until it succeeds, or until another call would fail in the same way.

        Raises:
            AttemptFailed: The last attempt failed, or the method's process died too often.
        """
        method = self._activate(name)
        while True:
            try:
                return attempt(method)
            except AttemptFailed as failure:
                if failure.status != "retry":
                    raise
            except ProcessLost as lost:
                self._lost.append(str(lost))
                if len(self._lost) > self.grid.profile.run.max_retries:
                    raise AttemptFailed("failed", describe_losses(self._lost)) from None
                self._warnings.append(f"{name} lost its process, which was started again: {lost}")
                self.close()  # The idle processes of other methods may hold the memory that was missing.
            finally:
                self._warnings += method.warnings
                method.warnings.clear()

    def _activate(self, name: str) -> MethodRunner:
        """Switch to a method or to `FIRST_CHUNK`, and unload the previous one unless it may stay."""
        if name != self._active_method:
            if self._active_method and not self._may_stay_loaded(self._active_method):
                self._methods[self._active_method].unload()
            release_free_memory()
        if name not in self._methods:
            self._methods[name] = self._create_runner(name)
        self._active_method = name
        return self._methods[name]

    def _may_stay_loaded(self, name: str) -> bool:
        """Return whether a method may keep its memory while others run, so that it need not be loaded again."""
        processes = self._list_processes()
        if name not in processes:
            return self.grid.together and self.grid.sources[name].owner == "benchmark"
        if self.grid.profile.run.device != "cpu":
            return False
        idle_bytes = sum(process.measure_idle_bytes() for process in processes.values())
        num_workers = 1 if self.grid.profile.run.executor == "serial" else self.grid.profile.run.workers or self._cores
        return idle_bytes * num_workers <= IDLE_MEMORY_FRACTION * available_memory()

    def _count_video(self, name: str) -> None:
        """End a method's process after its last video."""
        self._num_videos[name] += 1
        is_finished = self._num_videos[name] == len(self.grid.prompts) * len(self.grid.seeds)
        if is_finished and name in self._list_processes():
            self._methods[name].unload()

    def _list_processes(self) -> dict[str, MethodProcess]:
        return {name: method for name, method in self._methods.items() if isinstance(method, MethodProcess)}

    def _create_runner(self, name: str) -> MethodRunner:
        run = self.grid.profile.run
        source = self.grid.sources[name]
        settings = self.grid.first_chunk if name == FIRST_CHUNK else self.grid.methods[name]
        if name in self.grid.placement.own_process:
            threads = run.threads if run.device == "cpu" else min(run.threads, self._cores)
            setup = Setup(name, source, settings, run.weights_dir, threads, self.grid.placement.plugin_folders)
            return MethodProcess(setup, self._environment, reads_input=run.executor == "serial")
        is_imported = source.kind == "file" and name in self._catalog.methods
        cls = self._catalog.methods[name].cls if is_imported else source.import_class()
        return LoadedMethod(name, cls, settings, run.weights_dir)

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
