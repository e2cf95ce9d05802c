"""The decision that some models are not compared, not ranked, or cannot win. `exclusion_rules` makes it.

Example:
    >>> other_size = Exclusion(Cause.OTHER_SIZE, Level.NOT_COMPARED, frozenset({"ours"}), "", frozenset({"mawe"}))
    >>> find_excluded([other_size], Level.NOT_RANKED, "mawe"), find_excluded([other_size], Level.NOT_RANKED, "clip")
    (frozenset({'ours'}), frozenset())
"""

from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, IntEnum, auto


class Level(IntEnum):
    """The severity of an exclusion. Each level includes the lower ones.

    Attributes:
        CANNOT_LEAD: No sentence names the model as the winner. It keeps its mark.
        CANNOT_WIN: It gets no mark, and no other model inherits the mark.
        NOT_RANKED: The other models are ranked without it. An ablation and the gate test it, but never call it better.
        NOT_TESTED: No output tests it.
        NOT_COMPARED: Its mean was measured under other conditions than the other means.
    """

    CANNOT_LEAD = auto()
    CANNOT_WIN = auto()
    NOT_RANKED = auto()
    NOT_TESTED = auto()
    NOT_COMPARED = auto()


class Output(Enum):
    """The kinds of comparison. `TABLE` stands for every table, curve and data file of a report, except the ablation."""

    TABLE = auto()
    ABLATION = auto()
    GATE = auto()


class Cause(Enum):
    """The rule behind an exclusion. Code tests the cause, never the wording of a reason."""

    OUTDATED_FRAMES = auto()
    NO_SHARED_PROMPTS = auto()
    PENDING = auto()
    OTHER_START = auto()
    OTHER_LENGTH = auto()
    BARS_IN_ONE_VERSION = auto()
    OTHER_SETTINGS = auto()
    OTHER_DURATION = auto()
    OTHER_SIZE = auto()
    OTHER_RATE = auto()
    OTHER_COMPRESSION = auto()
    OTHER_FRAMING = auto()
    OTHER_HARDWARE = auto()
    TWO_VIDEO_FOLDERS = auto()
    MISSING_PART = auto()
    FROZEN_RESULTS = auto()
    BROKEN = auto()
    STATIC = auto()
    UNFINISHED = auto()
    UNFINISHED_METRIC = auto()
    UNFINISHED_PLAN = auto()
    MIXED = auto()
    CHANGED_VIDEOS = auto()
    ERRORS = auto()
    FIRST_PROMPT_ONLY = auto()
    EDITED_FILES = auto()
    STAGNANT = auto()
    NO_DEGRADATION_SCORE = auto()
    GUARD = auto()
    SHORT_FILES = auto()
    UNCHECKED_STILLS = auto()
    UNCHECKED_CUTS = auto()
    CUTS = auto()


STATIC_ROWS = (Cause.FROZEN_RESULTS, Cause.STATIC)
"""The causes that say that most of a model's videos are frozen or loop."""

OTHER_FORMATS = (Cause.OTHER_SIZE, Cause.OTHER_RATE, Cause.OTHER_COMPRESSION, Cause.OTHER_FRAMING)
"""The causes that concern the format of the videos. Their `label` names the property that differs."""

PROTOCOL_CAUSES = (Cause.OTHER_HARDWARE, Cause.TWO_VIDEO_FOLDERS, Cause.MISSING_PART)
"""The causes that concern only the columns of a protocol's table."""

DOUBTFUL_STABILITY = (*STATIC_ROWS, Cause.STAGNANT, Cause.NO_DEGRADATION_SCORE)
"""The causes for which a video without a failure is not to a model's credit."""


@dataclass(frozen=True)
class Exclusion:
    """One reason to withhold a comparison, a rank or a win from some models.

    Attributes:
        cause: The rule that applies.
        level: What is withheld.
        methods: The excluded models.
        reason: A clause that explains the exclusion, such as "all 12 videos are frozen". Below `NOT_RANKED`, it
            follows the model's name, as in "is stagnant".
        columns: The names of the affected columns, or None for the whole row.
        advice: Clauses that say how to remove the exclusion.
        label: A few words for a legend, if `reason` is too long for one.
        rivals: If not empty, the exclusion holds only beside these models, and no output tests `methods` against them.
        affects_others: Whether the videos of `methods` still count when another model's lost video is penalized.
    """

    cause: Cause
    level: Level
    methods: frozenset[str]
    reason: str
    columns: frozenset[str] | None = None
    advice: tuple[str, ...] = ()
    label: str = ""
    rivals: frozenset[str] = frozenset()
    affects_others: bool = True

    def covers(self, column: str | None) -> bool:
        """Return whether the exclusion holds in a column or, given None, for the whole row."""
        return self.columns is None or column in self.columns

    def separates(self, first: str, second: str) -> bool:
        """Return whether this exclusion is about these two models as a pair, in either order."""
        return (first in self.methods and second in self.rivals) or (second in self.methods and first in self.rivals)


def select_exclusions(exclusions: Iterable[Exclusion], method: str) -> tuple[Exclusion, ...]:
    """Return the exclusions of one model."""
    return tuple(exclusion for exclusion in exclusions if method in exclusion.methods)


def find_excluded(exclusions: Iterable[Exclusion], level: Level, column: str | None = None) -> frozenset[str]:
    """Return the models that are excluded at a level or above, in a column or as whole rows."""
    matching = (exclusion for exclusion in exclusions if exclusion.level >= level and exclusion.covers(column))
    return frozenset(method for exclusion in matching for method in exclusion.methods)


def find_outsiders(exclusions: Iterable[Exclusion], column: str | None = None) -> frozenset[str]:
    """Return the models that must not change another model's mean, in a column or at all."""
    return find_excluded((own for own in exclusions if not own.affects_others), min(Level), column)


def find_obstacle(exclusions: Iterable[Exclusion], pair: tuple[str, str], column: str) -> Exclusion | None:
    """Return the first exclusion that prevents a test of two models in a column, or None if they can be tested."""
    for exclusion in exclusions:
        is_untested = exclusion.level >= Level.NOT_TESTED and not exclusion.methods.isdisjoint(pair)
        if exclusion.covers(column) and (exclusion.separates(*pair) if exclusion.rivals else is_untested):
            return exclusion
    return None
