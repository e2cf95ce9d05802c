"""Take the prompts, seeds, format and first chunks of a `run` from the table that it joins.

An option that contradicts the table is refused. Values in a profile are defaults, so the table overrides them.
"""

from dataclasses import dataclass, replace
from typing import NoReturn

import msgspec

from bench._system.console import count_noun, escape_text
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile import DEFAULT_PROFILE, load_profile, merge_overrides, packaged_profiles
from bench.config.profile_sections import CLASS_KEY
from bench.config.prompt import PromptSet
from bench.config.settings import OFFLOAD
from bench.errors import ConfigError, ConflictError
from bench.inputs.prompt_lists import replace_score_prompts
from bench.inputs.prompt_schedules import convert_to_frame
from bench.planning.joining.joined_table import TABLE_ID, StoredChunk, Table, list_table_ids
from bench.planning.joining.metrics import take_table_metrics
from bench.planning.prompt_selection import choose_prompts, is_prompt_count, take_first_prompts
from bench.planning.run_options import DEFAULT_RUN_PROFILE, RunOptions
from bench.store.run_info import settings_of_runs
from bench.store.run_to_report import find_unused_folder
from bench.store.store import Store, open_store
from generators.api import Request, method_class
from generators.weights import MissingWeightsError

JOINED_CLASS = "joined_table"

MACHINE_SETTINGS = ("device", "weights_dir", OFFLOAD)
"""The settings that are always the user's, and in which a model may differ from the table's."""


@method_class(name=JOINED_CLASS, continues_start=lambda settings: False, draws_start=True)
@dataclass
class JoinedChunks:
    """Stands in for the first-chunk model, so that the real one is never checked, downloaded or loaded.

    Attributes:
        table: The hash of one of the table's first chunks. It gives the videos of different tables different keys.
        num_frames: The length of a first chunk.
    """

    table: str = ""
    num_frames: int = 0

    def draw(self, request: Request) -> NoReturn:
        """Skip a video whose first chunk was lost while the command ran. The next command tries it again."""
        raise MissingWeightsError("it is missing or damaged. To restore it, pass --join with the original table")


def choose_profile(table: Table) -> str:
    """Return the table's built-in profile. For a user's own profile, that is the one with its first-chunk model."""
    name = settings_of_runs(table.info)[0].get("name", table.info.profile)
    if name in packaged_profiles():
        return str(name)
    for candidate in (DEFAULT_RUN_PROFILE, DEFAULT_PROFILE):
        if load_profile(candidate).first_chunk["weights"] == table.first_chunk_settings.get("weights"):
            return candidate
    raise ConfigError(
        f"{table.label} comes from the profile {escape_text(str(name))}, which is not built in. For the settings of "
        f"your models, pass --profile with a file, {DEFAULT_RUN_PROFILE} (toys) or {DEFAULT_PROFILE} (pretrained)"
    )


def take_table_options(
    table: Table, options: RunOptions, catalog: Catalog, out: Store | None
) -> tuple[RunOptions, Catalog]:
    """Return the options and the catalog with which a command continues the table's first chunks."""
    given = merge_overrides(options.overrides)
    if options.redo == "mixed":
        raise ConfigError(
            f"--redo mixed cannot take effect, because {table.label} has the first chunks, and every new video "
            "continues them. Omit it"
        )
    video = msgspec.structs.asdict(table.video)
    if options.frames not in (None, table.video.num_frames):
        _refuse(f"--frames {options.frames}", table, options, f"has videos of {table.video.num_frames} frames")
    _check_settings(table, options)
    seeds = options.seeds or given.get("run.seeds") or table.seeds
    if not isinstance(seeds, list | tuple | range) or any(seed not in table.seeds for seed in seeds):
        option = "--seeds" if options.seeds else "--set run.seeds"
        _refuse(option, table, options, f"has only the seeds {','.join(map(str, table.seeds))}")

    first_chunk = _choose_identifying_chunk(table, out)
    from_table = {
        **{f"video.{name}": value for name, value in video.items()},
        FIRST_CHUNK: {CLASS_KEY: JOINED_CLASS, TABLE_ID: first_chunk.digest, "num_frames": first_chunk.num_frames},
    }
    overrides = merge_overrides(take_table_metrics(table, options, catalog), given, from_table)
    joined = replace(options, prompts=_select_prompts(table, options), seeds=seeds, overrides=overrides)
    return joined, replace(catalog, classes={**catalog.classes, JOINED_CLASS: JoinedChunks})


