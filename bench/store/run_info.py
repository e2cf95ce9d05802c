"""Read, write and merge run.json, which lists the videos of a results folder and describes the latest command."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from itertools import chain, count
from pathlib import Path
from typing import Annotated, Any

from msgspec import Meta

from baselines.adapters.program.command import KEY_VALUES, Command
from bench._system.portability import localize_stored_path
from bench.config.adapter_settings import is_program
from bench.config.profile_sections import Settings
from bench.config.prompt import Prompt
from bench.config.settings import AFFECTS_FRAMES_KEY
from bench.errors import ConfigError
from bench.store.cell_names import format_cell_name, get_key, get_method
from bench.store.json_files import check_format, nan_to_none, parse_as, read_json, schema_error, write_json
from bench.store.method_files import MethodFiles
from bench.store.records import Name, Record, Seed
from generators.api import MethodInfo
from generators.supervision.redaction import Secrets, find_env_values, find_secrets, redact_settings
from metrics.api import MetricInfo

EXTERNAL = "given"
"""The `MethodInfo.group` of models whose videos are external."""

OWN_PROMPTS = "the videos' own prompts"
"""The `RunInfo.prompt_set` of external videos, unless their prompts are a known list."""

SEVERAL_LISTS = "several prompt lists"
"""The `RunInfo.prompt_set` of a folder to which a `run` has added the prompts of another list."""

SCHEMA = 1
"""The version of the results folder's layout. It is part of every cache key and is stored in run.json."""

METHOD_INFOS = "stamps"
"""The key of `RunInfo.method_infos` in a folder's run.json. Bundles use the field's own name."""

CellName = Annotated[str, Meta(pattern=r"\A[a-z0-9_]{1,64}/[A-Za-z0-9_-][A-Za-z0-9_.-]{0,127}\Z")]
"""The name of a cell in run.json: "method/key"."""

EarlierPaths = Mapping[str, tuple[str, ...]]
"""The forms that each absolute path in some settings had before the project was moved. The first one is in the keys."""


@dataclass(frozen=True)
class FormerModel:
    """A model of external videos that was renamed.

    Attributes:
        title: Its title before it was renamed.
        successor: The current name of the model that took its place.
        moved_keys: The keys of its records, if it was renamed because its videos had moved to another folder.
    """

    title: str
    successor: str
    moved_keys: tuple[str, ...] = ()


@dataclass(frozen=True)
class VideoSet:
    """The videos of a generated model that differ only in their prompts and seeds.

    Attributes:
        version: A hash of everything else that determines them, or "" if an earlier release planned them.
        settings: See `select_video_settings`.
        keys: Their cache keys, whether or not they were generated.
        earlier_paths: See `bench.planning.reuse.moved_project`.
        earlier_settings: The differences from `settings` with which earlier commands planned some of these videos. They
            did not change the frames, but may be part of the keys. See `bench.planning.reuse.stored_videos`.
        accepted_code: The hashes of the versions of the method's source that `--accept-changes` has declared equal.
        files: Where the method's files were, or None if it has none, or if an earlier release planned the videos.
    """

    method: Name
    version: str
    settings: Mapping[str, Any]
    keys: tuple[str, ...]
    earlier_paths: EarlierPaths = field(default_factory=dict)
    earlier_settings: tuple[Mapping[str, Any], ...] = ()
    accepted_code: tuple[str, ...] = ()
    files: MethodFiles | None = None

    def list_settings(self) -> list[Settings]:
        """Return the settings of each command that has planned these videos, the latest first."""
        return [self.settings, *({**self.settings, **changes} for changes in self.earlier_settings)]


@dataclass(frozen=True)
class UnusedSection:
    """A profile's settings for a metric that may be added later, and those of them that the user has set."""

    settings: Mapping[str, Any]
    own: Mapping[str, Any]


