"""Presets: the sections that define recent open models, in every profile that extends `paper`.

A user's section with a preset's name either adjusts the preset or defines another method. It defines a method if it has
`class` and says what to run: `argv`, or `pipeline` and `weights`. Such a method inherits nothing from the preset, and
neither does a plugin with the preset's name. A new preset therefore never changes an existing method.

A new preset names its release with the key `added`, so that the default folder of its group is still found.

A user's group also takes precedence over a preset or its group.
"""

import json
import re
import tomllib
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import cache
from importlib import resources

from bench.config.profile_sections import CLASS_KEY, Settings, as_section, find_table

PRETRAINED_PROFILE = "paper"
"""The built-in profile that has the presets, as do all profiles that extend it."""

MODERN_PROFILE = "modern"
"""The built-in profile whose sections can inherit from the presets of their names."""

PRESET_FILES = ("pipelines.toml", "programs.toml")


@dataclass(frozen=True)
class Preset:
    """A section that defines a recent open model.

    Attributes:
        section: Its description and settings.
        added: The release that added the preset, such as (0, 11, 0). Empty if 0.10.0 already had it.
    """

    section: Settings
    added: tuple[int, ...]


@cache
def load_presets() -> dict[str, Preset]:
    """Return all presets by name. Callers must not modify them."""
    presets = {}
    for file in PRESET_FILES:
        text = (resources.files(__name__) / file).read_text(encoding="utf-8")
        for name, section in tomllib.loads(text)["methods"].items():
            release = section.pop("added", "")
            presets[name] = Preset(section, tuple(int(number) for number in release.split(".") if number))
    return presets


def select_presets(own_sections: Settings, *, extends_modern: bool, inherited: Collection[str]) -> dict[str, Settings]:
    """Return the sections of the presets whose names the user has not given to another method.

    Args:
        own_sections: The `[methods]` table of the user's profile files and overrides alone.
        extends_modern: Whether the profile extends `modern`.
        inherited: Presets to include in any case.
    """
    selected = {}
    for name, preset in load_presets().items():
        section = find_table(own_sections, [name])
        # A section in such a profile inherits from these presets if it is incomplete without them.
        needs_preset = extends_modern and not preset.added and _relies_on_preset(section)
        if name in inherited or needs_preset or not defines_method(section):
            selected[name] = preset.section
        elif extends_modern and not preset.added:
            selected[name] = {key: preset.section[key] for key in (CLASS_KEY, "group")}
    return selected


def list_defined_methods(sections: Mapping[str, Settings]) -> list[str]:
    """Return the methods that the user's sections define or adjust. If there are none, `modern` has all presets."""
    definitions = {name: as_section(section) for name, section in sections.items() if CLASS_KEY in section}
    own = [name for name, section in definitions.items() if section.own]
    return own or [name for name, section in definitions.items() if section.extends_modern]


def defines_method(section: Settings) -> bool:
    """Return whether a user's section defines a method by itself, instead of adjusting a preset.

    Example:
        >>> defines_method({"class": "command", "argv": ["python", "sample.py"]})
        True
        >>> defines_method({"class": "command", "argv": ["python", "sample.py", "{file:long.yaml}"]})
        False
        >>> defines_method({"argv": ["python", "sample.py"]})
        False
    """
    if section.get(CLASS_KEY) == "command":
        named_files = {name.removeprefix("file:") for name in _list_placeholders(section) if name.startswith("file:")}
        return "argv" in section and named_files <= find_table(section, ["files"]).keys()
    if section.get(CLASS_KEY) == "diffusers_video":
        return "pipeline" in section and "weights" in section
    return CLASS_KEY in section


def _relies_on_preset(section: Settings) -> bool:
    """Return whether a program's section omits its folder, its output, or the unit in which it counts frames."""
    if section.get(CLASS_KEY) != "command":
        return False
    placeholders = _list_placeholders(section)
    needed = {"cwd"}
    if "out" not in placeholders:  # {out} is the default result.
        needed.add("result")
    if "latents" in placeholders:
        needed.add("block")
    if "rollouts" in placeholders:
        needed.add("rollout")
    return not needed <= section.keys()


def _list_placeholders(section: Settings) -> set[str]:
    """Return the names of the placeholders in a program's section, which has not been validated yet."""
    templates = json.dumps([section.get(key) for key in ("argv", "env", "files", "result")], default=str)
    return set(re.findall(r"\{(?:json:)?([\w:.-]+)\}", templates))
