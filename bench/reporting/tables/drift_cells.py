"""Format a model's curve for one cell of Table 1: as a small line, and as the change from its start to its end."""

from collections.abc import Mapping, Sequence

MIN_SPAN = 0.1
"""The scale of the curves covers at least this fraction of their largest value, so that noise stays flat."""


def format_drift(curve: Sequence[float]) -> str:
    """Return the last value of a curve minus its first, with a sign.

    Example:
        >>> format_drift([88.5, 54.8]), format_drift([31.0, 31.42]), format_drift([31.0, 30.99])
        ('-34', '+0.4', '0.0')
    """
    change = curve[-1] - curve[0]
    if round(change, 1) == 0:
        return "0.0"
    return f"{change:+.1f}" if abs(round(change, 1)) < 10 else f"{change:+.0f}"


def scale_curves(curves: Mapping[str, Sequence[float]]) -> dict[str, list[float]]:
    """Map all curves to one scale, on which the highest value is 1 and no value is below 0."""
    values = [value for curve in curves.values() for value in curve]
    if not values:
        return {}
    highest = max(values)
    span = max(highest - min(values), MIN_SPAN * abs(highest)) or 1.0
    return {method: [1 - (highest - value) / span for value in curve] for method, curve in curves.items()}
