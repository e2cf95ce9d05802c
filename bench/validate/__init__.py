"""Validates the metrics against ground truth, and writes a page about each.

In the miniature world motion is known exactly, and faults have a known strength. So the pages can say which faults each
metric detects, from which strength on, and which it misses.

Example:
    $ python -m bench validate --quick --out /tmp/cards
"""

from __future__ import annotations

import math
from functools import partial
from pathlib import Path

from bench.errors import StoreError
from bench.validate.cuts import PAN_SPEEDS, cut_rows, cut_table
from bench.validate.doses import dose_rows
from bench.validate.figures import draw_dose_figures
from bench.validate.flow_error import flow_rows, flow_table
from bench.validate.instruments import estimators, instruments
from bench.validate.invariances import change_rows, change_table
from bench.validate.measuring import measured
from bench.validate.pages import Tables, write_pages
from bench.validate.verdicts import answers


def run_validation(out: Path, *, quick: bool = False, workers: int = 0) -> None:
    """Measures, and writes pages, figures and `numbers.json`.

    Args:
        out: their folder; created if missing.
        quick: measure a tenth of the videos, which are too few to quote a number.
        workers: processes; 0 for one per core.

    Raises:
        StoreError: the folder cannot be made.
    """
    try:
        out.mkdir(parents=True, exist_ok=True)
    except OSError as cause:
        raise StoreError(f"{out}: cannot write pages there ({cause.strerror}); choose another --out") from cause

    def videos(count: int) -> range:
        return range(math.ceil(count / 10) if quick else count)

    scenes = [partial(dose_rows, instruments(network=scene in videos(2)), scene) for scene in videos(20)]
    clips = [partial(flow_rows, name, weights, clip) for name, weights in estimators().items() for clip in videos(60)]
    cuts = [partial(cut_rows, "place", video) for video in videos(200)]
    cuts += [partial(cut_rows, "any", video) for video in videos(50)]
    for kind in ("pan", "whip"):
        cuts += [partial(cut_rows, kind, video, speed) for speed in PAN_SPEEDS for video in videos(20)]
    changes = [partial(change_rows, instruments(), video) for video in videos(8)]

    doses = measured("faults", scenes, workers)
    tables = Tables(
        answers=answers(doses),
        flow=flow_table(measured("optical flow", clips, workers)),
        cuts=cut_table(measured("cuts and pans", cuts, workers)),
        changes=change_table(measured("harmless changes", changes, workers)),
    )
    draw_dose_figures(doses, tables.answers, out)
    write_pages(tables, out, quick=quick)
