"""Finds out which prompt of a list each video of a model is of.

The first of these rules that covers all videos decides, and what can be read in two ways is asked:

1. the list names the files, or has a name that theirs hold (`_by_list`);
2. their names hold the prompts, whole or cut off (`_by_texts`);
3. a number counts the list, or the videos (`_by_number`), or each name has words of one prompt alone (`_by_words`);
4. there are as many videos as prompts, and their names say an order (`_by_order`).

`--names 'rank{_}-{n}-{seed}_ema'` leaves nothing to these rules.

Example:
    >>> names = ("rank1-2-0", "rank0-0-0", "rank1-1-0")
    >>> pair(Videos("ours", names), Listing("list", ["a cat", "a dog", "an owl"])).texts
    ('an owl', 'a cat', 'a dog')
"""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain, combinations
from operator import contains
from pathlib import PurePath
from typing import TypeVar

from bench.config.messages import printable
from bench.errors import ConfigError
from bench.videos.columns import SOURCES
from bench.videos.folders import refuse_nothing
from bench.videos.lines import is_file
from bench.videos.names import around_text, held_texts, letters, runs_of, words_in
from bench.videos.timed_texts import whole_number
from metrics.decoding.pictures import PICTURES
from metrics.natural_order import natural_order

SAMPLE = frozenset({"attempt", "seed", "take", "trial", "try", "variant", "variation", "version"})
"""Words before the number of a sample."""

BATCH = frozenset({"batch", "chunk", "group", "set"})
"""Words before the number of a part of the list, which is one prompt where no other number counts them."""

OTHER = {
    *SAMPLE,
    *BATCH,
    *("cfg", "checkpoint", "ckpt", "cuda", "device", "epoch", "gpu", "iter", "iteration", "job", "node", "part"),
    *("proc", "process", "rank", "shard", "step", "steps", "worker"),
}
"""Words before a number that counts no prompts: of a sample, a machine, a part of the list or a setting."""

PROMPT = frozenset({"caption", "id", "idx", "index", "item", "line", "p", "prompt", "text"})
"""Words before the number of a prompt."""

PLAIN = frozenset({"clip", "movie", "output", "result", "sample", "video"})
"""Words that names have whatever their prompts are."""

FEW = 8
"""Up to so many videos may all be of the one prompt that has their words; of more, these are about the model."""

LARGEST_SAMPLE = 9999
"""A larger number without a name is a time, no sample."""

BY_LIST = "the names in the list"
IN_ORDER = "their order, as their names say nothing"

_NUMBERS = re.compile(
    r"(?:id|idx|index|key|line|video|clip|file|scene|shot|#|№|编号|序号|番号|\bn|no|nr|num|number)\.?\Z"
)
"""End of the name of a column that numbers the prompts."""

_ALONE = re.compile(r"(?<![^\W_])\d+(?![^\W_])")
"""A number that no letter touches: `t2v` and `480p` have none."""

_PLACES = {"n": r"(?P<n>\d+)", "n0": r"(?P<n0>\d+)", "seed": r"(?P<seed>\d+)", "prompt": "(?P<prompt>.+)", "_": ".*?"}
"""What the placeholders of `--names` stand for."""

Key = TypeVar("Key")


@dataclass(frozen=True)
class Videos:
    """The videos of one model.

    Attributes:
        folder: its name.
        names: one per video, with the folders below that of the model, without the ending.
        paths: of the videos, where a list may name them by more than their names.
    """

    folder: str
    names: tuple[str, ...]
    paths: tuple[str, ...] = ()


@dataclass(frozen=True)
class Listing:
    """The lines of a list.

    Attributes:
        label: what messages call it.
        texts: as names may hold them; several lines may have the same.
        cells: what stands beside each, by column.
    """

    label: str
    texts: Sequence[str]
    cells: Sequence[Mapping[str, str]] = ()

    def each_once(self) -> Sequence[str]:
        """Returns the texts each once if all have equally many lines, as a list with a line for each seed does."""
        return [*dict.fromkeys(self.texts)] if len({*Counter(self.texts).values()}) == 1 else self.texts

    def columns(self) -> Iterator[tuple[str, list[str]]]:
        """Yields every column beside the texts with its cells, one a line."""
        for column in dict.fromkeys(column for entry in self.cells for column in entry):
            yield column, [entry.get(column, "") for entry in self.cells]


