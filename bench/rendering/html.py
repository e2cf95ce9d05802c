"""Fills the page that shows everything: one file that opens from disk and refers to the pictures beside it.

Example:
    >>> page(found, figures, previews, links)[:15]   # doctest: +SKIP
    '<!doctype html>'
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from datetime import datetime
from importlib import resources
from typing import Any

from markupsafe import Markup, escape

from bench.analysis.backticks import split_code
from bench.analysis.comparisons import significant
from bench.analysis.footnotes import FAR_MEDIAN, NOT_COMPARED, OWN_START, TIED, brackets
from bench.analysis.live import costs_of
from bench.analysis.over_time.breaks import KINDS
from bench.analysis.over_time.broken_videos import kinds_by_row
from bench.analysis.types import Problem, ReportData
from bench.rendering import protocol, tables
from bench.rendering.break_tables import amount
from bench.rendering.definitions import definitions
from bench.rendering.figures import Picture, look
from bench.rendering.findings import Findings
from bench.rendering.first_seconds import first_seconds
from bench.rendering.previews import Previews
from bench.rendering.templates import environment
from bench.rendering.viewer import as_script, viewer_data
from bench.store.records import Record

SCRIPTS = ("tables.js", "players.js", "compare.js", "judge.js")
"""Scripts of the page, in the order in which they run; none is a module, so that they work from disk."""

MOST_LISTED = 500
"""Most rows of a table that the page shows: files have all of them."""

PROMPTS_NAMED = 8
"""Most prompts that the page names where a result is missing for one reason."""


def page(found: Findings, figures: Mapping[str, Picture], previews: Previews, links: Mapping[str, str]) -> str:
    """Returns the page.

    Args:
        found: what there is to say.
        figures: by name, in the folder of the page.
        previews: of the videos that it shows, likewise.
        links: address of the video itself, by key of its record: lossless if it was made, the original if it was given;
            videos that are not here have none.
    """
    data = found.data
    templates = environment(autoescape=True)
    templates.filters["coded"] = code_as_html
    first = next((record for record in data.paired if record.key in previews.by_key), None)
    return templates.get_template("index.html.j2").render(
        found=found,
        data=data,
        info=data.info,
        figures=figures_by_part(figures),
        told={name for name, tied in tied_by_column(data).items() if tied == {True, False}},
        first_seconds=[]
        if found.fidelity is None or found.fidelity.empty
        else first_seconds(found.fidelity, {row.method: row.title for row in data.rows}, data.by_name),
        decided={name for name, tied in tied_by_column(data).items() if False in tied},
        prompts=len({record.prompt_key for record in data.records if record.prompt.text}),
        apart=any(tables.score_cell(row, c).sign == NOT_COMPARED for row in data.rows for c in data.columns),
        titles={row.method: tables.name(row) for row in data.rows},
        previews=previews,
        links=links,
        first_prompt=[r for r in data.paired if first and (r.prompt_key, r.seed) == (first.prompt_key, first.seed)],
        videos_of=_by_row(data, found.shown.keys),
        problems=alike_problems(data.problems),
        differences=differences(data),
        broken=kinds_by_row(found.breaks),
        protocol=None if found.protocol is None else protocol.context(found.protocol),
        settings={name: value for name, value in data.info.settings.items() if name not in ("table", "published")},
        definitions=definitions(),
        colours={row.method: look(data, row.method)[0] for row in data.rows},
        viewer=as_script(viewer_data(data, previews, found.breaks)),
        css=_text("page.css"),
        scripts=[_text(script) for script in SCRIPTS],
        begun=_in_words(data.info.created),
        amount=amount,
        costs_of=costs_of,
        kinds=KINDS,
        most=MOST_LISTED,
        named=PROMPTS_NAMED,
        not_compared=NOT_COMPARED,
        own_start=OWN_START,
        tied=TIED,
        brackets=brackets(data.rows, data.paired),
        far_median=FAR_MEDIAN if any(s.rests_on_few for row in data.rows for s in row.scores.values()) else "",
    )


def figures_by_part(figures: Mapping[str, Picture]) -> dict[str, list[Picture]]:
    """Returns the figures by the part of the page that shows them; "over time", the first three curves, stands open.

    Example:
        >>> drawn = {name: name for name in ("curve-mawe", "curve-blur", "breaks", "seams", "live-1")}
        >>> figures_by_part(drawn)
        {'over time': ['curve-mawe', 'curve-blur'], 'breaks': ['breaks'], 'live': ['live-1'], 'more': ['seams']}
    """
    first = ["training", *[name for name in figures if name.startswith("curve-")][:3]]
    parts: dict[str, list[Picture]] = {"over time": [], "breaks": [], "live": [], "more": []}
    for name, picture in figures.items():
        part = "over time" if name in first else name.partition("-")[0]
        parts[part if part in parts else "more"].append(picture)
    return parts


def tied_by_column(data: ReportData) -> dict[str, set[bool]]:
    """Returns for each metric with a best mean whether the systems behind the best are tied with it.

    Where all of them are, nobody has won and no cell is marked; a sign is of use where some are and others not.
    """
    found = {}
    for column in (column for column in data.columns if any(column.name in row.marks for row in data.rows)):
        ranked = [row for row in data.rows if row.ranked and row.scores[column.name].mean is not None]
        found[column.name] = {column.name in row.tied for row in ranked if row.marks.get(column.name) != "best"}
    return found


def _by_row(data: ReportData, keys: frozenset[str]) -> dict[str, list[Record]]:
    return {row.method: [r for r in data.records if r.method == row.method and r.key in keys] for row in data.rows}


def alike_problems(problems: Sequence[Problem]) -> list[tuple[Problem, list[str]]]:
    """Returns one problem per method, thing that is missing and reason, with the prompts that it stands for."""
    found: dict[tuple[str, str, str, str], list[Problem]] = {}
    for problem in problems:
        found.setdefault((problem.method, problem.what, problem.status, problem.reason), []).append(problem)
    return [
        (alike[0], [f"{one.prompt}, seed {one.seed}" if one.seed else one.prompt for one in alike])
        for alike in found.values()
    ]


def differences(data: ReportData) -> list[Any]:
    """Returns the significant differences between two rows, the surest first."""
    return list(significant(data.comparisons).sort_values("p_holm", kind="stable").itertuples())


def code_as_html(sentence: str) -> Markup:
    """Returns a sentence as HTML: escaped, with what stands between backticks set as code."""
    return Markup("").join(
        Markup("<code>{}</code>").format(piece) if code else escape(piece) for piece, code in split_code(sentence)
    )


def _in_words(time: str) -> str:
    """Returns an ISO 8601 time without its seconds, and as it stands if it is none."""
    try:
        return datetime.fromisoformat(time).strftime("%Y-%m-%d %H:%M %Z").strip()
    except ValueError:
        return time


def _text(file: str) -> str:
    return resources.files("bench.rendering").joinpath("page", file).read_text(encoding="utf-8")