@dataclass(frozen=True)
class AcceptedChange:
    """An edit of which the user has stated, with `--accept-changes`, that it changes no result.

    Attributes:
        section: The profile's section of the plugin, such as "methods.ours".
        files: The changed files, without the folders that are outside the project.
        num_results: The number of videos, scores or first chunks that were kept.
        time: The UTC time of the command, in ISO 8601.
    """

    section: str
    files: tuple[str, ...]
    num_results: int
    time: str


@dataclass(frozen=True)
class RunInfo:
    """The content of run.json.

    Attributes:
        schema: The version of the folder's layout.
        created: The UTC time of the first command, in ISO 8601.
        latest: The UTC time of the latest command, or "" in runs of earlier releases.
        prompt_set: The label of the prompt list, such as "first 4 of mini".
        methods: The names of the models of the latest command and of earlier ones, in table order.
        metrics: The descriptions of the metrics, in table order.
        settings: The resolved profile, including the defaults of every method and metric.
        provenance: Package versions, machine and commit.
        plugins: The paths of the plugin files.
        cells: "method/key" of every video, ordered by model.
        method_infos: The descriptions of the methods by name. It is empty in runs of earlier releases.
        release: The release of the latest command that listed videos, or "" in runs of earlier releases.
        columns: The names in `Record.extra`, in order. Records store their values by name.
        reference: The name of the model that the others are compared with, or "".
        profile_named: Whether a `score` command named its profile. It is false in runs of earlier releases.
        named_metrics: The metrics that any command requested by name. It is empty in runs of earlier releases.
        folders: The folder of each model that is named after it, and may be renamed if another folder has that name.
        former_names: The earlier method names of each renamed model, which the keys of its records may depend on.
        former_models: The renamed models by their earlier name, oldest first. See `bench.store.renaming`.
        merged_runs: The names of the runs that a report or bundle combines. Their settings and provenance are nested
            under these names. It is empty for a single run.
        history: The generated videos of all commands, those of the latest one last.
            See `bench.store.inspection.hidden_videos`.
        earlier_metrics: The names of the metrics that only earlier `run` commands scored.
        has_all_runs: Whether this describes a report or bundle that includes the videos of earlier commands.
        stated_rates: The SHA-256 and the frame rate of each external video whose rate the user has stated, by path.
        locations: The absolute paths that a folder of external videos has had, the latest last.
        unused_sections: The profile's sections for the metrics that `settings` lacks, or None if unknown.
        unkeyed_names: The settings that each method marks as unable to change a frame. It is empty if unknown.
        accepted_changes: The edits after which stored results were kept, oldest first.
        training_runs: The training step of each model, by run, if a report or bundle combines several runs.
    """

    schema: int
    name: str
    created: str
    prompt_set: str
    methods: tuple[Name, ...]
    metrics: tuple[MetricInfo, ...]
    prompts: tuple[Prompt, ...]
    seeds: tuple[Seed, ...]
    profile: str
    settings: Mapping[str, Any]
    provenance: Mapping[str, Any]
    plugins: tuple[str, ...] = ()
    cells: tuple[CellName, ...] = ()
    method_infos: Mapping[str, MethodInfo] = field(default_factory=dict)
    latest: str = ""
    release: str = ""
    columns: tuple[str, ...] = ()
    reference: str = ""
    profile_named: bool = False
    named_metrics: tuple[str, ...] = ()
    folders: Mapping[str, str] = field(default_factory=dict)
    former_names: Mapping[str, tuple[Name, ...]] = field(default_factory=dict)
    former_models: Mapping[Name, FormerModel] = field(default_factory=dict)
    merged_runs: tuple[str, ...] = ()
    history: tuple[VideoSet, ...] = ()
    earlier_metrics: tuple[str, ...] = ()
    has_all_runs: bool = False
    stated_rates: Mapping[str, tuple[str, Annotated[float, Meta(gt=0)]]] = field(default_factory=dict)
    locations: tuple[Annotated[str, Meta(pattern=r"\A[^\x00]+\Z")], ...] = ()
    unused_sections: Mapping[str, UnusedSection] | None = None
    unkeyed_names: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    training_runs: Mapping[str, Mapping[Name, int]] = field(default_factory=dict)
    accepted_changes: tuple[AcceptedChange, ...] = ()

    @property
    def run_names(self) -> tuple[str, ...]:
        """The name of the run, or the names of the merged runs."""
        return self.merged_runs or (self.name,)


