"""Collects the videos of a command with their prompts.

`words` finds the videos of files, folders and patterns, `manifest` those of a table. Prompts come from the manifest,
from what lies beside the videos, or from a list: then `pairing` finds out whose is which.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from itertools import chain
from pathlib import Path

from bench.config.messages import listed_words, printable, say
from bench.errors import ConfigError
from bench.videos.columns import CATEGORIES, plain
from bench.videos.manifest import VideoEntry, read_manifest
from bench.videos.names import held_texts, letters
from bench.videos.pairing import IN_ORDER, Listing, Pairing, Videos, counts_all, pair, question
from bench.videos.prompt_lists import ListedPrompt, caption_of, read_prompts, read_scoring, read_text
from bench.videos.rows import by_model
from bench.videos.table import ENDINGS
from bench.videos.timed_texts import whole_number
from bench.videos.words import find_videos, names_of
from metrics.decoding.sources import absolute

KINDS = CATEGORIES | {"group", "kind", "method", "model", "type"}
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
        names: how names of videos are built, see `bench.videos.pairing`; empty to find out.

    Raises:
        ConfigError: nothing to score, a pattern without a match, or prompts that cannot be paired with the videos.
    """
    tables = [path for path in paths if Path(path).suffix.lower() in ENDINGS and Path(path).is_file()]
    if not manifest and paths and len(tables) == len(paths):
        manifest, *paths = paths
    if manifest and paths:
        raise ConfigError(f"{printable(manifest)} names the videos and their prompts itself: give no others with it")
    if manifest:
        return _listed(manifest, prompts, score_prompt, names)
    entries = read_prompts(prompts, score_prompt) if prompts else ()
    words = [word for word in paths if word not in tables]  # a shell lists tables between videos
    found = [(word, *find_videos(word, [entry.text for entry in entries])) for word in words]
    if not found:
        raise ConfigError("no videos to score: give files, folders of pictures, globs, or --manifest FILE")
    if tables:
        say(f"note: left out, no videos: {names_of(tables)}")
    if prompts:
        doubt = next((content.doubt for _, _, content in found if content.doubt), "")
        return _paired([video for _, videos, _ in found for video in videos], entries, _label(prompts), names, doubt)
    if score_prompt and not any(content.metadata or content.prompts for _, _, content in found):
        raise ConfigError("--score-prompt goes with --prompts or --manifest, which say what the videos were made from")
    described = []
    for word, videos, content in found:
        if content.metadata is not None:
            described += _with_metadata(videos, absolute(word), content.metadata, score_prompt)
        elif content.prompts is not None:
            file = str(content.prompts)
            described += _paired(videos, read_prompts(file, score_prompt), file, names, content.doubt)
        else:
            described += _captioned(videos)
    return described


def _label(prompts: str | Sequence[str]) -> str:
    """Returns what messages call a list."""
    return prompts if isinstance(prompts, str) else "prompts"


# -- a manifest --------------------------------------------------------------------------------------------------------


def _listed(
    manifest: str, prompts: str | Sequence[str], score_prompt: str | Sequence[str], names: str
) -> list[VideoEntry]:
    """Returns the videos of a manifest; where it gives no prompts, they have them from a list.

    An `id` in both says whose is which; else those of each row are paired as in a folder.
    """
    folder = absolute(Path(manifest).parent)
    videos = [replace(video, folder=folder) for video in read_manifest(Path(manifest))]
    if not prompts:
        return _scored_by(score_prompt, videos)
    if any(video.prompt for video in videos):
        raise ConfigError(f"{printable(manifest)} gives the prompts itself: leave out --prompts")
    entries, label = read_prompts(prompts, score_prompt), _label(prompts)
    if given := _by_id(videos, entries, printable(label)):
        if [prompt.id for prompt in given] in ([*map(str, range(n, n + len(given)))] for n in (0, 1)):
            _refuse_numbers_of_rows(videos, given, [entry.text for entry in entries])
        listed = len({entry.text for entry in entries})
        return [_with_prompt(*both, "the ids in the list", listed) for both in zip(videos, given, strict=True)]
    rows: dict[str, list[VideoEntry]] = {}
    for video in videos:
        rows.setdefault(video.method, []).append(video)
    return [video for row in rows.values() for video in _paired(row, entries, label, names)]


def _by_id(videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str) -> list[ListedPrompt]:
    """Returns the prompt of each video by the id that its manifest gives it; nothing if that or the list has none.

    Ids are compared as they are typed, or else as numbers.
    """
    columns = [{plain(name): value for name, value in video.extra} for video in videos]
    typed = [own.get("promptid") or own.get("id", "") for own in columns]
    for form in (str, whole_number):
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
        said = pair(Videos("", tuple(Path(video.path).stem for video in videos)), Listing("", texts))
    if said is not None and said.by != IN_ORDER and said.texts != tuple(prompt.text for prompt in given):
        raise ConfigError(
            "the ids in the manifest may only count its rows, since names of videos say other prompts than they do: "
            "leave them out, or write the prompts into the manifest"
        )


def _scored_by(score_prompt: str | Sequence[str], videos: list[VideoEntry]) -> list[VideoEntry]:
    """Returns videos with the texts of a second list; as they are without one."""
    if not score_prompt:
        return videos
    pairs = zip(videos, read_scoring(score_prompt, len(videos), "videos"), strict=True)
    return [
        replace(own, score_prompt=other.text, style=other.style or own.style, tags=other.tags or own.tags)
        for own, other in pairs
    ]


# -- what lies beside videos -------------------------------------------------------------------------------------------


