"""Writes the files of a report, and the page that links them."""

from __future__ import annotations

import os
from dataclasses import replace
from pathlib import Path
from urllib.parse import quote

import pandas as pd

from bench.analysis.scores import tidy
from bench.analysis.sources import Sources
from bench.analysis.types import ReportData
from bench.config.messages import printable_lines
from bench.rendering import bundle, data_files, latex, protocol, terminal, vbench_files, workbook
from bench.rendering.csv_text import frame_csv
from bench.rendering.figures import draw_figures
from bench.rendering.findings import Findings, ReportOptions, findings
from bench.rendering.first_seconds import first_seconds
from bench.rendering.folder import ReportFolder
from bench.rendering.html import page
from bench.rendering.previews import draw_sheets, make_previews
from bench.rendering.templates import drift_markdown, markdown
from bench.rendering.text_table import text_table
from bench.store.files import is_there

SHEETS = {"Table 1": "table1.csv", "Scores": "scores.csv", "Tests": "comparisons.csv", "Videos": "videos.csv"}
"""Tables of the workbook by the names of their sheets."""


def write(sources: Sources, path: Path, options: ReportOptions) -> Path:
    """Returns the path of the page it wrote into the folder `path`; see `bench.rendering.write_report`."""
    found, folder = findings(sources, options), ReportFolder(path)
    frames = tables(found)
    texts = {name: frame_csv(frame) for name, frame in frames.items()} | pages_of_text(found)
    if options.export:
        texts |= vbench_files.vbench_files(found.data, sources.imported, dict(found.videos[["key", "file"]].to_numpy()))
    for name, text in texts.items():
        folder.write_text(name, text)
    with folder.replacing("scores.parquet") as temporary:
        data_files.write_parquet(found.data, found.videos, temporary)
    if options.xlsx:
        with folder.replacing(workbook.WORKBOOK) as temporary:
            workbook.write_workbook({sheet: frames[name] for sheet, name in SHEETS.items()}, temporary)
    pictured = with_picture_titles(found.data)
    figures = draw_figures(pictured, folder)
    previews = make_previews(sources, found.shown, folder)
    draw_sheets(pictured, previews, folder)
    folder.write_text("index.html", page(found, figures, previews, links(sources, path)))
    folder.drop_others()
    if options.bundle is not None:
        bundle.pack(sources, folder, page(found, figures, previews, {}), options.bundle)
    return path / "index.html"


def tables(found: Findings) -> dict[str, pd.DataFrame]:
    """Returns the tables for programs by the names of their files."""
    data, records, videos = found.data, found.sources.records, found.videos
    frames = {
        "table1.csv": data_files.table(data),
        "scores.csv": data_files.tidy(data),
        "videos.csv": data_files.video_scores(tidy(found.sources)),
        "comparisons.csv": data.comparisons,
        "drift-tests.csv": data_files.drift_tests(found.drift_tests),
        "segments.csv": data_files.segments(data, videos),
        **{name: data_files.summary_table(data, name) for name in data_files.SUMMARIES},
        "breaks.csv": data_files.breaks(found.breaks, videos),
        "worst.csv": data_files.worst(data, videos),
        "cuts.csv": data_files.cuts(records, videos),
        "chunks.csv": data_files.chunks(records, videos),
    }
    if found.fidelity is not None:
        frames["fidelity.csv"] = found.fidelity
    if found.protocol is not None:
        frames["protocol.csv"] = protocol.frame(found.protocol)
    if data.steps:
        frames["training.csv"] = data_files.training(data)
    return frames


def pages_of_text(found: Findings) -> dict[str, str]:
    """Returns the tables for people by the names of their files: for a terminal, in Markdown and in LaTeX."""
    data = found.data
    summary = [terminal.summary_table(data)]
    texts = {
        "table1.md": markdown(data),
        "table1.tex": latex.latex(data),
        "costs.tex": latex.costs_latex(data),
        "drift.md": drift_markdown(data, found.drift_tests),
    }
    if found.protocol is not None:
        summary.append(protocol.terminal_text(found.protocol))
        texts |= {
            "protocol.md": protocol.markdown(found.protocol),
            "protocol.tex": protocol.latex(found.protocol),
        }
    if found.fidelity is not None and len(found.fidelity):
        titles = {row.method: row.title for row in data.rows}
        summary.insert(0, text_table(first_seconds(found.fidelity, titles, data.by_name)))
    return texts | {terminal.TERMINAL_TABLE: printable_lines("\n\n".join(summary))}


def with_picture_titles(data: ReportData) -> ReportData:
    """Returns data with the titles that pictures need, which travel without our sentences: "mini SVD" is not SVD."""
    rows = (replace(row, title=f"mini {row.title}") if row.is_miniature else row for row in data.rows)
    return replace(data, rows=tuple(rows))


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
