"""The exceptions of the metrics package. Any other exception indicates a bug."""

from collections.abc import Iterator
from contextlib import contextmanager

NETWORK_PACKAGES = frozenset({"accelerate", "diffusers", "open_clip", "timm", "torch", "torchvision", "transformers"})
"""Packages that only the models on PyTorch need. The light installation omits them."""

FULL_INSTALL_COMMAND = "pip install $(python -m bench.requirements full)"

FULL_INSTALL_HINT = f"`{FULL_INSTALL_COMMAND}` installs it"


class MetricError(Exception):
    """A score cannot be computed. Base class of all errors in this package."""


class SettingError(MetricError, ValueError):
    """A metric's declaration, setting or argument is unknown or invalid."""


class WeightsError(MetricError):
    """Pretrained weights are missing, belong to a different model, or have the wrong checksum."""


class VideoError(MetricError):
    """A file, folder or array cannot be read as a video.

    Attributes:
        reason: A stable code for tables and programs.
            The path: "missing", "empty", "unreadable", "not-a-file" (a device or pipe).
            The content: "not-a-video", "not-frames", "no-frames", "one-frame".
            Corruption: "truncated", "damaged" (more corrupt frames than allowed), "resized".
            Limits: "too-large" (resolution), "too-long" (held frames of an animation).
            Interpretation: "rotated" (not by a right angle), "depth" (unknown value range), "order" (ambiguous).
            Resampling: "no-rate" (unknown frame rate), "slow" (frame rate below the target).
    """

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason


@contextmanager
def explain_missing_packages(who: str) -> Iterator[None]:
    """Convert a failed import of one of `NETWORK_PACKAGES` to a `WeightsError` with installation advice.

    Args:
        who: The name of the metric or model that needs the package.
    """
    try:
        yield
    except ModuleNotFoundError as error:
        if not (hint := missing_package_hint(error)):
            raise
        raise WeightsError(f"{who} {hint}") from error


def missing_package_hint(error: BaseException) -> str:
    """Return installation advice if `error` is a failed import of one of `NETWORK_PACKAGES`, otherwise ""."""
    package = (error.name or "").partition(".")[0] if isinstance(error, ModuleNotFoundError) else ""
    if package not in NETWORK_PACKAGES:
        return ""
    return f"needs {package}, which the light installation leaves out: {FULL_INSTALL_HINT}"
