"""The errors this package raises on purpose; everything else is a bug."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

__all__ = [
    "FULL_INSTALL_COMMAND",
    "FULL_INSTALL_HINT",
    "NETWORK_PACKAGES",
    "MetricError",
    "SettingError",
    "VideoError",
    "WeightsError",
    "explain_missing_packages",
    "missing_package_hint",
]

NETWORK_PACKAGES = frozenset(
    {"accelerate", "diffusers", "open_clip", "safetensors", "timm", "torch", "torchvision", "transformers"}
)
"""Packages that the light installation leaves out: only networks need them."""

FULL_INSTALL_COMMAND = "pip install -c constraints.txt ."

FULL_INSTALL_HINT = f"`{FULL_INSTALL_COMMAND}` in a clone installs everything"


class MetricError(Exception):
    """A score cannot be computed: the text says what is wrong, where, and what to do."""


class SettingError(MetricError, ValueError):
    """A metric was given a setting it does not know or cannot use."""


class WeightsError(MetricError):
    """Weights are missing, are of another network, or are not the file they claim to be."""


class VideoError(MetricError):
    """A file or folder cannot be read as a video: `reason` is one word for tables, the text a sentence for people.

    Attributes:
        reason: "missing", "empty", "unreadable" or "not-a-file" (a device, a pipe); "not-a-video", "not-frames",
            "no-frames", "one-frame"; "truncated", "damaged" (more than was allowed), "resized"; "too-large" (frames);
            "too-long" (held frames);
            "rotated" (by no right angle), "depth" (of pictures, unknown) or "order" (of pictures, unknown).
    """

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


@contextmanager
def explain_missing_packages(who: str) -> Iterator[None]:
    """Returns a context in which a package that only networks need is missing as weights are: with what to do."""
    try:
        yield
    except ModuleNotFoundError as error:
        if not (hint := missing_package_hint(error)):
            raise
        raise WeightsError(f"{who} {hint}") from error


def missing_package_hint(error: BaseException) -> str:
    """Returns what an import error means where the light installation leaves out a package; empty for any other."""
    package = (error.name or "").partition(".")[0] if isinstance(error, ModuleNotFoundError) else ""
    if package not in NETWORK_PACKAGES:
        return ""
    return f"needs {package}, which the light installation leaves out: {FULL_INSTALL_HINT}"
