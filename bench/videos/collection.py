"""Collects the videos of a command with their prompts.

`words` finds the videos of files, folders and patterns, `manifest` those of a table. Prompts come from the manifest,
from what lies beside the videos, or from a list: then `pairing` finds out whose is which.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import chain
from pathlib import Path

from bench.config.messages import listed_words, printable
from bench.errors import ConfigError
from bench.videos.columns import CATEGORIES, plain
from bench.videos.manifest import VideoEntry, read_manifest
from bench.videos.names import held_texts, letters
from bench.videos.pairing import IN_ORDER, Listing, Pairing, Videos, counts_all, pair, question
from bench.videos.prompt_lists import ListedPrompt, caption_of, read_prompts, read_scoring, read_text
from bench.videos.rows import by_model
from bench.videos.table import ENDINGS
from bench.videos.timed_texts import whole_number
from bench.videos.words import Found, find_videos, left_out, names_of
from metrics.decoding.sources import absolute

KINDS = CATEGORIES | {"group", "kind", "method", "model", "type"}
"""Names of columns that say which prompts a folder has; others, such as `winner`, may have its name by chance."""


@dataclass(frozen=True)
class PromptSource:
    """What gave a video its prompt.

    Attributes:
        by: a few words; empty if it has none.
        listed: different prompts in the list; 0 if the list names videos.
    """

    by: str = ""
    listed: int = 0


@dataclass(frozen=True)
class Collected:
    """The videos of a command.

    Attributes:
        videos: at least one, in the order they are scored.
        warnings: sentences for people about videos without a prompt.
        notes: sentences about what was left out.
        sources: of the prompts, one per video.
    """

    videos: tuple[VideoEntry, ...]
    warnings: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    sources: tuple[PromptSource, ...] = ()


def collect(
    paths: Sequence[str],
    prompts: str | Sequence[str],
    manifest: str,
    score_prompt: str | Sequence[str] = "",
    names: str = "",
) -> Collected:
    """Returns the videos of a command.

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
    texts = [entry.text for entry in entries]
    found = [find_videos(word, texts) for word in paths if word not in tables]  # a shell lists tables between videos
    if not found:
        raise ConfigError("no videos to score: give files, folders of pictures, globs, or --manifest FILE")
    notes = [f"left out, no videos: {names_of(tables)}"] if tables else []
    notes += [note for word in found for note in left_out(word, texts)]
    if prompts:
        label = prompts if isinstance(prompts, str) else "prompts"
        return replace(_paired(found, entries, label, names), notes=tuple(notes))
    if score_prompt and not any(word.folder.metadata or word.folder.prompts for word in found):
        raise ConfigError("--score-prompt goes with --prompts or --manifest, which say what the videos were made from")
    return replace(_joined(_described(word, score_prompt, names) for word in found), notes=tuple(notes))


def _joined(parts: Iterable[Collected]) -> Collected:
    videos, warnings, sources = zip(*((part.videos, part.warnings, part.sources) for part in parts), strict=True)
    return Collected(tuple(chain(*videos)), tuple(chain(*warnings)), sources=tuple(chain(*sources)))


# -- a manifest --------------------------------------------------------------------------------------------------------


def _listed(manifest: str, prompts: str | Sequence[str], score_prompt: str | Sequence[str], names: str) -> Collected:
    """Returns the videos of a manifest; where it gives no prompts, they have them from a list.

    An `id` in both says whose is which; else those of each row are paired as in a folder.
    """
    folder = absolute(Path(manifest).parent)
    videos = [replace(video, folder=folder) for video in read_manifest(Path(manifest))]
    if not prompts:
        scored = _scored_by(score_prompt, videos)
        return Collected(scored, sources=(PromptSource(Path(manifest).name),) * len(scored))
    if any(video.prompt for video in videos):
        raise ConfigError(f"{printable(manifest)} gives the prompts itself: leave out --prompts")
    entries, label = read_prompts(prompts, score_prompt), prompts if isinstance(prompts, str) else "prompts"
    if given := _by_id(videos, entries, printable(label)):
        if [prompt.id for prompt in given] in ([*map(str, range(n, n + len(given)))] for n in (0, 1)):
            _refuse_numbers_of_rows(videos, given, [entry.text for entry in entries])
        source = PromptSource("the ids in the list", len({entry.text for entry in entries}))
        return Collected(tuple(map(with_prompt, videos, given)), sources=(source,) * len(videos))
    rows: dict[str, list[VideoEntry]] = {}
    for video in videos:
        rows.setdefault(video.method, []).append(video)
    return _joined(_paired([Found(own.path, (own,)) for own in row], entries, label, names) for row in rows.values())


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


