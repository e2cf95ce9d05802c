"""Build `Sources` and reports from in-memory records."""

from collections.abc import Sequence
from pathlib import Path

from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.config.prompt import Prompt
from bench.human_eval.judgements import save_exports
from bench.report_content.sections.build import build_short_report
from bench.report_content.sections.report import Report
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo
from bench.store.store import Store
from generators.api import MethodInfo
from metrics.api import MetricInfo

MAWE = MetricInfo("mawe", "MAWE", "px", "lower", "1")
CLIP = MetricInfo("clip", "CLIP", "%", "higher", "1")


def make_sources(info, records, folder=Path("nowhere")) -> Sources:
    store = Store(folder)
    return Sources(info, tuple(records), {record.key: (store, record) for record in records})


def make_report(info, records, classes=None, **options) -> Report:
    return build_short_report(Results(LoadedResults(make_sources(info, records)).whole, classes or {}), **options)


def report_from_scores(
    scores: dict[str, Sequence[float]],
    groups: dict[str, str] | None = None,
    column: MetricInfo = MAWE,
    sort: str = "",
    without: tuple[str, Sequence[int]] = ("", ()),
    checked: bool = False,
) -> Report:
    """Build a report from each model's score per prompt.

    `groups` gives the group of each method that is not a ranked model. `without` gives a method and the prompts for
    which it has no video. With `checked`, the videos have passed the check for moving stills.
    """
    prompts = tuple(Prompt(f"p{i}", f"prompt {i}") for i in range(len(next(iter(scores.values())))))
    method_infos = {
        name: MethodInfo(name, name.title(), "", "", name != "freenoise", (groups or {}).get(name, "table"))
        for name in scores
    }
    stillness = {"stillness": StoredScore(0.0, version="1")} if checked else {}
    records = [
        Record(
            f"{name}-{prompt.id}",
            name,
            name.title(),
            prompt,
            0,
            "ok",
            start="s",
            num_frames=80 if checked else 40,
            fps=10.0,
            seams=(16, 32),
            scores={column.name: StoredScore(value, version="1"), **stillness},
        )
        for name, values in scores.items()
        for number, (prompt, value) in enumerate(zip(prompts, values, strict=True))
        if name != without[0] or number not in without[1]
    ]
    cells = tuple(f"{record.method}/{record.key}" for record in records)
    info = RunInfo(
        SCHEMA,
        "made",
        "2026",
        "made up",
        tuple(scores),
        (column,),
        prompts,
        (0,),
        "mini",
        {},
        {},
        (),
        cells,
        method_infos,
    )
    return make_report(info, records, sort=sort)


def save_judgements(path, sources, run):
    """Save one export, and return its saved path."""
    return save_exports([path], sources, run)[path]
