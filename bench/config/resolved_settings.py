"""Resolve the sections of a profile to the complete settings of methods and metrics, and check them."""

from typing import Any

from bench._system.time_limits import TimeLimitExceeded, format_longer_limit, time_limit
from bench.config.catalog import Catalog
from bench.config.plugin import find_section, strip_description
from bench.config.profile import Profile, RunSettings
from bench.config.profile_sections import Settings
from bench.config.settings import (
    construct,
    resolve_settings,
    shared_settings,
)
from bench.errors import ConfigError


def metric_settings(catalog: Catalog, profile: Profile) -> dict[str, Settings]:
    """Return the resolved settings of the profile's metrics in table order. Raise ConfigError if any are invalid."""
    return {
        name: resolve_and_validate(
            catalog.metrics[name].cls, find_section(catalog.metrics[name], profile), profile.run, f"metrics.{name}"
        )
        for name in catalog.choose_metrics(profile.run.metrics)
    }


def resolve_and_validate(cls: type[Any], section: Settings, run: RunSettings, where: str) -> Settings:
    """Resolve the settings of a profile section, and construct the class once so that invalid settings fail early."""
    settings = resolve_settings(cls, strip_description(section), shared_settings(run), where)
    try:
        with time_limit(run.timeout):
            construct(cls, settings, where)
    except TimeLimitExceeded:
        raise ConfigError(
            f"{where}: its constructor timed out after {run.timeout:g} s (run.timeout). Load the weights on first use, "
            f"or pass {format_longer_limit(run.timeout)}"
        ) from None
    return settings
