"""Collect the videos that a command names, together with their prompts.

`folders` resolves files, folders and globs, and `manifest` reads tables of videos. Prompts come from the manifest, from
files next to the videos, from the videos' metadata, or from a prompt list that `pairing` matches to the file names.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, join_words, log_message, muted_messages
from bench._system.containers import group_by
from bench._system.portability import get_stem
from bench.config.protocol import VideoRequirements
from bench.errors import ConfigError
from bench.inputs.embedded import (
    BY_METADATA,
    apply_pattern_seed,
    attach_metadata,
    check_embedded_prompts,
    pair_by_embedded_prompts,
)
from bench.inputs.extra_columns import merge_extra_columns
from bench.inputs.file_names import extract_alphanumerics, find_prompts_in_names
from bench.inputs.folders import (
    DiscoveredVideos,
    check_subfolders,
    discover_videos,
    find_model_folders,
    list_visible_entries,
    skip_empty_folders,
)
from bench.inputs.generator_files import SVI_FILE, SVI_VIDEO_NAME, read_generator_file
from bench.inputs.manifest import VideoEntry, read_manifest
from bench.inputs.method_names import group_by_model
from bench.inputs.models_in_names import attach_named_models, warn_of_pooled_checkpoints
from bench.inputs.pairing import (
    IN_ORDER,
    Pairing,
    PromptList,
    VideoNames,
    check_batches,
    make_ambiguity_error,
    numbers_cover_list,
    pair_videos,
)
from bench.inputs.pairing.advice import Advisor, warn_of_doubtful_numbers, warn_of_strays
from bench.inputs.pairing.ambiguity import AmbiguityError
from bench.inputs.pairing.by_pattern import identifies_prompts
from bench.inputs.pairing.repeated_prompts import find_lines
from bench.inputs.prompt_lists import (
    SETTINGS_EXTENSIONS,
    ListedPrompt,
    attach_score_prompts,
    find_caption_file,
    list_lines_with_comments,
    read_caption_files,
    read_prompts,
)
from bench.inputs.prompt_schedules import Generator, TimedText, normalize_integer
from bench.inputs.rank_repeats import warn_of_repeats_across_ranks
from bench.inputs.schedule_checks import check_schedules, split_at_bars
from bench.inputs.switch_frames import SVI_MAX_CLIPS, find_svi_frames
from bench.inputs.tables.columns import CATEGORY_COLUMNS, normalize_column_name
from bench.inputs.tables.comments import starts_with_hash
from bench.inputs.tables.reader import TABLE_EXTENSIONS
from bench.inputs.unknown_columns import describe_merged_models, describe_split_models
from bench.inputs.unread_fields import format_warning
from bench.inputs.wrapped_prompts import check_wrapped_prompts, describe_wrapped_prompt
from metrics.decoding.headers import read_header
from metrics.decoding.sources import absolute_path, stored_file
from metrics.errors import VideoError

GROUPING_COLUMNS = CATEGORY_COLUMNS | {"group", "kind", "method", "model", "type"}
"""Columns that may select a folder's prompts. Other columns, such as `winner`, may contain its name by chance."""


@dataclass(frozen=True)
class ListOptions:
    """Options for reading a prompt list and matching it to file names. See `collect` and `read_prompts`."""

    score_prompt: str | Sequence[str]
    names: str
    bars_join_prompts: bool
    requirements: VideoRequirements

    def read(
        self, source: str | Sequence[str], paths: Sequence[str], one_video: bool = False
    ) -> tuple[ListedPrompt, ...]:
        """Return the entries of the videos' prompt list. No note calls its comments removed if they become prompts."""
        label = _get_list_label(source)
        with suppress(ConfigError), muted_messages():  # This is a trial. The real attempt reports any error.
            if _has_video_per_line(paths, list_lines_with_comments(label)):
                entries = read_prompts(source, self.score_prompt, one_video, self.bars_join_prompts)
                paired = _pair_with_list([VideoEntry(path) for path in paths], entries, label, self.names)
                if {video.prompt for video in paired} > {entry.text for entry in entries}:
                    return entries
        return read_prompts(source, self.score_prompt, one_video, self.bars_join_prompts)


def _has_video_per_line(paths: Sequence[str], lines: Sequence[str]) -> bool:
    """Return whether each folder has as many videos as there are lines."""
    return {*Counter(Path(path).parent for path in paths).values()} == {len(lines)}


