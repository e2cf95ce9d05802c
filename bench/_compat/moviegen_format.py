"""Release 0.18.0 stored the protocol `moviegen-128` without its frame rate and resolution."""

from collections.abc import Mapping

from bench.config.profile import load_profile
from bench.config.sections import Settings

TITLE = "MovieGen-128"


def with_moviegen_format(settings: Settings) -> Settings:
    """Return a run's stored settings with these requirements, so that old and new runs share one table."""
    if "table" not in settings:  # A bundle of several runs has their settings under their names.
        return {name: with_moviegen_format(run) if isinstance(run, Mapping) else run for name, run in settings.items()}
    stored = settings["table"]
    if not isinstance(stored, Mapping) or stored.get("title") != TITLE:
        return settings
    current = load_profile("moviegen-128").table["asked"]
    requirements = {"fps": current["fps"], "size": current["size"], **stored.get("asked", {})}
    return {**settings, "table": {**stored, "asked": requirements}}