def list_aliases(info: RunInfo) -> dict[str, str]:
    """Return the current name for each earlier name and title of the renamed models, unless it is in use again."""
    aliases = {}
    for name, former in info.former_models.items():
        for alias in (former.title, name):
            if alias not in info.methods and former.successor in info.methods:
                aliases[alias] = former.successor
    return aliases


def external_method_info(name: str, title: str) -> MethodInfo:
    """Return a `MethodInfo` for a model whose videos are external."""
    return MethodInfo(name, title, paper="", licence="", continues_start=False, group=EXTERNAL)


def external_methods(method_infos: Mapping[str, MethodInfo]) -> frozenset[str]:
    """Return the names of the models whose videos are external."""
    return frozenset(name for name, info in method_infos.items() if info.group == EXTERNAL)


def generated_methods(info: RunInfo) -> tuple[str, ...]:
    """Return the names of the models whose videos the benchmark generated, in order."""
    external = external_methods(info.method_infos)
    return tuple(name for name in info.methods if name not in external)


def get_run_color_conversion(info: RunInfo) -> str:
    """Return the color conversion of a run's external videos. Earlier releases always used the exact one."""
    return str(_section(info, "run").get("color_conversion", "exact"))


def with_current_prompt_ids(records: Sequence[Record], info: RunInfo) -> Iterator[Record]:
    """Yield the records with the IDs and tags that their prompts have now."""
    prompts = {prompt.text_hash: prompt for prompt in info.prompts if prompt.text}
    for record in records:
        current = prompts.get(record.prompt.text_hash, record.prompt)
        yield replace(record, prompt=replace(record.prompt, id=current.id, tags=current.tags))


def settings_of_runs(info: RunInfo) -> list[Settings]:
    """Return the settings of each run in `info`. A combined report or bundle stores them under each run's name."""
    nested = list_nested_settings(info) if info.merged_runs else []
    return nested or [info.settings]


def list_nested_settings(info: RunInfo) -> list[Settings]:
    """Return the entries of `info.settings` that are the settings of a whole run."""
    return [part for part in info.settings.values() if isinstance(part, Mapping) and {"methods", "metrics"} & {*part}]


def select_video_settings(run_settings: Settings, method: str) -> Settings:
    """Return the settings of a run that determine a method's videos, apart from their format. Secrets are omitted."""

    def select(section: Settings) -> Settings:
        return {name: value for name, value in section.items() if name not in ("weights_dir", "offload")}

    selected: Settings = redact_settings(
        {
            **select(run_settings.get("methods", {}).get(method, {})),
            "first_chunk": select(run_settings.get("first_chunk", {})),
            "run": {"threads": run_settings.get("run", {}).get("threads")},
        }
    )
    return selected


def without_limits(section: Settings) -> Settings:
    """Return a method's resolved settings without those of an external program that cannot change a frame."""
    if not is_program(section):
        return section
    unkeyed = {setting.name for setting in fields(Command) if not setting.metadata.get(AFFECTS_FRAMES_KEY, True)}
    return {name: value for name, value in section.items() if name not in unkeyed and name not in KEY_VALUES}


