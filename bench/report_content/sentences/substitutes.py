"""Name the networks that replace those of the papers, and so change a metric's values. Toys have their own note."""

from collections.abc import Iterator, Sequence

from bench._system.console import join_words, pluralize
from bench.analysis.records.mismatches import FLOW, list_score_settings
from bench.analysis.temporal.windows import column_metric
from bench.analysis.titles import display_title
from bench.config.profile_sections import Settings
from bench.report_content.sentences.scope import uses_toy_network
from bench.store.records import Record
from metrics.api import MetricInfo
from metrics.cards import metrics_with_trait
from metrics.features.hub_models import HUB_PREFIX
from metrics.flow import DIS_WARNING

RAFT = "raft_large"
"""The optical flow model behind published scores."""

RAFT_METRICS = metrics_with_trait("published_with_raft")
"""The metrics that papers compute with `RAFT`."""

FLOW_NAMES = {"raft_small": "RAFT-small", "dis": "DIS", "mini": "a toy network"}
"""The names of the other optical flow estimators in a paper, by the value of the setting `flow`."""


def describe_substitutes(columns: Sequence[MetricInfo], records: Sequence[Record]) -> Iterator[str]:
    """Yield one sentence for each substitute, with all columns that use it."""
    titles_by_clause: dict[str, list[str]] = {}
    for column in columns:
        metric = column_metric(column.name)
        scored = [record for record in records if metric in record.scores and record.scores[metric].value is not None]
        for settings in list_score_settings(scored, metric):
            for clause in _list_substitutes(metric, settings):
                titles_by_clause.setdefault(clause, []).append(display_title(column))
    for clause, titles in titles_by_clause.items():
        distinct = list(dict.fromkeys(titles))
        yield f"{join_words(distinct)} {pluralize(len(distinct), 'uses', 'use')} {clause}"


def _list_substitutes(metric: str, settings: Settings) -> Iterator[str]:
    """Yield the words that follow "uses" for each network of a score that differs from the papers'."""
    flow = str(settings.get(FLOW, RAFT))
    is_named_as_toy = flow == "mini" and uses_toy_network([settings])
    if metric in RAFT_METRICS and flow != RAFT and not is_named_as_toy:
        name = FLOW_NAMES.get(flow) or flow.removeprefix("ptlflow:").replace("_", " ")
        yield f"optical flow from {name}; papers use RAFT." + (f" {DIS_WARNING}." if flow == "dis" else "")
    if str(settings.get("flow_weights")).startswith("sha256:"):
        yield "RAFT weights that are not the paper's."
    if metric == "clip" and (model := str(settings.get("model"))).startswith(HUB_PREFIX):
        yield f"{model.removeprefix(HUB_PREFIX)}; papers use OpenAI's CLIP."
