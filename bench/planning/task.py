"""Find the work that is left in a results folder: videos to generate, and scores that are missing or outdated.

A cell is one combination of model, prompt and seed, and therefore one video. See `bench.store.cell`.
"""

from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from itertools import chain
from pathlib import Path
from typing import Any, Literal

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.garbage_collection import gc_disabled
from bench._system.grouping import group_by
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.plugin import strip_file_hash
from bench.config.prompt import serialize_prompt, serialize_switches
from bench.config.settings import get_color_conversion, matches_settings, reads_frame_rate, score_settings
from bench.errors import CorruptFileError
from bench.failures.policy import decide, is_loss, is_retried, merge_failures, needs_new_process
from bench.formats.common_format import exceeds_frame_limit
from bench.identity.current_files import CurrentIdentity
from bench.planning.grid import Grid, empty_record, failed_record
from bench.planning.metric_weights import can_compute_optional_part
from bench.planning.programs import program_skip_reasons
from bench.planning.readiness import skip_reasons
from bench.store.cell import Cell
from bench.store.external_videos import has_same_frames, is_resampled, outdated_reason
from bench.store.records import Failure, Record, Stage, Status, StoredScore
from bench.store.renaming import rename_in_run_info
from bench.store.store import Store
from metrics.features.base import SERIES_REVISION
from metrics.per_frame import PerFrame, SeriesMean
from metrics.runtime.availability import OMITTED


@dataclass(frozen=True)
class Task:
    """One unit of work for a worker.

    Attributes:
        kind: "start" generates the cell's first chunk. "video" generates (or reads) and scores its video. "scores" adds
            scores to a finished video.
        stale: For "scores", the metrics to compute, each with the reason.
        failures: How each attempt of this command has failed.
        only_waits: Whether the worker only waits for the cell's lock, which another command held earlier.
        part: The group of tasks that this one belongs to: a prompt and seed across all methods, or a method.
        reread: For "video", the reason why a finished external video is read and scored again.
        reference: For "scores" with fidelity metrics, the video to compare with.
        is_retry: Whether this command tries the task again, so that its stored failure does not count.
        has_failed: Whether an earlier command has tried the video and failed.
        earlier_losses: How each process died that earlier commands have lost on this video.
        interruptions: How many commands have died during this task. See `bench.execution.interruptions`.
    """

    kind: Literal["start", "video", "scores"]
    cell: Cell
    stale: Mapping[str, str] = field(default_factory=dict)
    failures: tuple[Failure, ...] = ()
    only_waits: bool = False
    part: str = ""
    reread: str = ""
    reference: Record | None = None
    is_retry: bool = False
    has_failed: bool = False
    earlier_losses: tuple[str, ...] = ()
    interruptions: int = 0

    @property
    def key(self) -> str:
        """The key of the task's first chunk or video."""
        return self.cell.start_key if self.kind == "start" else self.cell.key

    @property
    def stage(self) -> Stage:
        """The stage with which the task begins."""
        if self.kind == "start":
            return "first chunk"
        return "generating" if self.kind == "video" and self.cell.external is None else "scoring"

    @property
    def lost(self) -> tuple[str, ...]:
        """The reason for each process that died on this task during the current command."""
        return tuple(failure.reason for failure in self.failures if is_loss(failure))

    @property
    def all_losses(self) -> tuple[str, ...]:
        """The value of `Record.lost`: the losses of earlier commands and of this one."""
        return (*self.earlier_losses, *self.lost)

    def with_failure(self, failure: Failure) -> Task:
        """Return a copy that has one more failed attempt."""
        return replace(self, failures=(*self.failures, failure))

    def summarize_failures(self) -> Failure:
        """Return the failure to store for all attempts."""
        failure = merge_failures(self.failures)
        if len(self.lost) > 1:
            return replace(failure, reason=f"{failure.reason}; tried {len(self.failures)} times")
        return failure

    def group_metrics(self, names: Iterable[str]) -> list[list[str]]:
        """Return the groups of metrics that read the video together. Each group's scores are stored at once.

        If a process was lost on this video, each metric runs alone, and each further loss reverses their order. A
        metric that hangs or kills its process then costs only its own score.
        """
        metrics = list(names)
        num_losses = len(self.all_losses) + max(0, self.interruptions - 1)  # One interruption may have any reason.
        if not num_losses or not metrics:
            return [metrics]
        return [[name] for name in (metrics if num_losses % 2 else reversed(metrics))]

    @property
    def label(self) -> str:
        """The name of the task in messages."""
        if self.cell.external is not None:
            return self.cell.external.path
        model = "first chunk" if self.kind == "start" else self.cell.method
        return f"{model} · {self.cell.prompt.id} · seed {self.cell.seed}"

    @property
    def generator(self) -> str:
        """The name of the model that the task runs: its method, `FIRST_CHUNK`, or "" if it only scores."""
        return {"start": FIRST_CHUNK, "video": self.cell.method, "scores": ""}[self.kind]


