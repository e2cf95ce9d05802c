"""Leave the models of the joined table out of a grid, and refuse a namesake with other code or settings."""

import hashlib
import json
from collections.abc import Collection, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.importing.file_versions import HASH_DIGITS, get_best_hash
from bench.config.method_source import locate_class
from bench.config.profile_sections import CLASS_KEY, Settings, as_section
from bench.config.settings import drop_added_defaults, list_unkeyed_names
from bench.errors import ConfigError, ConflictError, Remedy
from bench.identity.comparison import IGNORED, list_differences, shorten_outside_path
from bench.identity.current_files import CurrentIdentity
from bench.planning.grid import Grid
from bench.planning.joining.inputs import MACHINE_SETTINGS, JoinedChunks
from bench.planning.joining.joined_table import Table
from bench.planning.joining.metrics import read_own_fingerprints
from bench.planning.reuse.finished_table import conflict, count_videos
from bench.store.inspection.hidden_videos import list_shown_records
from bench.store.records import OUTDATED_DEFAULTS, Record
from bench.store.run_info import without_limits
from bench.store.store import Store
from generators.supervision.redaction import are_equal_as_stored, map_texts, redact_settings


def check_results_folder(table: Table, store: Store) -> None:
    """Raise ConfigError if a results folder is part of the table, or has videos that cannot share a table with it."""
    if table.is_results_folder:
        return
    if _locate(store).is_relative_to(_locate(table.store)):
        raise ConfigError(f"--join never changes {table.label}. Choose another folder with --out, or omit --join")
    finished = [record for record in list_shown_records(store) if record.status == "ok"]
    starts = {sample: chunk.digest for sample, chunk in table.chunks.items()}
    hashes = {(record.key, record.video_sha256) for record in table.records}
    others = [record for record in finished if (record.key, record.video_sha256) not in hashes]
    if mixed := [
        old for old in others if old.start and starts.get((old.prompt.text, old.seed), old.start) != old.start
    ]:
        raise conflict(store, f"has {count_videos(mixed)} with other first chunks than those of {table.label}")
    if namesakes := [record for record in others if record.method in table.rows]:
        raise conflict(store, f"has {count_videos(namesakes)} that the rows of {table.label} would replace")


def _locate(store: Store) -> Path:
    return Path(store.location) if store.is_remote else store.path.resolve()


def leave_out_table_models(
    table: Table, grid: Grid, catalog: Catalog, selection: Collection[str]
) -> tuple[Grid, list[str]]:
    """Return the grid of the videos that the table lacks, and notes. `selection` has the words of `--methods`.

    A built-in model that only a group selects keeps the table's row even if it has changed since, so that a published
    table does not expire.

    Raises:
        ConflictError: The table has one of the user's models with other code or settings.
    """
    present = [name for name in grid.methods if name in table.rows]
    differences = {name: found for name in present if (found := _list_differences(name, table, grid, catalog))}
    if refused := [name for name in differences if name in selection or _is_users_own(name, grid, catalog)]:
        raise _advise_renaming({name: differences[name] for name in refused}, table, grid, catalog)
    if grid.reference in table.rows:
        raise ConfigError(f"--reference {grid.reference} needs videos, but {table.label} brings none. Omit it")

    notes = [
        f"{table.label} has {name} with {escape_text(abbreviate(found))}, and that row stays"
        for name, found in differences.items()
    ]
    if present:
        titles = abbreviate([escape_text(table.rows[name][0].title) for name in present])
        notes.insert(0, f"not generating {titles}, which {table.label} already has")
    new = [name for name in grid.methods if name not in present]
    cells = [cell for cell in grid.cells if cell.method in new and (cell.prompt.text, cell.seed) in table.chunks]
    sources = {name: grid.sources[name] for name in new} | {FIRST_CHUNK: locate_class(JoinedChunks, from_section=False)}
    remaining = replace(
        grid,
        methods={name: grid.methods[name] for name in new},
        titles={name: grid.titles[name] for name in new},
        versions={name: grid.versions[name] for name in new},
        sources=sources,
        cells=tuple(cells),
    )
    return remaining, notes


def _is_users_own(name: str, grid: Grid, catalog: Catalog) -> bool:
    plugin = catalog.methods[name]
    has_settings = as_section(grid.profile.methods.get(name, {})).own.keys() - set(MACHINE_SETTINGS)
    return bool(has_settings) or not (plugin.is_built_in or plugin.is_preset)


def _list_differences(name: str, table: Table, grid: Grid, catalog: Catalog) -> list[str]:
    """Return how the table's videos of a model were generated differently from the command's."""
    row, stored = table.rows[name], table.find_section("methods", name)
    if stored is None or row[0].source:
        return ["videos from elsewhere"]
    if any(record.earlier_weights or OUTDATED_DEFAULTS in record.outdated for record in row):
        return ["earlier toy weights"]
    plugin = catalog.methods[name]
    ignored = {*MACHINE_SETTINGS, *list_unkeyed_names(plugin.cls)}
    own = without_limits({**grid.methods[name], **plugin.inherited_class})
    # A setting that was added after the table counts only if it changes the videos.
    names = (own.keys() & stored.keys()) | drop_added_defaults(plugin.cls, own).keys() | (stored.keys() & {CLASS_KEY})
    ours, theirs = _as_published(own), _as_published(stored)
    differences = [
        f"{setting} = {theirs.get(setting)!r} instead of {ours.get(setting)!r}"
        for setting in sorted(names - ignored)
        if not are_equal_as_stored({setting: ours.get(setting)}, {setting: theirs.get(setting)})
    ]
    identity = CurrentIdentity(plugin.cls, grid.methods[name], grid.profile.run)
    return differences + _list_changed_files(row, identity, grid.sources[name].code)


def _as_published(settings: Settings) -> Settings:
    """Return settings as a bundle has them: as JSON values, and without secrets and local folders."""
    plain = json.loads(json.dumps(redact_settings(settings), default=list), parse_constant=lambda name: None)
    published: Settings = map_texts(plain, lambda _name, text: shorten_outside_path(text))
    return published


def _list_changed_files(row: Sequence[Record], identity: CurrentIdentity, code: bytes) -> list[str]:
    """Return the code and checkpoints in which a row differs. `code` is the content of a plugin file, or empty."""
    stored = row[-1].fingerprints
    if stored is None:  # An earlier release did not record them.
        return []
    files = {*list_differences(read_own_fingerprints(identity), stored), *identity.list_changes(stored)}
    digest = hashlib.sha256(code).hexdigest()[:HASH_DIGITS]
    if code and not files and {digest, IGNORED}.isdisjoint(map(get_best_hash, stored.values())):  # It is renamed.
        return ["other code"]
    return [f"another version of {name}" for name in sorted(files)]


def _advise_renaming(differences: dict[str, list[str]], table: Table, grid: Grid, catalog: Catalog) -> ConflictError:
    """Return the error for namesakes, with the command that adds them as variants under free names."""
    taken = {*table.rows, *catalog.methods}
    new_names = {
        name: next(free for number in count(2) if (free := f"{name[:58]}_{number}") not in taken)
        for name in differences
    }
    methods = [new_names.get(name, name) for name in grid.methods if name in new_names or name not in table.rows]
    sections = {f"methods.{new}.{CLASS_KEY}": old for old, new in new_names.items()}
    remedy: Remedy = {"--methods": ",".join(methods), "--set": sections}
    findings = join_words([escape_text(f"{name} with {abbreviate(found)}") for name, found in differences.items()])
    return ConflictError(f"{table.label} already has {findings}", {"To add yours under another name": remedy})
