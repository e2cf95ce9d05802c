"""Metric cards: the class, description and validation settings of every built-in metric.

A built-in metric is registered only by its file `NAME.toml` in this folder. `metrics.BUILT_IN`, the metric's page in
the manual, its title, ranking and notes in reports, and the measurements of `python -m bench validate` are derived from
this file. The keys are the attributes of `MetricCard`, with `class` for `class_path`.

Example:
    >>> card = load_cards()["mawe"]
    >>> card.title, card.class_path
    ('MAWE: motion-aware warp error', 'metrics.motion.mawe:Mawe')
    >>> "flickering" in metrics_with_trait("won_by_frozen")
    True
"""

import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache
from pathlib import Path
from pkgutil import resolve_name
from types import MappingProxyType
from typing import Any, Literal, get_args

from metrics.api import MetricInfo, Onset

QUESTIONS = MappingProxyType(
    {
        "fail": "When does it fail?",
        "degrade": "Does it degrade?",
        "move": "Does it move?",
        "jump": "Does it jump?",
        "forget": "Does it forget?",
        "prompt": "Does it follow the prompt?",
        "reference": "Does it match a reference?",
    }
)
"""The questions about a video by which `list metrics` and the manual group the metrics, in display order."""

Trait = Literal[
    "stability",
    "guard",
    "won_by_frozen",
    "adjacent_frames",
    "compares_with_start",
    "counts_cuts",
    "published_with_raft",
    "shares_dinov2",
]
"""A fact about a metric that decides when it is scored and how reports rank it.

- stability: It measures how long a video lasts. These metrics lead the tables.
- guard: It only exposes a failure. A video that dissolves into noise scores perfectly, so no winner is named.
- won_by_frozen: A frozen video gets the best score.
- adjacent_frames: It compares adjacent frames without optical flow, and therefore improves with the frame rate.
- compares_with_start: It compares a video with its beginning, so it is not ranked if the prompt changes.
- counts_cuts: A cut worsens the score, so it is not ranked if a prompt requests one.
- published_with_raft: Papers compute it with RAFT's optical flow.
- shares_dinov2: It reads the DINOv2 features of `degradation`, so `score` and `breaks` add it at no further cost.
"""


@dataclass(frozen=True)
class ValidationSpec:
    """One number that `python -m bench validate` measures on toy videos with known corruptions.

    Attributes:
        name: Identifier in tables and JSON files. Defaults to the name of the metric.
        title: Label in tables and figures.
        better: The good direction. Defaults to the metric's direction.
        part: Key in `Score.parts` to read instead of the score's value.
        min_change: Smallest change that matters, in the number's unit. If 0, only the spread among clean videos counts.
        settings: Constructor arguments of the metric. A value such as "$raft" is a placeholder that
            `bench.validation.metrics_under_test` replaces.
        score_from: Name of another spec whose score is reused, so that the metric runs only once.
        slow: Whether the metric runs a slow model, and is therefore measured on fewer videos.
        tolerance: The change that upscaling or compression may cause, for a number that can be near zero. If None, the
            tolerance is relative.
    """

    name: str
    title: str
    better: Literal["lower", "higher"] | None = None
    part: str = ""
    min_change: float = 0.0
    settings: Mapping[str, Any] = field(default_factory=dict)
    score_from: str = ""
    slow: bool = False
    tolerance: float | None = None


