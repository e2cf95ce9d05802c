"""Collects the videos of a command with their prompts.

`folders` finds the videos of files, folders and patterns, `manifest` those of a table. Prompts come from the manifest,
from what lies beside the videos, or from a list: then `pairing` finds out whose is which.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, escape_text, join_words, log_message
from bench.errors import ConfigError
from bench.inputs.embedded import (
    BY_METADATA,
    apply_pattern_seed,
    attach_metadata,
    check_embedded_prompts,
    pair_by_embedded_prompts,
)
from bench.inputs.file_names import extract_alphanumerics, find_prompts_in_names
from bench.inputs.folders import (
    DiscoveredVideos,
    check_subfolders,
    discover_videos,
    find_model_folders,
    list_visible_entries,
)
from bench.inputs.manifest import VideoEntry, read_manifest
from bench.inputs.method_names import group_by_model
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
from bench.inputs.prompt_lists import ListedPrompt, attach_score_prompts, find_caption_file, read_caption, read_prompts
from bench.inputs.prompt_schedules import normalize_integer
from bench.inputs.tables.columns import CATEGORY_COLUMNS, normalize_column_name
from bench.inputs.tables.reader import TABLE_EXTENSIONS
from bench.inputs.unknown_columns import describe_merged_models
from metrics.decoding.sources import absolute_path, stored_file

KINDS = CATEGORY_COLUMNS | {"group", "kind", "method", "model", "type"}
"""Names of columns that say which prompts a folder has; others, such as `winner`, may have its name by chance."""


def collect(
    paths: Sequence[str],
    prompts: str | Sequence[str],
    manifest: str,
    score_prompt: str | Sequence[str] = "",
    names: str = "",
) -> list[VideoEntry]:
    """Returns the videos of a command, at least one, in the order they are scored; says what is left out.

    Args:
        paths: files, folders of pictures, folders of videos, and patterns; or a manifest.
        prompts: a prompt list, or texts: for the videos of each folder, or one for all; empty for the lists and
            metadata that lie in the folders.
        manifest: a file that `read_manifest` reads; empty for none.
        score_prompt: a second list, whose texts score the videos in place of the prompts; empty for none.
        names: how names of videos are built, see `bench.inputs.pairing`; empty to find out.

    Raises:
        ConfigError: nothing to score, a pattern without a match, or prompts that cannot be paired with the videos.
    """
    tables = [path for path in paths if Path(path).suffix.lower() in TABLE_EXTENSIONS and Path(path).is_file()]
    if not manifest and paths and len(tables) == len(paths):
        manifest, *paths = paths
    if manifest and paths:
        raise ConfigError(f"{escape_text(manifest)} names the videos and their prompts itself: give no others with it")
    if manifest:
        return _checked_manifest(_listed(manifest, prompts, score_prompt, names), manifest)
    words = [discover_videos(word) for word in paths if word not in tables]  # a shell lists tables between videos
    if not words:
        raise ConfigError("no videos to score: give files, folders of pictures, globs, or --manifest FILE")
    if tables:
        log_message(f"note: left out, no videos: {_names_of(tables)}")
    if prompts:
        entries = read_prompts(prompts, score_prompt)
        return _paired([video for found in words for video in _videos(found, entries)], entries, _label(prompts), names)
    if score_prompt and not any(found.metadata or found.prompts for found in words):
        raise ConfigError("--score-prompt goes with --prompts or --manifest, which say what the videos were made from")
    videos = []
    for found in words:
        if found.metadata is not None:
            listed = _with_metadata(_videos(found), absolute_path(found.word), found.metadata, score_prompt)
            videos += _checked_manifest(listed, str(found.metadata))
        elif found.prompts is not None:
            entries = read_prompts(str(found.prompts), score_prompt)
            videos += _paired(_videos(found, entries), entries, str(found.prompts), names)
        else:
            videos += [apply_pattern_seed(video, names) for video in _captioned(_videos(found))]
    return videos


def _videos(found: DiscoveredVideos, prompts: Sequence[ListedPrompt] = ()) -> list[VideoEntry]:
    """Returns the videos of a word of the command, and says which files beside them are left out."""
    word, paths = found.word, found.videos
    if found.metadata is None:
        check_subfolders(word, paths, [prompt.text for prompt in prompts])
    if Path(paths[0]).parent == Path(word):
        captions = [] if prompts or found.metadata else [find_caption_file(Path(path)) for path in paths]
        used = {found.metadata, found.prompts, *captions, *(stored_file(Path(path)) for path in paths)}
        if others := [entry for entry in list_visible_entries(Path(word)) if entry not in used]:
            log_message(f"note: {escape_text(word)}: left out, no videos: {_names_of(others)}")
    videos = [VideoEntry(path, folder=row) for path, row in zip(paths, find_model_folders(word, paths), strict=True)]
    return videos if found.metadata and not prompts else attach_metadata(videos)


def _label(prompts: str | Sequence[str]) -> str:
    """Returns what messages call a list."""
    return prompts if isinstance(prompts, str) else "prompts"


def _names_of(paths: Iterable[str | Path]) -> str:
    """Returns the names of the first files of many, and how many more there are."""
    return abbreviate([escape_text(Path(path).name) for path in paths])


# -- a manifest --------------------------------------------------------------------------------------------------------


def _listed(
    manifest: str, prompts: str | Sequence[str], score_prompt: str | Sequence[str], names: str
) -> list[VideoEntry]:
    """Returns the videos of a manifest; where it gives no prompts, they have them from a list.

    An `id` in both says whose is which; else those of each row are paired as in a folder.
    """
    folder = absolute_path(Path(manifest).parent)
    videos = [replace(video, folder=folder) for video in read_manifest(Path(manifest))]
    if not prompts:
        return attach_score_prompts(score_prompt, videos, "videos")
    if any(video.prompt for video in videos):
        raise ConfigError(f"{escape_text(manifest)} gives the prompts itself: leave out --prompts")
    entries, label = read_prompts(prompts, score_prompt), _label(prompts)
    if given := _by_id(videos, entries, escape_text(label)):
        if [prompt.id for prompt in given] in ([*map(str, range(n, n + len(given)))] for n in (0, 1)):
            _refuse_numbers_of_rows(videos, given, [entry.text for entry in entries])
        listed = len({entry.text for entry in entries})
        return [_with_prompt(*both, "the ids in the list", listed) for both in zip(videos, given, strict=True)]
    rows: dict[str, list[VideoEntry]] = {}
    for video in videos:
        rows.setdefault(video.method, []).append(video)
    return [video for row in rows.values() for video in _paired(row, entries, label, names)]


def _checked_manifest(videos: Sequence[VideoEntry], manifest: str) -> list[VideoEntry]:
    """Return the videos of a manifest, with the prompts that their files store where the manifest has none.

    Warns if the manifest seems to put several models into one row.

    Raises:
        ConfigError: the files contradict the manifest's prompts.
    """
    # A manifest leaves nothing to names, so the seeds in them are not used.
    videos = [_with_embedded_prompt(replace(video, seed_hint=None)) for video in attach_metadata(videos)]
    check_embedded_prompts(videos, inferred=False)
    if warning := describe_merged_models(videos, manifest):
        log_message(f"warning: {warning}")
    return videos


def _by_id(videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str) -> list[ListedPrompt]:
    """Returns the prompt of each video by the id that its manifest gives it; nothing if that or the list has none.

    Ids are compared as they are typed, or else as numbers.
    """
    columns = [{normalize_column_name(name): value for name, value in video.extra} for video in videos]
    typed = [own.get("promptid") or own.get("id", "") for own in columns]
    for form in (str, normalize_integer):
        ids, of = [*map(form, typed)], dict[str, list[ListedPrompt]]()
        for prompt in prompts:
            of.setdefault(form(prompt.id), []).append(prompt)
        if not any(ids) or not any(of):
            return []
        several = [own for own in ids if len({prompt.compared for prompt in of.get(own, [])}) != 1 or not own]
        if not several:
            return [of[own][0] for own in ids]
    raise ConfigError(
        f"{label} has {'several prompts' if several[0] in of else 'no prompt'} with the id {several[0]!r} of the "
        "manifest: give each prompt the id that its videos have"
    )


def _refuse_numbers_of_rows(videos: Sequence[VideoEntry], given: Sequence[ListedPrompt], texts: Sequence[str]) -> None:
    """Raises ConfigError if names say other prompts than ids do, which may only count the rows of the manifest."""
    said = None
    with suppress(ConfigError):  # names that can mean several things speak against nothing
        said = pair_videos(VideoNames("", tuple(Path(video.path).stem for video in videos)), PromptList("", texts))
    if said is not None and said.rule != IN_ORDER and said.texts != tuple(prompt.text for prompt in given):
        raise ConfigError(
            "the ids in the manifest may only count its rows, since names of videos say other prompts than they do: "
            "leave them out, or write the prompts into the manifest"
        )


# -- what lies beside videos -------------------------------------------------------------------------------------------


def _with_metadata(
    videos: Sequence[VideoEntry], folder: Path, metadata: Path, score_prompt: str | Sequence[str]
) -> list[VideoEntry]:
    """Returns the videos that the table in a folder names, then those of the folder that it does not."""
    named = [
        replace(video, folder=folder) if folder in absolute_path(video.path).parents else video
        for video in read_manifest(metadata)
    ]
    known = {absolute_path(entry.path) for entry in named}
    others = [video for video in videos if absolute_path(video.path) not in known]
    if others:
        unnamed = _names_of([video.path for video in others])
        log_message(f"warning: {escape_text(str(metadata))} does not name {unnamed}: scored without a prompt")
    return [*attach_score_prompts(score_prompt, named, "videos"), *others]


def _captioned(videos: Sequence[VideoEntry]) -> list[VideoEntry]:
    """Return videos with the prompts in their sidecar files, or else with those that the videos store."""
    found = []
    for video in videos:
        file = find_caption_file(Path(video.path))
        text = read_caption(file) if file else ""
        found.append(replace(video, prompt=text, paired_by="the files beside them") if text else video)
    check_embedded_prompts(found, inferred=False)
    found = [_with_embedded_prompt(video) for video in found]
    without = [video.path for video in found if not video.prompt]
    if 0 < len(without) < len(found):
        log_message(f"warning: no text beside {_names_of(without)}: scored without a prompt")
    return found


def _with_embedded_prompt(video: VideoEntry) -> VideoEntry:
    """Return a video without a prompt with the one that its file stores."""
    if video.prompt or not video.embedded_prompt:
        return video
    return replace(video, prompt=video.embedded_prompt, paired_by=BY_METADATA)


# -- a list ------------------------------------------------------------------------------------------------------------


def _with_prompt(video: VideoEntry, entry: ListedPrompt, paired_by: str, listed: int, seed: str = "") -> VideoEntry:
    """Returns a video with what a list of so many different prompts says of it."""
    return replace(
        video,
        prompt=entry.text,
        texts=entry.texts if len(entry.texts) > 1 else (),
        score_prompt=entry.score_prompt or video.score_prompt,
        seed=video.seed or seed,
        style=entry.style or video.style,
        tags=entry.tags,
        paired_by=paired_by,
        listed=listed,
    )


def _paired(videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, names: str) -> list[VideoEntry]:
    """Return the videos of one or several models with the prompts of a list, each model's in the order of the list."""
    if len(prompts) == 1:
        paired = [_with_prompt(video, prompts[0], "one prompt for all", 1) for video in videos]
        check_embedded_prompts(paired, inferred=True)
        return [apply_pattern_seed(video, names) for video in paired]
    texts = _texts_in_names(prompts, [Path(video.path).stem for video in videos])
    first_line_of = {text: line for line, text in reversed(list(enumerate(texts)))}
    listing = PromptList(label, texts, [prompt.cells for prompt in prompts])
    paired = []
    pairings = []
    for model, places in _numbered_on(group_by_model(videos, texts), listing):
        if names:
            pairing = pair_videos(model, listing, names)
        else:
            embedded = [videos[place].embedded_prompt for place in places]
            pairing = pair_by_embedded_prompts(embedded, model, listing) or _in_category(model, listing)
        pairings.append((model, pairing))
        lines = [first_line_of[text] for text in pairing.texts]
        for line, place, seed in sorted(zip(lines, places, pairing.seeds or [""] * len(lines), strict=True)):
            video = _with_prompt(videos[place], prompts[line], pairing.rule, len(first_line_of), seed)
            paired.append(replace(video, in_list_order=pairing.by_position))
    check_embedded_prompts(paired, inferred=True)
    if not names and any(pairing.rule != BY_METADATA for _, pairing in pairings):
        check_batches(pairings, listing)
        _check_joined_list(pairings, listing)
    return paired


