"""Reads profiles: TOML files with all settings of a run.

An unknown section or key, a wrong type or an impossible number is an error that names what there is, so that a misspelt
setting is never ignored.

Example:
    >>> profile = load_profile("mini", ["video.num_frames=32", "methods.svd.num_frames=9"])
    >>> profile.video.num_frames, profile.methods["svd"]["num_frames"]
    (32, 9)
"""

from __future__ import annotations

import json
import re
import tomllib
from collections.abc import Mapping, Sequence
from importlib import resources
from pathlib import Path
from typing import Annotated, Any, Literal, get_args, get_origin, get_type_hints

import msgspec
from msgspec import Meta, Struct

from bench.config.provenance import current_release
from bench.errors import ConfigError

Settings = Mapping[str, Any]
"""Settings of a method, a metric or the first chunk by field name; values are of types that TOML and JSON share."""

PositiveInt = Annotated[int, Meta(gt=0)]
NonNegativeInt = Annotated[int, Meta(ge=0)]
NonNegativeFloat = Annotated[float, Meta(ge=0, le=1e9)]


class VideoSettings(Struct, frozen=True, forbid_unknown_fields=True):
    """Shape of every video of a run; the shared first chunk counts among its frames."""

    num_frames: PositiveInt
    height: PositiveInt
    width: PositiveInt
    fps: Annotated[float, Meta(gt=0, le=1e6)]


class RunSettings(Struct, frozen=True, forbid_unknown_fields=True):
    """How a run is carried out.

    Attributes:
        executor: "serial", "processes" or "ray".
        workers: workers of the executor; 0 for one per GPU with `device = "cuda"`, else for one per `threads` cores.
        threads: torch threads per cell; constant, so that bytes never depend on the number of workers.
        device: "cpu", "cuda", "cuda:1"; fills the field of that name in methods, metrics and the first chunk.
        dtype: "float32", "float16" or "bfloat16"; likewise.
        prompts: packaged prompt set or file.
        num_prompts: how many of them by default; 0 for all.
        seeds: seeds by default.
        metrics: metrics by default, in the order of the table.
        weights_dir: folder that holds released weights; empty for the hub's cache.
        also: further methods that `--methods all` includes, beside systems and floors.
        gpus_per_worker: GPUs that each worker sees: a whole number, or a fraction for several workers on one GPU; 0 for
            one with `device = "cuda"`, else none.
        address: Ray cluster: "local" to start one on this machine, "auto" for the one that runs here, or "HOST:PORT".
        cpus_per_worker: cores that a worker of a cluster reserves; 0 for `threads`.
        memory_gb: memory that it reserves, in 1e9 bytes; 0 for none.
        max_retries: how often a cell is tried again after its worker was lost.
    """

    executor: Literal["serial", "processes", "ray"]
    workers: NonNegativeInt
    threads: PositiveInt
    device: str
    dtype: Literal["float32", "float16", "bfloat16"]
    prompts: str
    num_prompts: NonNegativeInt
    seeds: Annotated[tuple[NonNegativeInt, ...], Meta(min_length=1)]
    metrics: tuple[str, ...]
    weights_dir: str = ""
    also: tuple[str, ...] = ()
    gpus_per_worker: NonNegativeFloat = 0.0
    address: str = "local"
    cpus_per_worker: NonNegativeInt = 0
    memory_gb: NonNegativeFloat = 0.0
    max_retries: NonNegativeInt = 2

    def __post_init__(self) -> None:
        if self.gpus_per_worker > 1 and not self.gpus_per_worker.is_integer():
            raise ValueError(f"gpus_per_worker = {self.gpus_per_worker}: give a whole number, or a fraction below 1")


