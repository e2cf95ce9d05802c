"""Find the protocol that some results follow, and its columns by name."""

from bench.analysis.records.sources import Sources
from bench.analysis.titles import list_column_titles
from bench.config.profile import load_profile
from bench.config.protocol import Protocol, get_protocol, is_same_table, read_protocol
from bench.errors import ConfigError
from bench.inputs.result_files.imports import ImportedResults
from bench.inputs.result_files.reader import MAX_RATING
from bench.inputs.result_files.suites import VBENCH_I2V, get_suite
from bench.report_content.sections.protocol_results.values import (
    get_import_scale,
)
from bench.store.run_info import RunInfo, settings_of_runs
from metrics.names import find_name
from metrics.vbench.dimensions import QUALITY


def find_protocol(sources: Sources) -> Protocol | None:
    """Return the protocol that all runs were scored with, or else the protocol of the imported results."""
    first, *others = settings_of_runs(sources.info)
    protocol = None
    imported = sources.imported
    if all(is_same_table(run.get("table", {}), first.get("table", {})) for run in others):
        protocol = read_protocol(sources.info.profile, first.get("table", {}), first.get("published", ()))
    if imported is None or not _implies_protocol(imported):
        return protocol
    if protocol is None or get_import_scale(protocol, imported) == 0:
        return get_protocol(load_profile("helios" if imported.full == MAX_RATING else "vbench"))
    return protocol


def _implies_protocol(imported: ImportedResults) -> bool:
    """Return whether imports follow VBench or Helios. VBench-I2V may write its quality dimensions to separate files."""
    suites = {get_suite(score) for record in imported.records for score in record.scores.values()}
    dimensions = {dimension for means in imported.means.values() for dimension in means}
    return imported.full > 0 and not (VBENCH_I2V in suites and dimensions <= set(QUALITY))


def find_protocol_column(protocol: Protocol | None, info: RunInfo, text: str) -> str:
    """Return the protocol's column or total with a name or title, or "". A metric of the run takes precedence."""
    if protocol is None or not text:
        return ""
    if find_name(text, list_column_titles(info), error=ConfigError) in {metric.name for metric in info.metrics}:
        return ""
    name = find_name(text, [(name, column.title) for name, column in protocol.columns.items()], error=ConfigError)
    return name if name in protocol.columns else ""
