"""Summarize the state of a grid after a run. The counts and the exit code follow from the stored records alone.

Example:
    >>> RunSummary(planned=2, ok=1, failed=1, skipped=0, failed_scores=0, skipped_scores=0, reasons=()).sentence()
    '1 video ok, 1 failed'
"""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import chain
from typing import NamedTuple

from bench._system.console import abbreviate, count_noun, escape_text, join_words, pluralize
from bench._system.garbage_collection import gc_disabled
from bench._system.time_limits import format_longer_limit
from bench.config.catalog import FIRST_CHUNK
from bench.execution.broken_videos import describe_broken_output
from bench.execution.redo import list_redo_ids
from bench.failures.policy import decide, generalize_error
from bench.planning.grid import Grid
from bench.planning.metric_weights import explain_missing_models
from bench.planning.prepare import PreparedWork
from bench.planning.readiness import NO_TORCH
from bench.planning.task import Outcome, TaskPlanner
from bench.store.inspection.hidden_videos import describe_hidden_videos, find_hidden_videos
from bench.store.inspection.mixed_videos import find_mixed_videos, name_mixed_videos
from bench.store.records import Record, StoredScore
from bench.store.store import Store, name_log
from generators.supervision.redaction import has_hidden
from metrics.decoding.source_checks import NON_SQUARE_PIXELS, RANGE_GUESSED
from metrics.runtime.availability import OMITTED


class ShardProgress(NamedTuple):
    """A shard such as "2/8", and the numbers of videos in all shards: those that are ok, pending and planned.

    `broken` is the number of broken videos in `ok`.
    """

    shard: str
    ok: int
    pending: int
    planned: int
    broken: int = 0

    def sentence(self) -> str:
        """Return the progress of the whole run."""
        num_failed = self.planned - self.ok - self.pending
        others = {"broken": self.broken, "pending": self.pending, "failed or skipped": num_failed}
        rest = "".join(f", {count} {label}" for label, count in others.items() if count)
        videos = f"{self.ok - self.broken} of {count_noun(self.planned, 'video')}"
        return f"This was shard {self.shard}. Whole run: {videos} ok{rest}."


