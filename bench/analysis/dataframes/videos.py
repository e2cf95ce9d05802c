"""The frame `videos`: one row per video that a run has or has tried to make, with what it cost and where it is.

Columns: key (of its record), method, title, prompt_id, prompt, seed, status, reason, frames and fps (none of a video
that failed); the cost columns (`bench.analysis.dataframes.costs.COSTS`), cold (weights were loaded for it),
with_loading (its
times hold that), hardware and release that made it; video (path), file (its path below the folder of its run; the whole
path of a given video), record (path of its JSON), score_prompt (the text that scored, where it is not the prompt), and
`extra.NAME` for further columns of a manifest.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Literal

import pandas as pd

from bench._system.console import escape_text
from bench.analysis.dataframes.costs import COSTS, hardware_name, includes_loading, video_costs
from bench.analysis.sources import Sources
from bench.store.records import MAX_STORED_INT, Record
from bench.store.run_info import column_order
from bench.store.store import Store

EXTRA_PREFIX = "extra."
"""Before the name of a column that a manifest carried along."""

TYPES = {
    **dict.fromkeys(("key", "method", "title", "prompt_id", "prompt"), "str"),
    "seed": "int64",
    **dict.fromkeys(("status", "reason"), "str"),
    "frames": "Int64",
    "fps": "float64",
    **dict.fromkeys(COSTS, "float64"),
    **dict.fromkeys(("cold", "with_loading"), "bool"),
    **dict.fromkeys(("hardware", "release", "video", "file", "record", "score_prompt"), "str"),
}
"""Type of every column, in order; numbers that are undefined are NaN, unknown frames <NA>; see `seed_type`."""


def build_videos_table(sources: Sources) -> pd.DataFrame:
    """Returns the frame of all videos that a report is made from, in the order of their records."""
    present = {name for record in sources.records for name in record.extra}
    order = column_order([sources.info.columns, *(tuple(record.extra) for record in sources.records)])
    extra = [EXTRA_PREFIX + name for name in order if name in present]
    table = pd.DataFrame(
        [_video_row(record, *sources.places[record.key]) for record in sources.records], columns=[*TYPES, *extra]
    )
    typed = table.astype({**TYPES, "seed": seed_type(table["seed"]), **dict.fromkeys(extra, "str")})
    for name in extra:  # pandas 2 makes a text "nan" of what a row lacks
        typed[name] = typed[name].mask(table[name].isna())
    return typed


def seed_type(seeds: Iterable[int]) -> Literal["int64", "uint64"]:
    """Returns the type of a column of seeds: unsigned only where one needs it."""
    return "uint64" if max(seeds, default=0) > MAX_STORED_INT else "int64"


def _video_row(record: Record, store: Store, there: Record) -> dict[str, Any]:
    """Returns the row of a record, which `store` keeps as `there`."""
    costs, path = video_costs(record), store.video_path(there) if record.status == "ok" else None
    address = "://" in store.location and not record.source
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
        "video": f"{store.location.rstrip('/')}/{file}" if address and file else escape_text(str(path or "")),
        "file": file,
        "record": str(store.record_path(there).absolute()),
        "score_prompt": record.prompt.score_prompt,
        **{EXTRA_PREFIX + name: text for name, text in record.extra.items()},
    }