@dataclass(frozen=True)
class Pairing:
    """The prompt of each video.

    Attributes:
        texts: one per video.
        seeds: numbers of the samples; none where names do not say them.
        by: what the videos were paired by.
        whole: whether every prompt has equally many videos.
    """

    texts: tuple[str, ...]
    seeds: tuple[str, ...] = ()
    by: str = ""
    whole: bool = field(default=True, compare=False)


def pair(videos: Videos, listing: Listing, pattern: str = "") -> Pairing:
    """Returns the prompt of each video of a model; `pattern` says how names are built, as `--names` does.

    Raises:
        ConfigError: it cannot be known; the message shows how to say it.
    """
    if pattern:
        return _in_order(videos, listing, said=True) if pattern == "*" else _by_pattern(videos, listing, pattern)
    listed = _by_list(videos, listing)
    own, other, inputs = ([found for found in listed[kind] if all(found.texts)] for kind in ("own", "other", "input"))
    partly = [found for found in (*listed["own"], *listed["other"]) if not all(found.texts)]
    for readings in (
        own,
        _by_texts(videos, listing),
        chain(other, _by_number(videos, listing), _by_words(videos, listing)),
        inputs,
        _by_order(videos, listing),
    ):
        found: list[Pairing] = [*readings]
        if found := [pairing for pairing in found if pairing.whole] or found:
            _refuse_other(videos, listing, [*found, *partly])
            return found[0]
    if partly:
        lacking = next(name for name, text in zip(videos.names, partly[0].texts, strict=True) if not text)
        raise question(videos, listing, f"the list does not name {printable(lacking)!r}, as it does others")
    counts = f"{printable(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos"
    raise question(videos, listing, f"{counts}, and names do not say which prompt each video is of")


# -- what can be read in two ways --------------------------------------------------------------------------------------


def question(videos: Videos, listing: Listing, why: str) -> ConfigError:
    """Returns an error that shows the ways that always work: a pattern, the order, and names in the list."""
    for path in videos.paths:  # a slip in the command is the likelier cause
        refuse_nothing(path)
    name, ending = PurePath(videos.names[0]).name, PurePath(videos.paths[0]).suffix if videos.paths else ".mp4"
    likeliest = max(listing.texts, key=lambda text: len(words_in(name) & words_in(text)))
    ways = [f"write names into the list: {printable(name + ending)}|{printable(likeliest)}"]
    if len(videos.names) == len(listing.texts):
        ways.insert(0, "take the order of the list: --names '*'")
    if example := _example(videos.names):
        counted = "{n} counts the prompts from 1, {n0} from 0, and {_} is anything"
        ways.insert(0, f"say how names are built: --names {printable(example)!r}, where {counted}")
    return ConfigError(f"{printable(videos.folder)}: {why}; {'; or '.join(ways)}")


def _example(names: Sequence[str]) -> str:
    """Returns a pattern in which the likeliest number counts the prompts; empty if names differ in more than numbers.

    That is the first one which differs, and is of no machine, setting or sample.
    """
    parts = [re.split(r"(\d+)", name) for name in names]
    columns = [{*column} for column in zip(*parts, strict=False)]
    varying = [place for place, values in enumerate(columns) if len(values) > 1]
    if any(place % 2 == 0 for place in varying) or len({*map(len, parts)}) > 1:
        return ""
    labels = {place: "".join(runs_of(parts[0][place - 1])[-1:]) for place in varying}
    counter = next((place for place in varying if labels[place] not in OTHER), None)
    if counter is None:
        return ""
    shown = dict(enumerate(parts[0])) | {place: "{seed}" if labels[place] in SAMPLE else "{_}" for place in varying}
    shown[counter] = "{n0}" if any(int(value) == 0 for value in columns[counter]) else "{n}"
    return "".join(shown.values())


