"""Recognize the adapters for programs and pipelines by their resolved settings, which do not name a method's class."""

import re
from collections.abc import Mapping

from baselines.adapters.program.command import KEY_VALUES
from bench.config.profile_sections import Settings
from generators.supervision.redaction import ENVIRONMENT

INCIDENTAL_SETTINGS = re.compile(
    r"(\w+_)?(timeout|time_limit|logs?|logging|verbose)(_\w+)?"
    r"|max_frames|repository|requires|native_fps|lossy_output|result_color_conversion"
)
"""Limits, log settings and descriptions of a model. The color conversion has its own note."""


def is_program(settings: Settings) -> bool:
    """Return whether these are the settings of the adapter for external programs, or of a subclass."""
    return settings.keys() >= {"argv", "cwd", "result", ENVIRONMENT, *KEY_VALUES}


def is_pipeline(settings: Settings) -> bool:
    """Return whether these are the settings of the adapter for diffusers pipelines, or of a subclass."""
    has_parts = all(isinstance(settings.get(name), Mapping) for name in ("parts", "part_dtypes"))
    return has_parts and {"pipeline", "weights"} <= settings.keys()
