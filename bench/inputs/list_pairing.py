"""Give the videos of all models their entries of a prompt list. `pairing` matches the names of one folder."""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from bench._system.console import count_noun, escape_text, join_words, log_message, muted_messages
from bench._system.grouping import group_by
from bench._system.portability import get_stem
from bench.config.protocol import VideoRequirements
from bench.errors import ConfigError
from bench.inputs.embedded import (
    BY_METADATA,
    apply_pattern_seed,
    check_embedded_prompts,
    pair_by_embedded_prompts,
)
from bench.inputs.extra_columns import merge_extra_columns
from bench.inputs.file_names import extract_alphanumerics, find_prompts_in_names
from bench.inputs.manifest import VideoEntry
from bench.inputs.method_names import group_by_model
from bench.inputs.models_in_names import attach_named_models
from bench.inputs.pairing import (
    Pairing,
    PromptList,
    VideoNames,
    check_batches,
    check_doubts,
    make_ambiguity_error,
    numbers_cover_list,
    pair_videos,
)
from bench.inputs.pairing.advice import Advisor, check_strays
from bench.inputs.pairing.ambiguity import AmbiguityError, DoubtfulPairingError
from bench.inputs.pairing.by_pattern import identifies_prompts
from bench.inputs.pairing.repeated_prompts import find_lines
from bench.inputs.prompt_lists import (
    ListedPrompt,
    list_lines_with_comments,
    read_prompts,
)
from bench.inputs.tables.columns import CATEGORY_COLUMNS, normalize_column_name
from bench.inputs.tables.comments import starts_with_hash
from bench.inputs.wrapped_prompts import check_wrapped_prompts, describe_wrapped_prompt

GROUPING_COLUMNS = CATEGORY_COLUMNS | {"group", "kind", "method", "model", "type"}
"""Columns that may select a folder's prompts. Other columns, such as `winner`, may contain its name by chance."""


def has_video_per_line(paths: Sequence[str], lines: Sequence[str]) -> bool:
    """Return whether each folder has as many videos as there are lines."""
    return {*Counter(Path(path).parent for path in paths).values()} == {len(lines)}


def apply_listed_prompt(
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


def pair_with_selection(
    videos: Sequence[VideoEntry],
    prompts: Sequence[ListedPrompt],
    label: str,
    name_pattern: str,
    requirements: VideoRequirements,
) -> list[VideoEntry]:
    """Pair videos with a list of which a protocol may use only some prompts.

    The videos were generated either from the selected prompts alone, or from the whole list. Videos of other prompts
    are skipped only if every selected prompt has a video. The five attempts are, in order:

    1. The protocol selects no prompt, so the whole list is used.
    2. A silent trial with the selected prompts, if each could have equally many videos.
    3. The trial paired the videos by their names, so it is repeated with all checks, and is the result.
    4. Otherwise the whole list is tried. If it fails and the trial failed too, its error is raised.
    5. The whole list failed, but the trial paired the videos by their order. That pairing is used.
    """
    selected = [prompts[line] for line in requirements.select_lines([prompt.text for prompt in prompts])]
    if not selected:
        return pair_with_list(videos, prompts, label, name_pattern)
    note = f"note: the protocol selects {len(selected)} of the {len(prompts)} prompts in {escape_text(label)}"
    with_selection: list[VideoEntry] = []
    if len(videos) % len(selected) == 0:
        with suppress(ConfigError), muted_messages():  # The names may refer to the whole list, which is tried next.
            with_selection = _pair_models(videos, selected, label, name_pattern, is_trial=True)
    if with_selection and not any(video.in_list_order for video in with_selection):
        log_message(f"{note}; the videos are paired with these")
        return pair_with_list(videos, selected, label, name_pattern)
    try:
        paired = pair_with_list(videos, prompts, label, name_pattern)
    except ConfigError:
        if not with_selection:
            raise
        # The names identify no prompt in either list, so their order decides.
        paired = pair_with_list(videos, selected, label, name_pattern)
    texts = {prompt.text for prompt in selected}
    kept = [replace(video, listed=len(texts)) for video in paired if video.prompt in texts]
    if len({video.prompt for video in kept}) < len(texts):
        log_message(f"{note}, but not all of these have a video, so the whole list is used")
        return paired
    log_message(f"{note}; {len(kept)} of the {len(paired)} videos have these prompts and are scored")
    return kept


def pair_with_list(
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
        fits_lines = lacks_only_comments and has_video_per_line([video.path for video in videos], lines)
        if fits_lines and not isinstance(error, DoubtfulPairingError):
            log_message(f"warning: every line of {escape_text(label)} has a video, so its comments count as prompts")
            return _pair_models(videos, read_prompts(lines), label, name_pattern)
        if name_pattern:
            raise
        raise Advisor(videos, len(prompts), attempt).explain(error) from None


def _pair_models(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, name_pattern: str, is_trial: bool = False
) -> list[VideoEntry]:
    """Pair videos with a prompt list. Each model's videos are returned in list order.

    A trial only asks whether the list fits, so it accepts names with a second reading.
    """
    if "{model}" in name_pattern and not identifies_prompts(name_pattern):
        return _pair_each_named_model(videos, prompts, label, name_pattern, is_trial)
    if len(prompts) == 1:
        paired = [apply_listed_prompt(video, prompts[0], "one prompt for all", 1) for video in videos]
        check_embedded_prompts(paired, inferred=True)
        if not name_pattern and not is_trial:
            for model, _ in group_by_model(videos, [prompts[0].text]):
                check_strays(model, prompts[0].text)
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
            video = apply_listed_prompt(videos[index], prompts[line], pairing.rule, len(first_line_by_text), seed)
            extra = merge_extra_columns(prompts[row].prompt_extra for row in rows_by_video[index])
            paired.append(replace(video, in_list_order=pairing.by_position, prompt_extra=extra))
    check_embedded_prompts(paired, inferred=True)
    if not name_pattern and any(pairing.rule != BY_METADATA for _, pairing in pairings):
        check_batches(pairings, listing)
        _check_concatenated_list(pairings, listing)
        if not is_trial:
            check_wrapped_prompts(prompts, pairings, listing)
            check_doubts(pairings, listing)
    return paired


def _pair_each_named_model(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, name_pattern: str, is_trial: bool
) -> list[VideoEntry]:
    """Infer the prompts of each model's videos separately, for a pattern that identifies only the models."""
    videos_by_model = group_by(attach_named_models(videos, name_pattern), lambda video: video.model_in_name)
    paired = [video for own in videos_by_model.values() for video in _pair_models(own, prompts, label, "", is_trial)]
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
