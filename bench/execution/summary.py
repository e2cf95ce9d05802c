"""The state of a grid after a run, in numbers and sentences.

Example:
    >>> RunSummary(planned=2, ok=1, failed=1, skipped=0, failed_scores=0, skipped_scores=0, reasons=()).sentence()
    '1 video ok, 1 failed'
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass
from itertools import chain

from bench._system.console import abbreviate, escape_text, join_words
from bench._system.garbage_collection import gc_disabled
from bench.planning.grid import Grid
from bench.planning.metric_weights import explain_missing_models
from bench.planning.task import Outcome
from bench.store.records import Record
from metrics.runtime.availability import OMITTED


@dataclass(frozen=True)
class RunSummary:
    """The state of a grid after a run; only its own cells count, whatever else the folder holds.

    Attributes:
        planned: cells of the grid, or of the shard.
        failed: cells whose method raised.
        skipped: cells whose weights are missing, or whose method refuses such a video.
        failed_scores: scores whose metric raised.
        skipped_scores: scores whose metric has no weights.
        not_computed: metrics with such scores.
        asked_for: those of them that the command names, not a group or the profile.
        reasons: every different reason, with the number of cells or scores it applies to.
        damage: sentences about damaged files that were made again.
        warnings: sentences about what plugins changed in their process or left behind there.
        models_note: which scores need pretrained models that are missing, and the command that gets them.
        explained: the metrics in `not_computed` that `models_note` covers; `remarks` does not repeat them.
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

    @property
    def exit_code(self) -> int:
        """0 if all is done, else 1.

        A metric that has no weights is missing only where the command names it. An empty shard has nothing to fail.
        """
        missing = self.missing or self.asked_for or (self.planned and not self.ok)
        return int(bool(self.failed or self.failed_scores or missing))

    @property
    def missing(self) -> int:
        """Cells without a record: something went wrong that no worker could write down."""
        return self.planned - self.ok - self.failed - self.skipped

    def sentence(self) -> str:
        """Returns the counts, without those that are zero."""
        parts = [f"{self.ok} video{'s' * (self.ok != 1)} ok"]
        for count, what in (
            (self.failed, "failed"),
            (self.skipped, "skipped"),
            (self.missing, "without a record"),
            (self.failed_scores, "scores failed"),
            (len(self.damage), "damaged files made anew"),
        ):
            parts += [f"{count} {what}"] if count else []
        if self.not_computed:
            parts.append(f"no score by {join_words(list(self.not_computed))}: weights are missing")
        return ", ".join(parts)

    def remarks(self) -> list[str]:
        """Returns a line per damaged file, warning and reason, and what to do about the reasons."""
        lines = [f"note: {note}" for note in self.damage] + [f"warning: {warning}" for warning in self.warnings]
        lines += [f"{count} x {reason}" for reason, count in self.reasons]
        if self.models_note:
            lines.append(f"note: {self.models_note}")
        if others := [name for name in self.not_computed if name not in (*self.asked_for, *self.explained)]:
            lines.append(f"Not computed, because their weights are missing: {', '.join(others)}.")
        if self.asked_for:
            lines.append(f"error: asked for by name, but not computed: {', '.join(self.asked_for)}")
        all_explained = self.explained and self.explained == self.not_computed
        if self.skipped or (self.skipped_scores and not all_explained):
            lines.append("What lacked weights is tried again by the same command.")
        if self.failed or self.failed_scores:
            lines.append("What failed is tried again with --redo failed.")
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
    """Returns the state of a grid by the records of its cells, the outcomes of this command, and what its plan met."""
    now = {outcome.task.cell.key: outcome.unscored for outcome in outcomes if outcome.unscored}
    status, of_scores, reasons = Counter[str](), Counter[str](), Counter[str]()
    skipped, refused, defined = dict[str, None](), dict[str, None](), set[str]()
    score_reasons = Counter[tuple[str, str]]()
    omitted: dict[str, str] = {}
    truncated: dict[str, list[Record]] = {}
    for record in records:
        status[record.status] += 1
        if record.status != "ok":
            reasons[record.reason] += 1
            continue
        for name, score in {**record.scores, **now.get(record.key, {})}.items():
            if name in grid.metrics:
                of_scores[score.status] += 1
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
                    refused[name] = None
    models_note, explained = explain_missing_models(grid.metrics, grid.profile.run.weights_dir, skipped, omitted)
    for (name, reason), count in score_reasons.items():
        if name not in explained:
            reasons[reason] += count
    warnings = [*warnings, *(_truncation_warning(name, videos) for name, videos in truncated.items())]
    lacking = skipped | {name: None for name in refused if name not in defined}
    return RunSummary(
        len(grid.cells),
        status["ok"],
        status["failed"],
        status["skipped"],
        of_scores["failed"],
        of_scores["skipped"],
        tuple(reasons.most_common()),
        damage=tuple(dict.fromkeys(chain(damage, *(outcome.damage for outcome in outcomes)))),
        warnings=tuple(dict.fromkeys(chain(warnings, *(outcome.warnings for outcome in outcomes)))),
        not_computed=tuple(skipped),
        asked_for=tuple(name for name in lacking if name in grid.named_metrics),
        models_note=models_note,
        explained=tuple(name for name in skipped if name in explained),
    )