def _check_joined_list(pairings: Sequence[tuple[VideoNames, Pairing]], listing: PromptList) -> None:
    """Raise ConfigError if the list may be the concatenation of one list per folder, each numbered from the start."""
    used = [set(pairing.texts) for _, pairing in pairings]
    all_start_at_top = all(texts == set(listing.texts[: len(texts)]) for texts in used)
    if len(used) > 1 and all_start_at_top and sum(map(len, used)) == len(set(listing.texts)):
        folders = [escape_text(model.folder) for model, _ in pairings]
        raise ConfigError(
            f"{escape_text(listing.label)} has as many prompts as {join_words(folders)} have videos together, and each "
            f"numbers its own anew: score each by itself with its part of the list (score {folders[0]} --prompts "
            f"{folders[0]}.txt); or, if they share prompts, give a list of those alone"
        )


def _numbered_on(models: list[tuple[VideoNames, list[int]]], listing: PromptList) -> list[tuple[VideoNames, list[int]]]:
    """Returns folders as one where the numbers in their names go on from one to the next, through the whole list."""
    names = tuple(name for model, _ in models for name in model.names)
    joined = VideoNames(models[0][0].folder, names, tuple(path for model, _ in models for path in model.paths))
    if len(models) > 1 and len({*names}) == len(names) == len(listing.texts) and numbers_cover_list(joined, listing):
        return [(joined, [place for _, places in models for place in places])]
    return models