def _refuse_other(videos: Videos, listing: Listing, found: Sequence[Pairing]) -> None:
    """Raises ConfigError if there is another reading, or a name speaks against the prompt that its video gets."""
    for other in found[1:]:
        for name, text, said in zip(videos.names, found[0].texts, other.texts, strict=True):
            if said and text != said:
                both = f"{_short(text)} by {found[0].by}, and {_short(said)} by {other.by}"
                raise question(videos, listing, f"{printable(name)!r} can be {both}")
    if found[0].by == BY_LIST:
        return
    words = {text: words_in(text) for text in listing.texts}
    listed = set[str]().union(*words.values())
    shared = set[str].intersection(*map(words_in, videos.names))
    common = shared if len(videos.names) > FEW or shared - listed - PLAIN else PLAIN  # the name of the model
    of_kind: dict[str, set[str]] = {}
    for name, text in zip(videos.names, found[0].texts, strict=True):
        own = (words_in(name) - common) & listed
        if own and not own & words[text]:
            got = f"{printable(name)!r} would get {_short(text)} by {found[0].by}"
            raise question(videos, listing, f"{got}, and says something else")
        kind = [word for part in around_text(name, text) for word in part if len(word) > 1 and word.isalpha()]
        of_kind.setdefault(" ".join(kind), set()).add(text)
    texts = {*found[0].texts}
    if len(of_kind) > 1 and len(texts) > 1 and all(held == texts for held in of_kind.values()):
        one, other_kind = sorted(of_kind, reverse=True)[:2]
        raise ConfigError(
            f"names say {printable(one)!r} and {printable(other_kind) or 'nothing'!r} for the same prompts: if these "
            "are models, give each a folder of its own"
        )


def _short(text: str) -> str:
    return repr(printable(text if len(text) <= 40 else f"{text[:40]}…"))


# -- what the user says ------------------------------------------------------------------------------------------------


def _by_pattern(videos: Videos, listing: Listing, pattern: str) -> Pairing:
    """Returns the prompts and seeds that the placeholders of a pattern stand for in every name."""
    parts = re.split(r"\{(\w+)\}", pattern)
    said = [place for place in parts[1::2] if place != "_"]
    if not {"n", "n0", "prompt"} & {*said} or len(_PLACES.keys() & said) < len(said):
        raise ConfigError(f"--names {pattern}: write {{n}}, {{n0}} or {{prompt}}, and {{seed}} or {{_}} for the rest")
    regex = "".join(_PLACES[part] if i % 2 else re.escape(part) for i, part in enumerate(parts))
    texts, seeds = [], []
    for name in videos.names:
        found = re.fullmatch(regex, name) or re.fullmatch(regex, PurePath(name).name)
        if found is None:
            raise ConfigError(f"--names {pattern} does not fit {printable(name)!r}")
        texts.append(_said(found.groupdict(), listing.texts, name))
        seeds.append(found.groupdict().get("seed", ""))
    return Pairing(tuple(texts), tuple(seeds), "--names")


def _said(values: Mapping[str, str], texts: Sequence[str], name: str) -> str:
    if "prompt" in values:
        (held,) = held_texts([values["prompt"]], texts)
        if len(held) != 1:
            raise ConfigError(
                f"--names: {printable(values['prompt'])!r} begins {len(held) or 'no'} prompts of the list"
            )
        return held.pop()
    number, first = (int(values["n0"]), 0) if "n0" in values else (int(values["n"]), 1)
    if not 0 <= number - first < len(texts):
        raise ConfigError(f"--names: {printable(name)!r} says number {number}, of {len(texts)} prompts")
    return texts[number - first]


# -- what the list says ------------------------------------------------------------------------------------------------