def collect(
    paths: Sequence[str],
    prompts: str | Sequence[str],
    manifest: str,
    score_prompt: str | Sequence[str] = "",
    names: str = "",
    switch_every: str = "",
    requirements: VideoRequirements | None = None,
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

    Raises:
        ConfigError: there are no videos, a glob matches nothing, or the prompts cannot be paired with the videos.
    """
    options = ListOptions(score_prompt, names, bool(switch_every), requirements or VideoRequirements())

    def collect_by(pattern: str) -> list[VideoEntry]:
        return attach_named_models(_collect_videos(paths, prompts, manifest, replace(options, names=pattern)), pattern)

    videos = collect_by(names)
    if not manifest:
        warn_of_pooled_checkpoints(videos, names, collect_by)
    warn_of_repeats_across_ranks(videos)
    schedules = split_at_bars([video.texts or (TimedText("", video.prompt),) for video in videos], switch_every)
    check_schedules(schedules, switch_every)
    return [
        replace(video, prompt=schedule[0].text, texts=schedule) if len(schedule) > 1 and not video.texts else video
        for video, schedule in zip(videos, schedules, strict=True)
    ]


def _collect_videos(
    paths: Sequence[str], prompts: str | Sequence[str], manifest: str, options: ListOptions
) -> list[VideoEntry]:
    tables = [path for path in paths if Path(path).suffix.lower() in TABLE_EXTENSIONS and Path(path).is_file()]
    if not manifest and paths and len(tables) == len(paths):
        manifest, *paths = paths
    if manifest and paths:
        raise ConfigError(f"{escape_text(manifest)} already lists the videos. Remove the other paths from the command")
    if manifest:
        return _check_manifest(_collect_manifest(manifest, prompts, options), manifest)

    arguments = [path for path in paths if path not in tables]  # A shell glob may also match tables.
    sources = [discover_videos(path) for path in skip_empty_folders(arguments)]
    if not sources:
        raise ConfigError("no videos to score: give video files, folders, globs, or --manifest FILE")
    if tables:
        log_message(f"note: skipped files that are not videos: {_format_file_names(tables)}")
    if prompts:
        files = [path for source in sources for path in source.videos]
        entries = options.read(prompts, files, _is_svi_schedule(prompts, sources))
        videos = [video for source in sources for video in _build_entries(source, entries)]
        return _pair_with_selection(videos, entries, _get_list_label(prompts), options)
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
        if unused := [entry for entry in list_visible_entries(Path(argument)) if entry not in used]:
            log_message(
                f"note: {escape_text(argument)}: skipped files that are not videos: {_format_file_names(unused)}"
            )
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
    videos = [replace(video, folder=folder) for video in read_manifest(Path(manifest))]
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
            _apply_listed_prompt(video, entry, "the ids in the list", list_size)
            for video, entry in zip(videos, matched, strict=True)
        ]
    by_method = group_by(videos, lambda video: video.method)
    return [video for group in by_method.values() for video in _pair_with_selection(group, entries, label, options)]


def _check_manifest(videos: Sequence[VideoEntry], manifest: str) -> list[VideoEntry]:
    """Check a manifest against the videos' metadata, and fill in missing prompts from the metadata.

    A warning is printed if the manifest seems to list several models as one, or one model as several.

    Raises:
        ConfigError: the files contradict the manifest's prompts.
    """
    # A manifest is explicit, so seeds in file names are ignored.
    videos = [_use_embedded_prompt(replace(video, seed_hint=None)) for video in attach_metadata(videos)]
    check_embedded_prompts(videos, inferred=False)
    for warning in (describe_merged_models(videos, manifest), describe_split_models(videos, manifest)):
        if warning:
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
    if source.metadata is not None:
        folder = absolute_path(source.argument)
        videos = _apply_metadata_table(_build_entries(source), folder, source.metadata, options.score_prompt)
        return _check_manifest(videos, str(source.metadata))
    if source.prompts is not None:
        entries = options.read(str(source.prompts), source.videos, _is_svi_schedule(str(source.prompts), [source]))
        return _pair_with_list(_build_entries(source, entries), entries, str(source.prompts), options.names)
    return [apply_pattern_seed(video, options.names) for video in _attach_captions(_build_entries(source))]


def _apply_metadata_table(
    videos: Sequence[VideoEntry], folder: Path, metadata: Path, score_prompt: str | Sequence[str]
) -> list[VideoEntry]:
    """Return the videos that a folder's metadata table lists, followed by the folder's other videos."""
    listed = [
        replace(video, folder=folder) if folder in absolute_path(video.path).parents else video
        for video in read_manifest(metadata)
    ]
    listed_paths = {absolute_path(video.path) for video in listed}
    unlisted = [video for video in videos if absolute_path(video.path) not in listed_paths]
    if unlisted:
        names = _format_file_names(video.path for video in unlisted)
        log_message(f"warning: {escape_text(str(metadata))} does not list {names}; scoring without a prompt")
    return [*attach_score_prompts(score_prompt, listed, "videos"), *unlisted]


def _attach_captions(videos: Sequence[VideoEntry]) -> list[VideoEntry]:
    """Give each video the prompt in its caption file, or else the prompt in its metadata."""
    captioned = []
    files = [find_caption_file(Path(video.path)) for video in videos]
    schedules = iter(read_caption_files([file for file in files if file]))
    for video, file in zip(videos, files, strict=True):
        schedule = next(schedules) if file else ()
        captioned.append(_apply_listed_prompt(video, ListedPrompt(schedule), "caption files", 0) if schedule else video)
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


# -- Prompts from a list -----------------------------------------------------------------------------------------------


def _apply_listed_prompt(
    video: VideoEntry, entry: ListedPrompt, paired_by: str, list_size: int, seed: str = ""
) -> VideoEntry:
    """Copy a list entry into a video. `list_size` is the number of distinct prompts in the list."""
    return replace(
        video,
        prompt=entry.text,
        texts=entry.texts if len(entry.texts) > 1 else (),
        score_prompt=entry.score_prompt or video.score_prompt,
        seed=video.seed or seed,
        style=entry.style or video.style,
        tags=entry.tags,
        prompt_extra=entry.prompt_extra,
        paired_by=paired_by,
        listed=list_size,
    )


def _pair_with_selection(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, options: ListOptions
) -> list[VideoEntry]:
    """Pair videos with a list of which a protocol may use only some prompts.

    The videos were generated either from the selected prompts alone, or from the whole list. Videos of other prompts
    are skipped only if every selected prompt has a video.
    """
    selected = [prompts[line] for line in options.requirements.select_lines([prompt.text for prompt in prompts])]
    if not selected:
        return _pair_with_list(videos, prompts, label, options.names)
    note = f"note: the protocol selects {len(selected)} of the {len(prompts)} prompts in {escape_text(label)}"
    with_selection: list[VideoEntry] = []
    if len(videos) % len(selected) == 0:
        with suppress(ConfigError), muted_messages():  # The names may refer to the whole list, which is tried next.
            with_selection = _pair_with_list(videos, selected, label, options.names)
    if with_selection and not any(video.in_list_order for video in with_selection):
        log_message(f"{note}; the videos are paired with these")
        return _pair_with_list(videos, selected, label, options.names)  # The trial logged no warnings.
    try:
        paired = _pair_with_list(videos, prompts, label, options.names)
    except ConfigError:
        if not with_selection:
            raise
        # The names identify no prompt in either list, so their order decides.
        paired = _pair_with_list(videos, selected, label, options.names)
    texts = {prompt.text for prompt in selected}
    kept = [replace(video, listed=len(texts)) for video in paired if video.prompt in texts]
    if len({video.prompt for video in kept}) < len(texts):
        log_message(f"{note}, but not all of these have a video, so the whole list is used")
        return paired
    log_message(f"{note}; {len(kept)} of the {len(paired)} videos have these prompts and are scored")
    return kept


def _pair_with_list(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, name_pattern: str
) -> list[VideoEntry]:
    """Pair the videos of one or more models with a prompt list. If that fails, the error has advice that was tried."""

    def attempt(selection: Sequence[VideoEntry], pattern: str) -> list[VideoEntry]:
        return attach_named_models(_pair_models(selection, prompts, label, pattern), pattern)

    try:
        return _pair_models(videos, prompts, label, name_pattern)
    except AmbiguityError as error:
        lines = list_lines_with_comments(label)
        lacks_only_comments = [line for line in lines if not starts_with_hash(line)] == [item.text for item in prompts]
        if lacks_only_comments and _has_video_per_line([video.path for video in videos], lines):
            log_message(f"warning: every line of {escape_text(label)} has a video, so its comments count as prompts")
            return _pair_models(videos, read_prompts(lines), label, name_pattern)
        if name_pattern:
            raise
        raise Advisor(videos, len(prompts), attempt).explain(error) from None


def _pair_models(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, name_pattern: str
) -> list[VideoEntry]:
    """Pair videos with a prompt list. Each model's videos are returned in list order."""
    if "{model}" in name_pattern and not identifies_prompts(name_pattern):
        return _pair_each_named_model(videos, prompts, label, name_pattern)
    if len(prompts) == 1:
        paired = [_apply_listed_prompt(video, prompts[0], "one prompt for all", 1) for video in videos]
        check_embedded_prompts(paired, inferred=True)
        warn_of_strays(videos, prompts[0].text)
        return [apply_pattern_seed(video, name_pattern) for video in paired]
    texts = _choose_texts_to_match(prompts, [get_stem(video.path) for video in videos])
    first_line_by_text = {text: line for line, text in reversed(list(enumerate(texts)))}
    listing = PromptList(label, texts, [prompt.cells for prompt in prompts])
    paired = []
    models = _merge_consecutive_folders(group_by_model(videos, texts), listing)
    if name_pattern:
        pairings = [(model, pair_videos(model, listing, name_pattern)) for model, _ in models]
    else:
        embedded = {model: [videos[index].embedded_prompt for index in indices] for model, indices in models}
        pairings = _infer_pairings(embedded, listing, prompts)
    for (_, indices), (model, pairing) in zip(models, pairings, strict=True):
        rows_by_video = dict(zip(indices, find_lines(model, listing, pairing), strict=True))
        lines = [first_line_by_text[text] for text in pairing.texts]
        for line, index, seed in sorted(zip(lines, indices, pairing.seeds or [""] * len(lines), strict=True)):
            video = _apply_listed_prompt(videos[index], prompts[line], pairing.rule, len(first_line_by_text), seed)
            extra = merge_extra_columns(prompts[row].prompt_extra for row in rows_by_video[index])
            paired.append(replace(video, in_list_order=pairing.by_position, prompt_extra=extra))
    check_embedded_prompts(paired, inferred=True)
    if not name_pattern and any(pairing.rule != BY_METADATA for _, pairing in pairings):
        check_batches(pairings, listing)
        _check_concatenated_list(pairings, listing)
        if any(pairing.by_line for _, pairing in pairings):
            used = {text for _, pairing in pairings for text in pairing.texts}
            check_wrapped_prompts(prompts, [line for line, text in enumerate(texts) if text in used])
        warn_of_doubtful_numbers(pairings, listing)
    return paired


def _pair_each_named_model(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, name_pattern: str
) -> list[VideoEntry]:
    """Infer the prompts of each model's videos separately, for a pattern that identifies only the models."""
    videos_by_model = group_by(attach_named_models(videos, name_pattern), lambda video: video.model_in_name)
    paired = [video for own in videos_by_model.values() for video in _pair_models(own, prompts, label, "")]
    if "{seed}" in name_pattern:  # The pattern overrides inferred seeds.
        return [apply_pattern_seed(replace(video, seed=""), name_pattern) for video in paired]
    return paired


def _infer_pairings(
    models: Mapping[VideoNames, Sequence[str]], listing: PromptList, prompts: Sequence[ListedPrompt]
) -> list[tuple[VideoNames, Pairing]]:
    """Pair each folder, given the prompts in its videos' metadata.

    If videos are missing, a folder's numbers may count from 0 or from 1. The other folders decide if they all agree.
    """
    pairings = {}
    errors = {}
    for model, embedded in models.items():
        try:
            pairings[model] = pair_by_embedded_prompts(embedded, model, listing) or _infer_pairing(
                model, listing, prompts
            )
        except ConfigError as error:
            errors[model] = error
    starts = {pairing.first_number for pairing in pairings.values()} - {None}
    for model, ambiguity in errors.items():
        if starts not in ({0}, {1}):
            raise ambiguity
        (first,) = starts
        pairings[model] = _infer_pairing(model, replace(listing, first_number=first), prompts)
        if pairings[model].first_number != first:
            raise ambiguity
        num_missing = len(set(listing.texts) - set(pairings[model].texts))
        log_message(
            f"note: {escape_text(model.folder)} is taken to count from {first}, like the other models, so the videos "
            f"of {count_noun(num_missing, 'prompt')} are missing. If it counts differently, use a --manifest"
        )
    return [(model, pairings[model]) for model in models]


def _infer_pairing(videos: VideoNames, listing: PromptList, prompts: Sequence[ListedPrompt]) -> Pairing:
    """Pair one folder's videos. If that fails, the error also names any prompt that seems to run over two lines."""
    try:
        return _pair_within_category(videos, listing)
    except AmbiguityError as error:
        if len(videos.names) % len(prompts):
            error.hint = describe_wrapped_prompt(prompts)
        raise


def _check_concatenated_list(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Raise ConfigError if the list may be the concatenation of one list per folder, each numbered from the start."""
    used = [set(pairing.texts) for _, pairing in pairings]
    all_start_at_top = all(texts == set(listing.texts[: len(texts)]) for texts in used)
    if len(used) > 1 and all_start_at_top and sum(map(len, used)) == len(set(listing.texts)):
        folders = [escape_text(model.folder) for model, _ in pairings]
        raise ConfigError(
            f"{escape_text(listing.label)} has as many prompts as {join_words(folders)} have videos together, but each "
            "folder restarts its numbering. Score each folder separately with its part of the list (score "
            f"{folders[0]} --prompts {folders[0]}.txt). If the folders share their prompts, list only those"
        )


def _merge_consecutive_folders(
    models: list[tuple[VideoNames, list[int]]], listing: PromptList
) -> list[tuple[VideoNames, list[int]]]:
    """Treat several folders as one if their numbering continues from folder to folder and covers the whole list."""
    names = tuple(name for model, _ in models for name in model.names)
    paths = tuple(path for model, _ in models for path in model.paths)
    merged = VideoNames(models[0][0].folder, names, paths)
    if len(models) > 1 and len(set(names)) == len(names) == len(listing.texts) and numbers_cover_list(merged, listing):
        return [(merged, [index for _, indices in models for index in indices])]
    return models


def _pair_within_category(videos: VideoNames, listing: PromptList) -> Pairing:
    """Pair one folder's videos. A folder that is named after a category in the list may cover only that category.

    Raises:
        ConfigError: the names fit both the whole list and the category, but give different prompts.
    """
    folder = extract_alphanumerics(videos.folder)
    matching_columns = [
        [column for column, cell in cells.items() if extract_alphanumerics(cell) == folder] for cells in listing.cells
    ]
    lines = [line for line, columns in enumerate(matching_columns) if columns]
    if len(lines) < 2 or len(lines) == len(listing.texts) or folder.isdecimal():
        return pair_videos(videos, listing)
    category = PromptList(listing.label, [listing.texts[i] for i in lines], [listing.cells[i] for i in lines])
    pairings = []
    for candidate in (category, listing):
        with suppress(ConfigError):
            pairings.append(pair_videos(videos, candidate))
    best, *alternatives = pairings or [pair_videos(videos, category)]  # If neither fits, raise the category's error.
    is_grouping = all(
        normalize_column_name(name) in GROUPING_COLUMNS for columns in matching_columns for name in columns
    )
    for other in alternatives:
        is_clearly_better = is_grouping and best.is_balanced and not other.is_balanced
        if other.texts != best.texts and not is_clearly_better:
            choices = f"all {len(listing.texts)} prompts, or only the {len(lines)} labeled with the folder's name"
            raise make_ambiguity_error(videos, listing, f"the file names could refer to {choices}")
    return replace(best, rule=f"{best.rule}, among the prompts labeled {videos.folder!r}")


def _choose_texts_to_match(prompts: Sequence[ListedPrompt], names: Sequence[str]) -> list[str]:
    """Return the generation prompts or the score prompts, whichever occur in more file names.

    Many models generate from an extended prompt, but name the video after the original one. Schedules that start
    with the same prompt are told apart by their later prompts.
    """
    schedules_per_opening = Counter(text for text, _ in {(prompt.text, prompt.texts) for prompt in prompts})
    generation = [
        " | ".join(segment.text for segment in prompt.texts) if schedules_per_opening[prompt.text] > 1 else prompt.text
        for prompt in prompts
    ]
    scoring = [prompt.score_prompt or text for prompt, text in zip(prompts, generation, strict=True)]
    if scoring == generation:
        return generation
    return max(generation, scoring, key=lambda texts: sum(map(bool, find_prompts_in_names(names, texts))))
