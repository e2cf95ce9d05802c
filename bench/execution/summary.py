"""Summarize the state of a grid after a run.

Example:
    >>> RunSummary(planned=2, ok=1, failed=1, skipped=0, failed_scores=0, skipped_scores=0, reasons=()).sentence()
    '1 video ok, 1 failed'
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain

from bench._system.console import abbreviate, count_noun, escape_text, join_words, pluralize
from bench._system.garbage_collection import gc_disabled
from bench.planning.grid import FIRST_CHUNK, Grid
from bench.planning.metric_weights import explain_missing_models
from bench.planning.readiness import NO_TORCH
from bench.planning.task import Outcome
from bench.store.records import Record
from metrics.runtime.availability import OMITTED


@dataclass(frozen=True)
class RunSummary:
    """The state of a grid after a run. Other videos in the results folder are not counted.

    Attributes:
        planned: The number of videos in the grid or shard.
        failed: The number of videos whose method raised an error.
        skipped: The number of videos whose weights are missing or whose method does not support the request.
        failed_scores: The number of scores whose metric raised an error.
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
        changed_files: A warning for each method whose local files have changed since it generated its videos.
        mixed_files: A warning for each other model or metric of the results folder that mixes versions of a file.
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
    changed_files: Mapping[str, str] = field(default_factory=dict)
    incomplete: int = 0
    mixed_files: tuple[str, ...] = ()

    @property
    def exit_code(self) -> int:
        """The exit code of the command: 0 if everything is done, otherwise 1.

        A metric without weights is an error only if the command requests it by name. An empty shard succeeds.
        """
        missing = self.missing or self.asked_for or (self.planned and not self.ok)
        return int(bool(self.failed or self.failed_scores or missing))

    @property
    def missing(self) -> int:
        """The number of videos without a record, after an error that no worker could store."""
        return self.planned - self.ok - self.failed - self.skipped

    def sentence(self) -> str:
        """Return a one-line summary of the nonzero counts."""
        parts = [f"{count_noun(self.ok - self.incomplete, 'video')} ok"]
        for count, label in (
            (self.incomplete, "incomplete"),
            (self.failed, "failed"),
            (self.skipped, "skipped"),
            (self.missing, "without a record"),
            (self.failed_scores, "scores failed"),
            (len(self.damage), f"corrupt {pluralize(len(self.damage), 'file')} regenerated"),
        ):
            if count:
                parts.append(f"{count} {label}")
        if self.not_computed:
            parts.append(f"{join_words(list(self.not_computed))} not computed")
        return ", ".join(parts)

    @property
    def outdated_methods(self) -> list[str]:
        """The methods in `changed_files`. Generating their videos again brings them up to date."""
        return [name for name in self.changed_files if name != FIRST_CHUNK]

    def remarks(self, redo_command: str = "") -> list[str]:
        """Return one line per corrupt file, warning and reason, followed by advice on how to retry.

        `redo_command` regenerates the videos of `outdated_methods`. The default describes the Python call.
        """
        lines = [f"note: {note}" for note in self.damage] + [f"warning: {warning}" for warning in self.warnings]
        lines += [f"{count} x {reason}" for reason, count in self.reasons]
        if self.models_note:
            lines.append(f"note: {self.models_note}")
        if others := [name for name in self.not_computed if name not in (*self.asked_for, *self.explained)]:
            lines.append(f"Not computed: {', '.join(others)}.")
        if self.asked_for:
            lines.append(f"error: requested metrics were not computed: {', '.join(self.asked_for)}")
        all_explained = self.explained and self.explained == self.not_computed
        if self.skipped > self.without_torch or (self.skipped_scores and not all_explained):
            lines.append("Once the missing weights or packages are installed, run the same command again.")
        if self.failed or self.failed_scores:
            lines.append("To retry the failures, pass --redo failed.")
        if self.reused is not None:
            lines.append(f"Reused {self.reused} of {count_noun(self.planned, 'video')}.")
        lines += [f"warning: {warning}" for warning in (*self.mixed_files, *self.changed_files.values())]
        if self.outdated_methods:
            call = f'call run with methods="{",".join(self.outdated_methods)}", redo="all" and this folder as out'
            lines.append(f"To generate these videos again: {redo_command or call}")
        return lines