def _scored_by(score_prompt: str | Sequence[str], videos: Sequence[VideoEntry]) -> tuple[VideoEntry, ...]:
    """Returns videos with the texts of a second list; as they are without one."""
    if not score_prompt:
        return tuple(videos)
    pairs = zip(videos, read_scoring(score_prompt, len(videos), "videos"), strict=True)
    return tuple(
        replace(own, score_prompt=other.text, style=other.style or own.style, tags=other.tags or own.tags)
        for own, other in pairs
    )


# -- what lies beside videos -------------------------------------------------------------------------------------------


def _described(found: Found, score_prompt: str | Sequence[str], names: str) -> Collected:
    """Returns the videos of a word with what the files beside them say."""
    if found.folder.metadata is None:
        if found.folder.prompts is None:
            return _captioned(found.videos)
        file = str(found.folder.prompts)
        return _paired([found], read_prompts(file, score_prompt), file, names)
    folder = absolute(found.word)
    named = [
        replace(video, folder=folder) if folder in absolute(video.path).parents else video
        for video in read_manifest(found.folder.metadata)
    ]
    listed = _scored_by(score_prompt, named)
    known = {absolute(entry.path) for entry in listed}
    others = [video for video in found.videos if absolute(video.path) not in known]
    unnamed = f"{printable(str(found.folder.metadata))} does not name {names_of([video.path for video in others])}"
    return Collected(
        (*listed, *others),
        (f"{unnamed}: scored without a prompt",) if others else (),
        sources=(PromptSource(found.folder.metadata.name),) * len(listed) + (PromptSource(),) * len(others),
    )


def _captioned(videos: Sequence[VideoEntry]) -> Collected:
    """Returns videos with the texts that stand beside them; those that have none stay as they are."""
    texts = ((video, caption_of(Path(video.path))) for video in videos)
    found = [replace(video, prompt=read_text(text)) if text else video for video, text in texts]
    without = [video.path for video in found if not video.prompt]
    some = 0 < len(without) < len(found)
    return Collected(
        tuple(found),
        (f"no text beside {names_of(without)}: scored without a prompt",) if some else (),
        sources=tuple(PromptSource("the files beside them" if video.prompt else "") for video in found),
    )


# -- a list ------------------------------------------------------------------------------------------------------------


def with_prompt(video: VideoEntry, entry: ListedPrompt, seed: str = "") -> VideoEntry:
    """Returns a video with what a list says of it."""
    return replace(
        video,
        prompt=entry.text,
        texts=entry.texts if len(entry.texts) > 1 else (),
        score_prompt=entry.score_prompt or video.score_prompt,
        seed=video.seed or seed,
        style=entry.style or video.style,
        tags=entry.tags,
    )


def _paired(found: Sequence[Found], prompts: Sequence[ListedPrompt], label: str, pattern: str) -> Collected:
    """Returns all videos with the prompts of a list, those of a model in the order of the list.

    Args:
        found: the words of the command.
        prompts: the list, repeats included.
        label: what messages call it.
        pattern: how names are built; empty to find out.
    """
    videos = [video for word in found for video in word.videos]
    if len(prompts) == 1:
        given = tuple(with_prompt(video, prompts[0]) for video in videos)
        return Collected(given, sources=(PromptSource("one prompt for all", 1),) * len(videos))
    texts = _texts_in_names(prompts, [Path(video.path).stem for video in videos])
    listing = Listing(label, texts, [prompt.cells for prompt in prompts])
    line_of = {text: line for line, text in reversed([*enumerate(texts)])}
    models, lines_of = _numbered_on(by_model(videos, texts), listing), list[tuple[str, set[int]]]()
    pairs: dict[int, tuple[int, str, PromptSource]] = {}
    for model, places in models:
        own, part = _with_own_prompts(model, listing, pattern)
        if own.by == IN_ORDER and (doubt := next((word.doubt for word in found if word.doubt), "")):
            raise question(model, listing, doubt)
        source = PromptSource(own.by + part, len(line_of))
        lines = [line_of[text] for text in own.texts]
        seeds = own.seeds or ("",) * len(lines)
        pairs |= {places[i]: (lines[i], seeds[i], source) for i in sorted(range(len(lines)), key=lines.__getitem__)}
        lines_of.append((model.folder, {*lines}))
    if len(models) > 1 and not pattern:
        _refuse_joined(lines_of, listing)
    return Collected(
        tuple(with_prompt(videos[place], prompts[line], seed) for place, (line, seed, _) in pairs.items()),
        sources=tuple(source for _, _, source in pairs.values()),
    )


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
