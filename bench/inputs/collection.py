"""Collect the videos that a command names, together with their prompts.

`folders` resolves files, folders and globs, and `manifest` reads tables of videos. Prompts come from the manifest, from
files next to the videos, from the videos' metadata, or from a prompt list (see `list_pairing`).
"""

from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message, muted_messages
from bench._system.grouping import group_by
from bench._system.portability import get_stem
from bench.config.protocol import VideoRequirements
from bench.errors import ConfigError
from bench.inputs.embedded import (
    BY_METADATA,
    apply_pattern_seed,
    attach_metadata,
    check_embedded_prompts,
)
from bench.inputs.export_names import MANIFEST_FILE
from bench.inputs.export_receipts import RECEIPTS_FOLDER
from bench.inputs.extra_columns import ID_COLUMN, format_extra_value, merge_extra_columns
from bench.inputs.folders import (
    DiscoveredVideos,
    check_subfolders,
    discover_videos,
    find_model_folders,
    list_visible_entries,
    skip_empty_folders,
)
from bench.inputs.generator_files import SVI_FILE, SVI_VIDEO_NAME, read_generator_file
from bench.inputs.list_pairing import apply_listed_prompt, has_video_per_line, pair_with_list, pair_with_selection
from bench.inputs.manifest import VideoEntry, read_manifest
from bench.inputs.models_in_names import attach_named_models, check_pooled_checkpoints
from bench.inputs.pairing import (
    IN_ORDER,
    PromptList,
    VideoNames,
    pair_videos,
)
from bench.inputs.playlists import refuse_segments
from bench.inputs.prompt_lists import (
    SETTINGS_EXTENSIONS,
    ListedPrompt,
    attach_score_prompts,
    find_caption_file,
    get_list_file,
    list_lines_with_comments,
    read_caption_files,
    read_prompts,
)
from bench.inputs.prompt_schedules import Generator, TimedText, normalize_integer
from bench.inputs.rank_repeats import drop_repeats_across_ranks
from bench.inputs.schedule_checks import check_schedules, check_score_prompt, split_at_bars
from bench.inputs.skipped_videos import CommandFormatter, check_skipped_videos, format_plain_command
from bench.inputs.switch_frames import SVI_MAX_CLIPS, find_svi_frames
from bench.inputs.tables.columns import normalize_column_name
from bench.inputs.tables.reader import TABLE_EXTENSIONS
from bench.inputs.unknown_columns import check_model_columns, describe_split_models
from bench.inputs.unread_fields import format_warning
from generators.paths import is_dir, is_file
from metrics.decoding.headers import read_header
from metrics.decoding.source_checks import absolute_path, stored_file
from metrics.errors import VideoError


@dataclass(frozen=True)
class ListOptions:
    """Options for reading a prompt list and matching it to file names. See `collect` and `read_prompts`."""

    score_prompt: str | Sequence[str]
    names: str
    has_interval: bool
    requirements: VideoRequirements

    def read(
        self, source: str | Sequence[str], paths: Sequence[str], one_video: bool = False
    ) -> tuple[ListedPrompt, ...]:
        """Return the entries of the videos' prompt list, with their ids among the further columns."""
        return tuple(map(_copy_id_to_extra, self._read_entries(source, paths, one_video)))

    def _read_entries(
        self, source: str | Sequence[str], paths: Sequence[str], one_video: bool
    ) -> tuple[ListedPrompt, ...]:
        """Read the list. No note calls its comments removed if they become prompts."""
        label = _get_list_label(source)
        with suppress(ConfigError), muted_messages():  # This is a trial. The real attempt reports any error.
            if has_video_per_line(paths, list_lines_with_comments(label)):
                entries = read_prompts(source, self.score_prompt, one_video, self.has_interval)
                paired = pair_with_list([VideoEntry(path) for path in paths], entries, label, self.names)
                if {video.prompt for video in paired} > {entry.text for entry in entries}:
                    return entries
        return read_prompts(source, self.score_prompt, one_video, self.has_interval)


