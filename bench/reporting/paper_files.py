"""Choose the few files of a report that a paper needs."""

import re
from collections.abc import Collection

import pandas as pd

from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.report_content.sections.report import Categories, MainTable, Report
from bench.reporting.figures.model_curves import group_curves, list_means

TABLE_1_FILE, PROTOCOL_FILE, PAPER_TABLE_FILE = "table1.tex", "protocol.tex", "paper-table.tex"

CATEGORY_PREFIX = "by-"
"""The start of the names of the files of `--by`."""

MAX_TAG_LENGTH = 40
"""A file name has at most this many characters of the tag."""

ABLATION_FILE, LENGTH_FILE = "ablation.tex", "by-length.tex"

USER_STUDY_FILE = "user-study.tex"

PAPER_FILES = {
    ABLATION_FILE: "the ablation table, with the differences from the baseline",
    TABLE_1_FILE: "Table 1, with the paper's three metrics",
    PROTOCOL_FILE: "the protocol's table with your results",
    USER_STUDY_FILE: "the user study, with the share of the answers that prefer each model",
    "curves.pdf": "the stability curves, two columns wide",
    "curves-column.pdf": "the same curves, one column wide",
    PAPER_TABLE_FILE: "the table, with one number per cell",
    "survival.pdf": "how long each model lasts",
    "figures/window-degradation.pdf": "degradation over time",
    "over-time.pdf": "frames of one prompt above their curves, two columns wide",
    "filmstrip.pdf": "frames of one prompt, with a row per model",
    "scores.tex": "all metrics with confidence intervals, for an appendix",
}
"""The description of each candidate, by file name."""

OPTIONAL_FILES = (
    "filmstrip.pdf",
    "figures/window-degradation.pdf",
    PAPER_TABLE_FILE,
    "survival.pdf",
    "scores.tex",
    "over-time.pdf",
)
"""The candidates to drop from a list that is too long. The other figures and tables cover their content."""

CURVE_PREFIXES = ("figures/training.", "figures/window-")
"""The start of the names of the figures that fill up a short list. A cumulative curve would hide a late drift."""

MAX_FILES = 5


def name_main_table(report: Report) -> str:
    """Return the LaTeX file of the table with which a report opens, apart from an ablation."""
    files = {MainTable.TABLE_1: TABLE_1_FILE, MainTable.PROTOCOL: PROTOCOL_FILE}
    return files.get(report.main_table, PAPER_TABLE_FILE)


def name_category_table(report: Report, categories: Categories) -> str:
    """Return the stem of the files of `--by`, which is also their LaTeX label."""
    tag = re.sub(r"[^\w-]", "_", categories.tag)[:MAX_TAG_LENGTH]
    is_taken = bool(report.lengths) and f"{CATEGORY_PREFIX}{tag}.tex".casefold() == LENGTH_FILE
    return f"{CATEGORY_PREFIX}tag-{tag}" if is_taken else CATEGORY_PREFIX + tag


def list_requested_tables(report: Report) -> dict[str, str]:
    """Return the descriptions of the tables that only an option adds, by file name."""
    tables = {ABLATION_FILE: PAPER_FILES[ABLATION_FILE]} if report.ablation is not None else {}
    if report.lengths:
        tables[LENGTH_FILE] = "the table with the lengths side by side"
    if report.categories is not None:
        name = name_category_table(report, report.categories)
        tables[f"{name}.tex"] = "the main table, with a block for each category"
    return tables


def recommend_files(report: Report, files: Collection[str], requested: Collection[str] = ()) -> dict[str, str]:
    """Return the descriptions of those of a report's files that a paper needs, starting with the requested tables.

    The main table is always among them, and so are the figures in `requested`.
    """
    main = name_main_table(report)
    unsuitable = {PROTOCOL_FILE} - {main} if report.has_column_order else set()  # It may lack the chosen columns.
    return list_requested_tables(report) | list_paper_files({*files} - unsuitable, {main, *requested})


def list_paper_files(files: Collection[str], kept: Collection[str] = ()) -> dict[str, str]:
    """Return the descriptions of about five of a report's files, by name. Those in `kept` are never dropped.

    Example:
        >>> [*list_paper_files(["figures/curve-mawe.pdf", "figures/window-mawe.pdf", "paper-table.tex", "videos.csv"])]
        ['paper-table.tex', 'figures/window-mawe.pdf']
    """
    chosen = {name: text for name, text in PAPER_FILES.items() if name in files}
    for name in OPTIONAL_FILES:
        if len(chosen) > MAX_FILES and name not in kept:
            chosen.pop(name, None)
    table_1_curves = [name for metric in TABLE_1 if (name := f"figures/window-{metric}.pdf") in files]
    for name in (*table_1_curves, *sorted(files)):
        is_curve = name.startswith(CURVE_PREFIXES) and name.endswith(".pdf")
        if is_curve and name not in PAPER_FILES and len(chosen) < MAX_FILES:
            chosen[name] = "scores over time"
    return chosen


def list_empty_curves(report: Report, windows: pd.DataFrame) -> list[str]:
    """Return the figures whose values are all zero, such as SCuts without a cut. `windows` is `windows.csv`."""
    curves_by_metric = group_curves(report, windows)
    return [f"figures/window-{name}.pdf" for name, curves in curves_by_metric.items() if not any(list_means(curves))]
