"""Read prompts from packaged sets, files, folders and strings.

The prompt lists of published benchmarks are not packaged. A file that contains one is recognized by its content.

Example:
    >>> suite = load_prompts("long50")
    >>> suite.label, len(suite.prompts)
    ('long50', 50)
"""

import os
import re
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from importlib import resources
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words, log_message
from bench._system.grouping import group_by
from bench._system.portability import get_stem
from bench._system.urls import require_local_input
from bench.config.prompt import DIMENSION_PREFIX, Prompt, PromptSet, normalize_prompt
from bench.errors import ConfigError
from bench.inputs.extra_columns import mask_secrets, merge_extra_columns, read_extra_columns
from bench.inputs.generator_files import (
    DITCTRL_FILE,
    DITCTRL_VIDEO_NAME,
    LONGLIVE_SUFFIX,
    SVI_FILE,
    SVI_VIDEO_NAME,
    YAML_EXTENSIONS,
    read_generator_file,
)
from bench.inputs.known_lists import identify_known_list
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_schedules import (
    SCHEDULE_COLUMNS,
    Generator,
    Schedule,
    Switches,
    TimedText,
    compute_text_changes,
    describe_default_interval,
    describe_short_prompts,
    has_durations,
    parse_durations,
    parse_schedule,
)
from bench.inputs.schedule_checks import check_schedules, check_score_prompt, split_at_bars
from bench.inputs.schedule_rows import assemble_schedules
from bench.inputs.tables.caption_files import Caption, parse_caption
from bench.inputs.tables.columns import TableSchema
from bench.inputs.tables.comments import starts_with_hash
from bench.inputs.tables.file_formats import decode_text, read_file_bytes, refuse_nul
from bench.inputs.tables.reader import (
    MAX_TEXT_LENGTH,
    TABLE_EXTENSIONS,
    Row,
    UnknownColumnsError,
    build_row,
    read_table,
)
from bench.inputs.tags import split_tags
from bench.inputs.times import find_time_labels
from bench.inputs.unread_fields import check_unread_fields, format_warning, read_video_rows
from bench.store.file_operations import is_visible
from generators.paths import is_file
from metrics.decoding.natural_order import natural_order

INLINE_PROMPTS_LABEL = "own prompts"
"""The label of prompts that are passed as strings. It is stored with the run."""

PROMPT_LIST_SCHEMA = TableSchema(
    "prompt list",
    (
        *("prompt", "score_prompt", "style", "auxiliary_info", "dimension", "id", "tags"),
        *("prompt_index", "at", *SCHEDULE_COLUMNS),
    ),
    ("prompt", "prompts"),
)

VIDEO_LIST_FILE = "videos.txt"
"""A file next to a prompt list that names the video of each line, as in many training datasets."""

SETTINGS_EXTENSIONS = (".json", *YAML_EXTENSIONS)
"""Extensions of the files in which generators store a video's settings, including its prompt."""

MAX_FILE_NAME_LENGTH = 255

MAX_CAPTION_PROBLEMS = 3

MAX_QUOTED_LENGTH = 60

_FILE_EXTENSION = re.compile(r"\.[A-Za-z]\w{1,4}$")
"""An extension such as `.mp4` or `.jsonl`, which tells a file name from a sentence."""


@dataclass(frozen=True)
class ListedPrompt:
    """One entry of a prompt list.

    Attributes:
        texts: the prompt schedule. It has one element unless the prompt changes during the video.
        id: the entry's id in the list, or an empty string.
        tags: the prompt's categories, such as "camera:static".
        score_prompt: the text that the videos are scored against, if it is not the prompt itself.
        where: the entry's location, for error messages.
        style: the phrase that names the style, or an empty string.
        cells: the entry's other short values, by column. One of them may name its video.
        prompt_extra: the columns that are only copied to the results, by name.
    """

    texts: Schedule
    id: str = ""
    tags: tuple[str, ...] = ()
    score_prompt: str = ""
    where: str = ""
    style: str = ""
    cells: Mapping[str, str] = field(default_factory=dict, compare=False)
    prompt_extra: Mapping[str, str] = field(default_factory=dict, compare=False)

    @property
    def text(self) -> str:
        """The first prompt of the schedule."""
        return self.texts[0].text

    @property
    def comparison_key(self) -> tuple[str, ...]:
        """A key that is equal for duplicate entries: the score prompt if there is one, otherwise the schedule."""
        if self.score_prompt:
            return (normalize_prompt(self.score_prompt),)
        return tuple(part for segment in self.texts for part in (segment.at, normalize_prompt(segment.text)))