def _truncation_warning(metric: str, records: Sequence[Record]) -> str:
    """Return a warning that names the prompts of these videos, which are too long for a metric's text encoder."""
    prompts = list({record.prompt.scored_text: record.prompt for record in records}.values())
    examples = abbreviate([f"{escape_text(prompt.id)} ({prompt.scored_text[:40]!r}...)" for prompt in prompts])
    limit = records[-1].scores[metric].parts.get("max_tokens")
    length = f"{limit} tokens" if limit else "the model's token limit"
    count = "1 prompt was" if len(prompts) == 1 else f"{len(prompts)} prompts were"
    return f"{metric}: {count} truncated to {length}, and the rest does not affect the score: {examples}"


@gc_disabled()
def summarize_run(
    grid: Grid, records: Iterable[Record], outcomes: Collection[Outcome], damage: Iterable[str], warnings: Iterable[str]
) -> RunSummary:
    """Summarize a grid from its records, this command's outcomes, and the messages from planning."""
    new_failures = {outcome.task.cell.key: outcome.unscored for outcome in outcomes if outcome.unscored}
    video_counts = Counter[str]()
    score_counts = Counter[str]()
    reasons = Counter[str]()
    skipped: dict[str, None] = {}  # Dictionaries serve as ordered sets of metric names.
    incomparable: dict[str, None] = {}
    defined: set[str] = set()
    score_reasons = Counter[tuple[str, str]]()
    omitted: dict[str, str] = {}
    truncated: dict[str, list[Record]] = {}
    incomplete = 0
    for record in records:
        video_counts[record.status] += 1
        if record.status != "ok":
            reasons[record.reason] += 1
            continue
        scores = {**record.scores, **new_failures.get(record.key, {})}
        incomplete += any(score.status == "failed" for name, score in scores.items() if name in grid.metrics)
        for name, score in scores.items():
            if name in grid.metrics:
                score_counts[score.status] += 1
                if score.parts.get("prompt_truncated"):
                    truncated.setdefault(name, []).append(record)
                if score.status == "skipped":
                    score_reasons[name, score.reason] += 1
                elif score.status != "ok":
                    reasons[score.reason] += 1
                elif OMITTED in score.parts:
                    omitted[name] = str(score.parts[OMITTED])
                if score.status == "skipped":
                    skipped[name] = None
                elif score.value is not None:
                    defined.add(name)
                elif score.reference and score.status == "ok":
                    incomparable[name] = None
    without_torch = reasons.pop(NO_TORCH, 0)
    models_note, explained = explain_missing_models(
        grid.metrics, grid.profile.run.weights_dir, skipped, omitted, without_torch
    )
    for (name, reason), count in score_reasons.items():
        if name not in explained:
            reasons[reason] += count
    warnings = [*warnings, *(_truncation_warning(name, videos) for name, videos in truncated.items())]
    without_value = skipped | {name: None for name in incomparable if name not in defined}
    return RunSummary(
        len(grid.cells),
        video_counts["ok"],
        video_counts["failed"],
        video_counts["skipped"],
        score_counts["failed"],
        score_counts["skipped"],
        tuple(reasons.most_common()),
        damage=tuple(dict.fromkeys(chain(damage, *(outcome.damage for outcome in outcomes)))),
        warnings=tuple(dict.fromkeys(chain(warnings, *(outcome.warnings for outcome in outcomes)))),
        not_computed=tuple(skipped),
        asked_for=tuple(name for name in without_value if name in grid.named_metrics),
        models_note=models_note,
        explained=tuple(name for name in skipped if name in explained),
        without_torch=without_torch,
        incomplete=incomplete,
    )