def _choose_identifying_chunk(table: Table, out: Store | None) -> StoredChunk:
    """Return the first chunk that stands for the table in keys. A folder keeps its choice if the table has grown."""
    stored_ids = list_table_ids(out) if out is not None else []
    chunks = list(table.chunks.values())
    return next((chunk for chunk in chunks if chunk.digest in stored_ids), chunks[0])


def _check_settings(table: Table, options: RunOptions) -> None:
    """Refuse a `--set` that asks for another format or other first chunks."""
    fixed = {"video": msgspec.structs.asdict(table.video), FIRST_CHUNK: table.first_chunk_settings}
    for key, value in merge_overrides(options.overrides).items():
        section, _, name = key.partition(".")
        if section not in fixed or name in MACHINE_SETTINGS or fixed[section].get(name) == value:
            continue
        fact = f"has {key} = {fixed[section][name]!r}" if name in fixed[section] else "has its own first chunks"
        _refuse(f"--set {key}", table, options, fact)


def _select_prompts(table: Table, options: RunOptions) -> PromptSet:
    """Return all prompts of the table, its first N, or those that the user has named."""
    given = merge_overrides(options.overrides)
    whole = PromptSet(table.info.prompt_set, table.prompts, _list_extra_columns(table))
    selection = options.prompts or given.get("run.prompts", "")
    if isinstance(selection, str) and is_prompt_count(selection):
        _check_prompt_options(table, options)
        return take_first_prompts(whole, selection, given.get("run.num_prompts", 0))
    if not isinstance(selection, PromptSet):
        profile = msgspec.structs.replace(load_profile(options.profile), video=table.video)
        selection = choose_prompts(selection, profile, options.switch_every, options.score_prompt)
    known = {repr(prompt.identity): prompt for prompt in whole.prompts}
    prompts = []
    for prompt in selection.prompts:
        match = known.get(repr(prompt.identity))
        if match is None or prompt.score_prompt not in ("", match.score_prompt):
            _refuse("--prompts", table, options, f"lacks the prompt {prompt.text!r}")
        prompts.append(match)
    if len(prompts) == len(whole.prompts):
        return whole
    return replace(whole, label=f"{count_noun(len(prompts), 'prompt')} of {whole.label}", prompts=tuple(prompts))


def _check_prompt_options(table: Table, options: RunOptions) -> None:
    """Refuse a `--switch-every` or `--score-prompt` that differs from the table's prompts."""
    if options.switch_every:
        interval = convert_to_frame(options.switch_every, table.video.fps, "--switch-every")
        intervals = {change.at / number for prompt in table.prompts for number, change in enumerate(prompt.changes, 1)}
        if intervals != {interval}:
            _refuse("--switch-every", table, options, f"does not switch its prompts every {interval} frames")
    replaced = replace_score_prompts(options.score_prompt, table.prompts)
    if [prompt.text_hash for prompt in replaced] != [prompt.text_hash for prompt in table.prompts]:
        _refuse("--score-prompt", table, options, "was scored against other texts")


def _list_extra_columns(table: Table) -> dict[str, dict[str, str]]:
    """Return the further columns of the table's prompt list, by the prompt's ID."""
    return {record.prompt.id: dict(record.extra) for record in table.records if not record.source}


def _refuse(option: str, table: Table, options: RunOptions, fact: str) -> NoReturn:
    """Refuse an option that contradicts the table, and advise the same command without the table."""
    folder = find_unused_folder(open_store(options.out or "results/run", records=False))
    changes = {"--join": "", "--profile": options.profile, "--out": folder}
    raise ConflictError(
        f"{escape_text(option)} cannot take effect, because {table.label} {escape_text(fact)}. Omit it",
        {"To use it in a second folder, without the table": changes},
    )