@dataclass(frozen=True)
class Outcome:
    """The result of a task.

    Attributes:
        status: "ok", "failed" or "skipped". "locked" means that another process holds the cell and nothing was done.
        reason: The explanation of a status other than "ok".
        record: The stored record. It is None for a first chunk.
        damage: Messages about corrupt files that were regenerated.
        warnings: Messages about global state that plugins changed or left behind.
        breaks_worker: Whether the task may have broken the process of its worker.
        failure: Why the task gave no video or first chunk.
        scoring_failures: How metrics have failed during this attempt.
        needs_new_process: Whether the pool should try the task again. `task` includes the failure of this attempt.
        log_name: The file of the run that has the output of the task's lost worker, or "".
    """

    task: Task
    status: Status | Literal["locked"]
    reason: str = ""
    seconds: float = 0.0
    record: Record | None = None
    damage: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    breaks_worker: bool = False
    failure: Failure | None = None
    scoring_failures: tuple[Failure, ...] = ()
    needs_new_process: bool = False
    log_name: str = ""

    @classmethod
    def of(cls, task: Task, record: Record) -> Outcome:
        """Return the outcome that corresponds to a stored record."""
        failure = record.find_failure()
        if failure is not None and record.status == "ok":  # The earlier video was kept.
            return cls(task, "failed", failure.reason, record=record, failure=failure)
        return cls(task, record.status, record.reason, record=record, failure=failure)

    @classmethod
    def of_failure(cls, task: Task, failure: Failure) -> Outcome:
        """Return the outcome of a failure that has no record."""
        task = task.with_failure(failure)
        summary = task.summarize_failures()
        status = decide(failure.stage, failure.cause).stored
        return cls(task, status, summary.reason, failure=summary, needs_new_process=needs_new_process(failure))