def _by_list(videos: Videos, listing: Listing) -> Mapping[str, list[Pairing]]:
    """Returns what the columns say that name videos, by kind; of several the ones that have most of their paths.

    A column has these videos ("own"), files of another folder ("other"), or what videos were made from ("input").
    """
    found: dict[str, dict[int, list[Pairing]]] = {kind: defaultdict(list) for kind in ("own", "other", "input")}
    for column, cells in listing.columns():
        by_files = _by_files(videos, cells, listing.texts)
        pairing, shared, kind = by_files or (_by_names(videos, cells, listing.texts), 0, "own")
        if letters(column) == letters(videos.folder):
            shared, kind = shared + 1, "own"
        elif _are_inputs(column, cells):
            kind = "input"
        if any(pairing.texts):
            found[kind][shared].append(pairing)
    return {kind: by_parts[max(by_parts, default=0)] for kind, by_parts in found.items()}


def _by_files(videos: Videos, cells: Sequence[str], texts: Sequence[str]) -> tuple[Pairing, int, str] | None:
    """Returns the prompts whose files end as the videos' paths do, the parts that all share, and the files' kind."""
    files = [(_ends(cell), text) for cell, text in zip(cells, texts, strict=True) if is_file(cell)]
    text_of = _text_of((end, text) for ends, text in files for end in ends)
    paths = (videos.paths or videos.names) if files else ()
    ends = [next((end for end in _ends(path) if end in text_of), ()) for path in paths]
    if not any(ends):
        return None
    shared, whole = min(len(end) for end in ends if end), {own[0] for own, _ in files}
    kind = "own" if shared > 1 or {*ends} <= {*whole, ()} else "other"
    return Pairing(tuple(text_of.get(end, "") for end in ends), (), BY_LIST), shared, kind


def _by_names(videos: Videos, cells: Sequence[str], texts: Sequence[str]) -> Pairing:
    """Returns the prompts whose cell stands in each name, and the number behind it; numbers alone name nothing."""
    text_of = _text_of((" ".join(runs_of(_stem(cell))), text) for cell, text in zip(cells, texts, strict=True))
    if "" in text_of or len(text_of) < 2 or all(word.replace(" ", "").isdecimal() for word in text_of):
        return Pairing(())
    given, seeds, around = [], [], set()
    for runs in map(runs_of, videos.names):
        spans = [(a, b) for a, b in combinations(range(len(runs) + 1), 2) if " ".join(runs[a:b]) in text_of]
        start, stop = max(spans, key=lambda span: span[1] - span[0], default=(0, 0))
        behind = [run for run in runs[stop:] if run.isdecimal()]
        given.append(text_of.get(" ".join(runs[start:stop]), ""))
        seeds.append(behind[0] if len(behind) == 1 else "")
        around.add(tuple("#" if run.isdecimal() else run for run in (*runs[:start], "", *runs[stop:])))
    if len(around) > 1:  # `clip` and `clip (3)` are no samples of one word
        return Pairing(())
    return Pairing(tuple(given), tuple(seeds) if all(seeds) else (), BY_LIST)


def _text_of(pairs: Iterable[tuple[Key, str]]) -> dict[Key, str]:
    """Returns the text of each key; empty for a key that has several."""
    found: dict[Key, str] = {}
    for key, text in pairs:
        found[key] = text if found.get(key, text) == text else ""
    return found


def _are_inputs(column: str, cells: Sequence[str]) -> bool:
    """Returns whether a column has what videos were made from, or are compared with."""
    return bool({*runs_of(column)} & SOURCES) or any(cell.lower().endswith(tuple(PICTURES)) for cell in cells)


def _ends(path: str) -> list[tuple[str, ...]]:
    """Returns the parts of a path without its ending, then with ever fewer of its folders."""
    *folders, name = [part for part in re.split(r"[/\\]+", path) if part not in ("", ".")] or [""]
    return [(*folders[start:], re.sub(r"\.[A-Za-z]\w{1,4}\Z", "", name)) for start in range(len(folders) + 1)]


def _stem(path: str) -> str:
    return _ends(path)[-1][0]


# -- what names say ----------------------------------------------------------------------------------------------------


