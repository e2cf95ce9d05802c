"""Modules and names of earlier releases of this package, and where they are today."""

from __future__ import annotations

from functools import partial
from importlib import import_module
from importlib.abc import Loader, MetaPathFinder
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any

MODULES = {
    "metrics.cache": "metrics.features.cache",
    "metrics.clip_features": "metrics.features.clip_network",
    "metrics.clip_source": "metrics.features.clip",
    "metrics.consistency": "metrics.vbench.consistency",
    "metrics.dynamic_degree": "metrics.vbench.dynamic_degree",
    "metrics.flickering": "metrics.vbench.flickering",
    "metrics.flow": "metrics.flow.estimators",
    "metrics.flow_raft": "metrics.flow.raft_streaming",
    "metrics.flow_weights": "metrics.flow.raft",
    "metrics.glance": "metrics.features.frame_statistics",
    "metrics.pairs": "metrics.features.flow_statistics",
    "metrics.quality": "metrics.vbench.quality",
    "metrics.raft": "metrics.flow.raft",
    "metrics.static_filter": "metrics.vbench.dynamic_degree",
    "metrics.tracks": "metrics.features.base",
    "metrics.vbench_long": "metrics.vbench.long",
    "metrics.vbench_long_tables": "metrics.vbench.long_tables",
    "metrics.video": "metrics.decoding",
    "metrics.warping": "metrics.flow.warping",
}
"""Names of today by those in earlier releases."""

NAMES = {
    "ClipSource": "ClipFeatures",
    "ClipTrack": "ClipFeaturesPass",
    "FlowSource": "FlowStatistics",
    "GlanceSource": "FrameStatistics",
    "GlanceTrack": "FrameStatisticsPass",
    "Network": "LoadedFeature",
    "PairTrack": "FlowStatisticsPass",
    "Source": "Feature",
    "Track": "FeaturePass",
    "load_released": "load_released_raft",
}
"""Likewise of what these modules hold."""


def moved(module: str, name: str) -> Any:
    """Returns what a module of an earlier release held under a name."""
    if name.startswith("__"):
        raise AttributeError(f"module {module!r} has no attribute {name!r}")
    return getattr(import_module(MODULES[module]), NAMES.get(name, name))


class RenamedModules(MetaPathFinder, Loader):
    """Finds the modules of earlier releases."""

    def find_spec(self, fullname: str, path: object = None, target: object = None) -> ModuleSpec | None:
        return ModuleSpec(fullname, self) if fullname in MODULES else None

    def exec_module(self, module: ModuleType) -> None:
        vars(module)["__getattr__"] = partial(moved, module.__name__)