@dataclass(frozen=True)
class RunSummary:
    """The state of a grid after a run. Other videos in the results folder are not counted.

    Attributes:
        planned: The number of videos in the grid or shard.
        failed: The number of videos whose method raised an error.
        skipped: The number of videos whose weights are missing or whose method does not support the request.
        failed_scores: The number of scores that have failed or are absent.
        skipped_scores: The number of scores whose metric has no weights.
        not_computed: The metrics that have skipped scores.
        asked_for: The metrics that the command requests by name and that could not be computed.
        reasons: Each distinct reason, with the number of videos or scores that it applies to.
        damage: Messages about corrupt files that were regenerated.
        warnings: Messages about global state that plugins changed or left behind.
        models_note: A note on the scores that need missing pretrained models, with the command to download them.
        explained: The metrics in `not_computed` that `models_note` covers. `remarks` does not repeat them.
        without_torch: The number of skipped videos whose method needs torch. `models_note` covers them.
        incomplete: The number of videos in `ok` on which a metric failed.
        reused: The number of finished videos that the command did not generate again. None for external videos.
        mixed_files: A warning for each model or metric of the results folder that mixes versions of a file.
        mixes_versions: Whether the command's own videos or scores do, as after a change while the command ran.
        unsupported: The number of videos in `skipped` whose method does not support the request. No download helps.
        invalid_input: The number of failed videos and scores whose file or resolution is invalid. No retry helps.
        hidden_note: A note on the stored videos that the report leaves out, with the command that includes them.
        set_aside: The methods whose remaining videos were not tried, because they kept failing in the same way.
        not_replaced: The number of videos in `ok` that were kept, because the attempt to replace them failed.
        machine_faults: The number of failed videos and scores for which the machine is to blame.
        exceeded_timeout: The value of `run.timeout` if a video or score has run out of time, or else 0.
        tracebacks: Where the tracebacks of the errors are, or "" if there are none.
        unfinished: See `Grid.num_unfinished`.
        logs: The files with the output of the processes that have failed.
        without_secrets: The metrics in `not_computed` that lack a setting, because the results folder hides it.
        unsaved_failures: The videos to score, if none of them is available. The command then stores nothing.
        mixed_videos: The videos of the results folder that did not continue the stored first chunk.
        shard_progress: The progress of the whole run, if the command is one of several shards.
        broken_videos: The videos in `ok` that are broken. See `bench.execution.broken_videos`.
        broken_incomplete: The number of these videos that also count in `incomplete`.
    """

    planned: int
    ok: int
    failed: int
    skipped: int
    failed_scores: int
    skipped_scores: int
    reasons: tuple[tuple[str, int], ...]
    damage: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    not_computed: tuple[str, ...] = ()
    asked_for: tuple[str, ...] = ()
    models_note: str = ""
    explained: tuple[str, ...] = ()
    without_torch: int = 0
    reused: int | None = None
    incomplete: int = 0
    mixed_files: tuple[str, ...] = ()
    mixes_versions: bool = False
    unsupported: int = 0
    invalid_input: int = 0
    hidden_note: str = ""
    set_aside: tuple[str, ...] = ()
    not_replaced: int = 0
    machine_faults: int = 0
    exceeded_timeout: float = 0.0
    tracebacks: str = ""
    logs: tuple[str, ...] = ()
    without_secrets: tuple[str, ...] = ()
    unfinished: int = 0
    unsaved_failures: tuple[Record, ...] = ()
    mixed_videos: tuple[Record, ...] = ()
    shard_progress: ShardProgress | None = None
    broken_videos: tuple[Record, ...] = ()
    broken_incomplete: int = 0

    @property
    def exit_code(self) -> int:
        """The exit code of the command: 0 if everything is done, otherwise 1.

        A metric without weights is an error only if the command requests it by name. An empty shard succeeds.
        """
        missing = self.missing or self.unfinished or self.asked_for or (self.planned and not self.ok)
        return int(bool(self.failed or self.failed_scores or self.not_replaced or self.mixes_versions or missing))

    @property
    def missing(self) -> int:
        """The number of videos without a record, after an error that no worker could store."""
        return self.planned - self.ok - self.failed - self.skipped

    def sentence(self) -> str:
        """Return a one-line summary of the nonzero counts."""
        num_broken = len(self.broken_videos)
        num_incomplete = self.incomplete - self.broken_incomplete
        parts = [f"{count_noun(self.ok - num_broken - num_incomplete, 'video')} ok"]
        for count, label in (
            (num_broken, "broken"),
            (num_incomplete, "incomplete"),
            (self.not_replaced, "not replaced"),
            (self.failed, "failed"),
            (self.skipped, "skipped"),
            (self.unfinished, "unfinished"),
            (self.missing, "without a record"),
            (self.failed_scores, "scores failed"),
            (len(self.damage), f"corrupt {pluralize(len(self.damage), 'file')} regenerated"),
        ):
            if count:
                parts.append(f"{count} {label}")
        if self.not_computed:
            parts.append(f"{join_words(list(self.not_computed))} not computed")
        return ", ".join(parts)

    def advise_on_broken_videos(self) -> str:
        """Return a sentence on how to generate the broken videos again, or "" if no generated video is broken."""
        count = sum(not video.source for video in self.broken_videos)
        if not count:
            return ""
        videos = pluralize(count, "video")
        return f"To generate the broken {videos} again, fix the cause and repeat `run` with --redo failed."

    def remarks(self, retry_command: str = "", repair_command: str = "") -> list[str]:
        """Return one line per corrupt file, warning and reason, followed by advice on how to retry.

        `retry_command` is the command with `--redo failed`, where adding that option to the user's own would not do.
        `repair_command` regenerates the `mixed_videos`.
        """
        lines = [f"note: {note}" for note in self.damage] + [f"warning: {warning}" for warning in self.warnings]
        lines += [f"warning: {warning}" for warning in describe_broken_output(self.broken_videos)]
        lines += [f"{count} x {reason}" for reason, count in self.reasons]
        if self.tracebacks:
            lines.append(f"Tracebacks: {self.tracebacks}")
        if self.logs:
            lines.append(f"Output: {abbreviate(self.logs, 3)}")
        if self.machine_faults:
            errors = count_noun(self.machine_faults, "error comes", "errors come")
            lines.append(f"{errors} from the machine, not from a model or metric.")
        retry = f"run: {retry_command}" if retry_command else "pass --redo failed"
        if self.exceeded_timeout:
            longer_limit = format_longer_limit(self.exceeded_timeout)
            lines.append(f"If nothing hangs, raise the time limit, which includes loading, and {retry} {longer_limit}")
        if self.models_note:
            lines.append(f"note: {self.models_note}")
        if others := [name for name in self.not_computed if name not in (*self.asked_for, *self.explained)]:
            lines.append(f"Not computed: {', '.join(others)}.")
        if self.asked_for:
            lines.append(f"error: requested metrics were not computed: {', '.join(self.asked_for)}")
        if self.without_secrets:
            lines.append(
                f"To compute {join_words(self.without_secrets)}, repeat the command with the --set shown above."
            )
        all_explained = self.not_computed and {*self.explained, *self.without_secrets} == set(self.not_computed)
        if self.skipped > self.without_torch + self.unsupported or (self.skipped_scores and not all_explained):
            lines.append("Once the missing weights or packages are installed, run the same command again.")
        if self.unfinished:
            videos = count_noun(self.unfinished, "unfinished video")
            lines.append(f"Left out {videos}. Repeat the original command with --redo failed, and then this one.")
        if self.invalid_input:
            lines.append("Once the files or settings are corrected, run the command again.")
        if self.failed + self.failed_scores + self.not_replaced + self.missing > self.invalid_input:
            lines.append(f"To retry after these errors, {retry}{'' if retry_command else '.'}")
        if self.reused is not None:
            lines.append(f"Reused {self.reused} of {count_noun(self.planned, 'video')}.")
        lines += [f"{'error' if self.mixes_versions else 'warning'}: {mixture}" for mixture in self.mixed_files]
        if self.mixed_videos:
            heading, *names = name_mixed_videos(self.mixed_videos)
            repair = repair_command or 'repeat the call with redo="mixed"'
            lines += [f"warning: {heading}", *names, f"To generate only these videos again: {repair}"]
        if self.hidden_note:
            lines.append(f"note: {self.hidden_note}")
        return lines


