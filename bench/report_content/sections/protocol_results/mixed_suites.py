"""Find imported scores of plain VBench in a protocol of VBench-Long, and the reverse. Their columns look alike."""

import re
from collections.abc import Sequence

from bench._system.console import join_words, pluralize
from bench.config.protocol import Protocol
from bench.inputs.result_files.suites import VBENCH, VBENCH_LONG
from bench.report_content.sections.protocol_results.values import ModelValues
from metrics.vbench.dimensions import DIMENSIONS

SUITE_IN_TITLE = re.compile(r"\bVBench(-Long)?(?![\w-])")

LONG_METRICS = frozenset(f"{dimension}_long" for dimension in DIMENSIONS)


def find_required_suite(protocol: Protocol) -> str:
    """Return the suite that a protocol's title or metrics call for, or "" if they leave it open."""
    if match := SUITE_IN_TITLE.search(protocol.title):
        return match[0]
    return VBENCH_LONG if any(column.metric in LONG_METRICS for column in protocol.columns.values()) else ""


def _get_other_suite(protocol: Protocol) -> str:
    return {VBENCH: VBENCH_LONG, VBENCH_LONG: VBENCH}.get(find_required_suite(protocol), "")


def _select_evaluated(model: ModelValues) -> dict[str, str]:
    """Return the suite of each dimension with scores per video. A mean alone does not show which suite computed it."""
    return {name: values.suite for name, values in model.items() if name in DIMENSIONS and values.num_videos}


def describe_other_suite(protocol: Protocol, model: ModelValues) -> tuple[str, ...]:
    """Return a deviation if some of a model's scores come from the other suite, and otherwise none."""
    other = _get_other_suite(protocol)
    suites = _select_evaluated(model)
    titles = [protocol.get_title(name) for name, suite in suites.items() if suite == other]
    if not other or not titles:
        return ()
    subject = f"{join_words(titles)} {pluralize(len(titles), 'was', 'were')}"
    if len(titles) == len(model):
        subject = "the scores were"
    return (f"{subject} computed with {other}, not {find_required_suite(protocol)}",)


def correct_title(protocol: Protocol, models: Sequence[ModelValues], *, has_published: bool) -> str:
    """Return a protocol's title, in which the suites that computed the scores replace the one that it names."""
    other = _get_other_suite(protocol)
    suites = {suite for model in models for suite in _select_evaluated(model).values()}
    if not other or other not in suites:
        return protocol.title
    is_mixed = has_published or len(suites) > 1
    return SUITE_IN_TITLE.sub(f"{VBENCH} and {VBENCH_LONG}" if is_mixed else other, protocol.title)
