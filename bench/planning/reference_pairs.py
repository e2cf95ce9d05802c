"""Plan the comparison with a reference model: pair the videos, and assign each pair to a shard."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace

from bench.config.catalog import Catalog
from bench.config.profile_sections import Settings
from bench.inputs.reference_matching import VideoIdentity, match_all_models
from bench.planning.grid import Grid
from bench.store.cell import Cell, ExternalVideo
from bench.store.records import Record
from bench.store.store import Store


@dataclass(frozen=True)
class ReferencePairs:
    """The pairing of a grid's videos with those of the reference model.

    Attributes:
        row: The name of the reference model, or "" if the command compares nothing.
        partners: The reference video of each paired cell, by the cell's key.
    """

    row: str = ""
    partners: Mapping[str, Cell] = field(default_factory=dict)


def needs_reference(catalog: Catalog, metrics: Mapping[str, Settings]) -> dict[str, Settings]:
    """Return the metrics that compare a video with a reference."""
    return {name: settings for name, settings in metrics.items() if catalog.metrics[name].info.needs_reference}


def plan_pairs(grid: Grid, catalog: Catalog, store: Store) -> ReferencePairs:
    """Match the videos of a grid with its reference model, which an earlier command may have stored."""
    reference = grid.reference
    if not reference or not needs_reference(catalog, grid.metrics):
        return ReferencePairs()
    stored = (
        []
        if reference in grid.methods
        else [record for record in store.records_without_series() if record.method == reference]
    )
    identities = [*map(VideoIdentity.from_cell, grid.cells), *map(VideoIdentity.from_record, stored)]
    cells = {cell.key: cell for cell in (*grid.cells, *map(_cell_from_record, stored))}
    return ReferencePairs(
        reference, {key: cells[partner] for key, partner in match_all_models(identities, reference).items()}
    )


def shard_with_pairs(grid: Grid, shard: tuple[int, int], pairs: ReferencePairs) -> Grid:
    """Return one shard of a grid with at least one pair. A reference and all its partners are in the same shard."""
    number, num_shards = shard
    references = dict.fromkeys(reference.key for reference in pairs.partners.values())
    num_shards = min(num_shards, len(references))  # A shard with unpaired videos alone would have nothing to compare.
    groups = {key: index for index, key in enumerate(references)}
    cells = []
    for cell in grid.cells:
        group = groups.setdefault(pairs.partners.get(cell.key, cell).key, len(groups))
        if group % num_shards == number - 1:
            cells.append(cell)
    return replace(grid, cells=tuple(cells))


def _cell_from_record(record: Record) -> Cell:
    external = ExternalVideo(record.source) if record.source else None
    return Cell(record.key, record.method, record.prompt, record.seed, start_key="", external=external)