def list_packaged_sets() -> tuple[str, ...]:
    """Return the sorted names of the packaged prompt sets."""
    files = (entry.name for entry in resources.files("prompts").iterdir())
    return tuple(sorted(name.removesuffix(".jsonl") for name in files if name.endswith(".jsonl")))


def load_prompts(
    source: str | Sequence[str],
    fps: float = 10.0,
    switch_every: str = "",
    score_prompt: str | Sequence[str] = "",
    num_frames: int = 240,
) -> PromptSet:
    """Load the distinct prompts of a list, for generating videos.

    Args:
        source: see `read_prompts`.
        fps: the frame rate of the videos, which converts switch times in seconds to frames.
        switch_every: the duration of each prompt in a schedule that states no times, such as "10s" or "160".
        score_prompt: see `read_prompts`.
        num_frames: the length of the videos, which converts switch times in chunks to frames.

    Raises:
        ConfigError: the list cannot be read, or two prompts have the same id.
    """
    listed = read_prompts(source, score_prompt, has_interval=bool(switch_every))
    label = _choose_label(source, listed)
    schedules = split_at_bars([entry.texts for entry in listed], switch_every)
    literal = {entry.text for entry in listed if entry.score_prompt}
    check_schedules(schedules, switch_every, literal, get_list_file(source))
    all_entries = [replace(entry, texts=schedule) for entry, schedule in zip(listed, schedules, strict=True)]
    occurrences = group_by(all_entries, lambda entry: entry.comparison_key)
    entries = [first for first, *_ in occurrences.values()]
    if num_repeats := len(all_entries) - len(entries):
        log_message(
            f"note: {label} repeats {num_repeats} of its prompts. Each is generated once; use --seeds for more samples"
        )
    if not switch_every and (note := describe_default_interval(entry.texts for entry in entries)):
        log_message(f"note: {label}: {note}")
    unit_notes = (describe_short_prompts(entry.texts, switch_every, fps, num_frames) for entry in entries)
    if note := next(filter(None, unit_notes), ""):
        log_message(f"note: {label}: {note}")
    prompts: dict[str, Prompt] = {}
    extra = {}
    for number, entry in enumerate(entries, start=1):
        prompt_id = _sanitize_id(entry.id) or f"p{number:03d}"
        if prompt_id in prompts:
            if any(entry.id == earlier.id for earlier in entries[: number - 1]):
                raise ConfigError(
                    f"{entry.where}: the id {entry.id!r} is already used by another prompt. Make the ids unique, or "
                    "add a `prompt_index` column if these prompts belong to one video"
                )
            prompt_id = f"{prompt_id}-{number}"  # Two different ids became equal when they were sanitized.
        check_score_prompt(entry.score_prompt, len(entry.texts))
        changes = compute_text_changes(entry.texts, fps, switch_every, entry.where, num_frames)
        prompt = Prompt(prompt_id, entry.text, entry.tags, score_prompt=entry.score_prompt, style=entry.style)
        prompts[prompt_id] = Switches.of(entry.texts, changes).apply(prompt)
        extra[prompt_id] = merge_extra_columns(row.prompt_extra for row in occurrences[entry.comparison_key])
    return PromptSet(label, tuple(prompts.values()), extra)


def read_prompts(
    source: str | Sequence[str],
    score_prompt: str | Sequence[str] = "",
    one_video: bool = False,
    has_interval: bool = False,
) -> tuple[ListedPrompt, ...]:
    """Return all entries of a prompt list, including duplicates.

    Args:
        source: the name of a packaged set, the path of a table, a folder with one file per prompt, one prompt of
            several words, or a sequence of prompts.
        score_prompt: an optional second list. The videos of the n-th prompt are scored against its n-th entry.
        one_video: whether `prompts = [...]` lists the consecutive prompts of one video, as in SVI.
        has_interval: whether `--switch-every` is given. A line such as `rain | sun` then stays whole, for
            `split_at_bars`.

    Raises:
        ConfigError: the source is unknown, unreadable or empty, or the two lists differ in length.
    """
    rows = _read_rows(source, one_video, has_interval)
    entries = _parse_rows(rows, source if isinstance(source, str) else INLINE_PROMPTS_LABEL)
    return tuple(attach_score_prompts(score_prompt, entries, "prompts"))