def _by_texts(videos: Videos, listing: Listing) -> Iterator[Pairing]:
    """Yields the prompts that the names hold; a number in them tells apart those that begin alike."""
    found = held_texts(videos.names, listing.texts)
    if not all(found):
        return
    if min(map(len, found)) == 1 < max(map(len, found)):  # else the number may count samples of one prompt
        counted = {own.texts for own in _by_number(videos, listing) if all(map(contains, found, own.texts))}
        found = [{*texts} for texts in zip(*counted, strict=True)] or found
    for name, texts in zip(videos.names, found, strict=True):
        if len(texts) > 1:
            both = " and of ".join(map(_short, sorted(texts, key=listing.texts.index)[:2]))
            raise question(videos, listing, f"{printable(name)!r} can be a video of {both}, which begin alike")
    given = tuple(own.pop() for own in found)
    around = [around_text(name, text) for name, text in zip(videos.names, given, strict=True)]
    before, behind = (_columns(runs) for runs in zip(*around, strict=True))
    yield Pairing(given, _seeds([*before, *behind], behind, given), "the prompts in their names")


def _by_words(videos: Videos, listing: Listing) -> Iterator[Pairing]:
    """Yields the prompts of names such as `fox` and `kites`, whose words stand in one prompt each."""
    words = {text: words_in(text) for text in listing.texts}
    named = [words_in(name) & set[str]().union(*words.values()) for name in videos.names]
    fits = [[text for text, there in words.items() if own and own <= there] for own in named]
    found = tuple(texts[0] for texts in fits if len(texts) == 1)
    if len(found) == len(fits) and len({found.count(text) for text in words}) == 1:
        yield Pairing(found, (), "the words in their names")


def _by_order(videos: Videos, listing: Listing) -> Iterator[Pairing]:
    """Yields the prompts in their order, if names differ by one number or letter that says it."""
    names = [runs_of(name) for name in videos.names]
    if len(names) != len(listing.texts) or len({*names}) < len(names):
        return
    shapes = [["#" if run.isdecimal() else run if len(run) > 1 else "letter" for run in runs] for runs in names]
    longest = max(shapes, key=len)
    copies = [runs for runs, shape in zip(names, shapes, strict=True) if shape == longest]
    first = [shape for shape in shapes if shape != longest]
    numbers = _columns(copies, videos.names[names.index(copies[0])])
    columns = [column for column in numbers if column.varies]
    say_order = all(column.label not in OTHER and column.alone for column in columns)  # `wan2`, `wan5` are two models
    if columns and (_constant_before(columns[0], numbers) or any(sure for sure, _ in _own_numbers(listing))):
        return  # all may be samples of one prompt, or the list has other numbers
    if first == [longest[:-1]] or (not first and say_order and len(columns) < 2):
        yield _in_order(videos, listing)


def _in_order(videos: Videos, listing: Listing, said: bool = False) -> Pairing:
    """Returns the prompts in the order of the list; `said` by the user, names that a shell sorted are in their own."""
    if len(videos.names) != len(listing.texts):
        raise ConfigError(
            f"{printable(listing.label)} has {len(listing.texts)} prompts for {len(videos.names)} videos: give one for "
            "each in order"
        )
    order = natural_order(videos.names)
    if order.doubt or (order.names != videos.names and not said):
        raise question(videos, listing, order.doubt or "the videos do not stand in the order of their numbers")
    text_of = dict(zip(order.names, listing.texts, strict=True))
    return Pairing(tuple(text_of[name] for name in videos.names), (), IN_ORDER)


# -- numbers in names --------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Column:
    """The number that stands at one place of every name.

    Attributes:
        place: among the runs.
        label: the word before it.
        values: one per name.
        filled: whether zeros fill it up.
        alone: whether no letter touches it, as in `t2v` and `480p`.
    """

    place: int
    label: str
    values: tuple[int, ...]
    filled: bool
    alone: bool

    @property
    def varies(self) -> bool:
        return len({*self.values}) > 1


