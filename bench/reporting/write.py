"""Writes the files of a report, and the page that links them."""

from __future__ import annotations

import os
from dataclasses import replace
from functools import partial
from pathlib import Path
from urllib.parse import quote

import pandas as pd

from bench._system.console import escape_lines
from bench.analysis.leaderboard.fidelity import fidelity_table
from bench.analysis.leaderboard.preview_selection import sample_videos
from bench.analysis.leaderboard.report import Report, ReportOptions, whole_report
from bench.analysis.scores import tidy
from bench.analysis.sources import Sources
from bench.analysis.temporal.timelines import summarize_time_windows
from bench.reporting.export import bundle, data_files, vbench_files, workbook
from bench.reporting.export.csv_text import frame_csv
from bench.reporting.figures.contact_sheets import draw_sheets
from bench.reporting.figures.plots import draw_figures
from bench.reporting.figures.survival_chart import draw_survival
from bench.reporting.figures.time_curves import DATA_FILE as TIME_WINDOWS_FILE
from bench.reporting.figures.time_curves import draw_time_curves
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import page
from bench.reporting.html.previews import make_previews
from bench.reporting.tables import latex, protocol
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.first_seconds import first_seconds
from bench.reporting.tables.stability import format_stability_latex, tabulate_survival
from bench.reporting.templates import drift_markdown, markdown
from bench.reporting.terminal import summary as terminal
from bench.reporting.terminal.text_table import text_table
from bench.store.files import is_there

SHEETS = {"Table 1": "table1.csv", "Scores": "scores.csv", "Tests": "comparisons.csv", "Videos": "videos.csv"}
"""Tables of the workbook by the names of their sheets."""


def write(sources: Sources, path: Path, options: ReportOptions) -> Path:
    """Returns the path of the page it wrote into the folder `path`; see `bench.reporting.write_report`."""
    report, folder = whole_report(sources, options), ReportFolder(path)
    frames = tables(report, sources)
    texts = {name: frame_csv(frame) for name, frame in frames.items()} | pages_of_text(report)
    if options.export:
        texts |= vbench_files.vbench_files(report)
    for name, text in texts.items():
        folder.write_text(name, text)
    with folder.replacing("scores.parquet") as temporary:
        data_files.write_parquet(report, temporary)
    if options.xlsx:
        with folder.replacing(workbook.WORKBOOK) as temporary:
            workbook.write_workbook({sheet: frames[name] for sheet, name in SHEETS.items()}, temporary)
    displayed = arrange_for_display(report)
    pictured = with_picture_titles(displayed)
    figures = draw_figures(with_picture_titles(report), folder)
    figures |= draw_time_curves(pictured, frames[TIME_WINDOWS_FILE], folder)
    if report.stability:
        figures["survival"] = draw_survival(pictured, folder)
    shown, rule = sample_videos(report, every=options.all_videos)
    previews = make_previews(sources, shown, folder)
    draw_sheets(pictured, previews, folder)
    linked = partial(page, displayed, figures, previews, (shown, rule))
    folder.write_text("index.html", linked(links(sources, path)))
    folder.drop_others()
    if options.bundle is not None:
        bundle.pack(sources, folder, linked({}), options.bundle)
    return path / "index.html"


def tables(report: Report, sources: Sources) -> dict[str, pd.DataFrame]:
    """Returns the tables for programs by the names of their files; `videos.csv` has every metric of `sources`."""
    results = report.results
    frames = {
        "table1.csv": data_files.table(report),
        "scores.csv": data_files.tidy(report),
        "videos.csv": data_files.video_scores(tidy(sources)),
        "comparisons.csv": report.comparisons,
        "drift-tests.csv": data_files.drift_tests(report.drift_tests),
        "segments.csv": data_files.segments(report),
        **{name: data_files.summary_table(report, name) for name in data_files.SUMMARIES},
        TIME_WINDOWS_FILE: summarize_time_windows(results),
        "breaks.csv": data_files.breaks(results),
        "worst.csv": data_files.worst(report),
        "cuts.csv": data_files.cuts(results),
        "chunks.csv": data_files.chunks(results),
    }
    if report.info.reference:
        frames["fidelity.csv"] = fidelity_table(results)
    if report.protocol is not None:
        frames["protocol.csv"] = protocol.frame(report.protocol)
    if report.stability:
        frames["survival.csv"] = tabulate_survival(report)
    if report.steps:
        frames["training.csv"] = data_files.training(report)
    return frames


def pages_of_text(report: Report) -> dict[str, str]:
    """Returns the tables for people by the names of their files: for a terminal, in Markdown and in LaTeX."""
    summary = [terminal.summary_table(report)]
    texts = {
        "table1.md": markdown(report),
        "table1.tex": latex.latex(report),
        "costs.tex": latex.costs_latex(report),
        "drift.md": drift_markdown(report),
    }
    if report.stability:
        texts["stability.tex"] = format_stability_latex(report)
    if report.protocol is not None:
        summary.append(protocol.terminal_text(report.protocol))
        texts |= {
            "protocol.md": protocol.markdown(report.protocol),
            "protocol.tex": protocol.latex(report.protocol),
        }
    if table := first_seconds(report):
        summary.insert(0, text_table(table))
    return texts | {terminal.TERMINAL_TABLE: escape_lines("\n\n".join(summary))}


def with_picture_titles(report: Report) -> Report:
    """Returns a report with the titles for pictures, which travel without our sentences: "mini SVD" is not SVD."""
    rows = (replace(row, title=f"mini {row.title}") if row.is_miniature else row for row in report.rows)
    return replace(report, rows=tuple(rows))


def links(sources: Sources, folder: Path) -> dict[str, str]:
    """Returns the address of every video that is here, by key, for a page in `folder`: relative if made."""
    addresses = {}
    for key, path in sources.videos.items():
        if not is_there(path):
            continue
        external = bool(sources.places[key][1].source)
        relative = os.path.relpath(path.absolute(), folder.absolute())
        addresses[key] = path.absolute().as_uri() if external else quote(Path(relative).as_posix())
    return addresses
