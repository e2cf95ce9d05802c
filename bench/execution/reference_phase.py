"""Compare finished videos with the matching videos of the reference model, as the last phase of a run.

Pairs are compared in threads of this process. On a Ray cluster they go to the workers, because the head node may have
no GPU. Each pair is stored as soon as it is finished.
"""

import threading
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from dataclasses import replace
from functools import partial

from bench._system.resources import count_usable_cores
from bench.analysis.records.reference_scores import describe_uncompared
from bench.config.catalog import Catalog
from bench.execution.executors import open_pool
from bench.execution.executors.gpus import visible_gpus
from bench.execution.reference_scoring import PairScorer, save_scores
from bench.inputs.reference_comparison import NO_PARTNER, reference_identity
from bench.planning.grid import Grid
from bench.planning.reference_pairs import ReferencePairs, needs_reference
from bench.planning.task import Task, TaskPlanner, store_failure
from bench.store.cell import Cell
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from metrics.per_frame import FRAMES_PER_BATCH
from metrics.reference.fidelity import NO_REFERENCE, PIXELS_PER_BATCH

MEMORY_BUDGET = 3 * 2**30
"""Bytes that all threads may use together. One thread always runs, even if it needs more."""

DECODING_BYTES_PER_PIXEL = 400
"""Memory of one thread per pixel of a frame: the chunks that the two decoders hold, and the buffers of SSIM."""

LPIPS_BYTES_PER_PIXEL = 260
"""Memory of LPIPS per pixel of the frames that it compares at once."""

UNMATCHED = (
    "the reference has no video with the same prompt and seed, or the same name. If the files are named differently, "
    "give the seeds with --names or in a manifest"
)
UNFINISHED = "its partner in the reference had an error or is not finished"


def compare_with_reference(
    grid: Grid, pairs: ReferencePairs, catalog: Catalog, store: Store, note: Callable[[str], None]
) -> None:
    """Compute the missing or outdated fidelity scores of a grid's finished videos."""
    if not pairs.row:
        note(NO_REFERENCE)
        return
    grid = replace(grid, metrics=needs_reference(catalog, grid.metrics))
    scorer = PairScorer(grid, catalog, store)
    planner = TaskPlanner(grid, catalog)
    tasks = _plan_tasks(grid, pairs, planner, scorer, store)
    if tasks:
        note(f"comparing with the videos of {pairs.row}: {len(tasks)} to do")
        if _has_choice_of_gpus(grid, catalog):
            grid = replace(grid, placement=replace(grid.placement, avoids_caller=True))
        if grid.profile.run.has_remote_workers or grid.placement.avoids_caller:
            store_loss = partial(store_failure, grid=grid, planner=planner, store=store)
            with open_pool(grid, catalog, store, tasks) as pool:
                for _ in pool.run(tasks, note, store_failure=store_loss):
                    pass  # The workers store the scores.
            store.refresh()
        else:
            _run_in_threads(tasks, scorer, store)
    for message in describe_uncompared(filter(None, map(store.find_without_series, grid.cells)), pairs.row):
        note(message)


def _has_choice_of_gpus(grid: Grid, catalog: Catalog) -> bool:
    """Return whether a built-in network may run on any of several GPUs. This process could use only the first."""
    devices = {settings.get("device") for name, settings in grid.metrics.items() if catalog.metrics[name].is_built_in}
    return "cuda" in devices and len(visible_gpus()) > 1


def _plan_tasks(
    grid: Grid, pairs: ReferencePairs, planner: TaskPlanner, scorer: PairScorer, store: Store
) -> list[Task]:
    """Return a task for each pair with outdated scores, and store why the other videos are not compared."""
    tasks = []
    unpaired: list[tuple[Cell, Record, str]] = []
    for cell in grid.cells:
        record = store.find_without_series(cell) if cell.method != pairs.row else None
        if record is None or record.status != "ok":
            continue
        partner = pairs.partners.get(cell.key)
        reference = store.find_without_series(partner) if partner is not None else None
        if reference is None or reference.status != "ok":
            unpaired.append((cell, record, UNMATCHED if partner is None else UNFINISHED))
        elif stale := [name for name in grid.metrics if not _is_current(name, record, reference, planner)]:
            tasks.append(Task("scores", cell, dict.fromkeys(stale, "not compared yet"), reference=reference))
    if unpaired:
        _mark_unpaired(unpaired, grid.metrics, scorer, store)
    return tasks


def _is_current(name: str, record: Record, reference: Record, planner: TaskPlanner) -> bool:
    score = record.latest_scores.get(name)
    if score is None or score.status != "ok":
        return False
    if score.value is None and record.fps != reference.fps:
        # A stored refusal may be due to a rounded or assumed frame rate. Retrying reads only one chunk.
        return False
    if not planner.has_color_conversion(score, record, reference):
        return False
    return score.reference == reference_identity(reference) and planner.is_current(name, score)


def _mark_unpaired(
    unpaired: Iterable[tuple[Cell, Record, str]], metrics: Iterable[str], scorer: PairScorer, store: Store
) -> None:
    """Store the reason instead of a score. A score against a video that has since left the results is kept."""
    replaceable = {"", NO_PARTNER, *map(reference_identity, store.records_without_series())}
    for cell, record, reason in unpaired:
        scores = {}
        for name in metrics:
            stored = record.scores.get(name)
            if stored is None or (stored.reference in replaceable and stored.reason != reason):
                scores[name] = replace(scorer.empty_score(name, NO_PARTNER), reason=reason)
        if scores:
            save_scores(cell, scores, store)


def thread_count(frame_pixels: int, with_lpips: bool, cores: int) -> int:
    """Return how many pairs can be compared at once within `MEMORY_BUDGET`.

    Example:
        >>> thread_count(832 * 480, with_lpips=False, cores=64), thread_count(832 * 480, with_lpips=True, cores=64)
        (20, 2)
    """
    per_thread = DECODING_BYTES_PER_PIXEL * frame_pixels
    if with_lpips:
        batch_pixels = max(frame_pixels, min(FRAMES_PER_BATCH * frame_pixels, PIXELS_PER_BATCH))
        per_thread += LPIPS_BYTES_PER_PIXEL * batch_pixels
    return max(1, min(cores, MEMORY_BUDGET // max(1, per_thread)))


def _run_in_threads(tasks: Sequence[Task], scorer: PairScorer, store: Store) -> None:
    """Compare pairs, and store each when it is finished. After Ctrl-C or an error, threads stop at their next chunk."""
    frame_pixels = max(task.reference.height * task.reference.width for task in tasks if task.reference)
    with_lpips = any("lpips" in task.stale for task in tasks)
    num_threads = thread_count(frame_pixels, with_lpips, count_usable_cores())
    scorer.load({name for task in tasks for name in task.stale})
    waiting = deque(tasks)
    running: dict[Future[dict[str, StoredScore]], Cell] = {}
    stop = threading.Event()
    threads = ThreadPoolExecutor(num_threads)
    try:
        while waiting or running:
            while waiting and len(running) < num_threads:
                task = waiting.popleft()
                record = store.find_without_series(task.cell)
                if record is not None:
                    running[threads.submit(scorer.score, record, task, stop)] = task.cell
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                save_scores(running[future], future.result(), store)
                del running[future]
    finally:
        stop.set()
        threads.shutdown()
        for future, cell in running.items():
            if future.exception() is None:
                save_scores(cell, future.result(), store)