class Profile(Struct, frozen=True, forbid_unknown_fields=True):
    """All settings of a run; `bench.config.settings` checks the sections of methods and metrics.

    A profile that reproduces a published table says what it holds in `table` and `published`; `bench.config.protocol`
    reads them. `about` says in one line what the profile is for. `whole_table` names a bundle with the scores of all
    prompts, to which `run` points after it has made videos of a few. `together` says that all of its networks fit into
    the memory of a worker, which then keeps them loaded and goes prompt by prompt.
    """

    name: Annotated[str, Meta(pattern=r"\A[A-Za-z0-9_-]{1,40}\Z")]
    video: VideoSettings
    run: RunSettings
    first_chunk: Settings = msgspec.field(default_factory=dict)
    methods: Mapping[str, Settings] = msgspec.field(default_factory=dict)
    metrics: Mapping[str, Settings] = msgspec.field(default_factory=dict)
    table: Settings = msgspec.field(default_factory=dict)
    published: tuple[Settings, ...] = ()
    about: str = ""
    whole_table: str = ""
    together: bool = False

    def with_metrics(self, names: Sequence[str]) -> Profile:
        """Returns the profile with other metrics."""
        return msgspec.structs.replace(self, run=msgspec.structs.replace(self.run, metrics=tuple(names)))

    def with_workers(self, workers: int) -> Profile:
        """Return the profile with another number of workers."""
        return msgspec.structs.replace(self, run=msgspec.structs.replace(self.run, workers=workers))


PROFILE_FORMAT = 1
"""Format of profiles, which their key `format` may state; those without it are of the first."""

EXTENDS = "extends"
"""Key that names the profile to inherit from: a packaged one, or a file beside this one."""


def packaged_profiles() -> list[str]:
    """Returns the names of the profiles that travel with the package."""
    files = resources.files("bench.config.profiles").iterdir()
    return sorted(entry.name.removesuffix(".toml") for entry in files if entry.name.endswith(".toml"))


def packaged_sections() -> dict[str, Settings]:
    """Returns the sections of all packaged profiles that define a method (`class = "..."`), by name."""
    found: dict[str, Settings] = {}
    for name in packaged_profiles():
        found |= {method: section for method, section in load_profile(name).methods.items() if "class" in section}
    return found


def load_profile(source: str, overrides: Sequence[str] = ()) -> Profile:
    """Returns a packaged profile or that of a TOML file.

    Overrides are "dotted.key=value"; the value is TOML, and a text without quotes is taken as it is.
    """
    raw = _extended(source, ())
    for override in overrides:
        _override(raw, override)
    return _profile(raw, f"profile {source}")


def is_set_by_user(key: str, source: str | None, overrides: Sequence[str]) -> bool:
    """Return whether an override or a profile file sets a key such as "run.executor". Packaged profiles do not count.

    The profile must have been loaded before, which checks its chain of `extends`.
    """
    section, name = key.split(".")
    raw: dict[str, Any] = {}
    for setting in overrides:
        _override(raw, setting)
    if name in raw.get(section, {}):
        return True
    while source and source not in packaged_profiles():
        raw = _raw(source)
        if name in raw.get(section, {}):
            return True
        base = raw.get(EXTENDS, "")
        source = str(Path(source).parent / base) if base.endswith(".toml") else None
    return False


def format_override(key: str, value: object) -> str:
    """Returns a setting as `load_profile` takes overrides: "dotted.key=value", the value in TOML."""
    return f"{key}={_toml(value, key)}"


def _toml(value: object, key: str) -> str:
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{_toml(str(name), key)} = {_toml(item, key)}" for name, item in value.items()) + "}"
    if isinstance(value, list | tuple):
        return "[" + ", ".join(_toml(item, key) for item in value) + "]"
    if not isinstance(value, str | int | float | Path):
        raise ConfigError(f"{key}: a profile holds texts, numbers, true, false, lists and tables, not {value!r}")
    return json.dumps(str(value) if isinstance(value, Path) else value, ensure_ascii=False)


def _extended(source: str, through: tuple[str, ...]) -> dict[str, Any]:
    """Returns a profile merged over the one it extends; `through` lists the profiles that led here, to find circles."""
    raw = _raw(source)
    if EXTENDS not in raw:
        return raw
    base = convert_setting(str, raw.pop(EXTENDS), f"profile {source}: {EXTENDS}")
    if base.endswith(".toml"):
        base = str(Path(source).parent / base)
    if base in (*through, source):
        raise ConfigError(f"profile {source}: {EXTENDS} = {base!r} leads back to itself; extend another")
    return _merged(_extended(base, (*through, source)), raw)