class _VideoScore(NamedTuple):
    """A finished video's score on one of the command's metrics."""

    video: Record
    metric: str
    score: StoredScore


@gc_disabled()
def summarize_run(
    grid: Grid,
    records: Iterable[Record],
    outcomes: Collection[Outcome],
    damage: Iterable[str],
    warnings: Iterable[str],
    required_metrics: Collection[str],
) -> RunSummary:
    """Summarize a grid from its records, and add the messages of this command's outcomes and of its planning.

    Every finished video must have a score for `required_metrics`. The other metrics apply only to pairs of videos.
    """
    videos = list(records)
    video_counts = Counter(video.status for video in videos)
    scores = _list_scores(grid, videos, required_metrics)
    failed_scores = [entry for entry in scores if entry.score.status == "failed"]
    skipped_scores = [entry for entry in scores if entry.score.status == "skipped"]
    skipped_metrics = tuple(dict.fromkeys(entry.metric for entry in skipped_scores))
    without_value = dict.fromkeys((*skipped_metrics, *_list_incomparable_metrics(scores)))

    reasons = Counter(_list_reasons(video for video in videos if video.status != "ok"))
    not_replaced = [video.failure for video in videos if video.status == "ok" and video.failure is not None]
    reasons.update(f"kept the earlier video, because {failure.reason}" for failure in not_replaced)
    reasons.update(entry.score.reason for entry in failed_scores)
    without_torch = reasons.pop(NO_TORCH, 0)
    models_note, explained = explain_missing_models(
        grid.metrics, grid.profile.run.weights_dir, skipped_metrics, _find_omitted_parts(scores), without_torch
    )
    reasons.update(entry.score.reason for entry in skipped_scores if entry.metric not in explained)

    warnings = [*warnings, *_describe_truncated_prompts(scores), *_describe_doubtful_frames(videos)]
    attempts: list[Record | StoredScore] = [*videos, *(entry.score for entry in failed_scores)]
    failures = list(filter(None, (attempt.find_failure() for attempt in attempts)))
    blamed = Counter(decide(failure.stage, failure.cause).blame for failure in failures)
    has_timeouts = any(failure.cause == "timeout" for failure in failures)
    incomplete_keys = {entry.video.key for entry in failed_scores}
    broken_videos = tuple(video for video in videos if video.status == "ok" and video.broken)
    return RunSummary(
        planned=len(grid.cells),
        unfinished=grid.num_unfinished,
        ok=video_counts["ok"],
        failed=video_counts["failed"],
        skipped=video_counts["skipped"],
        failed_scores=len(failed_scores),
        skipped_scores=len(skipped_scores),
        reasons=tuple(reasons.most_common()),
        damage=tuple(dict.fromkeys(chain(damage, *(outcome.damage for outcome in outcomes)))),
        warnings=tuple(dict.fromkeys(chain(warnings, *(outcome.warnings for outcome in outcomes)))),
        not_computed=skipped_metrics,
        asked_for=tuple(name for name in without_value if name in grid.named_metrics),
        models_note=models_note,
        explained=tuple(name for name in skipped_metrics if name in explained),
        without_torch=without_torch,
        incomplete=len(incomplete_keys),
        broken_videos=broken_videos,
        broken_incomplete=sum(video.key in incomplete_keys for video in broken_videos),
        unsupported=sum(video.refused for video in videos),
        invalid_input=blamed["input"],
        not_replaced=len(not_replaced),
        machine_faults=blamed["machine"],
        exceeded_timeout=grid.profile.run.timeout if has_timeouts else 0.0,
        without_secrets=tuple(name for name in skipped_metrics if has_hidden(grid.metrics.get(name))),
    )


