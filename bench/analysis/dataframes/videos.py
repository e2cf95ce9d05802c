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
- extra.NAME: additional columns of a manifest or a prompt list.
"""

from collections.abc import Iterable
from itertools import chain
from typing import Any, Literal

import pandas as pd

from bench._system.console import escape_surrogates, escape_text
from bench.analysis.dataframes.costs import COSTS, video_costs
from bench.analysis.records.sources import Sources
from bench.analysis.timing_conditions import hardware_name, includes_loading
from bench.store.records import MAX_STORED_INT, Record
from bench.store.run_info import column_order
from bench.store.store import Store

EXTRA_PREFIX = "extra."
"""The prefix of columns copied from a manifest or a prompt list."""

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
    rows = []
    for record in sources.records:
        store, stored = sources.places[record.key]
        rows.append(_video_row(record, store, stored))
    types = {**TYPES, "seed": seed_type(record.seed for record in sources.records)}
    types |= dict.fromkeys(_list_extra_columns(sources), "str")
    columns = {}
    for name, dtype in types.items():
        columns[name] = pd.Series([row.get(name) for row in rows], dtype=dtype)
    return pd.DataFrame(columns)


def _list_extra_columns(sources: Sources) -> list[str]:
    """Return the copied columns that some video has, in the order of their files."""
    names_per_video = [tuple(record.extra) for record in sources.records]
    present = set(chain.from_iterable(names_per_video))
    order = column_order([sources.info.columns, *names_per_video])
    return [EXTRA_PREFIX + name for name in order if name in present]


def seed_type(seeds: Iterable[int]) -> Literal["int64", "uint64"]:
    """Return the dtype for a column of seeds: unsigned only if a seed does not fit into int64."""
    return "uint64" if max(seeds, default=0) > MAX_STORED_INT else "int64"


def _video_row(record: Record, store: Store, stored: Record) -> dict[str, Any]:
    """Return the row of one video. `stored` is its record as found in `store`, before any renaming."""
    costs = video_costs(record)
    hardware = video = file = ""
    if record.status == "ok":
        hardware = hardware_name(record)
        video, file = _locate_video(store, stored)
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
        "hardware": hardware,
        "release": record.release,
        "video": video,
        "file": file,
        "record": escape_surrogates(str(store.record_path(stored).absolute())),
        "score_prompt": record.prompt.score_prompt,
        "broken": record.broken or "",
        **{EXTRA_PREFIX + name: text for name, text in record.extra.items()},
    }


def _locate_video(store: Store, stored: Record) -> tuple[str, str]:
    """Return the columns `video` and `file` of a finished video."""
    path = store.video_path(stored)
    full_path = escape_text(str(path))
    if stored.source:
        return full_path, full_path
    relative_path = path.relative_to(store.path).as_posix()
    if store.is_remote:
        return f"{store.location.rstrip('/')}/{relative_path}", relative_path
    return full_path, relative_path