def _merged(below: dict[str, Any], above: dict[str, Any]) -> dict[str, Any]:
    """Returns two tables merged key by key; `above` wins, and replaces a whole section if it names another class."""
    if "class" in above and above["class"] != below.get("class"):
        return above
    joined = dict(below)
    for key, value in above.items():
        old = joined.get(key)
        joined[key] = _merged(old, value) if isinstance(old, dict) and isinstance(value, dict) else value
    return joined


def _raw(source: str) -> dict[str, Any]:
    """Returns a profile as it is written; some editors put a mark at the start of a file."""
    known = packaged_profiles()
    if source not in known and not source.endswith(".toml"):
        raise ConfigError(f"unknown profile {source!r}; there are {', '.join(known)}, or give the path of a .toml file")
    file = resources.files("bench.config.profiles") / f"{source}.toml" if source in known else Path(source)
    try:
        raw = tomllib.loads(file.read_text(encoding="utf-8-sig"))
    except FileNotFoundError:
        raise ConfigError(f"no profile at {source}; give another path, or one of {', '.join(known)}") from None
    except (OSError, UnicodeError) as cause:
        raise ConfigError(f"profile {source} cannot be read: {cause}") from cause
    except (ValueError, RecursionError) as cause:
        raise ConfigError(f"profile {source}: not TOML ({cause})") from cause
    form = convert_setting(int, raw.pop("format", 1), f"profile {source}: format")
    if form > PROFILE_FORMAT:
        raise ConfigError(
            f"profile {source}: format {form}, of a newer release; this one, {current_release()}, reads up to format "
            f"{PROFILE_FORMAT}: update longvideo-bench"
        )
    return raw


def restore_profile(settings: Mapping[str, Any], overrides: Sequence[str], where: str) -> Profile:
    """Returns the profile that a run was made with, without its methods."""
    sections = ("name", "video", "run", "first_chunk", "metrics", "table", "published", "about")
    raw: dict[str, Any] = json.loads(json.dumps({name: settings[name] for name in sections if name in settings}))
    raw.get("run", {}).pop("address", None)  # a folder of others must not send this machine's work to their cluster
    for override in overrides:
        _override(raw, override)
    return _profile(raw, where)


def _override(raw: dict[str, Any], override: str) -> None:
    key, equals, text = override.partition("=")
    steps = key.strip().split(".")
    if not equals or not all(re.fullmatch(r"[A-Za-z0-9_-]+", step) for step in steps):
        raise ConfigError(f"--set {override!r}: write it as section.key=value, such as video.num_frames=120")
    try:
        value = tomllib.loads(f"value = {text.strip()}")["value"]
    except (ValueError, RecursionError):
        value = text.strip()
    table = raw
    for step in steps[:-1]:
        table = table.setdefault(step, {})
        if not isinstance(table, dict):
            raise ConfigError(f"--set {override!r}: {step} is a value, not a section")
    table[steps[-1]] = value


def _profile(raw: dict[str, Any], where: str) -> Profile:
    try:
        profile: Profile = convert_setting(Profile, raw, "")
    except ConfigError as error:
        raise ConfigError(f"{where}: {error}") from None
    return profile


def convert_setting(kind: Any, value: Any, where: str) -> Any:
    """Returns what TOML gave as a value of a type; a class of `msgspec` says which keys a section may have.

    Example:
        >>> typed(float, 24, "video.fps")
        24.0

    Raises:
        ConfigError: a wrong key or value; the text names those that there are.
    """
    try:
        return msgspec.convert(value, kind)
    except msgspec.ValidationError as cause:
        said, _, path = str(cause).replace("`", "'").partition(" - at '$")
        place = f"{where}{path}".strip(".'")
        said = said.replace("Object contains unknown field", "unknown key").replace("Object missing", "missing")
        if said.startswith(("unknown key", "Invalid")):
            said += f"; there are {', '.join(filter(None, _choices(kind, path)))}"
        raise ConfigError(f"{place}: {said}".lstrip(": ")) from None


def _choices(kind: Any, path: str) -> Sequence[str]:
    """Returns the keys or values that may stand at a place in a section, as `msgspec` names it."""
    for name in [*re.findall(r"\.(\w+)", path), ""]:
        while get_origin(kind) is Mapping:
            kind = get_args(kind)[1]
        kind = get_type_hints(kind)[name] if name else kind
    return get_args(kind) if get_origin(kind) is Literal else getattr(kind, "__struct_fields__", ())