def _copy_id_to_extra(entry: ListedPrompt) -> ListedPrompt:
    """Keep an entry's id as a further column, because `score` numbers the prompts of a results folder itself."""
    if not entry.id:
        return entry
    return replace(entry, prompt_extra={ID_COLUMN: format_extra_value(entry.id), **entry.prompt_extra})


def collect(
    paths: Sequence[str],
    prompts: str | Sequence[str],
    manifest: str,
    score_prompt: str | Sequence[str] = "",
    names: str = "",
    switch_every: str = "",
    requirements: VideoRequirements | None = None,
    format_command: CommandFormatter = format_plain_command,
) -> list[VideoEntry]:
    """Return the videos to score, in scoring order. Skipped files are reported on stderr.

    Args:
        paths: video files, folders of frames, folders of videos and globs, or one manifest.
        prompts: a prompt list, the prompts themselves, or one prompt for all videos. If empty, prompts are taken from
            files next to the videos or from the videos' metadata.
        manifest: a table for `read_manifest`, or an empty string.
        score_prompt: a second list, whose prompts are used for scoring instead of the generation prompts.
        names: the pattern of the file names (see `bench.inputs.pairing`). If empty, it is inferred.
        switch_every: the value of `--switch-every`. With it, `rain | sun` is a prompt that changes.
        requirements: those of the protocol, which may select some of the prompts.
        format_command: formats the command that an error advises for other paths.

    Raises:
        ConfigError: there are no videos, a glob matches nothing, or the prompts cannot be paired with the videos.
    """
    options = ListOptions(score_prompt, names, bool(switch_every), requirements or VideoRequirements())
    if not manifest and paths and all(map(_is_table, paths)):
        manifest, *paths = paths

    def collect_by(pattern: str) -> list[VideoEntry]:
        videos = _collect_videos(paths, prompts, manifest, replace(options, names=pattern), format_command)
        return attach_named_models(videos, pattern)

    videos = collect_by(names)
    # A manifest's seeds state that the videos of a prompt are samples of one model.
    check_pooled_checkpoints([video for video in videos if not (manifest and video.seed)], names, collect_by)
    videos = drop_repeats_across_ranks(videos)
    schedules = split_at_bars([video.texts or (TimedText("", video.prompt),) for video in videos], switch_every)
    literal = {video.prompt for video in videos if video.score_prompt or video.paired_by == BY_METADATA}
    check_schedules(schedules, switch_every, literal, get_list_file(prompts))
    for video, schedule in zip(videos, schedules, strict=True):
        check_score_prompt(video.score_prompt, len(schedule))
    return [
        replace(video, prompt=schedule[0].text, texts=schedule) if len(schedule) > 1 and not video.texts else video
        for video, schedule in zip(videos, schedules, strict=True)
    ]


def _is_table(path: str) -> bool:
    return Path(path).suffix.lower() in TABLE_EXTENSIONS and Path(path).is_file()


def _collect_videos(
    paths: Sequence[str],
    prompts: str | Sequence[str],
    manifest: str,
    options: ListOptions,
    format_command: CommandFormatter,
) -> list[VideoEntry]:
    if manifest and paths:
        raise ConfigError(f"{escape_text(manifest)} already lists the videos. Remove the other paths from the command")
    if manifest:
        return _check_manifest(_collect_manifest(manifest, prompts, options), manifest)

    tables = list(filter(_is_table, paths))  # A shell glob may also match tables.
    arguments = [path for path in paths if path not in tables]
    sources = [discover_videos(path) for path in skip_empty_folders(arguments)]
    for source in sources:
        refuse_segments(source.videos, source.argument)
    if not sources:
        raise ConfigError("no videos to score: give video files, folders, globs, or --manifest FILE")
    if tables:
        log_message(f"note: skipped files that are not videos: {_format_file_names(tables)}")
    check_skipped_videos(sources, format_command)
    if prompts:
        files = [path for source in sources for path in source.videos]
        entries = options.read(prompts, files, _is_svi_schedule(prompts, sources))
        videos = [video for source in sources for video in _build_entries(source, entries)]
        return pair_with_selection(videos, entries, _get_list_label(prompts), options.names, options.requirements)
    if options.score_prompt and not any(source.metadata or source.prompts for source in sources):
        raise ConfigError("--score-prompt requires the generation prompts. Add --prompts or --manifest")
    return [video for source in sources for video in _collect_with_local_prompts(source, options)]