def list_video_sets(info: RunInfo) -> list[VideoSet]:
    """Return `info.history`, extended by the listed videos of the models that an earlier release planned."""
    known = {format_cell_name(video_set.method, key) for video_set in info.history for key in video_set.keys}
    unknown = [cell for cell in info.cells if cell not in known]
    video_sets = list(info.history)
    for method in generated_methods(info) if unknown else ():
        if keys := tuple(get_key(cell) for cell in unknown if get_method(cell) == method):
            video_sets.append(VideoSet(method, "", select_video_settings(info.settings, method), keys))
    return video_sets


def _merge_histories(old: RunInfo, new: RunInfo) -> tuple[VideoSet, ...]:
    """Append the video sets of a command. Each absorbs the earlier ones with its version or with a common video."""
    history = list_video_sets(old)
    for latest in list_video_sets(new):
        keys = dict.fromkeys(latest.keys)
        earlier_settings = []
        accepted_code = set(latest.accepted_code)
        for earlier in [video_set for video_set in history if video_set.method == latest.method]:
            is_same_version = bool(latest.version) and earlier.version == latest.version
            if is_same_version or not keys.keys().isdisjoint(earlier.keys):
                history.remove(earlier)
                keys |= dict.fromkeys(earlier.keys)
                earlier_settings += earlier.list_settings()
                accepted_code.update(earlier.accepted_code)
        changes = _list_changes(earlier_settings, latest.settings)
        history.append(
            replace(latest, keys=tuple(keys), earlier_settings=changes, accepted_code=tuple(sorted(accepted_code)))
        )
    return tuple(history)


def _list_changes(earlier: Sequence[Settings], latest: Settings) -> tuple[Settings, ...]:
    """Return the distinct ways in which stored settings differ from the latest ones."""
    as_stored = json.loads(json.dumps(latest, default=list))
    distinct: list[Settings] = []
    for settings in earlier:
        changes = {name: value for name, value in settings.items() if value != as_stored.get(name)}
        if changes and changes not in distinct:
            distinct.append(changes)
    return tuple(distinct)


def merge_run_info(old: RunInfo | None, new: RunInfo, kept: Sequence[Record] = ()) -> RunInfo:
    """Merge a command's run information into that of the results folder.

    A model that is in both is taken from the new command and keeps its position. The `kept` records stay listed, with
    their prompts and seeds. Metrics accumulate, and settings come from the latest `run`. External videos that are added
    to generated ones contribute only their metrics. If they are added to other external videos, they also contribute
    prompts and seeds.
    """
    if old is None:
        return new
    _reject_mixed_methods(old, new)
    if generated_methods(new):
        base = _keep_samples(old, _keep_earlier_metrics(old, new), kept)
    else:
        base = _add_external_videos(old, new)
    history = _merge_histories(old, new)  # The kept videos already belong to a set.
    if own := {record.cell_name for record in kept if record.method in new.methods}:
        own.update(new.cells)
        new = replace(new, cells=tuple(dict.fromkeys([*(cell for cell in old.cells if cell in own), *new.cells])))
    named_metrics = {*old.named_metrics, *new.named_metrics}
    return replace(
        _merge_models(base, old, new),
        created=old.created,
        history=history,
        accepted_changes=old.accepted_changes,
        latest=new.latest,
        plugins=tuple(dict.fromkeys((*old.plugins, *new.plugins))),
        release=new.release if new.methods else old.release,
        columns=column_order([new.columns, old.columns]),
        reference=new.reference or old.reference,
        profile_named=new.profile_named or old.profile_named,
        named_metrics=tuple(metric.name for metric in base.metrics if metric.name in named_metrics),
        stated_rates={**old.stated_rates, **new.stated_rates},
        unused_sections=_choose_unused_sections(old, new, base.profile),
    )


