"""Complete the protocols that earlier releases stored in a run's settings, so that old and new runs share a table."""

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from bench.store.run_info import RunInfo

TABLE_1_TITLE = "StreamingT2V, Table 1"

TABLE_1_CORRECTIONS = {
    "columns": {
        "mawe": {"title": "MAWE (appendix)", "metric": "mawe", "part": "paper", "decimals": 1},
        "scuts": {"title": "SCuts", "metric": "scuts"},
        "clip": {"title": "CLIP", "metric": "clip"},
        "mawe_script": {"title": "MAWE (script)", "metric": "mawe", "part": "official"},
    },
    "unknown": [
        "the CLIP variant",
        "the PySceneDetect version",
        "VideoTetris's video length and implementation of MAWE",
    ],
    "notes": [
        "MAWE has two formulas. Table 1 appears to follow the paper's appendix, and VideoTetris the official script. "
        "This is our inference, which the authors have not confirmed, so compare only orders of magnitude. "
        "See docs/metric-cards/mawe.md."
    ],
}
"""The parts of the protocol `table1` that 0.7.0 changed. Before, it put the script's MAWE beside the paper's values."""

VIDEOTETRIS_TABLE = {
    "source": "VideoTetris, Table 4",
    "columns": ["mawe_script", "clip"],
    "rows": [["FreeNoise", 49.53, 32.14], ["StreamingT2V", 10.26, 31.3]],
}
"""The published table that 0.7.0 added to the protocol `table1`."""

MOVIEGEN_TITLE = "MovieGen-128"

MOVIEGEN_FORMAT = {"fps": 16.0, "size": [832, 480]}
"""The requirements that 0.18.0 omitted from the protocol `moviegen-128`."""


def upgrade_protocols(info: RunInfo) -> RunInfo:
    """Upgrade the protocol of a run, or those of the runs that a bundle combines."""
    if "table" in info.settings:
        return replace(info, settings=_upgrade_protocol(info.settings))
    return replace(info, settings={name: _upgrade_protocol(run) for name, run in info.settings.items()})


def _upgrade_protocol(settings: Any) -> Any:
    table = settings.get("table") if isinstance(settings, Mapping) else None
    if not isinstance(table, Mapping):
        return settings
    if table.get("title") == TABLE_1_TITLE and set(table.get("columns", ())) == {"mawe", "scuts", "clip"}:
        published = [*settings.get("published", ()), VIDEOTETRIS_TABLE]
        return {**settings, "table": {**table, **TABLE_1_CORRECTIONS}, "published": published}
    if table.get("title") == MOVIEGEN_TITLE:
        return {**settings, "table": {**table, "asked": {**MOVIEGEN_FORMAT, **table.get("asked", {})}}}
    return settings
