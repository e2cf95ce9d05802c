"""Derive `Record.has_independent_calls` for the records of releases up to 0.20.0.

A subclass has the same settings as its adapter, but may condition each call on the last one. The stored facts rule
out a subclass if the method has the default group of sections, or has a preset's group and loaded no Python file.
"""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from bench.config.adapter_settings import is_pipeline, is_program
from bench.store.migrations.stored_run import StoredRun
from bench.store.records import Record

SECTIONS_GROUP = "sections"
PRESET_GROUPS = ("modern", "modern_programs")

TEXT_TO_VIDEO_PIPELINES = ("LTXPipeline", "SkyReelsV2DiffusionForcingPipeline", "WanPipeline")
"""The pipelines for which `takes` was "nothing" by default."""


def add_independent_calls(record: Record, run: StoredRun) -> Record:
    """Set `has_independent_calls` if the record lacks it, and the stored facts prove it."""
    if record.has_independent_calls is not None or not _takes_only_prompt(run.video_settings.get(record.key, {})):
        return record
    method = run.info.method_infos.get(record.method)
    group = method.group if method else ""
    may_have_own_code = record.fingerprints is None or any(".py" in name for name in record.fingerprints)
    is_adapter = group == SECTIONS_GROUP or (group in PRESET_GROUPS and not may_have_own_code)
    return replace(record, has_independent_calls=True) if is_adapter else record


def _takes_only_prompt(settings: Mapping[str, Any]) -> bool:
    """Return whether these are the settings of a pipeline or a program that receives no frames."""
    default = "nothing" if settings.get("pipeline") in TEXT_TO_VIDEO_PIPELINES else ""
    return (is_pipeline(settings) or is_program(settings)) and (settings.get("takes") or default) == "nothing"