class TaskPlanner:
    """Compares a stored record with the requested metrics and settings to decide which task is needed.

    It is used at planning time, and again by the worker once it holds the cell's lock.

    `bench.failures.policy` says which failures are retried. A finished video is regenerated only if the grid's `redo`
    is "all", unless it has one of the `redone_ids`, or if it continues its entry in `wrong_starts`. With "failed", a
    broken video is regenerated too. A score that lacks an optional part is recomputed once its weights are there.
    """

    def __init__(self, grid: Grid, catalog: Catalog) -> None:
        metrics, weights_dir = grid.metrics, grid.profile.run.weights_dir
        self._grid = grid
        self._color_conversion = grid.profile.run.color_conversion
        self._infos = {name: catalog.metrics[name].info for name in metrics}
        self.settings = {name: score_settings(catalog.metrics[name], settings) for name, settings in metrics.items()}
        self._identities = {
            name: CurrentIdentity(catalog.metrics[name].cls, settings, grid.profile.run)
            for name, settings in metrics.items()
        }
        self._series_revisions = {
            name: getattr(catalog.metrics[name].cls, SERIES_REVISION, 0)
            for name, info in self._infos.items()
            if info.is_built_in
        }
        self._per_frame = {name for name in metrics if issubclass(catalog.metrics[name].cls, PerFrame)}
        self._completable = {
            name
            for name, settings in metrics.items()
            if can_compute_optional_part(catalog.metrics[name], settings, weights_dir)
        }

    def task(self, cell: Cell, record: Record | None, *, retries_losses: bool = False) -> Task | None:
        """Return the task that a cell needs given its stored record, or None if it is complete.

        `retries_losses` marks a further attempt of the same command. A score whose process was lost is then computed
        again, whoever is to blame, and a video that is still broken is kept.
        """
        if self._grid.is_stored:
            return None if record is None else self._plan_scores(cell, record, retries_losses=retries_losses)
        if record is None or record.start == self._grid.wrong_starts.get(cell.key):
            return Task("video", cell)
        failure = record.find_failure()
        if failure is not None and is_retried(failure, self._grid.redo):
            scoring_losses = record.lost if failure.stage == "scoring" else ()
            return Task("video", cell, has_failed=_has_failed(record), earlier_losses=scoring_losses)
        if record.status != "ok":
            return None
        if self._grid.redo == "all" and record.redo_id not in self._grid.redone_ids:
            return Task("video", cell)
        if is_regenerated_as_broken(record, self._grid.redo) and not retries_losses:
            return Task("video", cell)
        if cell.external is not None and (reason := outdated_reason(record, Path(cell.external.path))):
            return Task("video", cell, reread=reason)
        return self._plan_scores(cell, record, retries_losses=retries_losses)

    def _plan_scores(self, cell: Cell, record: Record, *, retries_losses: bool) -> Task | None:
        stale = self.stale(cell, record, retries_losses=retries_losses)
        if not stale and record.has_outdated_verdict:
            stale = self._select_for_recheck(record)
        return Task("scores", cell, stale, earlier_losses=record.lost) if stale else None

    def find_remainder(self, task: Task, stored: Record | None) -> Task | None:
        """Return the part of a task that is left given the record that is stored now, or None if nothing is."""
        if stored is None or (task.is_retry and task.kind == "video" and stored.find_failure() is not None):
            return replace(task, kind="video")
        needed = self.task(task.cell, stored, retries_losses=task.is_retry)
        return None if needed is None else replace(task, kind=needed.kind, stale=needed.stale)

    def _select_for_recheck(self, record: Record) -> dict[str, str]:
        """Return the cheapest metric as stale. The check for broken videos runs whenever a video is scored."""
        scored = [name for name in self._infos if record.scores[name].status == "ok"]
        if not scored:
            return {}
        cheapest = min(scored, key=lambda name: record.cost.get(f"{name}_seconds") or 0.0)
        return {cheapest: "an earlier release may have mistaken them for broken videos"}

    def stale(self, cell: Cell, record: Record, *, retries_losses: bool = False) -> dict[str, str]:
        """Return the metrics that must be computed for a finished video, each with the reason."""
        text = serialize_prompt(cell.prompt.scored_text)
        switches = serialize_switches(cell.prompt.scored_text)
        fps = cell.external.fps if cell.external is not None else 0.0
        latest_scores = record.latest_scores
        reasons = {}
        for name, info in self._infos.items():
            score = latest_scores.get(name)
            if score is None:
                reasons[name] = f"{name} has no score yet"
            elif failure := score.find_failure():
                is_due = is_retried(failure, self._grid.redo) or (retries_losses and is_loss(failure))
                if is_due or not self.is_current(name, score):
                    reasons[name] = f"{name} {score.status} before"
            elif not self._has_version(name, score):
                reasons[name] = f"{name} changed from version {score.version} to {info.version}"
            elif changes := self._list_changed_files(name, score):
                reasons[name] = escape_text(f"{abbreviate(changes)} of {name} changed")
            elif not self.has_color_conversion(score, record):
                reasons[name] = f"the color conversion of {name} changed to {self._color_conversion}"
            elif (
                not self.is_current(name, score)
                or (reads_frame_rate(info, score.settings) and score.stated_fps != fps)
                or ("prompt" in info.inputs and _scored_prompt(score, record) != text)
            ):
                reasons[name] = f"the settings of {name} changed"
            elif "switches" in info.inputs and score.switches != switches:
                reasons[name] = f"the prompt switches that {name} uses changed"
            elif OMITTED in score.parts and name in self._completable:
                reasons[name] = f"the {score.parts[OMITTED]} of {name} can now be computed"
            elif self._lacks_series(name, score):
                reasons[name] = f"{name} now stores more series"
            elif name in self._per_frame and score.reason == SeriesMean.undefined:
                reasons[name] = f"{name} now leaves out undefined frames"
        return reasons

    def failed_score(self, metric: str, failure: Failure) -> StoredScore:
        """Return the score to store for a metric that did not finish."""
        version = self._infos[metric].version
        score = StoredScore(None, version=version, settings=self.settings[metric], status="failed")
        return replace(score, reason=failure.reason, cause=failure.cause, traceback=failure.traceback)

    def _lacks_series(self, metric: str, score: StoredScore) -> bool:
        revision = self._series_revisions.get(metric, 0)
        return bool(revision) and score.value is not None and int(score.parts.get(SERIES_REVISION) or 0) < revision

    def _has_version(self, metric: str, score: StoredScore) -> bool:
        version = self._infos[metric].version
        if self._grid.accepts_changes and score.status == "ok":
            return strip_file_hash(score.version) == strip_file_hash(version)
        return score.version == version

    def _list_changed_files(self, metric: str, score: StoredScore) -> list[str]:
        if not score.fingerprints or (self._grid.accepts_changes and score.status == "ok"):
            return []
        return self._identities[metric].list_changes(score.fingerprints)

    def is_current(self, metric: str, score: StoredScore) -> bool:
        """Return whether a score was computed with the metric's current version, settings and files."""
        if not self._has_version(metric, score) or self._list_changed_files(metric, score):
            return False
        return matches_settings(score.settings, self.settings[metric])

    def has_color_conversion(self, score: StoredScore, *videos: Record) -> bool:
        """Return whether a score of these videos has the current color conversion. Generated videos need none."""
        is_converted = any(video.source for video in videos)
        return not is_converted or get_color_conversion(score.settings) == self._color_conversion


