"""Say which figures of the cost table include the start-up of a process."""

from collections.abc import Sequence

from bench.analysis.ranking.rows import TableRow
from bench.report_content.sentences.phrases import format_model_list
from bench.store.records import Record


def describe_startup_costs(rows: Sequence[TableRow], records: Sequence[Record]) -> str:
    """Return the sentences on peak RAM and loading times that are not only the model's own, or "" if there are none."""
    with_imports = [record for record in records if record.cost.get("library_import_seconds") is None]
    sentences = []
    if models := _list_models(rows, with_imports, "peak_rss_mb"):
        sentences.append(
            f"An earlier release measured the peak RAM of {models}. It can include importing the libraries, "
            "and can be several times too high."
        )
    if models := _list_models(rows, with_imports, "loading_seconds"):
        sentences.append(f"The loading time of {models} can include importing the libraries.")
    if any(row.cost["peak_gpu_mb"] is not None for row in rows):
        sentences.append("For the first model of a process, peak RAM and loading time include the start-up of CUDA.")
    return " ".join(sentences)


def _list_models(rows: Sequence[TableRow], records: Sequence[Record], cost: str) -> str:
    """Return the models whose figure for this cost rests on one of the records."""
    methods = {record.method for record in records if record.cost.get(cost) is not None}
    titles = [row.title for row in rows if row.method in methods and row.cost[cost] is not None]
    return format_model_list(titles) if titles else ""
