"""Compares finished videos with those of a reference row: how far is the changed model from the untouched one?

Both videos of a pair are read from the store, so the reference has to be finished first, and a score is
computed again where another video has taken its place.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Generator, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from dataclasses import replace
from pathlib import Path

from bench.config.catalog import Catalog
from bench.config.cores import usable_cores
from bench.config.profile import Settings
from bench.config.settings import construct, with_local_weights
from bench.errors import BenchError, MetricFailure, PassingError, traceback_of, wrap_errors
from bench.execution.contracts import checked_score
from bench.execution.scorer import MISSING
from bench.grid.grid import Grid
from bench.grid.task import Wanted
from bench.store.cell import Cell
from bench.store.external import stated_rate
from bench.store.records import Record, StoredScore
from bench.store.store import Store
from generators.api import Frames
from metrics.api import BESIDE, AssumedRate, Score
from metrics.errors import networks_for
from metrics.fidelity import NO_REFERENCE, Fidelity, Reference

PIXELS_AT_ONCE = 2**26
"""Pixels of the frames that all threads look at together, two of 8K: LPIPS takes 16 GB for them."""


def needs_reference(catalog: Catalog, metrics: Mapping[str, Settings]) -> dict[str, Settings]:
    """Returns those of some metrics that compare a video with a reference."""
    return {name: own for name, own in metrics.items() if catalog.metrics[name].info.reads == BESIDE}


def compare_with_reference(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Scores the fidelity of every finished video of a grid that lacks it; yields sentences on what is done."""
    if not grid.reference:
        yield NO_REFERENCE
        return
    yield from _score_pairs(grid, catalog, store)
    yield from refusals(filter(None, map(store.outline, grid.cells)), grid.reference)


def refusals(records: Iterable[Record], reference: str) -> Iterator[str]:
    """Yields a sentence for every row and reason why its videos have no fidelity, though they have a reference."""
    counts = Counter(
        (record.title, reason)
        for record in records
        for reason in {s.reason for s in record.scores.values() if s.reference and s.status == "ok" and s.value is None}
    )
    for (title, reason), count in sorted(counts.items()):
        videos = "1 video is" if count == 1 else f"{count} videos are"
        yield f"{title}: {videos} not compared with {reference}: {reason}."


def without_outdated(records: Sequence[Record], row: str) -> tuple[list[Record], list[str]]:
    """Returns records without the scores against videos that others have replaced in the reference row, and a note."""
    replaced = {_place(record) for record in records if record.method == row and record.status == "ok"}
    if not replaced:
        return list(records), []
    known, found, titles = {"", *map(_identity, records)}, [], dict[str, None]()
    for record in records:
        kept = {name: score for name, score in record.scores.items() if score.reference in known}
        outdated = len(kept) < len(record.scores) and _place(record) in replaced
        found.append(replace(record, scores=kept) if outdated else record)
        titles |= {record.title: None} if outdated else {}
    advice = "give it to `score` or `run` again, with --reference"
    return found, [f"{title}: scores against videos that {row} has no more are left out; {advice}." for title in titles]


def _identity(reference: Record) -> str:
    return f"{reference.key} {reference.video_sha256}"


def _score_pairs(grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    row, chosen = grid.reference, needs_reference(catalog, grid.metrics)
    references = {_place(record): record for record in store.of_rows([row]) if record.status == "ok"}
    wanted, lonely = Wanted(catalog, chosen), 0
    pairs = list[tuple[Cell, tuple[Record, Record, dict[str, StoredScore]]]]()
    for cell in grid.cells:
        record = store.outline(cell) if cell.method != row else None
        if record is None or record.status != "ok":
            continue
        if (reference := references.get(_place(record))) is None:
            lonely += 1
            continue
        compared_with = _identity(reference)
        done = {name for name, own in record.scores.items() if (own.status, own.reference) == ("ok", compared_with)}
        if stale := [name for name in chosen if name not in done or not wanted.is_current(name, record.scores[name])]:
            unscored = StoredScore(None, profile=grid.profile.name, reference=compared_with)
            versions = {name: catalog.metrics[name].info.version for name in stale}
            scores = {name: replace(unscored, version=versions[name], settings=wanted.settings[name]) for name in stale}
            pairs.append((cell, (record, reference, scores)))
    if lonely:
        yield f"{lonely} videos are not compared: {row} has no finished video of the same prompt and seed, or name"
    if not pairs:
        return
    yield f"comparing with the videos of {row}: {len(pairs)} to do"
    metrics = {name: _ready(name, grid, catalog) for name in chosen}
    largest = max(1, *(record.height * record.width for _, (record, _, _) in pairs))
    with ThreadPoolExecutor(max(1, min(usable_cores(), PIXELS_AT_ONCE // largest))) as threads:
        running = {threads.submit(_scored, *pair, metrics, store): cell for cell, pair in pairs}
        for future in as_completed(running):
            with store.lock(cell := running[future]) as mine:
                if mine and (record := store.find(cell)) is not None:
                    store.save(replace(record, scores={**record.scores, **future.result()}))


def compare(
    metric: Fidelity,
    video: tuple[Record, Generator[Frames, None, None]],
    reference: tuple[Record, Generator[Frames, None, None]],
) -> Score:
    """Returns what a metric says of a video beside its reference, each given as its record and its frames.

    Where they cannot be compared, their frames are not read to the end.
    """
    with closing(video[1]) as frames, closing(reference[1]) as others:
        fps = stated_rate(video[0]) or AssumedRate(video[0].fps)
        comparison = metric.beside(Reference(others, stated_rate(reference[0]) or None), fps)
        for chunk in frames:
            comparison.update(chunk)
            if comparison.refused:
                break
        return comparison.compute()


def _place(record: Record) -> tuple[str, int]:
    """Returns by what videos pair: prompt and seed, or the name of the file where nobody knows the prompt."""
    known = record.prompt.text or not record.source
    return record.prompt_key if known else Path(record.source).stem, record.seed


def _ready(name: str, grid: Grid, catalog: Catalog) -> Fidelity | str:
    """Returns a metric with its network loaded, for all videos; a reason in place of one that lacks its weights."""
    try:
        placed = with_local_weights(name, grid.metrics[name], grid.profile.run.weights_dir)
        metric: Fidelity = construct(catalog.metrics[name].cls, placed, name)
        with networks_for(name):
            metric.beside(None, 1.0)
    except MISSING as missing:
        return str(missing)
    return metric


def _scored(
    record: Record,
    reference: Record,
    scores: Mapping[str, StoredScore],
    metrics: Mapping[str, Fidelity | str],
    store: Store,
) -> dict[str, StoredScore]:
    """Returns the scores of a pair; both videos are read once for each metric."""
    found = {}
    for name, unscored in scores.items():
        metric = metrics[name]
        if isinstance(metric, str):
            found[name] = replace(unscored, status="skipped", reason=metric)
            continue
        try:
            with wrap_errors(MetricFailure, name):
                compared = compare(metric, (record, store.frames(record)), (reference, store.frames(reference)))
                score = checked_score(compared, name)
            found[name] = unscored.with_score(score)
        except PassingError:
            raise
        except BenchError as error:
            found[name] = replace(unscored, status="failed", reason=str(error), traceback=traceback_of(error))
    return found
