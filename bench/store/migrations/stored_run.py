"""What a run's description says about its records."""

from collections.abc import Mapping
from functools import cached_property
from typing import Any

from bench.store.run_info import RunInfo, list_video_sets, settings_of_runs


class StoredRun:
    """The description of a run, indexed for the steps that complete its records."""

    def __init__(self, info: RunInfo) -> None:
        self.info = info

    @cached_property
    def video_settings(self) -> dict[str, Mapping[str, Any]]:
        """The settings with which each video was generated, by key."""
        return {key: video_set.settings for video_set in list_video_sets(self.info) for key in video_set.keys}

    def list_sections(self, kind: str, name: str) -> list[Mapping[str, Any]]:
        """Return the settings of one of the "methods" or "metrics". A bundle of several runs has one per run."""
        return [settings.get(kind, {}).get(name, {}) for settings in settings_of_runs(self.info)]