def _columns(names: Sequence[Sequence[str]], first: str = "") -> list[_Column]:
    """Returns the whole numbers that all names have at the same place, up to the first word that differs.

    Names are given by their runs; `first` is the first one as it is written.
    """
    found, label, alone = [], "", {*_ALONE.findall(first)}
    for place, runs in enumerate(zip(*names, strict=False)):
        if all(map(str.isdecimal, runs)):
            filled = any(run[0] == "0" < run[1:] for run in runs)
            found.append(_Column(place, label, tuple(map(int, runs)), filled, runs[0] in alone))
            label = ""
        elif len({*runs}) > 1:
            break
        else:
            label = runs[0]
    return found


def _seeds(columns: Sequence[_Column], behind: Sequence[_Column], texts: Sequence[str]) -> tuple[str, ...]:
    """Returns the numbers of the samples, which are called so or stand behind the prompt.

    There are none if they do not tell the videos of every prompt apart.
    """
    seeds = [column for column in columns if column.label in SAMPLE]
    others = [column for column in behind if column.label not in OTHER]
    others = [column for column in others if column.varies] or others
    chosen = seeds if len(seeds) == 1 else others
    if len(chosen) != 1 or (not seeds and max(chosen[0].values) > LARGEST_SAMPLE):
        return ()
    values = tuple(map(str, chosen[0].values))
    return values if len({*zip(texts, values, strict=True)}) == len(texts) else ()


def _by_number(videos: Videos, listing: Listing) -> Iterator[Pairing]:
    """Yields the prompts that a number in the names counts, or that videos have which are numbered through.

    Generators write the prompt's number before that of the sample, unless a later one is filled up with zeros.
    """
    names = [runs_of(name) for name in videos.names]
    columns = _columns(names, videos.names[0])
    if not any(column.varies and column.label not in OTHER for column in columns):
        columns = [replace(own, label="") if own.label in BATCH and own.varies else own for own in columns]
    machines = {column.place for column in columns if column.label in OTHER - SAMPLE}
    if len({tuple(run for i, run in enumerate(runs) if i not in machines) for runs in names}) < len(names):
        return  # what tells videos apart is a machine, which may number them anew
    numbers = [own for own in columns if own.label not in OTHER]
    varying = [own for own in numbers if own.varies]
    varying = [own for own in varying if own.label != "sample"] or varying
    can_count = [own for own in columns if own.label in PROMPT] or varying or numbers[:1]
    readings = [(own, [*_counted(own, columns, listing)]) for own in can_count]
    inside = [(own, found) for own, found in readings if found or max(own.values) <= len(listing.texts)]
    for column, found in inside[:1]:
        filled = chain.from_iterable(more for own, more in inside[1:] if own.filled > column.filled)
        whole = [pairing for pairing in (*found, *filled) if pairing.whole]
        of_one = _constant_before(column, columns)  # all may be samples of the prompt with that number
        if not of_one and _has_samples(column, columns, names, len(listing.texts)):
            yield from whole or found
        elif not of_one or len(listing.texts) > FEW:
            yield from whole
    if len(can_count) == 1:
        yield from _numbered_through(can_count[0].values, listing.each_once())


def counts_all(videos: Videos, listing: Listing) -> bool:
    """Returns whether a number in the names counts the whole list."""
    return any(pairing.whole for pairing in _by_number(videos, listing))


def _constant_before(column: _Column, columns: Sequence[_Column]) -> bool:
    """Returns whether all names share a number before one that differs."""
    before = [own for own in columns if own.place < column.place and own.label not in OTHER]
    return column.varies and any(own.alone and not own.varies for own in before)