def is_regenerated_as_broken(record: Record, redo: str) -> bool:
    """Return whether a command with this `--redo` option generates a finished video again, because it is broken."""
    return redo == "failed" and not record.source and bool(record.broken)


def _scored_prompt(score: StoredScore, record: Record) -> str:
    """Return the prompt that a score was computed with. A score that names none used the plain prompt."""
    return score.text or serialize_prompt(replace(record.prompt, score_prompt="", style="").scored_text)


@dataclass
class PendingWork:
    """The work that is left in a grid.

    Attributes:
        tasks: The tasks for the workers.
        skipped: The cells whose weights are missing, each with a reason that is not yet in its record.
        skip_counts: The number of skipped cells per reason, including those whose record already has the reason.
        blocked: All cells that `skip_counts` counts.
        renamed: The cells whose records need updated metadata, such as a new path.
        damage: Messages about corrupt files, which the tasks regenerate.
        reused: The number of finished videos that are not generated again.
        rescoring: For each finished video that is scored again, the reasons.
    """

    tasks: list[Task] = field(default_factory=list)
    skipped: list[tuple[Cell, str]] = field(default_factory=list)
    skip_counts: Counter[str] = field(default_factory=Counter)
    renamed: list[Cell] = field(default_factory=list)
    damage: list[str] = field(default_factory=list)
    reused: int = 0
    rescoring: list[list[str]] = field(default_factory=list)
    blocked: list[Cell] = field(default_factory=list)

    def explain_rescoring(self) -> str:
        """Return a note on why videos are scored again, or "" if none is."""
        if not self.rescoring:
            return ""
        clauses = "; ".join(f"{reason} ({count})" for reason, count in Counter(chain(*self.rescoring)).items())
        return f"{count_noun(len(self.rescoring), 'video is', 'videos are')} scored again, because {clauses}"


