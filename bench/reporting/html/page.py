"""Fills the page that shows everything: one file that opens from disk and refers to the pictures beside it.

Example:
    >>> page(report, figures, previews, sample, links)[:15]   # doctest: +SKIP
    '<!doctype html>'
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from datetime import datetime
from importlib import resources

from markupsafe import Markup, escape

from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.dataframes.problems import list_missing_results
from bench.analysis.human_eval.agreement import summarize_judgements
from bench.analysis.leaderboard.columns import STABLE_TIME
from bench.analysis.leaderboard.footnotes import MEDIAN_NOTE, NOT_COMPARED, OWN_START, TIED, describe_intervals
from bench.analysis.leaderboard.headline import count_videos, describe_outcome, format_length, name_kinds
from bench.analysis.leaderboard.inline_code import split_code
from bench.analysis.leaderboard.report import Report
from bench.analysis.temporal.breaks import KINDS
from bench.analysis.temporal.breaks_table import summarize_break_kinds
from bench.reporting.definitions import definitions
from bench.reporting.figures.plots import SavedFigure, get_method_style
from bench.reporting.figures.survival_chart import choose_ticks, trace_survival
from bench.reporting.figures.time_curves import MAX_LINES
from bench.reporting.html.filmstrips import FilmstripGroup, build_filmstrips
from bench.reporting.html.page_data import build_viewer_data, to_script_json
from bench.reporting.html.previews import Previews
from bench.reporting.tables import formatting as tables
from bench.reporting.tables import protocol
from bench.reporting.tables.breaks import describe_evidence
from bench.reporting.tables.display import find_shared_flags
from bench.reporting.tables.first_seconds import FIRST_SECONDS_CAPTION, build_first_seconds_table
from bench.reporting.tables.stability import find_lower_bounds
from bench.reporting.templates import create_environment
from bench.store.external_videos import stated_rate

SCRIPTS = ("tables.js", "players.js", "compare.js", "judge.js")
"""Scripts of the page, in the order in which they run; none is a module, so that they work from disk."""

MAX_TABLE_ROWS = 500
"""Most rows of a table that the page shows: files have all of them."""

MAX_LISTED_PROMPTS = 8
"""Most prompts that the page names where a result is missing for one reason."""

VISIBLE_CURVES = 3
"""Curves that the page shows without a click: one row on a desktop screen."""


def render_page(
    report: Report,
    figures: Mapping[str, SavedFigure],
    previews: Previews,
    sample: tuple[Collection[str], str],
    links: Mapping[str, str],
) -> str:
    """Return the page.

    Args:
        report: Arranged by `bench.reporting.tables.display.arrange_for_display`.
        figures: by name, in the folder of the page.
        previews: of the videos that it shows, likewise.
        sample: keys of these videos, and how they were chosen.
        links: address of the video itself, by key of its record: lossless if it was made, the original if it was given;
            videos that are not here have none.
    """
    results, (shown, rule), tied = report.results, sample, find_ties_with_best(report)
    stored = results.sources.records
    templates = create_environment(autoescape=True)
    templates.filters["coded"] = format_inline_code
    filmstrips = build_filmstrips(report, previews)
    return templates.get_template("index.html.j2").render(
        report=report,
        info=report.info,
        figures=group_figures(figures),
        told={name for name, own in tied.items() if own == {True, False}},
        first_seconds=build_first_seconds_table(report),
        of_first_seconds=FIRST_SECONDS_CAPTION,
        decided={name for name, own in tied.items() if False in own},
        prompts=len({record.prompt_key for record in stored if record.prompt.text}),
        apart=any(tables.format_score(row, c).sign == NOT_COMPARED for row in report.rows for c in report.columns),
        titles={row.method: tables.format_model_name(row) for row in report.rows},
        previews=previews,
        links=links,
        filmstrips=filmstrips,
        first_filmstrips=max(filmstrips, key=lambda group: len(group.strips), default=None),
        survival=describe_survival_chart(report, filmstrips),
        lower_bounds={STABLE_TIME: find_lower_bounds(report)},
        shared_flags=find_shared_flags(report.rows),
        name_kinds=name_kinds,
        count_videos=count_videos,
        lengths=_describe_lengths(report),
        videos_of={row.method: [r for r in stored if r.method == row.method and r.key in shown] for row in report.rows},
        rule=rule,
        judged=summarize_judgements(report),
        problems=[*list_missing_results(report).items()],
        differences=[*significant_pairs(report.comparisons).sort_values("p_holm", kind="stable").itertuples()],
        broken=[*summarize_break_kinds(results.breaks).itertuples()],
        protocol=None if report.protocol is None else protocol.build_template_context(report.protocol),
        settings={name: value for name, value in report.info.settings.items() if name not in ("table", "published")},
        definitions=definitions(),
        colours={row.method: get_method_style(report, row.method)[0] for row in report.rows},
        viewer=to_script_json(build_viewer_data(report, previews)),
        css=_read_asset("page.css"),
        scripts=[_read_asset(script) for script in SCRIPTS],
        begun=_format_timestamp(report.info.created),
        amount=describe_evidence,
        kinds=KINDS,
        max_lines=MAX_LINES,
        most=MAX_TABLE_ROWS,
        named=MAX_LISTED_PROMPTS,
        not_compared=NOT_COMPARED,
        own_start=OWN_START,
        tied=TIED,
        brackets=describe_intervals(report.rows, results.records),
        far_median=MEDIAN_NOTE if any(s.is_skewed for row in report.rows for s in row.scores.values()) else "",
    )


def describe_survival_chart(report: Report, filmstrips: Sequence[FilmstripGroup]) -> dict[str, object] | None:
    """Return the template variables of the survival chart, or None if stability was not scored."""
    if not report.stability:
        return None
    axis_seconds = max(max(model.lengths) for model in report.stability)
    strips = {strip.record.key: strip for group in filmstrips for strip in group.strips}
    places = {row.method: place for place, row in enumerate(report.rows)}
    models = sorted(report.stability, key=lambda m: places[m.row.method]) if report.has_row_order else report.stability
    lines = [
        {
            "model": model,
            "paths": trace_survival(model, axis_seconds),
            "outcome": describe_outcome(model),
            "length": format_length(model.lengths),
            "example": strips.get(model.pick_typical_video(strips) or ""),
        }
        for model in models
    ]
    ticks = [(seconds, round(100 * seconds / axis_seconds, 2)) for seconds in choose_ticks(axis_seconds)]
    return {"lines": lines, "ticks": ticks}


def group_figures(figures: Mapping[str, SavedFigure]) -> dict[str, list[SavedFigure]]:
    """Return the figures by the part of the page that shows them. Only "over time" is visible without a click.

    Example:
        >>> parts = figures_by_part({name: name for name in ("curve-mawe", "window-mawe", "seams", "live-1")})
        >>> parts["over time"], parts["curve"], parts["live"], parts["more"]
        (['window-mawe'], ['curve-mawe'], ['live-1'], ['seams'])
    """
    visible = ["training", *[name for name in figures if name.startswith("window-")][:VISIBLE_CURVES]]
    parts: dict[str, list[SavedFigure]] = {
        name: [] for name in ("over time", "curve", "survival", "breaks", "live", "more")
    }
    for name, picture in figures.items():
        part = "over time" if name in visible else name.partition("-")[0]
        parts[part if part in parts else "more"].append(picture)
    return parts


def find_ties_with_best(report: Report) -> dict[str, set[bool]]:
    """Returns for each metric with a best mean whether the systems behind the best are tied with it.

    Where all of them are, nobody has won and no cell is marked; a sign is of use where some are and others not.
    """
    found = {}
    for column in (column for column in report.columns if any(column.name in row.marks for row in report.rows)):
        ranked = [row for row in report.rows if row.ranked and row.scores[column.name].mean is not None]
        found[column.name] = {column.name in row.tied for row in ranked if row.marks.get(column.name) != "best"}
    return found


def format_inline_code(sentence: str) -> Markup:
    """Returns a sentence as HTML: escaped, with what stands between backticks set as code."""
    return Markup("").join(
        Markup("<code>{}</code>").format(piece) if code else escape(piece) for piece, code in split_code(sentence)
    )


def _describe_lengths(report: Report) -> str:
    """Return the range of the videos' durations, or "" if no video states a frame rate."""
    finished = (record for record in report.results.records if record.status == "ok")
    lengths = [record.num_frames / rate for record in finished if (rate := stated_rate(record))]
    return format_length(lengths) if lengths else ""


def _format_timestamp(time: str) -> str:
    """Returns an ISO 8601 time without its seconds, and as it stands if it is none."""
    try:
        return datetime.fromisoformat(time).strftime("%Y-%m-%d %H:%M %Z").strip()
    except ValueError:
        return time


def _read_asset(file: str) -> str:
    return resources.files("bench.reporting").joinpath("page", file).read_text(encoding="utf-8")
