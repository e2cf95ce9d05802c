"""Record where a command finds its methods' files, so that a report can tell one edited file from two namesakes."""

import json
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bench._system.portability import make_relative
from bench.config.catalog import Catalog
from bench.config.importing.file_log import normalize_path
from bench.config.profile import is_profile_file, merge_overrides
from bench.identity.plugin_files import IN_WEIGHTS_DIR, WEIGHTS_DIR, Identity, read_versions
from bench.identity.private_files import tag_secret
from bench.planning.grid import Grid
from bench.store.method_files import HOME, MethodFiles
from bench.store.run_info import RunInfo
from bench.store.store import Store
from generators.supervision.redaction import find_secrets, redact_settings

SAMPLE_SETTINGS = ("run.prompts", "run.num_prompts", "run.seeds", "run.metrics", "run.also", "video.num_frames")
"""The settings that a printed command replaces with options of its own."""


def with_method_files(info: RunInfo, grid: Grid, catalog: Catalog, store: Store) -> RunInfo:
    """Return a command's run information with the `VideoSet.files` of its methods."""
    return replace(
        info, history=tuple(replace(own, files=_describe(own.method, grid, catalog, store)) for own in info.history)
    )


def _describe(method: str, grid: Grid, catalog: Catalog, store: Store) -> MethodFiles | None:
    settings, source = grid.methods[method], grid.sources[method]
    identity = Identity(catalog.methods[method].cls, settings)
    if not identity.may_have_files:
        return None

    folder = store.path.resolve()

    def locate(path: str | Path) -> str:
        absolute = normalize_path(path)
        return Path(absolute if store.is_remote else make_relative(absolute, folder)).as_posix()

    code = normalize_path(source.location)
    own_code = {name: path for name, path in identity.files.items() if source.digest and path.is_relative_to(code)}
    hashes = {path: tag_secret(path, version.fingerprint) for path, version in read_versions(own_code).items()}
    folders = {HOME: Path()}
    if source.digest:
        folders[HOME] = code if code.is_dir() else code.parent
    elif source.owner == "program":
        folders[HOME] = Path(settings["cwd"]).expanduser().resolve()
    if weights_dir := settings.get(WEIGHTS_DIR):
        folders[IN_WEIGHTS_DIR] = Path(str(weights_dir)).expanduser()
    return MethodFiles(
        paths={name: locate(path) for name, path in (folders | identity.files).items()},
        own_code={name: hashes[path] for name, path in own_code.items() if path in hashes},
        profile=locate(grid.profile_source) if is_profile_file(grid.profile_source) else grid.profile_source,
        plugins=tuple(map(locate, grid.plugins)),
        overrides=tuple(_format_overrides(method, grid)),
    )


def _format_overrides(method: str, grid: Grid) -> Iterator[str]:
    """Yield the values of `--set` that apply to a method. Those that hold a secret are left out."""
    overrides = merge_overrides(grid.overrides)
    secrets = find_secrets([grid.methods, grid.metrics, grid.first_chunk])
    for key, value in overrides.items():
        section, name, *_ = (*key.split("."), "")
        is_for_another = section == "methods" and name not in (method, grid.sources[method].base_name)
        text = overrides.texts.get(key) or (value if isinstance(value, str) else json.dumps(value))
        for part in reversed(key.split(".")):
            value = {part: value}
        has_secret = redact_settings(value) != value or any(secret in text for secret in secrets)
        if not (is_for_another or has_secret or key in SAMPLE_SETTINGS):
            yield f"{key}={text}"
