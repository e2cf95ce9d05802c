"""Write the metric cards, their index and `numbers.json` from the results of a validation.

This module builds the tables. The text is in `templates/` and `metrics/cards/`.
"""

import json
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from bench.config.provenance import installed_version
from bench.validation import severity_responses
from bench.validation.cuts import CUT_FRAMES, MAX_CUTS, VIDEO_KINDS
from bench.validation.figures import select_plotted_measurements
from bench.validation.flow_error import PAIRS_PER_CLIP, WARP_COLUMNS
from bench.validation.metrics_under_test import FLOW_SIZE, MEASUREMENTS_BY_NAME, find_metric_versions
from bench.validation.severity_sweep import STRENGTHS, SWEEP_FRAMES
from bench.validation.templating import render_page
from bench.validation.validation_results import FULL
from generators.mini.faults import STRENGTH_UNITS
from metrics.aggregation.drift import DRIFTS
from metrics.cards import load_cards
from metrics.continuity.scuts import MIN_SCENE_LEN

RECORDED_PACKAGES = ("numpy", "opencv-python-headless", "scenedetect-headless", "torch", "open_clip_torch", "av")
"""The packages whose versions affect the results."""

VERDICT_SYMBOLS = {
    "sees": "●",
    "detects": "■",
    "faint": "◌",
    "in part": "◐",
    "blind": "·",
    "rewards": "▼",
    "undefined": "–",
}
"""The symbol of each verdict in the table of responses."""

VERDICT_PHRASES = {
    "sees": "Tracks the severity of",
    "detects": "Detects, but does not track the severity of",
    "faint": "Responds negligibly to",
    "in part": "Responds inconsistently to",
    "blind": "Does not detect",
    "rewards": "Wrongly improves with",
    "undefined": "Undefined for",
}
"""The label that introduces the corruptions with each verdict on a card."""

COLUMN_LABELS = {
    "its flow": "estimated flow",
    "no flow": "zero flow",
    "nothing moves": "zero flow",
    "true": "true cuts",
    "found": "detected",
    "right": "correct",
}
"""Table headings for keys of `numbers.json` that do not explain themselves."""


STORED_COLUMNS = {"reading": "measurement", "fault": "corruption"}
"""The columns of `numbers.json` for which this module and the pages use another word."""


class Tables(NamedTuple):
    """The results of a validation. The field names are keys of `numbers.json`.

    Attributes:
        answers: The responses of each measurement to each corruption, from `classify_responses`.
        flow: The result of `summarize_flow_errors`.
        cuts: The result of `summarize_cuts`.
        changes: The result of `summarize_invariance`.
    """

    answers: pd.DataFrame
    flow: pd.DataFrame
    cuts: pd.DataFrame
    changes: pd.DataFrame


def write_pages(tables: Tables, out: Path, *, quick: bool = False) -> None:
    """Write the pages and `numbers.json` into an existing folder. `quick` adds a warning about the small sample."""
    versions = {name: installed_version(name) or "missing" for name in RECORDED_PACKAGES}
    metric_versions = find_metric_versions(set(tables.answers.reading))
    records = {name: to_records(table) for name, table in tables._asdict().items()}
    write_numbers({"versions": versions, "metric_versions": metric_versions, **records}, out)
    for name, text in render_pages(tables, versions, quick=quick).items():
        (out / name).write_text(text, encoding="utf-8")


def read_numbers(folder: Path) -> dict[str, Any]:
    """Return the content of `numbers.json`: the versions of the packages and metrics, and the records of `Tables`."""
    return dict(json.loads((folder / "numbers.json").read_text(encoding="utf-8")))


def write_numbers(numbers: dict[str, Any], folder: Path) -> None:
    """Write `numbers.json` into an existing folder."""
    (folder / "numbers.json").write_text(json.dumps(numbers, indent=0, ensure_ascii=False) + "\n", encoding="utf-8")


def render_stored_pages(folder: Path) -> dict[str, str]:
    """Return the pages for the results in a folder's `numbers.json`, by file name."""
    numbers = read_numbers(folder)
    tables = Tables(*(pd.DataFrame(numbers[name]) for name in Tables._fields))
    return render_pages(tables, numbers["versions"], quick=tables.answers.scenes.max() < FULL.scenes)


