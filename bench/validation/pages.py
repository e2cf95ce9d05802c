"""Writes the validation: an index, a card for every metric, pages on drift and optical flow, and all numbers.

The texts are templates in `templates/`; here are their tables.
"""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any, NamedTuple

import pandas as pd

from bench.config.provenance import installed_version
from bench.validation import verdicts
from bench.validation.cuts import CUT_FRAMES, MAX_CUTS, VIDEO_KINDS
from bench.validation.figures import select_plotted_measurements
from bench.validation.flow_error import PAIRS_PER_CLIP, WARP_COLUMNS
from bench.validation.markdown import render_page
from bench.validation.metrics_under_test import FLOW_SIZE, MEASUREMENTS_BY_NAME
from bench.validation.severity_sweep import STRENGTHS, SWEEP_FRAMES
from generators.mini.faults import STRENGTH_UNITS
from metrics.aggregation.drift import DRIFTS
from metrics.cards import load_cards
from metrics.continuity.scuts import MIN_SCENE_LEN

RECORDED_PACKAGES = ("numpy", "opencv-python-headless", "scenedetect-headless", "torch", "open_clip_torch", "av")
"""Packages that the numbers depend on."""

VERDICT_SYMBOLS = {
    "sees": "●",
    "detects": "■",
    "faint": "◌",
    "in part": "◐",
    "blind": "·",
    "rewards": "▼",
    "undefined": "–",
}
"""Signs of the verdicts in the index."""

VERDICT_PHRASES = {
    "sees": "It sees",
    "detects": "It detects, from the given dose on but not in proportion,",
    "faint": "It answers faintly (a change too small to matter) to",
    "in part": "It answers in part to",
    "blind": "It is **blind** to",
    "rewards": "It **rewards** (the stronger the fault, the better the score)",
    "undefined": "It has no value under",
}
"""Beginnings of the sentences of a card, by verdict."""


class Tables(NamedTuple):
    """All results: those of `answers`, `flow_table`, `cut_table` and `change_table`."""

    answers: pd.DataFrame
    flow: pd.DataFrame
    cuts: pd.DataFrame
    changes: pd.DataFrame


def write_pages(tables: Tables, out: Path, *, quick: bool = False) -> None:
    """Writes pages and `numbers.json` into an existing folder; `quick` says in the index that numbers are too few."""
    versions = {name: installed_version(name) or "missing" for name in RECORDED_PACKAGES}
    numbers = {"versions": versions} | {name: _to_records(table) for name, table in tables._asdict().items()}
    sentences = {name: _describe_responses(own) for name, own in tables.answers.groupby("reading", sort=False)}
    texts = {
        "numbers.json": json.dumps(numbers, indent=0, ensure_ascii=False) + "\n",
        "README.md": _render_index(tables, versions, quick),
        "drift.md": render_page("drift", drifts=DRIFTS, sentences=sentences),
        "flow.md": _render_flow_page(tables.flow),
    }
    for metric, card in load_cards().items():
        drawn = select_plotted_measurements(tables.answers, metric)
        texts[f"{metric}.md"] = render_page(
            "card",
            metric=metric,
            card=card,
            sentences={
                MEASUREMENTS_BY_NAME[name].title: text
                for name, text in sentences.items()
                if MEASUREMENTS_BY_NAME[name].card == metric
            },
            drawn=[MEASUREMENTS_BY_NAME[name].title for name in drawn],
            scenes=tables.answers.scenes[tables.answers.reading.isin(drawn)].unique(),
            more=_render_cuts_section(tables.cuts) if metric == "scuts" else "",
        )
    for name, text in texts.items():
        (out / name).write_text(text, encoding="utf-8")


def _to_records(table: pd.DataFrame) -> list[dict[str, Any]]:
    """Returns a table for JSON, numbers rounded to five digits: more would differ from machine to machine."""
    short = table.map(lambda value: float(f"{value:.5g}") if isinstance(value, float) else value)
    return list(json.loads(short.to_json(orient="records", double_precision=15)))


def _describe_responses(answers: pd.DataFrame) -> str:
    """Returns the answers of one reading in words; what it detects has the weakest dose at which it does."""
    faults: dict[str, list[str]] = {verdict: [] for verdict in VERDICT_PHRASES}
    for row in answers.itertuples():
        start = f" (from {STRENGTHS[row.fault][row.threshold]:g})" if row.verdict == "detects" else ""
        faults[row.verdict].append(row.fault + start)
    return " ".join(f"{VERDICT_PHRASES[verdict]} {', '.join(own)}." for verdict, own in faults.items() if own)


def _render_index(tables: Tables, versions: dict[str, str], quick: bool) -> str:
    answers, changes = tables.answers, tables.changes
    signs = {}
    for (name, scenes), own in answers.groupby(["reading", "scenes"], sort=False):
        few = f" ({scenes} scenes)" if scenes < answers.scenes.max() else ""
        signs[f"[{MEASUREMENTS_BY_NAME[name].title}]({MEASUREMENTS_BY_NAME[name].card}.md){few}"] = own.set_index(
            "fault"
        ).verdict.map(VERDICT_SYMBOLS)
    measured = {MEASUREMENTS_BY_NAME[name].card for name in answers.reading}
    far = changes[~changes.holds].pivot_table("median", "reading", "change", sort=False, dropna=False)
    return render_page(
        "index",
        quick=quick,
        scenes=answers.scenes.max(),
        frames=SWEEP_FRAMES,
        strengths=STRENGTHS,
        units=STRENGTH_UNITS,
        signs=pd.DataFrame(signs, index=[*STRENGTHS]).T,
        unmeasured={name: card for name, card in load_cards().items() if name not in measured},
        rule=verdicts,
        readings=MEASUREMENTS_BY_NAME.values(),
        changes=changes,
        outside=far.rename(lambda name: MEASUREMENTS_BY_NAME[name].title).rename_axis(None),
        versions=versions,
    )


def _render_flow_page(flow: pd.DataFrame) -> str:
    table = flow.set_index("estimator")
    errors, warps = table.drop(columns=["clips", *WARP_COLUMNS]), table[[*WARP_COLUMNS]]
    return render_page(
        "flow", clips=table.clips.max(), pairs=PAIRS_PER_CLIP, size=FLOW_SIZE, errors=errors, warps=warps
    )


def _render_cuts_section(cuts: pd.DataFrame) -> str:
    table = cuts.set_index("kind").rename(VIDEO_KINDS)
    hard, pans = table[table.true > 0], table[table.true == 0]
    alarms = pans.pivot(columns="speed", values="found").rename(columns="{:g} ×".format)
    return render_page(
        "cuts",
        frames=CUT_FRAMES,
        most=MAX_CUTS,
        shortest=MIN_SCENE_LEN,
        hard=hard.drop(columns="speed").rename_axis("cuts"),
        alarms=alarms.rename_axis("camera"),
        pans=pans.videos.max(),
    )
