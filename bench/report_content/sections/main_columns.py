"""Choose the columns with which a report opens, such as those of StreamingT2V's Table 1."""

from collections.abc import Sequence

from bench.analysis.metric_names import STABILITY_METRICS
from bench.analysis.protocols.published_table_1 import TABLE_1, find_published_row, is_table_1
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.config.catalog import Catalog
from bench.report_content.sections.protocol_results.lookup import find_protocol
from metrics.api import MetricInfo
from metrics.registry import BUILT_IN


def find_table_1_columns(results: Results, columns: Sequence[MetricInfo]) -> tuple[MetricInfo, ...]:
    """Return MAWE, SCuts and CLIP if the table has all three and Table 1 applies to the run, or else ()."""
    by_name = {column.name: column for column in columns}
    if not by_name.keys() >= {*TABLE_1} or not calls_for_table_1(results.sources):
        return ()
    return tuple(by_name[name] for name in TABLE_1)


def calls_for_table_1(sources: Sources) -> bool:
    """Return whether a run generates videos or follows the paper's protocol, and has no reference model."""
    if sources.info.reference:
        return False
    return follows_table_1_protocol(sources) or any(not record.source for record in sources.records)


def follows_table_1_protocol(sources: Sources) -> bool:
    """Return whether all runs follow a protocol that has the columns of Table 1."""
    protocol = find_protocol(sources)
    return protocol is not None and is_table_1(protocol)


def find_variants(catalog: Catalog) -> frozenset[str]:
    """Return the built-in methods that are not in Table 1, but come from the paper of a model that is."""
    built_in = [plugin.info for plugin in catalog.methods.values() if plugin.is_built_in]
    published = [method for method in built_in if find_published_row(method.name).values]
    papers = {method.paper for method in published}
    return frozenset(method.name for method in built_in if method.paper in papers and method not in published)


def has_own_main_table(results: Results, columns: Sequence[MetricInfo]) -> bool:
    """Return whether a paper's table or the distance from a reference comes before the time to failure."""
    if {metric.name for metric in results.info.metrics} <= {*STABILITY_METRICS}:
        return False
    if find_table_1_columns(results, columns):
        return True
    return bool(results.info.reference) or find_protocol(results.sources) is not None


def omit_diagnostics(columns: Sequence[MetricInfo]) -> list[MetricInfo]:
    """Return the ranking metrics and the plugin metrics. Built-in diagnostics stay only if there are no others."""
    chosen = [column for column in columns if column.better != "neither" or column.name not in BUILT_IN]
    return chosen or list(columns)