def get_list_file(source: str | Sequence[str]) -> str:
    """Return the file or folder of a prompt list, or an empty string if it has none."""
    return source if isinstance(source, str) and os.path.lexists(source) else ""


def list_lines_with_comments(label: str) -> list[str]:
    """Return the nonempty lines of a text file if any of them starts with `#`. Otherwise return []."""
    if not label.lower().endswith(".txt") or not os.path.isfile(label):  # noqa: PTH113 - It may be too long.
        return []
    text = decode_text(read_file_bytes(Path(label), label), label)
    lines = [line.strip() for line in text.splitlines() if line.strip()]
    return lines if any(map(starts_with_hash, lines)) else []


def attach_score_prompts[EntryT: (ListedPrompt, VideoEntry)](
    source: str | Sequence[str], entries: Sequence[EntryT], noun: str
) -> list[EntryT]:
    """Give each entry the score prompt, tags, style and further columns from the same line of a second list.

    The texts of a schedule in that list are joined with bars. Its times are not used.

    Args:
        source: the second list. If it is empty, the entries are returned unchanged.
        entries: prompts or videos.
        noun: "prompts" or "videos", for error messages.

    Raises:
        ConfigError: the list cannot be read, has a different length, or has a schedule for a single prompt.
    """
    if not source:
        return list(entries)
    score_prompts = read_prompts(source)
    if len(score_prompts) != len(entries):
        raise ConfigError(
            f"--score-prompt has {len(score_prompts)} prompts for {len(entries)} {noun}. Give exactly one for each"
        )
    for entry, prompt in zip(entries, score_prompts, strict=True):
        if len(prompt.texts) > 1 and len(entry.texts) <= 1:
            raise ConfigError(f"{prompt.where}: --score-prompt has several texts for a single prompt. Give only one")
    return [
        replace(
            entry,
            score_prompt=" | ".join(segment.text for segment in prompt.texts),
            tags=tuple(dict.fromkeys(entry.tags + prompt.tags)),
            style=prompt.style or entry.style,
            prompt_extra={**prompt.prompt_extra, **entry.prompt_extra},
        )
        for entry, prompt in zip(entries, score_prompts, strict=True)
    ]


def replace_score_prompts(source: str | Sequence[str], prompts: Sequence[Prompt]) -> tuple[Prompt, ...]:
    """Apply `attach_score_prompts` to the prompts of a results folder."""
    if not source:
        return tuple(prompts)
    entries = []
    for prompt in prompts:
        schedule = tuple(TimedText("", text) for text in prompt.texts)
        entries.append(ListedPrompt(schedule, tags=prompt.tags, style=prompt.style))
    replaced = []
    for prompt, entry in zip(prompts, attach_score_prompts(source, entries, "prompts"), strict=True):
        num_listed = 1 + len(prompt.nominal_starts or prompt.changes)
        check_score_prompt(entry.score_prompt, num_listed)
        replaced.append(replace(prompt, score_prompt=entry.score_prompt, tags=entry.tags, style=entry.style))
    return tuple(replaced)


def _choose_label(source: str | Sequence[str], entries: Sequence[ListedPrompt]) -> str:
    """Return the list's name in reports: the packaged name, the name of a published list, or the file name."""
    if not isinstance(source, str) or _is_inline_prompt(source):
        return INLINE_PROMPTS_LABEL
    if source in list_packaged_sets():
        return source
    return identify_known_list([segment.text for segment in entry.texts] for entry in entries) or Path(source).name