def _in_category(videos: VideoNames, listing: PromptList) -> Pairing:
    """Returns the prompts of a model's videos; a folder that is called after a value in the list may have those alone.

    Raises:
        ConfigError: names fit the whole list and that part, in different ways.
    """
    name = extract_alphanumerics(videos.folder)
    columns = [
        [column for column, cell in cells.items() if extract_alphanumerics(cell) == name] for cells in listing.cells
    ]
    lines = [line for line, own in enumerate(columns) if own]
    if len(lines) < 2 or len(lines) == len(listing.texts) or name.isdecimal():
        return pair_videos(videos, listing)
    part = PromptList(listing.label, [listing.texts[i] for i in lines], [listing.cells[i] for i in lines])
    readings = []
    for prompts in (part, listing):
        with suppress(ConfigError):
            readings.append(pair_videos(videos, prompts))
    first, *others = readings or [pair_videos(videos, part)]
    is_kind = all(normalize_column_name(column) in KINDS for own in columns for column in own)
    if any(other.texts != first.texts and not (is_kind and first.is_balanced > other.is_balanced) for other in others):
        both = f"all {len(listing.texts)} prompts, or the {len(lines)} with that word"
        raise make_ambiguity_error(videos, listing, f"names can count {both}")
    return replace(first, rule=f"{first.rule}, among those with {videos.folder!r}")


def _texts_in_names(prompts: Sequence[ListedPrompt], names: Sequence[str]) -> list[str]:
    """Returns the text of each prompt that names may hold: many models extend a prompt, and call the video after it."""
    given = [prompt.text for prompt in prompts]
    scoring = [prompt.score_prompt or prompt.text for prompt in prompts]
    return (
        given
        if scoring == given
        else max(given, scoring, key=lambda own: sum(map(bool, find_prompts_in_names(names, own))))
    )
