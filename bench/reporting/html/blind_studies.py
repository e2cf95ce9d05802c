"""Choose the videos that the page offers for the blind studies, and describe them without their models and scores."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import combinations
from typing import Any, NamedTuple

from bench._system.console import count_noun
from bench._system.grouping import group_by
from bench.analysis.records.reviewed_times import MIN_WATCHED_FRACTION, list_review_prompts
from bench.analysis.results import Results
from bench.report_content.sections.report import Report
from bench.reporting.html.page_data import to_script_json
from bench.reporting.html.previews import Previews, choose_strip_frames
from bench.store.records import Record
from bench.store.reviews import NO_FAILURE, REVIEW_FORMAT, REVIEW_KINDS, identify_video
from metrics.failures.switches import Switches

SHORTCUTS_AND_HINTS = {
    "broken": ("b", "Blank, noise or unrelated from the start"),
    "moving_still": ("m", "One image that only pans or zooms"),
    "freeze": ("f", "All motion stops"),
    "loop": ("l", "Earlier frames play again"),
    "reversal": ("v", "Plays backwards"),
    "reset": ("r", "Jumps back to its opening"),
    "degradation": ("d", "Blur, noise, wrong colors or collapse"),
    "cuts": ("j", "Mark the third cut or jump"),
    "flashes": ("h", "Mark the third flash"),
    "scene_change": ("s", "Morphs or vanishes"),
    "anatomy": ("a", "Extra limbs, impossible motion"),
    "other": ("o", "Describe it in the comment"),
}
"""The key and the explanation of each of `REVIEW_KINDS`."""


class Choice(NamedTuple):
    """A button with one possible answer."""

    kind: str
    label: str
    shortcut: str
    hint: str


@dataclass(frozen=True)
class ReviewSample:
    """The videos that the page offers for review.

    Attributes:
        prompts: The videos of each prompt, in the order of the review.
        obstacle: Why the page offers no review, and what to do. Empty if it offers one.
        num_unplayable: The number of prompts that are left out, because one of their videos could not be previewed.
    """

    prompts: Sequence[Sequence[Record]] = ()
    obstacle: str = ""
    num_unplayable: int = 0


def list_review_keys(results: Results, num_prompts: int) -> frozenset[str]:
    """Return the keys of the videos that a review of its first prompts needs."""
    prompts = list_review_prompts(results.records, results.method_infos)[:num_prompts]
    return frozenset(record.key for videos in prompts for record in videos)


def choose_review_sample(
    results: Results, requested: Collection[str], previews: Previews, num_prompts: int
) -> ReviewSample:
    """Return the first `num_prompts` prompts of the review, or all of them if that is 0.

    The previews of a large report or of its bundle were selected for their failures. Offering only the prompts that
    happen to have them would bias the review, so the page then offers none.

    Args:
        results: The videos of the report.
        requested: The keys of the videos that the report tried to preview.
        previews: The previews that it got.
        num_prompts: The value of `--review-prompts`.
    """
    prompts = list_review_prompts(results.records, results.method_infos)[: num_prompts or None]
    if not prompts:
        return ReviewSample(obstacle="No model has a video with a known frame rate, so there is nothing to review.")
    keys = {record.key for videos in prompts for record in videos}
    if not keys.issubset(requested):
        return ReviewSample(
            obstacle="This report previews only selected videos, which are not a fair sample. "
            "Write it again with `report --review-prompts N` to review N random prompts."
        )
    missing = keys.difference(previews.by_key)
    if missing and previews.num_unbundled:
        return ReviewSample(
            obstacle=f"The bundle lacks {count_noun(len(missing), 'video')} of the review. Pass the same "
            "`--review-prompts N` to `report` when you write the bundle and when you read it."
        )
    playable = [videos for videos in prompts if all(record.key in previews.by_key for record in videos)]
    if not playable:
        return ReviewSample(obstacle="No prompt has a preview of all its videos. Restore them, and run `report` again.")
    return ReviewSample(playable, num_unplayable=len(prompts) - len(playable))


def describe_review_form(results: Results, sample: ReviewSample | None, previews: Previews) -> dict[str, object]:
    """Return the variables of `review.html.j2` for the report's page."""
    if sample is None:
        return {"review_sample": None}
    prompts = []
    for records in sample.prompts:
        texts = list_shared_texts(results, records[0])
        distinct = {identify_video(record): record for record in records}
        prompts.append([_describe_video(record, texts, previews) for record in distinct.values()])
    return {"review_sample": sample, **build_review_form(prompts)}


def build_review_form(prompts: Sequence[Sequence[Mapping[str, Any]]]) -> dict[str, object]:
    """Return the buttons of `review.html.j2`, and the data of its script, given the videos of each prompt."""
    choices = [Choice(NO_FAILURE, "no failure", "n", "")]
    choices += [Choice(kind, label, *SHORTCUTS_AND_HINTS[kind]) for kind, label in REVIEW_KINDS.items()]
    content = {"format": REVIEW_FORMAT, "minWatchedFraction": MIN_WATCHED_FRACTION, "prompts": prompts}
    return {"review_choices": choices, "review_data": to_script_json(content)}


def describe_comparison_form(report: Report, previews: Previews) -> dict[str, object]:
    """Return the variables of `judge_form.html.j2` for the report's page, which offers every video with a preview."""
    models = {row.method for row in report.rows if row.is_model}
    shown = [record for record in report.results.records if record.method in models and record.key in previews.by_key]
    groups = group_by(shown, lambda record: (record.prompt_key, record.seed))
    entries = []
    for records in choose_rivals(groups.values(), report):
        texts = list_shared_texts(report.results, records[0])
        entries.append([{**_describe_video(record, texts, previews), "key": record.key} for record in records])
    content = {"study": f"{report.info.name}, {report.info.created}", "run": report.info.name, "groups": entries}
    return build_comparison_form(content, report.questions)


def choose_rivals(groups: Iterable[Sequence[Record]], report: Report) -> list[Sequence[Record]]:
    """Return the groups of videos within which the comparison shows every pair, given those of each prompt and seed.

    With questions and a highlighted model, these are the pairs that include that model. They keep the videos' order.
    """
    if not (report.questions and report.highlight):
        return list(groups)
    pairs = (pair for records in groups for pair in combinations(records, 2))
    return [pair for pair in pairs if report.highlight in {record.method for record in pair}]


def build_comparison_form(content: Mapping[str, object], questions: Sequence[str]) -> dict[str, object]:
    """Return the questions of `judge_form.html.j2`, and the data of its script."""
    return {"judge_questions": questions, "judge_data": to_script_json({**content, "questions": questions})}


def _describe_video(record: Record, texts: Sequence[str], previews: Previews) -> dict[str, Any]:
    preview = previews.by_key[record.key]
    starts = (0, *Switches.of(record).frames)
    return {
        "id": identify_video(record),
        "src": preview.file,
        "strip": preview.strip,
        "stripFrames": choose_strip_frames(record.num_frames),
        "width": preview.width,
        "height": preview.height,
        "frames": record.num_frames,
        "fps": record.fps,
        "texts": list(zip(starts, texts, strict=False)),  # A video may end before its last prompt.
    }


def list_shared_texts(results: Results, record: Record) -> tuple[str, ...]:
    """Return the texts of a video's prompt that all models share. A model's own extension would reveal it."""
    # `record` may have a file name in place of an unknown prompt, and the name may reveal the model.
    _, stored = results.sources.places[record.key]
    if stored.prompt.score_prompt:
        return (stored.prompt.score_prompt,)
    return stored.prompt.texts if stored.prompt.text else ("The prompt is unknown.",)