def _with_metadata(
    videos: Sequence[VideoEntry], folder: Path, metadata: Path, score_prompt: str | Sequence[str]
) -> list[VideoEntry]:
    """Returns the videos that the table in a folder names, then those of the folder that it does not."""
    named = [
        replace(video, folder=folder) if folder in absolute(video.path).parents else video
        for video in read_manifest(metadata)
    ]
    known = {absolute(entry.path) for entry in named}
    others = [video for video in videos if absolute(video.path) not in known]
    if others:
        unnamed = names_of([video.path for video in others])
        say(f"warning: {printable(str(metadata))} does not name {unnamed}: scored without a prompt")
    return [*_scored_by(score_prompt, named), *others]


def _captioned(videos: Sequence[VideoEntry]) -> list[VideoEntry]:
    """Returns videos with the texts that stand beside them; those that have none stay as they are."""
    found = []
    for video in videos:
        file = caption_of(Path(video.path))
        text = read_text(file) if file else ""
        found.append(replace(video, prompt=text, paired_by="the files beside them") if text else video)
    without = [video.path for video in found if not video.prompt]
    if 0 < len(without) < len(found):
        say(f"warning: no text beside {names_of(without)}: scored without a prompt")
    return found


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


def _paired(
    videos: Sequence[VideoEntry], prompts: Sequence[ListedPrompt], label: str, pattern: str, doubt: str = ""
) -> list[VideoEntry]:
    """Returns videos with the prompts of a list, those of a model in the order of the list.

    Args:
        videos: of one or several models.
        prompts: the list, repeats included.
        label: what messages call it.
        pattern: how names are built; empty to find out.
        doubt: why the order of the videos cannot be known; empty if it can.
    """
    if len(prompts) == 1:
        return [_with_prompt(video, prompts[0], "one prompt for all", 1) for video in videos]
    texts = _texts_in_names(prompts, [Path(video.path).stem for video in videos])
    listing = Listing(label, texts, [prompt.cells for prompt in prompts])
    line_of = {text: line for line, text in reversed([*enumerate(texts)])}
    paired, lines_of = list[VideoEntry](), list[tuple[str, set[int]]]()
    for model, places in _numbered_on(by_model(videos, texts), listing):
        own, part = _with_own_prompts(model, listing, pattern)
        if own.by == IN_ORDER and doubt:
            raise question(model, listing, doubt)
        lines = [line_of[text] for text in own.texts]
        for line, place, seed in sorted(zip(lines, places, own.seeds or [""] * len(lines), strict=True)):
            paired.append(_with_prompt(videos[place], prompts[line], own.by + part, len(line_of), seed))
        lines_of.append((model.folder, {*lines}))
    if len(lines_of) > 1 and not pattern:
        _refuse_joined(lines_of, listing)
    return paired


def _numbered_on(models: list[tuple[Videos, list[int]]], listing: Listing) -> list[tuple[Videos, list[int]]]:
    """Returns folders as one where the numbers in their names go on from one to the next, through the whole list."""
    names, paths = (tuple(chain(*own)) for own in zip(*((m.names, m.paths) for m, _ in models), strict=True))
    if len(models) > 1 and len({*names}) == len(names) == len(listing.texts):
        joined = Videos(models[0][0].folder, names, paths)
        if counts_all(joined, listing):
            return [(joined, [place for _, places in models for place in places])]
    return models


def _texts_in_names(prompts: Sequence[ListedPrompt], names: Sequence[str]) -> list[str]:
    """Returns the text of each prompt that names may hold: many models extend a prompt, and call the video after it."""
    given = [prompt.text for prompt in prompts]
    scored_by = [prompt.score_prompt or prompt.text for prompt in prompts]
    if scored_by == given:
        return given
    held, by_score = (sum(map(bool, held_texts(names, texts))) for texts in (given, scored_by))
    return scored_by if by_score > held else given


def _with_own_prompts(videos: Videos, listing: Listing, pattern: str) -> tuple[Pairing, str]:
    """Returns the prompts of the videos of a model, and a remark if its folder is called after a part of the list.

    Raises:
        ConfigError: names fit the whole list and that part, in different ways.
    """
    name = letters(videos.folder)
    columns = [[column for column, cell in cells.items() if letters(cell) == name] for cells in listing.cells]
    lines = [line for line, own in enumerate(columns) if own]
    if len(lines) < 2 or len(lines) == len(listing.texts) or name.isdecimal() or pattern:
        return pair(videos, listing, pattern), ""
    of_part = Listing(listing.label, [listing.texts[i] for i in lines], [listing.cells[i] for i in lines])
    readings = []
    for part in (of_part, listing):
        with suppress(ConfigError):
            readings.append(pair(videos, part))
    is_kind = all(plain(column) in KINDS for own in columns for column in own)
    if len(readings) == 2 and is_kind and readings[0].whole > readings[1].whole:
        readings.pop()
    if len(readings) == 2 and readings[0].texts != readings[1].texts:
        raise question(
            videos, listing, f"names can count all {len(listing.texts)} prompts, or the {len(lines)} with that word"
        )
    return (readings or [pair(videos, of_part)])[0], f", among those with {videos.folder!r}"


def _refuse_joined(models: Sequence[tuple[str, set[int]]], listing: Listing) -> None:
    """Raises ConfigError if folders count their videos anew, and the list has as many prompts as all have together."""
    anew = all(lines == {*range(len(lines))} for _, lines in models)
    if anew and sum(len(lines) for _, lines in models) == len({*listing.texts}):
        names = [printable(folder) for folder, _ in models]
        raise ConfigError(
            f"{printable(listing.label)} has as many prompts as {listed_words(names)} have videos together, and each "
            f"numbers its own anew: score each by itself with its part of the list (score {names[0]} --prompts "
            f"{names[0]}.txt); or, if they share prompts, give a list of those alone"
        )