def _read_rows(source: str | Sequence[str], one_video: bool = False, has_interval: bool = False) -> Sequence[Row]:
    if not isinstance(source, str):
        return [build_row(f"prompt {n}", {"prompt": text}, {"prompt": "prompt"}) for n, text in enumerate(source, 1)]
    if source in list_packaged_sets():
        with resources.as_file(resources.files("prompts").joinpath(f"{source}.jsonl")) as file:
            return read_table(file, PROMPT_LIST_SCHEMA).rows
    path = Path(source)
    if os.path.isdir(path) and (rows := _read_caption_folder(path)):  # noqa: PTH112 - Path.is_dir raises for long names.
        return rows
    if path.suffix.lower() in TABLE_EXTENSIONS:
        require_local_input(source)
        if schedule := read_generator_file(path, one_video):
            return [Row(source, {"schedule": schedule}, {})]
        table = read_table(path, replace(PROMPT_LIST_SCHEMA, bars_join_prompts=has_interval))
        table = replace(table, rows=_attach_video_names(table.rows, path.with_name(VIDEO_LIST_FILE)))
        return read_video_rows(table, f"{PROMPT_LIST_SCHEMA.kind} {escape_text(source)}", has_interval)
    if _is_inline_prompt(source):
        log_message(f"note: one prompt for all: {escape_text(source)}")
        return _read_rows([source])
    if is_file(path):
        raise ConfigError(
            f"unknown prompts {source!r}: unsupported file extension. Save it as .txt with one prompt per line, or .csv"
        )
    raise ConfigError(
        f"unknown prompts {source!r}: give one of {', '.join(list_packaged_sets())}, a file "
        f"({', '.join(TABLE_EXTENSIONS)}), or one prompt of several words"
    )


def _read_caption_folder(folder: Path) -> list[Row]:
    """Return one row per file: `a.txt` or `a_prompts.txt`, else SVI's `a/prompt.txt`, else DiTCtrl's `a.yaml`."""
    for pattern in ("*.txt", f"*/{SVI_FILE}", "*.yaml"):
        files = [str(file) for file in folder.glob(pattern) if all(map(is_visible, file.relative_to(folder).parts))]
        if files:
            break
    rows = []
    paths = list(map(Path, natural_order(files).names))
    for file, schedule in zip(paths, read_caption_files(paths), strict=True):
        name = file.stem if file.parent == folder else file.parent.name
        if schedule and schedule[0].generator is Generator.LONGLIVE_2:
            name = file.name.removesuffix(LONGLIVE_SUFFIX)
        rows.append(Row(str(file), {"schedule": schedule, "id": name}, {"id": name, "video": f"{name}{file.suffix}"}))
    return rows


def _attach_video_names(rows: Sequence[Row], file: Path) -> Sequence[Row]:
    """Add the lines of `file` as an extra column, if the file exists and has one line per row."""
    text = decode_text(read_file_bytes(file, VIDEO_LIST_FILE), VIDEO_LIST_FILE) if is_file(file) else ""
    names = [line.strip() for line in text.split("\n") if line.strip()]
    if len(names) != len(rows):
        return rows
    return [replace(row, columns={**row.columns, VIDEO_LIST_FILE: name}) for row, name in zip(rows, names, strict=True)]


def _is_inline_prompt(source: str) -> bool:
    """Return True if an argument is itself a prompt, rather than the (possibly mistyped) name of a file."""
    is_sentence = len(source.strip().splitlines()) == 1 and len(source.split()) > 1
    return is_sentence and not _FILE_EXTENSION.search(source) and not os.path.lexists(source)


def _parse_rows(rows: Sequence[Row], source: str) -> list[ListedPrompt]:
    """Convert the rows of a table to entries.

    Benchmarks repeat a prompt under several categories, so duplicates share their tags and their style.
    """
    entries = list(map(_parse_row, rows, mask_secrets(map(read_extra_columns, rows), escape_text(source)), strict=True))
    if any(entry.texts[0].generator is Generator.INFINITY_ROPE for entry in entries):
        entries = [_remove_duration(entry) for entry in entries]
    if not entries:
        raise ConfigError(f"{source} contains no prompts. Write one prompt per line")
    if all(" " not in entry.text and _FILE_EXTENSION.search(entry.text) for entry in entries):
        raise ConfigError(
            f"{source} lists files, such as {entries[0].text[:40]!r}, instead of prompts. Give a list of prompts"
        )
    tags: dict[Schedule, dict[str, None]] = defaultdict(dict)  # The inner dicts are ordered sets.
    for entry in entries:
        tags[entry.texts] |= dict.fromkeys(entry.tags)
    styles = {entry.texts: entry.style for entry in reversed(entries) if entry.style}
    return [
        replace(entry, tags=tuple(tags[entry.texts]), style=entry.style or styles.get(entry.texts, ""))
        for entry in entries
    ]


