"""What is left to do in a run folder, cell by cell: videos to make, scores that are missing or out of date."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Any, Literal

from bench._system.garbage_collection import gc_disabled
from bench.config.catalog import Catalog
from bench.config.profile import Settings
from bench.config.prompt import serialize_prompt
from bench.config.settings import matches_settings, score_settings
from bench.errors import CorruptFileError
from bench.planning.grid import FIRST_CHUNK, Grid, empty_record, external_key
from bench.planning.metric_weights import can_compute_optional_part
from bench.planning.readiness import skip_reasons
from bench.store.cell import Cell
from bench.store.external_videos import outdated_reason
from bench.store.records import Record, Status, StoredScore
from bench.store.store import Store
from metrics.runtime.availability import OMITTED


@dataclass(frozen=True)
class Task:
    """One piece of work for a worker.

    Attributes:
        kind: "start" draws the first chunk of the cell, "video" makes (or reads) and scores its video, "scores"
            scores it again.
        stale: for "scores", the metrics to compute, each with a clause that says why.
        lost: how earlier workers of this task ended, one clause each.
        waits: another command had locked the cell before; the worker waits for it now.
        part: names what it helps to complete in the results table: one prompt and seed for all methods, or a row.
        reread: for "video", a clause that says why a finished external video is read and scored again.
        reference: for "scores", the video to compare with, if the metrics are those of fidelity.
    """

    kind: Literal["start", "video", "scores"]
    cell: Cell
    stale: Mapping[str, str] = field(default_factory=dict)
    lost: tuple[str, ...] = ()
    waits: bool = False
    part: str = ""
    reread: str = ""
    reference: Record | None = None


@dataclass(frozen=True)
class Outcome:
    """The result of a task.

    Attributes:
        status: "ok", "failed" or "skipped"; "locked" where another process works on the cell, and nothing was done.
        reason: why it is not ok.
        record: the stored record; None for a first chunk.
        damage: sentences about damaged files that were made again.
        warnings: sentences about what plugins changed in their process or left behind there.
        unscored: what became of metrics that failed or were skipped now, while the record keeps an earlier score.
    """

    task: Task
    status: Status | Literal["locked"]
    reason: str = ""
    seconds: float = 0.0
    record: Record | None = None
    damage: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    unscored: Mapping[str, StoredScore] = field(default_factory=dict)

    @classmethod
    def of(cls, task: Task, record: Record) -> Outcome:
        """Returns the outcome of a task whose cell has this record now."""
        return cls(task, record.status, record.reason, record=record)


class TaskPlanner:
    """The videos and scores that a command wants: says of a cell what it lacks, to the plan and again to the worker.

    A finished video is made again only with `redo` "all", and what failed or was refused with "failed". What was
    skipped because weights were missing is always left to do: these may be here by now. A score that lacks an
    optional part is recomputed once the weights for that part are available.
    """

    def __init__(
        self, catalog: Catalog, metrics: Mapping[str, Settings], redo: str = "", weights_dir: str = ""
    ) -> None:
        self._redo, self._infos = redo, {name: catalog.metrics[name].info for name in metrics}
        self.settings = {name: score_settings(catalog.metrics[name], own) for name, own in metrics.items()}
        self._completable = {
            name for name, own in metrics.items() if can_compute_optional_part(catalog.metrics[name], own, weights_dir)
        }

    def task(self, cell: Cell, record: Record | None) -> Task | None:
        """Returns what is left to do for a cell with this record; None if nothing."""
        if record is None or record.lacks_weights or self._redo == "all":
            return Task("video", cell)
        if record.status != "ok":
            return Task("video", cell) if self._redo == "failed" else None
        if cell.external is not None and (reason := outdated_reason(record, Path(cell.external.path))):
            return Task("video", cell, reread=reason)
        stale = self.stale(cell, record)
        return Task("scores", cell, stale) if stale else None

    def stale(self, cell: Cell, record: Record) -> dict[str, str]:
        """Returns the metrics that have to score a finished video, each with a clause that says why."""
        text, fps = serialize_prompt(cell.prompt.scored_text), cell.external.fps if cell.external is not None else 0.0
        found = {}
        for name, info in self._infos.items():
            score = record.scores.get(name)
            if score is None:
                found[name] = f"no score by {name} yet"
            elif score.status != "ok":
                if score.status == "skipped" or self._redo == "failed" or not self.is_current(name, score):
                    found[name] = f"{name} {score.status} before"
            elif score.version != info.version:
                found[name] = f"{name} is version {info.version} now, not {score.version}"
            elif (
                not self.is_current(name, score)
                or ("fps" in info.reads and score.stated_fps != fps)
                or ("prompt" in info.reads and _scored_prompt(score, record) != text)
            ):
                found[name] = f"{name} has other settings"
            elif OMITTED in score.parts and name in self._completable:
                found[name] = f"the {score.parts[OMITTED]} of {name} can now be computed"
        return found

    def is_current(self, metric: str, score: StoredScore) -> bool:
        """Returns whether a score was computed by this version of a metric, with these settings."""
        return score.version == self._infos[metric].version and matches_settings(score.settings, self.settings[metric])


def _scored_prompt(score: StoredScore, record: Record) -> str:
    """Returns the text that a metric read; earlier releases did not keep it, and scored by the prompt."""
    return score.text or serialize_prompt(replace(record.prompt, score_prompt="", style="").scored_text)


@dataclass
class PendingWork:
    """All that is left of a grid.

    Attributes:
        tasks: for workers.
        skipped: cells whose weights are missing, each with the reason that its record does not have yet.
        renamed: cells of whose video the command says something new, such as where it lies.
        damage: sentences about damaged files, which the tasks make anew.
    """

    tasks: list[Task] = field(default_factory=list)
    skipped: list[tuple[Cell, str]] = field(default_factory=list)
    renamed: list[Cell] = field(default_factory=list)
    damage: list[str] = field(default_factory=list)

    def explain_rescoring(self) -> str:
        """Returns a sentence on why videos are scored again; empty if none is."""
        scored: list[Iterable[str]] = [task.stale.values() for task in self.tasks if task.kind == "scores"]
        scored += [[task.reread] for task in self.tasks if task.reread]
        clauses = "; ".join(f"{reason} ({count})" for reason, count in Counter(chain(*scored)).items())
        return f"{len(scored)} videos are scored again, because {clauses}" if scored else ""


@gc_disabled()
def find_pending_work(grid: Grid, catalog: Catalog, store: Store) -> PendingWork:
    """Returns what is left to do; changes nothing."""
    wanted = TaskPlanner(catalog, grid.metrics, grid.redo, grid.profile.run.weights_dir)
    lacking = skip_reasons(grid, catalog)
    left, reworded = PendingWork(), _RewordedPromptLookup(store)
    for cell in grid.cells:
        try:
            stored = store.find_without_series(cell)
        except CorruptFileError as error:
            stored = None
            left.damage.append(str(error))
        record = stored or reworded.find(cell)
        task = wanted.task(cell, record)
        if task is not None and task.kind == "video":
            needs_start = cell.start_key and FIRST_CHUNK in lacking and not store.has_start(cell.start_key)
            if reason := lacking.get(cell.method) or (lacking[FIRST_CHUNK] if needs_start else ""):
                left.skipped += [(cell, reason)] if record is None or record.reason != reason else []
                continue
        elif record is not None and _with_current_metadata(record, cell, grid, wanted) != stored:
            left.renamed.append(cell)
        if task is not None:
            left.tasks.append(task)
    return left


def save_skipped(grid: Grid, skipped: Iterable[tuple[Cell, str]], store: Store) -> list[str]:
    """Writes the records of cells whose method has no weights here; returns a sentence per reason why videos stay."""
    kept = Counter[str]()
    for cell, reason in skipped:
        with store.lock(cell) as mine:
            if mine and store.save(empty_record(grid, cell, "skipped", reason)).status == "ok":
                kept[reason] += 1
    return [f"{count} finished videos stay as they are, because {reason}" for reason, count in kept.items()]


def update_records(grid: Grid, catalog: Catalog, cells: Iterable[Cell], store: Store) -> None:
    """Writes what a command says anew of finished videos.

    Each record is read again under its lock, since another command may have written it meanwhile.
    """
    wanted, reworded = TaskPlanner(catalog, grid.metrics), _RewordedPromptLookup(store)
    for cell in cells:
        with store.lock(cell) as mine:
            if mine and (record := store.find_valid(cell) or reworded.find(cell)) is not None:
                store.save(_with_current_metadata(record, cell, grid, wanted))


def _with_current_metadata(record: Record, cell: Cell, grid: Grid, wanted: TaskPlanner) -> Record:
    """Returns a record with what this command says of its video: the scoring text; all names of an external one.

    A score that this command would compute alike is one of its profile, too.
    """
    profile, today = grid.profile.name, dict[str, Any]()
    others = {name: score for name, score in record.scores.items() if score.profile not in ("", profile)}
    if alike := [name for name, score in others.items() if name in grid.metrics and wanted.is_current(name, score)]:
        today["scores"] = {**record.scores, **{name: replace(others[name], profile=profile) for name in alike}}
    if cell.external is None:
        today["prompt"] = replace(record.prompt, score_prompt=cell.prompt.score_prompt, style=cell.prompt.style)
    else:
        today |= {"title": grid.titles[cell.method], "prompt": cell.prompt, "source": cell.external.path}
        today["extra"] = dict(cell.external.extra)
        resampled = record.wanted is not None and record.wanted.rate > 0
        if cell.external.fps and record.status == "ok" and not resampled:
            today["fps"] = cell.external.fps
        if record.status == "ok" and cell.external.by_position != (record.by_position or ()):
            today["by_position"] = cell.external.by_position
    same = all(getattr(record, name) == value for name, value in today.items())
    return record if same else replace(record, **today)


class _RewordedPromptLookup:
    """Finds videos that were scored with another prompt in the same place.

    The prompt is part of a cell's key; where a list was corrected, the scores that read no text are kept.
    """

    def __init__(self, store: Store) -> None:
        self._store = store
        self._rows: dict[str, list[Record]] = {}

    def find(self, cell: Cell) -> Record | None:
        """Returns the record of a video under the key and with the prompt of a cell that has none."""
        video = cell.external
        if video is None or not video.content:
            return None
        if cell.method not in self._rows:
            self._rows[cell.method] = self._store.records_of_methods([cell.method])
        for old in reversed(self._rows[cell.method]):
            if (old.status, old.content, old.seed) != ("ok", video.content, cell.seed):
                continue
            if old.key == external_key(video, cell.method, old.prompt.identity, old.seed):
                text = serialize_prompt(
                    old.prompt.scored_text
                )  # what earlier releases scored by, and did not write down
                scores = {name: replace(score, text=score.text or text) for name, score in old.scores.items()}
                return replace(old, key=cell.key, prompt=cell.prompt, scores=scores)
        return None