@gc_disabled()
def find_pending_work(grid: Grid, catalog: Catalog, store: Store) -> PendingWork:
    """Return the work that is left in a grid. Nothing is written."""
    planner = TaskPlanner(grid, catalog)
    reasons = program_skip_reasons(grid, catalog) | skip_reasons(grid, catalog)
    pending = PendingWork()
    earlier = _EarlierRecords(store, grid)
    for cell in grid.cells:
        try:
            stored = store.find_without_series(cell)
        except CorruptFileError as error:
            stored = None
            pending.damage.append(str(error))
        record = stored or earlier.find(cell)
        task = planner.task(cell, record)
        if task is not None and task.kind == "video":
            needs_start = cell.start_key and FIRST_CHUNK in reasons and not store.first_chunks.exists(cell.start_key)
            if reason := reasons.get(cell.method) or (reasons[FIRST_CHUNK] if needs_start else ""):
                pending.skip_counts[reason] += 1
                pending.blocked.append(cell)
                if record is None or record.reason != reason:
                    pending.skipped.append((cell, reason))
                continue
            if stored is None and record is not None:  # The copy has the scores that the task does not compute.
                pending.renamed.append(cell)
        elif record is not None and _with_current_metadata(record, cell, grid, planner) != stored:
            pending.renamed.append(cell)
        if task is not None:
            pending.tasks.append(task)
        if record is not None and record.status == "ok":
            pending.reused += task is None or task.kind == "scores"
            if task is not None and (rescoring := _list_rescoring_reasons(task, record)):
                pending.rescoring.append(rescoring)
    return pending


def _list_rescoring_reasons(task: Task, record: Record) -> list[str]:
    """Return why a finished video is scored again. Retrying a skipped metric is no reason: it may be skipped again."""
    if task.reread:
        return [task.reread]
    skipped = {name for name, score in record.scores.items() if score.status == "skipped"}
    return [reason for name, reason in task.stale.items() if name not in skipped]


def save_skipped(grid: Grid, skipped: Iterable[tuple[Cell, str]], store: Store) -> list[str]:
    """Store a "skipped" record for each cell. Finished videos are kept; return a warning for each reason why."""
    kept = Counter[str]()
    for cell, reason in skipped:
        with store.lock(cell) as acquired:
            if acquired and store.save(empty_record(grid, cell, "skipped", reason)).status == "ok":
                kept[reason] += 1
    return [
        f"{count} finished videos are kept instead of being regenerated: {reason}" for reason, count in kept.items()
    ]


def store_failure(task: Task, failure: Failure, grid: Grid, planner: TaskPlanner, store: Store) -> Outcome:
    """Store a failure that no worker could store, because the worker was lost or the task never began.

    The stored record tells how far the task came, which leads to one of three outcomes:

    - The task is finished, or it never began and the record already has an error. The record stays as it is.
    - The video is unfinished. It is stored as failed.
    - The video is finished. The missing scores are stored as failed, except those that already have an error.

    A comparison with a reference is never taken for finished. After a failure is stored, the outcome says whether the
    task is retried in a new process.
    """
    if task.kind == "start":
        return Outcome.of_failure(task, failure)
    with store.lock(task.cell):
        stored = store.find_valid(task.cell)
        is_comparison = task.reference is not None and stored is not None
        remainder = task if is_comparison else planner.find_remainder(task, stored)
        if stored is not None and (remainder is None or (not failure.was_tried and _has_failed(stored))):
            return Outcome.of(task, stored)  # It is finished, or its own error says more.
        assert remainder is not None
        if stored is None or remainder.kind == "video":
            metrics = list(grid.metrics) if task.cell.external is not None else []
            failed_task = task.with_failure(failure)
            record = failed_record(grid, task.cell, failed_task.summarize_failures())
        else:
            metrics = [name for name in remainder.stale if not _has_own_error(stored, name)]
            failed_task = task.with_failure(replace(failure, stage="scoring"))
            summary = failed_task.summarize_failures()
            record = stored.with_scores({name: planner.failed_score(name, summary) for name in metrics})
        outcome = Outcome.of(failed_task, store.save_changes(replace(record, lost=failed_task.all_losses), stored))
    has_waiting_metrics = len(task.group_metrics(metrics)) > 1
    is_due = needs_new_process(failed_task.failures[-1], has_waiting_metrics=has_waiting_metrics)
    scoring_failures = failed_task.failures[-1:] if metrics else ()
    return replace(outcome, scoring_failures=scoring_failures, needs_new_process=is_due)


def _has_failed(record: Record) -> bool:
    """Return whether the latest attempt at a video was made, and failed."""
    failure = record.find_failure()
    return failure is not None and failure.was_tried and record.status != "skipped"