def _list_reasons(videos: Iterable[Record]) -> Iterator[str]:
    """Yield each video's reason. Faults of the machine that differ only in numbers, such as free memory, get one."""
    first_reasons: dict[tuple[str, str], str] = {}
    for video in videos:
        if video.failure and decide(video.failure.stage, video.failure.cause).blame == "machine":
            yield first_reasons.setdefault((video.method, generalize_error(video.reason)), video.reason)
        else:
            yield video.reason


def add_folder_notes(summary: RunSummary, store: Store) -> RunSummary:
    """Add to the summary of a `run` which stored videos are hidden, or did not continue the stored first chunk."""
    info = store.info_or_none()
    if info is None:  # The next command replaces a corrupt run.json, and says so.
        return summary
    listed = list(store.records_without_series())
    hidden = find_hidden_videos(store, info, listed)
    return replace(
        summary,
        hidden_note=describe_hidden_videos(hidden, ["report", str(store)]) if hidden else "",
        mixed_videos=tuple(find_mixed_videos(store)),
    )


def add_shard_progress(summary: RunSummary, work: PreparedWork, grid: Grid) -> RunSummary:
    """Add the progress of all shards. `grid` has the metrics that every video needs."""
    redo_ids = list_redo_ids(work) if grid.redo == "all" else frozenset()
    whole = replace(grid, redo="all" if redo_ids else "", resumed_ids=redo_ids)
    planner = TaskPlanner(whole, work.catalog)
    records = {record.key: record for record in work.store.records_without_series()}
    num_ok = num_pending = num_broken = 0
    for cell in work.grid.cells:
        record = records.get(cell.key)
        if record is None:
            num_pending += 1
            continue
        statuses = {name: score.status for name, score in record.latest_scores.items() if name in grid.metrics}
        if record.find_failure() is not None or "failed" in statuses.values():
            continue
        task = planner.task(cell, record)
        if task is not None and (task.kind == "video" or any(statuses.get(name) != "skipped" for name in task.stale)):
            num_pending += 1
        else:
            num_ok += 1
            num_broken += bool(record.broken)
    number, num_shards = work.shard
    progress = ShardProgress(f"{number}/{num_shards}", num_ok, num_pending, len(work.grid.cells), num_broken)
    return replace(summary, shard_progress=progress)