def _keep_samples(old: RunInfo, new: RunInfo, kept: Sequence[Record]) -> RunInfo:
    """Add the prompts and seeds of the kept records to those of a `run`. Stored prompts keep their order and IDs."""
    if added_seeds := {record.seed for record in kept} - set(new.seeds):
        new = replace(new, seeds=tuple(sorted({*new.seeds, *added_seeds})))
    own = {prompt.text_hash: prompt for prompt in new.prompts}
    used = {record.prompt.text_hash for record in kept if record.prompt.text}
    if used <= own.keys():
        return new
    prompts = {
        prompt.text_hash: replace(own.get(prompt.text_hash, prompt), id=prompt.id)
        for prompt in old.prompts
        if prompt.text_hash in used or prompt.text_hash in own
    }
    taken = {prompt.id for prompt in prompts.values()}
    numbered = (f"p{number:03d}" for number in count(len(prompts) + 1))
    for prompt in (prompt for prompt in new.prompts if prompt.text_hash not in prompts):
        free_id = next(name for name in chain([prompt.id], numbered) if name not in taken)
        taken.add(free_id)
        prompts[prompt.text_hash] = replace(prompt, id=free_id)
    is_same_list = prompts.keys() == {prompt.text_hash for prompt in old.prompts}
    return replace(new, prompts=tuple(prompts.values()), prompt_set=old.prompt_set if is_same_list else SEVERAL_LISTS)


def _merge_models(base: RunInfo, old: RunInfo, new: RunInfo) -> RunInfo:
    """Return `base` with the models of both runs. A `run` that adds a model lists its own models first."""
    kept = tuple(name for name in old.methods if name not in new.methods)
    if set(new.methods) <= set(old.methods):
        methods = old.methods
    elif generated_methods(new):
        methods = new.methods + kept
    else:
        methods = kept + new.methods
    cells = [*new.cells, *(cell for cell in old.cells if get_method(cell) in kept)]
    return replace(
        base,
        methods=methods,
        cells=tuple(sorted(cells, key=lambda cell: methods.index(get_method(cell)))),
        method_infos={name: info for name, info in old.method_infos.items() if name in kept} | dict(new.method_infos),
        settings={**base.settings, "methods": {**_section(old, "methods"), **_section(new, "methods")}},
        folders={name: folder for name, folder in old.folders.items() if name in kept} | dict(new.folders),
        former_names={**old.former_names, **new.former_names},
        former_models={**old.former_models, **new.former_models},
        unkeyed_names={**old.unkeyed_names, **new.unkeyed_names},
    )


def _choose_unused_sections(old: RunInfo, new: RunInfo, profile: str) -> Mapping[str, UnusedSection] | None:
    """Return the command's `unused_sections` if they come from the folder's `profile`, and otherwise the stored ones.

    `score` without `--profile` takes the sections from the folder. If the folder has none, the command has guessed
    them, and a guess is not stored.
    """
    is_guess = old.unused_sections is None and not new.profile_named and not generated_methods(new)
    if is_guess or new.profile != profile:
        return old.unused_sections
    return new.unused_sections


def column_order(rows: Iterable[Sequence[str]]) -> tuple[str, ...]:
    """Merge lists of column names into one order. A new name is inserted after its predecessor in its own list.

    Example:
        >>> column_order([("model", "steps"), ("model", "guidance", "steps")])
        ('model', 'guidance', 'steps')
    """
    order: list[str] = []
    for names in dict.fromkeys(map(tuple, rows)):
        position = 0
        for name in names:
            if name not in order:
                order.insert(position, name)
            position = order.index(name) + 1
    return tuple(order)


def _keep_earlier_metrics(old: RunInfo, new: RunInfo) -> RunInfo:
    """Add the folder's other metrics to those of a `run`. The existing columns keep their order."""
    current = {metric.name for metric in new.metrics}
    earlier = tuple(metric.name for metric in old.metrics if metric.name not in current)
    if not earlier:
        return new
    metrics = {metric.name: metric for metric in (*old.metrics, *new.metrics)}
    sections = {name: section for name, section in _section(old, "metrics").items() if name in earlier}
    settings = {**new.settings, "metrics": {**sections, **_section(new, "metrics")}}
    if "run" in settings:  # `score` adds models to the folder with these metrics.
        settings["run"] = {**settings["run"], "metrics": list(metrics)}
    return replace(new, metrics=tuple(metrics.values()), settings=settings, earlier_metrics=earlier)