@dataclass(frozen=True)
class MetricCard:
    """The registration and description of a built-in metric.

    Attributes:
        title: Heading of the card: the display title, and then an explanation.
        text: A short explanation of the measured quantity.
        formula: The exact definition, in Markdown with LaTeX math.
        source: The paper or code that defines the metric.
        range: Unit, range and good direction of the score.
        advice: Guidance on interpreting the score, including known blind spots.
        real: Results on real videos, in Markdown. Empty if there are none.
        class_path: The metric's class as "module:Class". Empty for a metric that is derived from other scores.
        validation: The numbers to validate. Empty if the metric cannot run on toy videos.
        position: The place in lists of metrics. Lower numbers come first. Stability metrics and metrics with an
            `onset` also lead the columns of a report, in this order.
        column_title: The display title, if the class's title is too terse. Data files keep the class's title, because
            programs read it.
        aliases: Further spellings that options accept for the metric. No output uses them.
        scored_with: The metric whose score contains this one. That metric is computed instead, with its settings.
        traits: The facts that decide how reports rank the metric.
        resolution: The smallest difference between two means that the metric can resolve, in its unit. A regression
            gate ignores smaller losses.
        question: The key in `QUESTIONS` of the question that the metric answers.
        first_choice: Whether this is the metric to use first for its question. Each question has one.
        reproduces: The paper or benchmark whose numbers the metric exists to reproduce, if that is its purpose.
        onset: The break that starts at the metric's onset.
        large_loss: The loss that makes a regression gate inconclusive. See `metrics.api.MetricInfo`.
        decimals: The fewest decimals with which tables print the score, if models differ only after the second one.
    """

    title: str
    text: str
    formula: str
    source: str
    range: str
    advice: str
    real: str = ""
    class_path: str = ""
    validation: tuple[ValidationSpec, ...] = ()
    position: int = 1000
    column_title: str = ""
    aliases: Sequence[str] = ()
    scored_with: str = ""
    traits: frozenset[Trait] = frozenset()
    resolution: float = 0.0
    question: str = ""
    first_choice: bool = False
    reproduces: str = ""
    onset: Onset | None = None
    large_loss: float = 0.0
    decimals: int = 0

    @property
    def display_title(self) -> str:
        """The metric's name in everything that people read: tables, figures, messages and the manual."""
        return self.column_title or self.stored_title

    @property
    def use(self) -> str:
        """When to use the metric, for lists of metrics. Empty for a metric that adds detail to the first choice."""
        if self.first_choice:
            return "start here"
        return f"to reproduce {self.reproduces}" if self.reproduces else ""

    @property
    def stored_title(self) -> str:
        """The title that the metric's class declares, and that results folders store."""
        return str(resolve_name(self.class_path).info.title) if self.class_path else self.column_title


def load_cards() -> dict[str, MetricCard]:
    """Return the card of every built-in metric by name, in display order."""
    return dict(_read_cards())


def apply_card(metric: MetricInfo) -> MetricInfo:
    """Return a metric's description with the `resolution`, `large_loss`, `onset` and `position` that apply to it.

    A built-in metric gets them from its card, also in stored results. A plugin or a derived column
    declares them itself, and is returned unchanged.

    Example:
        >>> apply_card(MetricInfo("stagnation", "Stagnation", "%", "lower", "1")).resolution
        5.0
    """
    card = _read_cards().get(metric.name)
    if card is None or not card.class_path or not metric.is_built_in:
        return metric
    is_leading = "stability" in card.traits or card.onset is not None
    position = card.position if is_leading else None
    return replace(metric, resolution=card.resolution, large_loss=card.large_loss, onset=card.onset, position=position)


@cache
def metrics_with_onset() -> tuple[MetricInfo, ...]:
    """Return the descriptions of the built-in metrics whose card declares an onset."""
    classes = [resolve_name(card.class_path) for card in _read_cards().values() if card.onset]
    return tuple(apply_card(cls.info) for cls in classes)


def metrics_with_trait(trait: Trait) -> tuple[str, ...]:
    """Return the names of the built-in metrics that have a trait, in display order."""
    return tuple(name for name, card in load_cards().items() if trait in card.traits)


def metrics_for_question(question: str) -> list[str]:
    """Return the built-in metrics that answer a question: the first choice first, and those that reproduce papers last.

    Example:
        >>> metrics_for_question("prompt")
        ['clip', 'overall_consistency', 'appearance_style']
    """
    cards = {name: card for name, card in load_cards().items() if card.question == question}
    return sorted(cards, key=lambda name: (not cards[name].first_choice, bool(cards[name].reproduces)))


@cache
def _read_cards() -> Mapping[str, MetricCard]:
    cards = {path.stem: _read_card(path) for path in sorted(Path(__file__).parent.glob("*.toml"))}
    return dict(sorted(cards.items(), key=lambda item: item[1].position))


def _read_card(path: Path) -> MetricCard:
    fields = tomllib.loads(path.read_text(encoding="utf-8"))
    specs = tuple(ValidationSpec(**{"name": path.stem, **spec}) for spec in fields.pop("validation", ()))
    traits = frozenset(fields.pop("traits", ()))
    if unknown := traits - set(get_args(Trait)):
        raise ValueError(f"{path}: unknown trait {min(unknown)!r}. Available: {', '.join(get_args(Trait))}")
    if "question" in fields and fields["question"] not in QUESTIONS:
        raise ValueError(f"{path}: unknown question {fields['question']!r}. Available: {', '.join(QUESTIONS)}")
    onset = Onset(**fields.pop("onset")) if "onset" in fields else None
    return MetricCard(class_path=fields.pop("class", ""), validation=specs, traits=traits, onset=onset, **fields)
