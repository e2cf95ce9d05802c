"""Find weights that are on this machine, but are incomplete, empty or truncated.

`doctor` and the plan report them. A run still tries a method with a damaged file, because it may not read that file.
"""

from collections.abc import Collection, Iterable, Iterator
from pathlib import Path, PurePosixPath

from bench._system.console import count_noun, escape_text
from bench.config.adapter_settings import is_pipeline
from bench.config.profile_sections import Settings
from bench.config.settings import list_weight_locations
from generators.weights import (
    MissingWeightsError,
    Weights,
    companion_weights,
    download_instructions,
    find_entry,
    find_weights,
    resolve_weights,
)
from generators.weights.completeness import is_network, list_missing_files
from generators.weights.integrity import find_damaged_files
from generators.weights.locations import find_damaged_weights


def list_method_weights(name: str, settings: Settings) -> list[tuple[str, str]]:
    """Return ("name.setting", location) for a method's weights, including the paths in `weights`, `parts` and `lora`.

    These three settings count as paths if the class accepts `weights_dir`.
    """
    locations = list(list_weight_locations({name: settings}).items())
    if "weights_dir" in settings:
        parts = settings["parts"] if isinstance(settings.get("parts"), dict) else {}
        loras = settings["lora"] if isinstance(settings.get("lora"), list | tuple) else [settings.get("lora")]
        paths = [("weights", settings.get("weights"))]
        paths += [(f"parts.{part}", path) for part, path in parts.items()]
        paths += [("lora", path) for path in loras]
        locations += [(f"{name}.{setting}", path) for setting, path in paths if path and isinstance(path, str)]
    return list(dict.fromkeys(locations))


def list_local_weights(
    name: str, settings: Settings, weights_dir: str
) -> Iterator[tuple[str, str, Path, Collection[str]]]:
    """Yield the setting, location, path and replaced components for each of a method's weights that exist."""
    for setting, location in list_method_weights(name, settings):
        if location.startswith("mini:"):
            continue
        is_main = setting == f"{name}.weights"
        revision = settings.get("revision", "") if is_main else ""
        replaced = settings["parts"] if is_main and is_pipeline(settings) else ()
        try:
            path = resolve_weights(location, weights_dir, revision, replaced=replaced)
        except MissingWeightsError:
            continue  # `bench.planning.readiness` reports missing weights.
        yield setting, location, path, replaced


def find_incomplete_downloads(name: str, settings: Settings, weights_dir: str) -> dict[str, MissingWeightsError]:
    """Return an error for each setting of a pipeline whose download lacks a component or a shard.

    Other methods are not checked, because their settings do not tell which components they load.
    """
    if not is_pipeline(settings):
        return {}
    errors = {}
    for setting, location, path, replaced in list_local_weights(name, settings, weights_dir):
        entry = find_entry(location) if location.startswith("hub:") else None
        _, _, part = setting.partition(".parts.")
        if entry is None or (part and not is_network(part)):  # A tokenizer may come from a network's repository.
            continue
        subfolders = PurePosixPath(location).parts[2:]
        root = path.parents[len(subfolders) - 1] if subfolders else path
        if missing := list_missing_files(root, entry, replaced, "/".join(subfolders)):
            others = f" and {count_noun(len(missing) - 1, 'other file')}" if missing[1:] else ""
            message = f"{entry.repository} lacks {missing[0]}{others}: {download_instructions(entry, weights_dir)}"
            errors[setting] = MissingWeightsError(escape_text(message), entry)
    return errors


def describe_damaged_weights(name: str, settings: Settings, weights_dir: str) -> Iterator[str]:
    """Yield a message for each of a method's settings whose weights are incomplete or have a damaged file."""
    incomplete = find_incomplete_downloads(name, settings, weights_dir)
    for setting, location, path, replaced in list_local_weights(name, settings, weights_dir):
        if setting in incomplete:
            yield f"{setting}: {incomplete[setting]}"
            continue
        entry = find_entry(location) if location.startswith("hub:") else None
        is_whole_repository = location.count("/") == 1
        damaged = find_damaged_weights(path, entry) if entry and is_whole_repository else find_damaged_files(path)
        unused_folders = {path / component for component in replaced}
        in_use = [(file, problem) for file, problem in damaged if file.parent not in unused_folders]
        for problem in _describe_damage(in_use, entry, weights_dir):
            yield f"{setting}: {problem}"
        for companion in companion_weights(location):
            if folder := find_weights(companion):
                yield from _describe_damage(find_damaged_weights(folder, companion), companion, weights_dir="")


def _describe_damage(files: Iterable[tuple[Path, str]], entry: Weights | None, weights_dir: str) -> Iterator[str]:
    """Yield one message if there are damaged files. It names the first file, and the remedy."""
    damaged = list(files)
    if not damaged:
        return
    (file, problem), *others = damaged
    if others:
        problem += f", and {count_noun(len(others), 'other file is', 'other files are')} damaged"
    remedy = download_instructions(entry, weights_dir) if entry else "copy or download the weights again"
    yield escape_text(f"{file} {problem}: {remedy}")