def _remove_duration(entry: ListedPrompt) -> ListedPrompt:
    """Remove the duration from a single prompt, such as `a fox[40s]`, in a list of Infinity-RoPE."""
    if len(entry.texts) > 1 or not has_durations(entry.text, in_such_list=True):
        return entry
    return replace(entry, texts=parse_durations(entry.text, entry.where))


def _parse_row(row: Row, extra: Mapping[str, str]) -> ListedPrompt:
    parsed = row.known.get("schedule") or parse_schedule(row.known, row.where)
    schedule = tuple(replace(segment, text=segment.text.strip()) for segment in parsed)
    if not schedule:
        raise ConfigError(f"{row.where}: no `prompt`. Enter one, or delete the entry")
    refuse_nul([*(segment.text for segment in schedule), str(row.known.get("score_prompt", ""))], row.where)
    tags = _parse_tags(row)
    style = _parse_style(row)
    if style and len(schedule) > 1:
        raise ConfigError(f"{row.where}: `style` is not supported for a prompt that changes. Remove it")
    cells = {name: str(value) for name, value in row.columns.items() if isinstance(value, str | int)}
    return ListedPrompt(
        texts=schedule,
        id=str(row.known.get("id", "")),
        tags=tags,
        score_prompt=str(row.known.get("score_prompt", "")).strip(),
        where=row.where,
        style=style,
        prompt_extra=extra,
        cells={
            name: cell for name, cell in cells.items() if len(cell) <= MAX_FILE_NAME_LENGTH and cell != schedule[0].text
        },
    )


def _parse_tags(row: Row) -> tuple[str, ...]:
    """Return a row's tags, plus one tag for each VBench dimension."""
    tags = row.known.get("tags", [])
    if isinstance(tags, str):
        tags = split_tags(tags)
    if not isinstance(tags, list) or not all(isinstance(tag, str) for tag in tags):
        raise ConfigError(f"{row.where}: `tags` must be a list of strings")
    dimensions = row.known.get("dimension", [])
    if not isinstance(dimensions, list):
        dimensions = [dimensions]
    return (*tags, *(f"{DIMENSION_PREFIX}{name}" for name in dimensions))


def _parse_style(row: Row) -> str:
    """Return the `style` column, or VBench's `auxiliary_info.appearance_style.appearance_style`."""
    auxiliary = row.known.get("auxiliary_info")
    appearance = auxiliary.get("appearance_style") if isinstance(auxiliary, dict) else None
    vbench_style = appearance.get("appearance_style") if isinstance(appearance, dict) else None
    return str(row.known.get("style") or vbench_style or "").strip()


def _sanitize_id(prompt_id: str) -> str:
    """Reduce an id to at most 64 characters that are safe in file names. The result may be empty."""
    return re.sub(r"[^A-Za-z0-9._-]+", "-", normalize_prompt(prompt_id)).strip("-")[:64]


# -- Caption files -----------------------------------------------------------------------------------------------------


def find_caption_file(video: Path) -> Path | None:
    """Return the caption file of `a.mp4`, if there is one.

    This is `a.txt`, `a.mp4.txt`, `a.caption`, LongLive 2's `a_prompts.txt`, `a.json` or `a.yaml`. For a video that SVI
    or DiTCtrl named, it may also be the `prompt.txt` or the `params.yaml` in the same folder.
    """
    endings = (".txt", f"{video.suffix}.txt", ".caption", LONGLIVE_SUFFIX, *SETTINGS_EXTENSIONS)
    names = [f"{get_stem(video)}{ending}" for ending in endings]
    if video.name.endswith("."):  # The period of a folder such as `A fox runs.` may also start the extension.
        names += [f"{video.name.removesuffix('.')}{ending}" for ending in endings]
    if SVI_VIDEO_NAME.fullmatch(video.stem):
        names.append(SVI_FILE)
    if DITCTRL_VIDEO_NAME.fullmatch(video.stem):
        names.append(DITCTRL_FILE)
    return next(filter(os.path.isfile, map(video.with_name, names)), None)  # Path.is_file raises for long names.