def _add_external_videos(old: RunInfo, new: RunInfo) -> RunInfo:
    """Merge the prompts, seeds, metrics and settings of new external videos. The caller merges the models."""
    metrics = {metric.name: metric for metric in (*old.metrics, *new.metrics)}  # Existing metrics keep their order.
    settings = {**_section(old, "metrics"), **_section(new, "metrics")}
    if generated_methods(old):
        sections = {**old.settings, "metrics": settings}
        if (conversion := get_run_color_conversion(new)) != get_run_color_conversion(old):
            sections["run"] = {**_section(old, "run"), "color_conversion": conversion}
        return replace(old, metrics=tuple(metrics.values()), settings=sections)
    prompts = {prompt.text_hash: prompt for prompt in (*old.prompts, *new.prompts)}
    return replace(
        new,
        metrics=tuple(metrics.values()),
        prompts=tuple(prompts.values()),
        seeds=tuple(sorted({*old.seeds, *new.seeds})),
        settings={**new.settings, "metrics": settings},
    )


def _section(info: RunInfo, name: str) -> Settings:
    section: Settings = info.settings.get(name, {})
    return section


def _reject_mixed_methods(old: RunInfo, new: RunInfo) -> None:
    for name in new.methods:
        if name in old.methods and (name in generated_methods(old)) != (name in generated_methods(new)):
            kind = "generated" if name in generated_methods(old) else "external"
            raise ConfigError(
                f"{old.name} already has a model {name!r} with {kind} videos. Give your videos another name with "
                "--method, or choose another folder with --out"
            )


def read_info(path: Path) -> RunInfo:
    """Read and validate run.json without upgrading it. Duplicate cells are dropped."""
    raw = read_json(path)
    if type(raw.get("schema")) is not int or raw["schema"] < 1:
        raise schema_error(path, f"`schema` is {raw.get('schema')!r}")
    check_format(path, raw, SCHEMA, "schema")
    raw["method_infos"] = raw.pop(METHOD_INFOS, raw.get("method_infos", {}))
    raw["settings"] = redact_settings(raw.get("settings"))  # Earlier releases stored secrets.
    info = parse_as(raw, RunInfo, path)
    return replace(
        info,
        cells=tuple(dict.fromkeys(info.cells)),
        history=tuple(map(_redact_video_set, info.history)),
        folders={method: localize_stored_path(folder) for method, folder in info.folders.items()},
        plugins=tuple(map(localize_stored_path, info.plugins)),
        locations=tuple(map(localize_stored_path, info.locations)),
        stated_rates={localize_stored_path(path): rate for path, rate in info.stated_rates.items()},
    )


def _redact_video_set(video_set: VideoSet) -> VideoSet:
    settings, earlier_settings = redact_settings([video_set.settings, video_set.earlier_settings])
    return replace(video_set, settings=settings, earlier_settings=earlier_settings)


def read_secrets(path: Path) -> Secrets:
    """Return the secrets that an earlier release has stored in a valid run.json. Its records may quote them."""
    raw = read_json(path)
    history = [video_set["settings"] for video_set in raw.get("history", ())]
    return find_secrets([raw["settings"], history], environment={}) | find_env_values(raw["settings"])


def write_info(path: Path, info: RunInfo) -> None:
    """Validate run information as `read_info` does, and write it atomically without secrets."""
    content = nan_to_none(info)
    # `select_video_settings` has redacted the history.
    content |= redact_settings({name: content[name] for name in ("settings", "unused_sections")})
    parse_as(content, RunInfo, path)
    content[METHOD_INFOS] = content.pop("method_infos")
    write_json(path, content)
