"""Find the models whose consistencies lack VBench-Long's clip-to-clip score, which is worth as much as a paper's gain.

Source: VBench 45e79ec, `vbench2_beta_long/eval_long.py` and `utils.py`.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

from bench._system.console import join_words
from bench._system.containers import group_by
from bench.analysis.inline_code import without_backticks
from bench.analysis.protocols.imports import CLIP_GAP, is_imported, is_measured
from bench.analysis.protocols.result_files import CONSISTENCIES, NO_DEV_FLAG, UNDERSCORE, ZERO_SCORE
from bench.analysis.protocols.suites import VBENCH_LONG, get_suite
from bench.analysis.records.sources import Sources
from bench.config.protocol import Protocol
from bench.store.records import Record

IN_CLIP = "in_clip"
"""The `part` with which a protocol's column leaves out the clip-to-clip score."""

EXPLANATIONS: Mapping[str, tuple[str, str]] = {
    UNDERSCORE: (
        "VBench-Long loses it if a video's file name contains an underscore",
        "Rename the videos, and run VBench-Long again with `--dev_flag`.",
    ),
    NO_DEV_FLAG: ("VBench-Long ran without `--dev_flag`", "To include it, run VBench-Long again with that flag."),
    ZERO_SCORE: ("VBench-Long wrote 0 for it", "Check that these videos have several clips, and evaluate them again."),
    IN_CLIP: ('the profile measures only `part = "in_clip"`', "Evaluate all models in the same way."),
}
"""The cause as a clause, and the remedy."""


class ClipGap(NamedTuple):
    """The videos of one model that lack the clip-to-clip score in one dimension.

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
    """Return the gaps of all models. There are none if every model follows a protocol that omits the score."""
    by_method = group_by(sources.records, lambda record: record.method)
    gaps = []
    for dimension in CONSISTENCIES:
        column = protocol.columns.get(dimension) if protocol else None
        omits_score = column is not None and column.part == IN_CLIP
        causes = {}
        for method, records in by_method.items():
            if model_causes := _list_causes(sources, records, dimension, omits_score=omits_score):
                causes[method] = model_causes
        fractions = {method: 1 - own.count("") / len(own) for method, own in causes.items()}
        if omits_score and all(fraction == 1 for fraction in fractions.values()):
            continue
        for method, fraction in fractions.items():
            if fraction:
                title = without_backticks(by_method[method][0].title)
                gaps.append(ClipGap(method, title, dimension, causes[method], fraction > min(fractions.values())))
    return gaps


def _list_causes(sources: Sources, records: Sequence[Record], dimension: str, *, omits_score: bool) -> list[str]:
    """Return `ClipGap.causes` for one model. Empty unless it has scores of VBench-Long or of our equivalent."""
    scores = [record.scores.get(f"{dimension}_long") for record in records]
    if num_measured := sum(map(is_measured, scores)):
        return [IN_CLIP if omits_score else ""] * num_measured
    scores += [record.scores.get(dimension) for record in records]
    imported = [score for score in scores if score and is_imported(score) and get_suite(score) == VBENCH_LONG]
    causes = [str(score.parts.get(CLIP_GAP, "")) for score in imported]
    method, files = records[0].method, sources.imported
    if files and dimension in files.means.get(method, {}) and files.suites.get((method, dimension)) == VBENCH_LONG:
        causes += files.unmatched_gaps[method, dimension].values()
    return causes


def describe_clip_gaps(gaps: Sequence[ClipGap], *, advise: bool = True) -> Iterator[str]:
    """Yield one sentence per model and cause. Gaps that all models share are described once, without names.

    With `advise=False`, the sentences leave out the cause and the remedy, as the caption in a paper must.
    """
    groups: dict[tuple[str, str], list[ClipGap]] = {}
    for gap in gaps:
        for cause in EXPLANATIONS.keys() & set(gap.causes):
            groups.setdefault((gap.method if gap.is_unequal else "", cause if advise else ""), []).append(gap)
    for (method, cause), group in sorted(groups.items()):
        titles = [*dict.fromkeys(gap.title for gap in group)]
        owners = f" of {join_words(titles)}" if method or len(titles) < len({gap.method for gap in gaps}) else ""
        names = join_words([*dict.fromkeys(gap.dimension.removesuffix("_consistency") for gap in group)])
        sentence = f"The clip-to-clip score is missing from the {names} consistency{owners}"
        causes = group[0].causes
        if num_complete := causes.count(""):
            sentence += f" for {len(causes) - num_complete} of {len(causes)} videos"
        if not cause:
            yield f"{sentence}."
            continue
        reason, remedy = EXPLANATIONS[cause]
        consequence = " These values cannot be compared with those of the other models." if method else ""
        yield f"{sentence}, because {reason}.{consequence} {remedy}"