def _has_own_error(record: Record, metric: str) -> bool:
    """Return whether a metric has failed on a video in a way that says more than the loss of its process."""
    score = record.latest_scores.get(metric)
    failure = score.find_failure() if score is not None else None
    return failure is not None and decide(failure.stage, failure.cause).blame == "metric" and not is_loss(failure)


def update_records(grid: Grid, catalog: Catalog, cells: Iterable[Cell], store: Store) -> None:
    """Store the current metadata in the records of finished videos.

    Each record is read again under its lock, because another command may have written it in the meantime.
    """
    planner = TaskPlanner(grid, catalog)
    earlier = _EarlierRecords(store, grid)
    for cell in cells:
        with store.lock(cell) as acquired:
            stored = store.find_valid(cell)
            if acquired and (record := stored or earlier.find(cell)) is not None:
                store.save_changes(_with_current_metadata(record, cell, grid, planner), stored)


def _with_current_metadata(record: Record, cell: Cell, grid: Grid, planner: TaskPlanner) -> Record:
    """Return the record updated with this command's scoring prompt and, for an external video, its title and path.

    A score that this command would compute in the same way is assigned to this command's profile.
    """
    profile = grid.profile.name
    updates: dict[str, Any] = {"extra": cell.extra}
    other_scores = {name: score for name, score in record.scores.items() if score.profile not in ("", profile)}
    if equivalent := [
        name
        for name, score in other_scores.items()
        if name in grid.metrics and planner.is_current(name, score) and planner.has_color_conversion(score, record)
    ]:
        updates["scores"] = {
            **record.scores,
            **{name: replace(other_scores[name], profile=profile) for name in equivalent},
        }
    if cell.external is None:
        updates["prompt"] = replace(cell.prompt, id=record.prompt.id, tags=record.prompt.tags)
    else:
        updates |= {"title": grid.titles[cell.method], "prompt": cell.prompt}
        if not grid.is_stored:  # Only a path that the user names assigns a file to a model.
            updates["source"] = cell.external.path
        if cell.external.fps and record.status == "ok" and not is_resampled(record):
            updates["fps"] = cell.external.fps
        if record.status == "ok" and cell.external.by_position != (record.by_position or ()):
            updates["by_position"] = cell.external.by_position
        reached_limit = record.num_frames == cell.external.num_frames
        if reached_limit and record.has_unscored_frames is None and cell.external.sha256:
            updates["has_unscored_frames"] = exceeds_frame_limit(cell.external)
    unchanged = all(getattr(record, name) == value for name, value in updates.items())
    return record if unchanged else replace(record, **updates)


class _EarlierRecords:
    """Finds the record of an external video that was scored before with a different prompt, seed or model name.

    These are part of a cell's key. After a prompt list is corrected or a folder is renamed, this lookup preserves the
    scores that do not depend on the change.
    """

    def __init__(self, store: Store, grid: Grid) -> None:
        self._store = store
        info = store.info_or_none()
        self._former_names = {} if info is None else rename_in_run_info(info, grid.renames).former_names
        self._records_by_method: dict[str, dict[str, list[Record]]] = {}

    def find(self, cell: Cell) -> Record | None:
        """Return the video's earlier record with the cell's key, prompt and seed, or None if there is none."""
        video = cell.external
        if video is None or not video.content:
            return None
        if cell.method not in self._records_by_method:
            records = self._store.records_of_methods({cell.method, *self._former_names.get(cell.method, ())})
            self._records_by_method[cell.method] = group_by(records, lambda record: record.video_sha256)
        same = [
            old for old in self._records_by_method[cell.method].get(video.sha256, []) if has_same_frames(old, video)
        ]
        if not same:
            return None
        old = max(reversed(same), key=lambda record: record.prompt.identity == cell.prompt.identity)
        text = serialize_prompt(old.prompt.scored_text)  # A score that names no prompt used this one.
        scores = {name: replace(score, text=score.text or text) for name, score in old.scores.items()}
        return replace(old, key=cell.key, method=cell.method, prompt=cell.prompt, seed=cell.seed, scores=scores)