def _build_entries(source: DiscoveredVideos, prompts: Sequence[ListedPrompt] = ()) -> list[VideoEntry]:
    """Return the entries for one path argument, and report the other files in its folder as skipped."""
    argument = source.argument
    paths = source.videos
    if source.metadata is None:
        check_subfolders(argument, paths, [prompt.text for prompt in prompts])
    if Path(paths[0]).parent == Path(argument):
        captions = [] if prompts or source.metadata else [find_caption_file(Path(path)) for path in paths]
        used = {source.metadata, source.prompts, *captions, *(stored_file(Path(path)) for path in paths)}
        unused = [entry for entry in list_visible_entries(Path(argument)) if entry not in used]
        for is_folder, entries in group_by(unused, is_dir).items():
            kind = "folders" if is_folder else "files that are not videos"
            log_message(f"note: {escape_text(argument)}: skipped {kind}: {_format_file_names(entries)}")
    folders = find_model_folders(argument, paths)
    videos = [VideoEntry(path, folder=folder) for path, folder in zip(paths, folders, strict=True)]
    return videos if source.metadata and not prompts else attach_metadata(videos)


def _is_svi_schedule(prompts: str | Sequence[str], sources: Sequence[DiscoveredVideos]) -> bool:
    """Return whether a file with `prompts = [...]` is SVI's schedule for each video, rather than a list of prompts.

    SVI's video names decide. Without them, there must not be one video per prompt, and the file must have SVI's name
    or the first video the length that SVI generates from these prompts.
    """
    schedule = read_generator_file(Path(prompts), one_video=True) if isinstance(prompts, str) else ()
    if len(schedule) < 2 or schedule[0].generator is not Generator.SVI:
        return False
    videos = [Path(video) for source in sources for video in source.videos]
    if all(SVI_VIDEO_NAME.fullmatch(video.stem) for video in videos):
        return True
    per_argument = [len(source.videos) for source in sources]
    per_folder = list(Counter(video.parent for video in videos).values())  # The shell may have expanded a glob.
    if any(all(count % len(schedule) == 0 for count in counts) for counts in (per_argument, per_folder)):
        return False
    if Path(str(prompts)).name == SVI_FILE:
        return True
    with suppress(VideoError, OSError):  # Scoring reports this error for the video.
        num_frames = read_header(videos[0]).num_frames
        num_switches = sum(frame < num_frames for frame in find_svi_frames(len(schedule), num_frames))
        return num_switches + 1 == min(len(schedule), SVI_MAX_CLIPS)
    return False


def _get_list_label(prompts: str | Sequence[str]) -> str:
    """Return the name of a prompt list in messages."""
    return prompts if isinstance(prompts, str) else "prompts"


def _format_file_names(paths: Iterable[str | Path]) -> str:
    return abbreviate([escape_text(Path(path).name) for path in paths])


# -- Videos from a manifest --------------------------------------------------------------------------------------------


def _collect_manifest(manifest: str, prompts: str | Sequence[str], options: ListOptions) -> list[VideoEntry]:
    """Return the videos of a manifest, with prompts from a list if one is given.

    The manifest and the list are joined on `id` if both have one. Otherwise each model's videos are paired by name.
    """
    folder = absolute_path(Path(manifest).parent)
    videos = [replace(video, folder=folder) for video in read_manifest(Path(manifest), options.has_interval)]
    refuse_segments(video.path for video in videos)
    if not prompts:
        return attach_score_prompts(options.score_prompt, videos, "videos")
    if any(video.prompt for video in videos):
        raise ConfigError(f"{escape_text(manifest)} already contains prompts. Remove --prompts")
    entries = options.read(prompts, [video.path for video in videos])
    label = _get_list_label(prompts)
    if matched := _match_by_id(videos, entries, escape_text(label)):
        _check_ids_against_names(videos, matched, [entry.text for entry in entries])
        list_size = len({entry.text for entry in entries})
        return [
            apply_listed_prompt(video, entry, "the ids in the list", list_size)
            for video, entry in zip(videos, matched, strict=True)
        ]
    by_method = group_by(videos, lambda video: video.method)
    paired = []
    for group in by_method.values():
        paired += pair_with_selection(group, entries, label, options.names, options.requirements)
    return paired


