"""Fills the page that shows everything: one file that opens from disk and refers to the pictures beside it.

Example:
    >>> page(report, figures, previews, sample, links)[:15]   # doctest: +SKIP
    '<!doctype html>'
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from importlib import resources

from markupsafe import Markup, escape

from bench.analysis.backticks import split_code
from bench.analysis.comparisons import significant
from bench.analysis.footnotes import FAR_MEDIAN, NOT_COMPARED, OWN_START, TIED, brackets
from bench.analysis.judging.judged import judged
from bench.analysis.over_time.all_breaks import kinds_of_breaks
from bench.analysis.over_time.breaks import KINDS
from bench.analysis.problems import problems
from bench.analysis.report import Report
from bench.rendering import protocol, tables
from bench.rendering.break_tables import amount
from bench.rendering.definitions import definitions
from bench.rendering.figures import Picture, look
from bench.rendering.first_seconds import CAPTION, first_seconds
from bench.rendering.previews import Previews
from bench.rendering.templates import environment
from bench.rendering.viewer import as_script, viewer_data

SCRIPTS = ("tables.js", "players.js", "compare.js", "judge.js")
"""Scripts of the page, in the order in which they run; none is a module, so that they work from disk."""

MOST_LISTED = 500
"""Most rows of a table that the page shows: files have all of them."""

PROMPTS_NAMED = 8
"""Most prompts that the page names where a result is missing for one reason."""


def page(
    report: Report,
    figures: Mapping[str, Picture],
    previews: Previews,
    sample: tuple[Collection[str], str],
    links: Mapping[str, str],
) -> str:
    """Returns the page.

    Args:
        report: what there is to say.
        figures: by name, in the folder of the page.
        previews: of the videos that it shows, likewise.
        sample: keys of these videos, and how they were chosen.
        links: address of the video itself, by key of its record: lossless if it was made, the original if it was given;
            videos that are not here have none.
    """
    results, (shown, rule), tied = report.results, sample, tied_by_column(report)
    stored = results.sources.records
    templates = environment(autoescape=True)
    templates.filters["coded"] = code_as_html
    first = next((record for record in results.records if record.key in previews.by_key), None)
    return templates.get_template("index.html.j2").render(
        report=report,
        info=report.info,
        figures=figures_by_part(figures),
        told={name for name, own in tied.items() if own == {True, False}},
        first_seconds=first_seconds(report),
        of_first_seconds=CAPTION,
        decided={name for name, own in tied.items() if False in own},
        prompts=len({record.prompt_key for record in stored if record.prompt.text}),
        apart=any(tables.score_cell(row, c).sign == NOT_COMPARED for row in report.rows for c in report.columns),
        titles={row.method: tables.name(row) for row in report.rows},
        previews=previews,
        links=links,
        first_prompt=[r for r in results.records if first and (r.prompt_key, r.seed) == (first.prompt_key, first.seed)],
        videos_of={row.method: [r for r in stored if r.method == row.method and r.key in shown] for row in report.rows},
        rule=rule,
        judged=judged(report),
        problems=[*problems(report).items()],
        differences=[*significant(report.comparisons).sort_values("p_holm", kind="stable").itertuples()],
        broken=[*kinds_of_breaks(results.breaks).itertuples()],
        protocol=None if report.protocol is None else protocol.context(report.protocol),
        settings={name: value for name, value in report.info.settings.items() if name not in ("table", "published")},
        definitions=definitions(),
        colours={row.method: look(report, row.method)[0] for row in report.rows},
        viewer=as_script(viewer_data(report, previews)),
        css=_text("page.css"),
        scripts=[_text(script) for script in SCRIPTS],
        begun=_in_words(report.info.created),
        amount=amount,
        kinds=KINDS,
        most=MOST_LISTED,
        named=PROMPTS_NAMED,
        not_compared=NOT_COMPARED,
        own_start=OWN_START,
        tied=TIED,
        brackets=brackets(report.rows, results.records),
        far_median=FAR_MEDIAN if any(s.rests_on_few for row in report.rows for s in row.scores.values()) else "",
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


def tied_by_column(report: Report) -> dict[str, set[bool]]:
    """Returns for each metric with a best mean whether the systems behind the best are tied with it.

    Where all of them are, nobody has won and no cell is marked; a sign is of use where some are and others not.
    """
    found = {}
    for column in (column for column in report.columns if any(column.name in row.marks for row in report.rows)):
        ranked = [row for row in report.rows if row.ranked and row.scores[column.name].mean is not None]
        found[column.name] = {column.name in row.tied for row in ranked if row.marks.get(column.name) != "best"}
    return found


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