def _has_samples(column: _Column, columns: Sequence[_Column], names: Sequence[Sequence[str]], prompts: int) -> bool:
    """Returns whether further numbers count the samples of the prompts that a column counts.

    As many videos as prompts may be numbered in batches instead, or anew by each machine: `0_0` to `2_1` of six.
    """
    others = [own for own in columns if own is not column and own.varies]
    unnamed = [own for own in others if own.label not in OTHER | {"sample"}]
    if any(max(own.values) - min(own.values) >= len({*own.values}) for own in unnamed):
        return False
    if len(names) != prompts:
        return True
    count, bare = len({*column.values}), len(names[0]) == 2 and not column.filled
    machines = [own.values for own in others if own.label in OTHER - SAMPLE]
    even = all(len({*own.values}) <= count and len({*own.values}) * count == prompts for own in unnamed)
    return even and not (bare and unnamed) and len({*zip(column.values, *machines, strict=True)}) == count


def _counted(column: _Column, columns: Sequence[_Column], listing: Listing) -> Iterator[Pairing]:
    """Yields the prompts that one number counts, in every way in which the list can be counted."""
    samples = Counter(column.values)
    for counted, text_of in _numberings(listing, column):
        texts = tuple(text_of.get(value, "") for value in column.values)
        if all(texts):
            seeds = _seeds(columns, columns[columns.index(column) + 1 :], texts)
            whole = len(samples) == len(text_of) and len({*samples.values()}) == 1
            yield Pairing(texts, seeds, f"the number in their names, {counted}", whole)


def _numbered_through(values: Sequence[int], different: Sequence[str]) -> Iterator[Pairing]:
    """Yields the prompts of videos that one number counts, with equally many in a row for each prompt."""
    each, first = len(values) // len(different), min(values)
    counts = sorted(values) == [*range(first, first + len(values))] and first < 2
    if counts and each > 1 and each * len(different) == len(values):
        texts = tuple(different[(value - first) // each] for value in values)
        seeds = tuple(str((value - first) % each) for value in values)
        yield Pairing(texts, seeds, f"the number in their names, from {first}, {each} in a row for each prompt")


def _numberings(listing: Listing, column: _Column) -> Iterator[tuple[str, dict[int, str]]]:
    """Yields the ways in which a list can be counted: by numbers of its own, or else from 0 or from 1.

    A list that repeats its texts may have a line for each seed. One that counts its lines from the lowest number in the
    names says that it begins with it. Numbers that lack the beginning of the list must reach its end, and others
    than its own must count all of it.
    """
    own, lowest, highest = [*_own_numbers(listing)], min(column.values), max(column.values)
    ways = [*dict.fromkeys([tuple(listing.each_once()), tuple(listing.texts)])]
    counts = [dict(enumerate(texts, start=first)) for texts in ways for first in (0, 1)]
    others = [(sure, numbers) for sure, numbers in own if numbers not in counts]
    yield from (("as in the list", numbers) for _, numbers in others)
    by_chance = column.label not in {*PLAIN, *PROMPT, ""} and not column.filled and highest <= FEW  # as `pika_2` is
    if lowest > 1 and (by_chance or highest not in map(len, ways)):
        return
    values = {*column.values}
    if any(sure and (values <= numbers.keys() or len(values) not in map(len, ways)) for sure, numbers in others):
        return
    if len(values) < len(column.values) and highest < len(ways[0]):  # names count the seeds themselves
        ways = ways[:1]
    begins = [min(numbers) for _, numbers in own if numbers in counts]
    for first in [lowest] if lowest in begins else (0, 1):
        yield from ((f"from {first}", dict(enumerate(texts, start=first))) for texts in ways)


def _own_numbers(listing: Listing) -> Iterator[tuple[bool, dict[int, str]]]:
    """Yields the texts by the numbers of each column that numbers them, and whether it surely does.

    Files in folders may be others than the videos.
    """
    for column, cells in listing.columns():
        files = all(map(is_file, cells))
        ids = [whole_number(_stem(cell) if files else cell) for cell in cells]
        if not all(map(str.isdecimal, ids)) or _are_inputs(column, cells):
            continue
        text_of = _text_of(zip(map(int, ids), listing.texts, strict=True))
        is_named = files or not column or _NUMBERS.search(column.lower().replace("_", " "))
        if all(text_of.values()) and (is_named or max(text_of) > 2 * len(cells)):
            yield not files or all(len(_ends(cell)) == 1 for cell in cells), text_of