def _check_manifest(videos: Sequence[VideoEntry], manifest: str) -> list[VideoEntry]:
    """Check a manifest against the videos' metadata, and fill in missing prompts from the metadata.

    Raises:
        ConfigError: the files contradict the manifest's prompts, or it lists several models as one.
    """
    # A manifest is explicit, so seeds in file names are ignored.
    videos = [_use_embedded_prompt(replace(video, seed_hint=None)) for video in attach_metadata(videos)]
    check_embedded_prompts(videos, inferred=False)
    check_model_columns(videos, manifest)
    if warning := describe_split_models(videos, manifest):
        log_message(f"warning: {warning}")
    return videos


def _match_by_id(videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str) -> list[ListedPrompt]:
    """Return the prompt with each video's id. Return an empty list if the manifest or the list has no ids.

    Ids are compared as strings first, and then as integers.

    Raises:
        ConfigError: an id belongs to no prompt, or to several.
    """
    extra_columns = [{normalize_column_name(name): value for name, value in video.extra} for video in videos]
    raw_ids = [columns.get("promptid") or columns.get("id", "") for columns in extra_columns]
    for normalize in (str, normalize_integer):
        video_ids = list(map(normalize, raw_ids))
        by_id: dict[str, list[ListedPrompt]] = {}
        for prompt in prompts:
            by_id.setdefault(normalize(prompt.id), []).append(prompt)
        if not any(video_ids) or not any(by_id):
            return []
        unresolved = [key for key in video_ids if not key or len({p.comparison_key for p in by_id.get(key, [])}) != 1]
        if not unresolved:
            extra = {key: merge_extra_columns(row.prompt_extra for row in rows) for key, rows in by_id.items()}
            return [replace(by_id[key][0], prompt_extra=extra[key]) for key in video_ids]
    problem = "several prompts" if unresolved[0] in by_id else "no prompt"
    raise ConfigError(
        f"{label} has {problem} with the id {unresolved[0]!r}, which the manifest uses. Give each prompt the same id "
        "as its videos"
    )


def _check_ids_against_names(videos: Sequence[VideoEntry], matched: Sequence[ListedPrompt], texts: list[str]) -> None:
    """Raise ConfigError if the ids may be mere row numbers, and the file names indicate other prompts."""
    row_numberings = [[str(first + index) for index in range(len(matched))] for first in (0, 1)]
    if [prompt.id for prompt in matched] not in row_numberings:
        return
    by_name = None
    with suppress(ConfigError):  # Ambiguous names are not evidence against the ids.
        by_name = pair_videos(VideoNames("", tuple(get_stem(video.path) for video in videos)), PromptList("", texts))
    if by_name is not None and by_name.rule != IN_ORDER and by_name.texts != tuple(prompt.text for prompt in matched):
        raise ConfigError(
            "the ids in the manifest seem to be row numbers, because the file names indicate other prompts. Remove the "
            "id column, or write the prompts into the manifest"
        )


# -- Prompts that are stored with the videos ---------------------------------------------------------------------------


def _collect_with_local_prompts(source: DiscoveredVideos, options: ListOptions) -> list[VideoEntry]:
    """Return the videos of one path argument, with prompts from its metadata table, prompt list or caption files."""
    folder = absolute_path(source.argument)
    if source.metadata is not None:
        listed = read_manifest(source.metadata, options.has_interval)
        videos = _apply_metadata_table(_build_entries(source), listed, folder, source.metadata, options)
        return _check_manifest(videos, str(source.metadata))
    if source.prompts is not None:
        entries = options.read(str(source.prompts), source.videos, _is_svi_schedule(str(source.prompts), [source]))
        return pair_with_list(_build_entries(source, entries), entries, str(source.prompts), options.names)
    if listed := _read_export(folder):
        manifest = folder.parent / MANIFEST_FILE
        videos = _apply_metadata_table(_build_entries(source), listed, folder, manifest, options)
        return _check_manifest(videos, str(manifest))
    captioned = _attach_captions(_build_entries(source), options.has_interval)
    return [apply_pattern_seed(video, options.names) for video in captioned]


