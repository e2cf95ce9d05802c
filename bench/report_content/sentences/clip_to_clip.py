"""Find the models whose consistencies lack VBench-Long's clip-to-clip score, which is worth as much as a paper's gain.

The static filter raises the flickering score, so a model that lacks it while another has it is treated alike.

Source: VBench 45e79ec, `vbench2_beta_long/eval_long.py` and `utils.py`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import join_words
from bench._system.grouping import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.records.sources import Sources
from bench.config.protocol import Protocol
from bench.inputs.result_files.imports import RENAMED_DIMENSIONS, is_imported, is_measured
from bench.inputs.result_files.reader import (
    CLIP_GAP,
    CONSISTENCIES,
    IN_CLIP,
    NO_DEV_FLAG,
    STATIC_FILTER,
    UNDERSCORE,
    ZERO_SCORE,
    Parts,
)
from bench.inputs.result_files.suites import VBENCH, VBENCH_LONG, get_suite
from bench.store.records import Record

FLICKERING = "temporal_flickering"

EXPLANATIONS: Mapping[str, tuple[str, str]] = {
    UNDERSCORE: (
        "VBench-Long loses it if a video's file name contains an underscore",
        "Rename the videos, and run VBench-Long again with `--dev_flag`, into an empty folder.",
    ),
    NO_DEV_FLAG: (
        "VBench-Long ran without `--dev_flag`",
        "To include it, run VBench-Long again with that flag, into an empty folder.",
    ),
    ZERO_SCORE: (
        "VBench-Long wrote 0 for it",
        "Check that these videos have several clips, and evaluate them again into an empty folder.",
    ),
    STATIC_FILTER: (
        "only another model was evaluated with it",
        "Evaluate all models with the filter or all without it, into an empty folder.",
    ),
}
"""The cause as a clause, and the remedy."""


class ClipGap(NamedTuple):
    """The videos of one model that lack the clip-to-clip score in one dimension, or the static filter in flickering.

    Attributes:
        causes: The key of `EXPLANATIONS` for each of the model's videos, or "" if it has that score.
        is_unequal: Whether another model has that score for more of its videos.
    """

    method: str
    title: str
    dimension: str
    causes: Sequence[str]
    is_unequal: bool


def find_clip_gaps(sources: Sources, protocol: Protocol | None = None) -> list[ClipGap]:
    """Return the gaps of all models. There are none in a column of the protocol that omits the score."""
    by_method = group_by(sources.records, lambda record: record.method)
    gaps = []
    for dimension in (*CONSISTENCIES, FLICKERING):
        column = protocol.columns.get(dimension) if protocol else None
        if column is not None and column.part == IN_CLIP:
            continue
        causes = {}
        for method, records in by_method.items():
            if model_causes := _list_causes(sources, records, dimension):
                causes[method] = model_causes
        fractions = {method: 1 - own.count("") / len(own) for method, own in causes.items()}
        for method, fraction in fractions.items():
            is_unequal = fraction > min(fractions.values())
            if is_unequal or (fraction and dimension != FLICKERING):  # Papers may leave out the filter.
                title = without_backticks(by_method[method][0].title)
                gaps.append(ClipGap(method, title, dimension, causes[method], is_unequal))
    return gaps


def _list_causes(sources: Sources, records: Sequence[Record], dimension: str) -> list[str]:
    """Return `ClipGap.causes` for one model. A consistency has none unless it is VBench-Long's or our equivalent."""

    def find_cause(parts: Parts) -> str:
        if dimension == FLICKERING:
            return "" if parts.get(STATIC_FILTER) else STATIC_FILTER
        return str(parts.get(CLIP_GAP, ""))

    scores = [record.scores.get(RENAMED_DIMENSIONS.get(dimension, f"{dimension}_long")) for record in records]
    if num_measured := sum(map(is_measured, scores)):
        return [find_cause({})] * num_measured
    suites = (VBENCH, VBENCH_LONG) if dimension == FLICKERING else (VBENCH_LONG,)
    scores += [record.scores.get(dimension) for record in records]
    videos = [score.parts for score in scores if score and is_imported(score) and get_suite(score) in suites]
    method, files = records[0].method, sources.imported
    if files and files.suites.get((method, dimension)) in suites:
        videos += files.list_unmatched(method, dimension)
    return list(map(find_cause, videos))


def describe_clip_gaps(gaps: Sequence[ClipGap], *, advise: bool = True) -> Iterator[str]:
    """Yield one sentence per model and cause. Gaps that all models share are described once, without names.

    With `advise=False`, the sentences leave out the cause and the remedy, as the caption in a paper must.
    """
    groups: dict[tuple[bool, str, str], list[ClipGap]] = {}
    for gap in gaps:
        for cause in EXPLANATIONS.keys() & set(gap.causes):
            key = (gap.dimension == FLICKERING, gap.method if gap.is_unequal else "", cause if advise else "")
            groups.setdefault(key, []).append(gap)
    num_models = len({gap.method for gap in gaps if gap.dimension != FLICKERING})
    for (is_flickering, method, cause), group in sorted(groups.items()):
        titles = [*dict.fromkeys(gap.title for gap in group)]
        owners = f" of {join_words(titles)}" if method or len(titles) < num_models else ""
        names = join_words([*dict.fromkeys(gap.dimension.removesuffix("_consistency") for gap in group)])
        sentence = f"The clip-to-clip score is missing from the {names} consistency{owners}"
        if is_flickering:
            sentence = f"VBench's static filter is missing from the flickering{owners}"
        causes = group[0].causes
        if num_complete := causes.count(""):
            sentence += f" for {len(causes) - num_complete} of {len(causes)} videos"
        if not cause:
            yield f"{sentence}."
            continue
        reason, remedy = EXPLANATIONS[cause]
        consequence = " These values cannot be compared with those of the other models." if method else ""
        yield f"{sentence}, because {reason}.{consequence} {remedy}"