def read_caption_files(files: Sequence[Path], has_interval: bool = False) -> list[Schedule]:
    """Return the prompts in the caption file of each video, and log the parts that are removed or not used.

    Settings of no video, or of several, give no prompts. `read_prompts` describes `has_interval`.

    Raises:
        ConfigError: a text file is unreadable or too long for a prompt, or a generator's file is invalid.
    """
    schedules = []
    problems_by_file = {}
    captions = {}
    for file in files:
        schedule, problems, caption = _read_caption_file(file, has_interval)
        schedules.append(schedule)
        if problems:
            problems_by_file[escape_text(str(file))] = problems
        if caption is not None:
            captions[escape_text(str(file))] = caption
    _log_caption_findings(captions)
    if problems_by_file:
        problems = list(dict.fromkeys(problem for found in problems_by_file.values() for problem in found))
        log_message(format_warning(abbreviate(list(problems_by_file), 1), problems[:MAX_CAPTION_PROBLEMS]))
    return schedules


def _log_caption_findings(captions: Mapping[str, Caption]) -> None:
    """Log the removed text and the doubtful lines of all captions, given by file name."""
    if names := [name for name, caption in captions.items() if caption.removed]:
        kinds = list(dict.fromkeys(kind for name in names for kind in captions[name].removed))
        log_message(f"note: {abbreviate(names, 1)}: read without {join_words(kinds)}")
    if names := [name for name, caption in captions.items() if caption.doubts]:
        line, doubt = captions[names[0]].doubts[0]
        log_message(f"warning: {abbreviate(names, 1)}: {line[:MAX_QUOTED_LENGTH]!r} {doubt}")


def _read_caption_file(file: Path, has_interval: bool) -> tuple[Schedule, list[str], Caption | None]:
    """Return a caption file's prompts, a sentence on each field that is not used, and its content if it is text."""
    if schedule := read_generator_file(file, one_video=True):
        return schedule, [], None
    name = f"caption file {escape_text(str(file))}"
    text = decode_text(read_file_bytes(file, name), name)
    refuse_nul(text.splitlines(), name)
    if file.suffix.lower() in SETTINGS_EXTENSIONS:
        return *_read_settings_file(file, text, has_interval), None
    if len(text) > MAX_TEXT_LENGTH:
        raise ConfigError(f"{name} has {len(text):,} characters, but the limit is {MAX_TEXT_LENGTH:,}. Shorten it")
    if text.lstrip().startswith("{"):  # Either settings in JSON, or a structured caption that stays whole.
        schedule, problems = _read_settings_file(file, text, has_interval) if '"prompt"' in text else ((), [])
        if schedule:
            return schedule, problems, None
        caption = Caption(text)
    else:
        caption = parse_caption(text)
    return parse_schedule({"prompt": " ".join(caption.prompt.split())}, name), [], caption


def _read_settings_file(file: Path, text: str, has_interval: bool) -> tuple[Schedule, list[str]]:
    """Return the prompts in a file that may contain arbitrary data, and a sentence on each part that is not used."""
    try:
        table = read_table(file, PROMPT_LIST_SCHEMA, quiet=True)
    except UnknownColumnsError:
        return (), []
    except ConfigError as error:
        return (), [f"the prompt is not used ({error})"] if "prompt" in text else []
    if not any({"prompt", "prompts"} & row.known.keys() for row in table.rows):
        return (), []
    try:
        rows = assemble_schedules(table.rows)
        schedule = parse_schedule(rows[0].known, rows[0].where)
    except ConfigError as error:
        return (), [f"the prompt is not used ({error})"]
    if len(rows) > 1:
        has_prompts = find_time_labels(table.labels) or not any("id" in row.known for row in rows)
        return (), [f"its {len(rows)} prompts are not used, because they have no clear times"] if has_prompts else []
    if not isinstance(rows[0].known.get("prompts", rows[0].known.get("prompt")), str | list):
        return (), []
    schedule = tuple(replace(segment, text=" ".join(segment.text.split())) for segment in schedule)
    return schedule, check_unread_fields(table, rows, f"caption file {escape_text(str(file))}", has_interval)
