"""MAWE's two formulas, each with all of its names. `metrics.motion.mawe` computes them."""

from typing import NamedTuple


class Formula(NamedTuple):
    """One definition of MAWE.

    Attributes:
        name: Its name in tables, figures and sentences.
        mode: The value of the setting `mode` that selects it, and the key of its value in the details of a score.
        metric: The name of the score that reports derive from that value.
        source: Where it was published.
        unit: The unit of the derived score.
        definition: The explanation of the derived score.
    """

    name: str
    mode: str
    metric: str
    source: str
    unit: str
    definition: str


APPENDIX = Formula(
    name="appendix",
    mode="paper",
    metric="mawe_appendix",
    source="the paper's appendix",
    unit="grey levels² per squared pixel of motion",
    definition="MAWE as in the paper's appendix: the mean warp error divided by the mean squared motion.",
)

SCRIPT = Formula(
    name="script",
    mode="official",
    metric="mawe_script",
    source="the authors' script",
    unit="grey levels² per pixel of motion",
    definition="Motion-aware warp error: the error of predicting each frame with optical flow, per unit of motion.",
)

FORMULAS = (APPENDIX, SCRIPT)


def get_formula_by_mode(mode: str) -> Formula | None:
    """Return the formula that a `mode` selects, if any."""
    return next((formula for formula in FORMULAS if formula.mode == mode), None)


def get_formula_by_metric(metric: str) -> Formula | None:
    """Return the formula of a derived score, or None for any other metric."""
    return next((formula for formula in FORMULAS if formula.metric == metric), None)


def name_formula(title: str, formula: Formula | None) -> str:
    """Return a title that names its formula once, such as "MAWE (script)". None stands for several formulas."""
    label = f" ({formula.name if formula else 'mixed formulas'})"
    return title if label in title else title + label