def _read_export(folder: Path) -> list[VideoEntry]:
    """Return the manifest's rows for the videos in a model's folder that `export` wrote. The folder names the model."""
    manifest = folder.parent / MANIFEST_FILE
    if not (is_dir(folder.parent / RECEIPTS_FOLDER) and is_file(manifest) and is_dir(folder)):
        return []
    present = set(list_visible_entries(folder))
    return [replace(video, method="") for video in read_manifest(manifest) if Path(video.path) in present]


def _apply_metadata_table(
    videos: Sequence[VideoEntry], rows: Sequence[VideoEntry], folder: Path, metadata: Path, options: ListOptions
) -> list[VideoEntry]:
    """Return the videos that a folder's metadata table lists, followed by the folder's other videos."""
    listed = [replace(video, folder=folder) if folder in absolute_path(video.path).parents else video for video in rows]
    listed_paths = {absolute_path(video.path) for video in listed}
    unlisted = [video for video in videos if absolute_path(video.path) not in listed_paths]
    if unlisted:
        names = _format_file_names(video.path for video in unlisted)
        log_message(f"warning: {escape_text(str(metadata))} does not list {names}; scoring without a prompt")
    return [*attach_score_prompts(options.score_prompt, listed, "videos"), *unlisted]


def _attach_captions(videos: Sequence[VideoEntry], has_interval: bool) -> list[VideoEntry]:
    """Give each video the prompt in its caption file, or else the prompt in its metadata."""
    captioned = []
    files = [find_caption_file(Path(video.path)) for video in videos]
    schedules = iter(read_caption_files([file for file in files if file], has_interval))
    for video, file in zip(videos, files, strict=True):
        schedule = next(schedules) if file else ()
        captioned.append(apply_listed_prompt(video, ListedPrompt(schedule), "caption files", 0) if schedule else video)
    check_embedded_prompts(captioned, inferred=False)
    captioned = [_use_embedded_prompt(video) for video in captioned]
    if several := [video.path for video in captioned if video.has_unread_prompts and not video.prompt]:
        problem = "the stored workflow has several prompts or computes its prompt, so none is used. Pass --prompts"
        log_message(format_warning(_format_file_names(several), [problem]))
    _warn_of_missing_prompts(captioned, files)
    return captioned


def _warn_of_missing_prompts(videos: Sequence[VideoEntry], caption_files: Sequence[Path | None]) -> None:
    """Warn about text captions without a prompt and, if some videos have a prompt, about all videos that lack one."""
    prompt_sources = {video.paired_by for video in videos if video.prompt}
    without_file = []
    empty_files = []
    for video, file in zip(videos, caption_files, strict=True):
        if video.prompt:
            continue
        if file is None:
            without_file.append(video.path)
        elif prompt_sources or file.suffix.lower() not in SETTINGS_EXTENSIONS:
            empty_files.append(escape_text(str(file)))
    if empty_files:
        log_message(f"warning: found no prompt in {abbreviate(empty_files)}; scoring without a prompt")
    if without_file and prompt_sources:
        lacking = "prompt in the metadata of" if prompt_sources == {BY_METADATA} else "caption file for"
        log_message(f"warning: no {lacking} {_format_file_names(without_file)}; scoring without a prompt")


def _use_embedded_prompt(video: VideoEntry) -> VideoEntry:
    """Use the prompt in a video's metadata if the video has no other."""
    if video.prompt or not video.embedded_prompt:
        return video
    return replace(video, prompt=video.embedded_prompt, paired_by=BY_METADATA)
