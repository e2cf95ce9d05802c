"""Find weights that are on this machine, but are empty or truncated.

`doctor` and the plan report them. A run still tries such a method, because it may not read the damaged file.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from bench._system.console import count_noun, escape_text
from bench.config.profile import Settings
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


def describe_damaged_weights(name: str, settings: Settings, weights_dir: str) -> Iterator[str]:
    """Yield a message for each of a method's settings whose weights have a damaged file."""
    for setting, location in list_method_weights(name, settings):
        if location.startswith("mini:"):
            continue
        revision = settings.get("revision", "") if setting == f"{name}.weights" else ""
        try:
            path = resolve_weights(location, weights_dir, revision)
        except MissingWeightsError:
            continue  # `bench.planning.readiness` reports missing weights.
        entry = find_entry(location) if location.startswith("hub:") else None
        is_whole_repository = location.count("/") == 1
        damaged = find_damaged_weights(path, entry) if entry and is_whole_repository else find_damaged_files(path)
        for problem in _describe_damage(damaged, entry, weights_dir):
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