def list_failure_logs(
    grid: Grid, records: Iterable[Record], outcomes: Iterable[Outcome], store: Store
) -> tuple[str, ...]:
    """Return the paths or URLs of the logs of failed videos, of their first chunks and of lost workers."""
    failed_keys = {record.key for record in records if record.status == "failed" or record.failure is not None}
    names = []
    for cell in grid.cells:
        if cell.key in failed_keys:
            names.append(name_log(cell.method, cell.key))
            if cell.start_key and not store.first_chunks.exists(cell.start_key):
                names.append(name_log(FIRST_CHUNK, cell.start_key))
    names += [outcome.log_name for outcome in outcomes if outcome.log_name]
    return tuple(filter(None, map(store.coordination.find_log, dict.fromkeys(names))))


def _list_scores(grid: Grid, videos: Sequence[Record], required_metrics: Collection[str]) -> list[_VideoScore]:
    """Return the latest attempt at each score of the finished videos. A required score that is absent has failed."""
    absent = {name: StoredScore(None, status="failed", reason=f"{name} has no score") for name in required_metrics}
    entries = []
    for video in videos:
        if video.status == "ok":
            scores = dict(video.latest_scores)
            scores |= {name: score for name, score in absent.items() if name not in scores}
            entries += [_VideoScore(video, name, score) for name, score in scores.items() if name in grid.metrics]
    return entries


def _list_incomparable_metrics(scores: Sequence[_VideoScore]) -> list[str]:
    """Return the metrics that were compared with a reference, but have no value for any video."""
    defined = {metric for _, metric, score in scores if score.status != "skipped" and score.value is not None}
    compared = [metric for _, metric, score in scores if score.status == "ok" and score.reference]
    return [metric for metric in dict.fromkeys(compared) if metric not in defined]


def _find_omitted_parts(scores: Sequence[_VideoScore]) -> dict[str, str]:
    """Return the optional part that was not computed, by metric."""
    finished = [entry for entry in scores if entry.score.status == "ok"]
    return {metric: str(score.parts[OMITTED]) for _, metric, score in finished if OMITTED in score.parts}


def _describe_truncated_prompts(scores: Sequence[_VideoScore]) -> Iterator[str]:
    """Yield a warning for each metric whose text encoder reads only the beginning of some prompts."""
    truncated: dict[str, list[_VideoScore]] = defaultdict(list)
    for entry in scores:
        if entry.score.parts.get("prompt_truncated"):
            truncated[entry.metric].append(entry)
    for metric, entries in truncated.items():
        prompts = {entry.video.prompt.scored_text: entry.video.prompt for entry in entries}.values()
        examples = abbreviate([f"{escape_text(prompt.id)} ({prompt.scored_text[:40]!r}...)" for prompt in prompts])
        limit = entries[-1].score.parts.get("max_tokens")
        length = f"{limit} tokens" if limit else "the model's token limit"
        count = count_noun(len(prompts), "prompt was", "prompts were")
        yield f"{metric}: {count} truncated to {length}, and the rest does not affect the score: {examples}"


def _describe_doubtful_frames(videos: Sequence[Record]) -> Iterator[str]:
    """Yield warnings that name the files whose pixels are not square, or whose range of values is a guess."""
    distorted = [video for video in videos if any(flag.startswith(NON_SQUARE_PIXELS) for flag in video.flags)]
    if paths := [escape_text(video.source) for video in distorted]:
        yield (
            f"{abbreviate(paths, 3)}: the pixels are not square, so the scored frames have other proportions than a "
            "player shows. Score the original files, or rescale these to their displayed size"
        )
    if paths := [escape_text(video.source) for video in videos if RANGE_GUESSED in video.flags]:
        yield (
            f"{abbreviate(paths, 3)}: few values are negative, but the floats are read as -1 to 1. If they run from 0 "
            "to 1, save the frames as uint8"
        )
