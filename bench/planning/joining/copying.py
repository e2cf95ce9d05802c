"""Copy the rows, previews and first chunks of a joined table into a results folder. Any shard may do so at any time."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.prompt import Prompt
from bench.errors import CorruptFileError
from bench.planning.grid import Grid, resolve_start_settings, video_keys
from bench.planning.joining.joined_table import Table
from bench.planning.joining.metrics import select_safe_settings
from bench.store.records import Record
from bench.store.run_info import RunInfo, merge_run_info
from bench.store.store import Store


def merge_joined_run(stored: RunInfo | None, command: RunInfo, kept: Sequence[Record], table: Table) -> RunInfo:
    """Like `merge_run_info`, for a command that joins a table. The result describes the table's first-chunk model."""
    if not table.is_results_folder:
        stored = merge_run_info(stored, _describe_table(table, command), kept)
    merged = merge_run_info(stored, command, [*kept, *table.records])
    return replace(merged, settings={**merged.settings, FIRST_CHUNK: table.first_chunk_settings})


def _describe_table(table: Table, command: RunInfo) -> RunInfo:
    """Describe the table as if this command had generated it. Later commands load nothing that the table names."""
    info = table.info
    methods = tuple(name for name in info.methods if name in table.rows)
    sections = {name: table.find_section("methods", name) for name in methods}
    metrics = [metric.name for metric in info.metrics if table.find_section("metrics", metric.name) is not None]
    settings = {
        **command.settings,
        FIRST_CHUNK: table.first_chunk_settings,
        "methods": {name: section for name, section in sections.items() if section is not None},
        "metrics": {name: select_safe_settings(table, name) for name in metrics},
    }
    return replace(
        command,
        methods=methods,
        method_infos={name: method for name, method in info.method_infos.items() if name in methods},
        cells=tuple(record.cell_name for record in table.records),
        metrics=info.metrics,
        prompt_set=info.prompt_set,
        prompts=info.prompts,
        seeds=info.seeds,
        settings=settings,
        columns=info.columns,
        reference=info.reference if info.reference in methods else "",
        named_metrics=info.named_metrics,
        unkeyed_names=info.unkeyed_names,
        history=(),
    )


def copy_table(table: Table, grid: Grid, catalog: Catalog, store: Store) -> list[str]:
    """Store whatever a results folder lacks of the table. Return a message for each corrupt copy that is replaced."""
    damage = list(_copy_first_chunks(table, grid, catalog, store))
    if table.is_results_folder:
        return damage
    store.joined_previews.copy_from(table.store.joined_previews, {record.video_sha256 for record in table.records})
    stored = {record.key: record for record in store.records_without_series()}
    for record in table.records:
        copy = stored.get(record.key)
        is_own_video = copy is not None and copy.status == "ok" and not copy.joined_from
        if not is_own_video and (copy is None or _summarize(copy) != _summarize(record)):
            store.save(record)
    return damage


def _summarize(record: Record) -> object:
    """Return the parts of a record that change if the table's authors finish its video or score it again."""
    scores = {
        name: (score.value, score.version, score.settings, score.profile) for name, score in record.scores.items()
    }
    return record.status, scores


def _copy_first_chunks(table: Table, grid: Grid, catalog: Catalog, store: Store) -> Iterator[str]:
    """Store all first chunks under the keys that the command's videos have, so that the next bundle is complete."""
    _, start = resolve_start_settings(catalog, grid.profile)
    for (text, seed), source in table.chunks.items():
        _, key = video_keys(grid.profile, start, "", {}, Prompt("", text), seed)
        if store.first_chunks.exists(key):
            try:
                store.first_chunks.load(key)
                continue
            except CorruptFileError as error:
                yield str(error)
        chunk, _ = table.store.first_chunks.load(source.key)
        store.first_chunks.publish(key, chunk, table.video.fps, {})