def render_pages(tables: Tables, versions: dict[str, str], *, quick: bool) -> dict[str, str]:
    """Return the index, the metric cards, and the pages on responses, drift and optical flow, by file name."""
    responses = _select_current(tables.answers)
    changes = _select_current(tables.changes)
    descriptions = {name: _describe_responses(rows) for name, rows in responses.groupby("measurement", sort=False)}
    scenes = responses.scenes.max()
    pages = {
        "README.md": render_page("index", quick=quick, scenes=scenes, frames=SWEEP_FRAMES, strengths=STRENGTHS),
        "responses.md": _render_responses_page(responses, changes, tables.cuts, versions),
        "drift.md": render_page("drift", drifts=DRIFTS, descriptions=descriptions),
        "flow.md": _render_flow_page(tables.flow),
    }
    for metric, card in load_cards().items():
        plotted = select_plotted_measurements(tables.answers, metric)
        pages[f"{metric}.md"] = render_page(
            "card",
            metric=metric,
            card=card,
            measurement=MEASUREMENTS_BY_NAME[plotted[0]] if plotted else None,
            descriptions=descriptions,
        )
    return pages


def to_records(table: pd.DataFrame) -> list[dict[str, Any]]:
    """Convert a table to JSON records with five significant digits. Further digits differ between machines."""
    rounded = table.map(lambda value: float(f"{value:.5g}") if isinstance(value, float) else value)
    return list(json.loads(rounded.to_json(orient="records", double_precision=15)))


def _select_current(stored: pd.DataFrame) -> pd.DataFrame:
    """Rename the `STORED_COLUMNS`, and drop the measurements that no card asks for any more."""
    table = stored.rename(columns=STORED_COLUMNS)
    return table[table.measurement.isin(MEASUREMENTS_BY_NAME)]


def _describe_responses(responses: pd.DataFrame) -> str:
    """Return a Markdown list of the corruptions with each verdict, for one measurement."""
    names: dict[str, list[str]] = {verdict: [] for verdict in VERDICT_PHRASES}
    for row in responses.itertuples():
        threshold = f" (from {STRENGTHS[row.corruption][row.threshold]:g})" if row.verdict == "detects" else ""
        names[row.verdict].append(row.corruption + threshold)
    return "\n".join(f"- {VERDICT_PHRASES[verdict]}: {', '.join(own)}" for verdict, own in names.items() if own)


def _render_responses_page(
    responses: pd.DataFrame, changes: pd.DataFrame, cuts: pd.DataFrame, versions: dict[str, str]
) -> str:
    symbols = {}
    for (name, scenes), rows in responses.groupby(["measurement", "scenes"], sort=False):
        measurement = MEASUREMENTS_BY_NAME[name]
        sample_note = f" ({scenes} scenes)" if scenes < responses.scenes.max() else ""
        label = f"[{measurement.title}]({measurement.card}.md){sample_note}"
        symbols[label] = rows.set_index("corruption").verdict.map(VERDICT_SYMBOLS)
    violations = changes[~changes.holds].pivot_table("median", "measurement", "change", sort=False, dropna=False)
    return render_page(
        "responses",
        symbols=pd.DataFrame(symbols, index=[*STRENGTHS]).T,
        strengths=STRENGTHS,
        units=STRENGTH_UNITS,
        rule=severity_responses,
        measurements=MEASUREMENTS_BY_NAME.values(),
        cuts=_render_cuts_section(cuts),
        changes=changes,
        violations=violations.rename(lambda name: MEASUREMENTS_BY_NAME[name].title).rename_axis(None),
        versions=versions,
    )


def _render_flow_page(flow: pd.DataFrame) -> str:
    table = flow.set_index("estimator")
    errors = table.drop(columns=["clips", *WARP_COLUMNS]).rename(columns=COLUMN_LABELS)
    warps = table[[*WARP_COLUMNS]].rename(columns=COLUMN_LABELS)
    return render_page(
        "flow", clips=table.clips.max(), pairs=PAIRS_PER_CLIP, size=FLOW_SIZE, errors=errors, warps=warps
    )


def _render_cuts_section(cuts: pd.DataFrame) -> str:
    table = cuts.set_index("kind").rename(VIDEO_KINDS)
    hard_cuts = table[table.true > 0]
    pans = table[table.true == 0]
    alarms = pans.pivot(columns="speed", values="found").rename(columns="{:g} ×".format)
    return render_page(
        "cuts",
        frames=CUT_FRAMES,
        max_cuts=MAX_CUTS,
        min_scene_length=MIN_SCENE_LEN,
        hard_cuts=hard_cuts.drop(columns="speed").rename(columns=COLUMN_LABELS).rename_axis("cuts"),
        alarms=alarms.rename_axis("camera"),
        pans=pans.videos.max(),
    )
