"""The inputs and the result of pairing videos with prompts."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from bench.inputs.pairing.numbers import NumberField

BY_LIST = "the names in the list"
IN_ORDER = "file order (the names identify no prompt)"
MAY_BE_EPOCH = "the number in the file names may be an epoch or a step, and not that of the prompt"


@dataclass(frozen=True)
class VideoNames:
    """The videos of one model.

    Attributes:
        folder: the name of the model's folder.
        names: the path of each video below that folder, without the file extension.
        paths: the full path of each video, which a list may use to name it.
    """

    folder: str
    names: tuple[str, ...]
    paths: tuple[str, ...] = ()


@dataclass(frozen=True)
class PromptList:
    """A prompt list.

    Attributes:
        label: the name of the list in messages.
        texts: the prompt of each line. Prompts may repeat.
        cells: the other values of each line, by column.
        first_number: the number of the first prompt in the other models' file names, or None if it is unknown.
    """

    label: str
    texts: Sequence[str]
    cells: Sequence[Mapping[str, str]] = ()
    first_number: int | None = None

    def deduplicate(self) -> Sequence[str]:
        """Return the distinct prompts if all repeat equally often, as with one line per seed; otherwise all lines."""
        repeats = Counter(self.texts)
        return list(repeats) if len(set(repeats.values())) == 1 else self.texts

    def columns(self) -> Iterator[tuple[str, list[str]]]:
        """Yield the name of each other column, with one value per line."""
        for column in dict.fromkeys(column for entry in self.cells for column in entry):
            yield column, [entry.get(column, "") for entry in self.cells]


@dataclass(frozen=True)
class Pairing:
    """One way to assign prompts to videos.

    Attributes:
        texts: the prompt of each video.
        seeds: the seed of each video; empty if the names do not state seeds.
        rule: a description of the rule that produced it, for the user.
        is_balanced: whether every prompt has the same number of videos.
        by_position: whether a lost video could shift the prompts of the others.
        batched: whether the names were read as a batch and an index in it.
        by_line: whether the names contain line numbers, so that an extra line in the list would shift the prompts.
        first_number: the number that the names give the first prompt, or None if they do not number the prompts.
        number: the number in the names that was taken as the prompt's, if any.
        doubt: a clause that says why the names may mean something else; empty if they have one reading.
        rival: that other reading, if it is known.
    """

    texts: tuple[str, ...]
    seeds: tuple[str, ...] = ()
    rule: str = ""
    is_balanced: bool = field(default=True, compare=False)
    by_position: bool = field(default=False, compare=False)
    batched: bool = field(default=False, compare=False)
    by_line: bool = field(default=False, compare=False)
    first_number: int | None = field(default=None, compare=False)
    number: NumberField | None = field(default=None, compare=False)
    doubt: str = field(default="", compare=False)
    rival: Pairing | None = field(default=None, compare=False)
