"""Build the `videos` DataFrame: one row per finished or attempted video, with its costs and location.

Columns:

- key, method, title, prompt_id, prompt, seed, status, reason: as in the video's record.
- frames, fps: length and frame rate. Missing for a failed video.
- The cost columns `bench.analysis.dataframes.costs.COSTS`.
- cold, with_loading: whether weights were loaded for this video, and whether its times include that.
- hardware, release: the hardware and the release of this package that generated it.
- video, record: the paths of the video and of its JSON record.
- file: the video's path within the results folder, or the full path of an external video.
- score_prompt: the prompt used for scoring, if it differs from `prompt`.
- broken: how the video is broken from its start (a key of `metrics.content.KINDS`), or "" if it is not or is unchecked.
- extra.NAME: additional columns of a manifest.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Literal

import pandas as pd

from bench._system.console import escape_text
from bench.analysis.dataframes.costs import COSTS, video_costs
from bench.analysis.hardware import hardware_name, includes_loading
from bench.analysis.records.sources import Sources
from bench.store.records import MAX_STORED_INT, Record
from bench.store.run_info import column_order
from bench.store.store import Store

EXTRA_PREFIX = "extra."
"""The prefix of columns copied from a manifest."""

TYPES = {
    **dict.fromkeys(("key", "method", "title", "prompt_id", "prompt"), "str"),
    "seed": "int64",
    **dict.fromkeys(("status", "reason"), "str"),
    "frames": "Int64",
    "fps": "float64",
    **dict.fromkeys(COSTS, "float64"),
    **dict.fromkeys(("cold", "with_loading"), "bool"),
    **dict.fromkeys(("hardware", "release", "video", "file", "record", "score_prompt", "broken"), "str"),
}
"""The dtype of every column, in order. See also `seed_type`."""


def build_videos_table(sources: Sources) -> pd.DataFrame:
    """Return the `videos` DataFrame, in the order of the records."""
    present = {name for record in sources.records for name in record.extra}
    order = column_order([sources.info.columns, *(tuple(record.extra) for record in sources.records)])
    extra = [EXTRA_PREFIX + name for name in order if name in present]
    rows = [_video_row(record, *sources.places[record.key]) for record in sources.records]
    types = {**TYPES, "seed": seed_type(row["seed"] for row in rows), **dict.fromkeys(extra, "str")}
    return pd.DataFrame({name: pd.Series([row.get(name) for row in rows], dtype=types[name]) for name in types})


def seed_type(seeds: Iterable[int]) -> Literal["int64", "uint64"]:
    """Return the dtype for a column of seeds: unsigned only if a seed does not fit into int64."""
    return "uint64" if max(seeds, default=0) > MAX_STORED_INT else "int64"


def _video_row(record: Record, store: Store, stored: Record) -> dict[str, Any]:
    """Return the row of one video. `stored` is its record as found in `store`, before any renaming."""
    costs = video_costs(record)
    path = store.video_path(stored) if record.status == "ok" else None
    is_remote = "://" in store.location and not record.source
    file = "" if path is None else escape_text(str(path)) if record.source else path.relative_to(store.path).as_posix()
    return {
        "key": record.key,
        "method": record.method,
        "title": record.title,
        "prompt_id": record.prompt.id,
        "prompt": record.prompt.text,
        "seed": record.seed,
        "status": record.status,
        "reason": record.reason,
        "frames": record.num_frames or None,
        "fps": record.fps or None,
        **{name: costs.get(name) for name in COSTS},
        "cold": bool(record.cost.get("cold")),
        "with_loading": includes_loading(record),
        "hardware": hardware_name(record) if path is not None else "",
        "release": record.release,
        "video": f"{store.location.rstrip('/')}/{file}" if is_remote and file else escape_text(str(path or "")),
        "file": file,
        "record": str(store.record_path(stored).absolute()),
        "score_prompt": record.prompt.score_prompt,
        "broken": record.broken or "",
        **{EXTRA_PREFIX + name: text for name, text in record.extra.items()},
    }
