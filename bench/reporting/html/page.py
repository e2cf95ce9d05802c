"""Render the report's HTML page, a single file that opens from disk and links to the figures and previews beside it.

Example:
    >>> render_page(report, figures, previews, sample, links)[:15]   # doctest: +SKIP
    '<!doctype html>'
"""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from datetime import datetime
from importlib import resources

from markupsafe import Markup, escape

from bench.analysis.dataframes.breaks import summarize_break_kinds
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.human_eval.agreement import summarize_judgements
from bench.analysis.inline_code import split_code
from bench.analysis.leaderboard.problems import list_missing_results
from bench.analysis.leaderboard.report import Report
from bench.analysis.leaderboard.segments import build_segment_tables
from bench.analysis.sentences.footnotes import MEDIAN_NOTE, NOT_COMPARED, OWN_START, TIED, describe_intervals
from bench.analysis.sentences.outcomes import format_length, name_kinds
from bench.analysis.temporal.breaks import KINDS
from bench.reporting.figures.plots import SavedFigure, get_method_style
from bench.reporting.figures.survival_chart import choose_survival_axis, choose_ticks, trace_survival
from bench.reporting.figures.time_curves import MAX_LINES
from bench.reporting.html.filmstrips import FilmstripGroup, build_filmstrips
from bench.reporting.html.page_data import build_viewer_data, describe_broken, to_script_json
from bench.reporting.html.previews import Previews
from bench.reporting.tables import formatting, protocol
from bench.reporting.tables.breaks import describe_evidence
from bench.reporting.tables.display import (
    find_shared_flags,
    order_survival_curves,
    select_scored_columns,
)
from bench.reporting.tables.first_seconds import FIRST_SECONDS_CAPTION, build_first_seconds_table
from bench.reporting.templates import create_environment
from bench.store.external_videos import stated_rate
from metrics.cards import load_cards

SCRIPTS = ("tables.js", "players.js", "compare.js", "judge.js")
"""The page's scripts in execution order. They are not ES modules, which browsers do not load from disk."""

MAX_TABLE_ROWS = 500
"""Maximum number of rows in the page's lists of tests and missing results. The CSV files are complete."""

MAX_LISTED_PROMPTS = 8
"""Maximum number of prompts that are listed for each cause of missing results."""

VISIBLE_CURVES = 3
"""Number of plots that are visible without a click. They fill one row on a desktop screen."""


def render_page(
    report: Report,
    figures: Mapping[str, SavedFigure],
    previews: Previews,
    sample: tuple[Collection[str], str],
    links: Mapping[str, str],
    paper_files: Mapping[str, str] | None = None,
) -> str:
    """Return the HTML of the page.

    Args:
        report: The report, arranged by `bench.reporting.tables.display.arrange_for_display`.
        figures: The saved figures by name.
        previews: The previews of the videos on the page.
        sample: The keys of these videos, and a sentence that explains how they were selected.
        links: The URL of each full-size video by record key. Unavailable videos are omitted.
        paper_files: The descriptions of the files that a paper needs, by name.
    """
    results = report.results
    sampled_keys, sampling_note = sample
    records = results.sources.records
    templates = create_environment(autoescape=True)
    templates.filters["inline_code"] = format_inline_code
    templates.filters["keep_together"] = keep_together
    filmstrips = build_filmstrips(report, previews)
    return templates.get_template("index.html.j2").render(
        report=report,
        info=report.info,
        figures=group_figures(figures),
        scored_columns=select_scored_columns(report),
        first_seconds=build_first_seconds_table(report),
        first_seconds_caption=FIRST_SECONDS_CAPTION,
        num_prompts=len({record.prompt_key for record in records if record.prompt.text}),
        has_incomparable_scores=any(
            formatting.format_score(row, column).sign == NOT_COMPARED
            for row in report.rows
            for column in report.columns
        ),
        titles={row.method: formatting.format_model_name(row) for row in report.rows},
        previews=previews,
        links=links,
        paper_files=paper_files or {},
        filmstrips=filmstrips,
        first_filmstrips=max(filmstrips, key=lambda group: len(group.strips), default=None),
        survival=describe_survival_chart(report, filmstrips),
        shared_flags=find_shared_flags(report.rows),
        name_kinds=name_kinds,
        lengths=_describe_lengths(report),
        videos_by_model={
            row.method: [record for record in records if record.method == row.method and record.key in sampled_keys]
            for row in report.rows
        },
        sampling_note=sampling_note,
        segment_tables=build_segment_tables(results),
        format_mean=formatting.format_mean,
        judged=summarize_judgements(report),
        problems=[*list_missing_results(report).items()],
        differences=[*significant_pairs(report.comparisons).sort_values("p_holm", kind="stable").itertuples()],
        break_summaries=[*summarize_break_kinds(results.breaks).itertuples()],
        protocol=None if report.protocol is None else protocol.build_template_context(report.protocol),
        settings={name: value for name, value in report.info.settings.items() if name not in ("table", "published")},
        definitions=load_cards(),
        colors={row.method: get_method_style(report, row.method)[0] for row in report.rows},
        viewer=to_script_json(build_viewer_data(report, previews)),
        css=_read_asset("page.css"),
        scripts=[_read_asset(script) for script in SCRIPTS],
        start_time=_format_timestamp(report.info.created),
        describe_evidence=describe_evidence,
        describe_broken=describe_broken,
        kinds=KINDS,
        max_lines=MAX_LINES,
        max_table_rows=MAX_TABLE_ROWS,
        max_listed_prompts=MAX_LISTED_PROMPTS,
        not_compared=NOT_COMPARED,
        own_start=OWN_START,
        tied=TIED,
        brackets=describe_intervals(report.rows, results.records),
        far_median=MEDIAN_NOTE
        if any(summary.is_skewed for row in report.rows for summary in row.scores.values())
        else "",
    )


def describe_survival_chart(report: Report, filmstrips: Sequence[FilmstripGroup]) -> dict[str, object] | None:
    """Return the template variables of the survival chart, or None if stability was not scored."""
    if not report.stability:
        return None
    axis_seconds = choose_survival_axis(report.stability)
    strips = {strip.record.key: strip for group in filmstrips for strip in group.strips}
    lines = [
        {
            "model": model,
            "paths": trace_survival(model, axis_seconds),
            "length": format_length(model.lengths),
            "longest": format_length([max(model.lengths)]) if max(model.lengths) > axis_seconds else "",
            "example": strips.get(model.pick_typical_video(strips) or ""),
        }
        for model in order_survival_curves(report)
    ]
    ticks = [(seconds, round(100 * seconds / axis_seconds, 2)) for seconds in choose_ticks(axis_seconds)]
    return {"lines": lines, "ticks": ticks}


def group_figures(figures: Mapping[str, SavedFigure]) -> dict[str, list[SavedFigure]]:
    """Return the figures by the part of the page that shows them. Only "over time" is visible without a click.

    Example:
        >>> parts = group_figures({name: name for name in ("curve-mawe", "window-mawe", "seams", "live-1")})
        >>> parts["over time"], parts["curve"], parts["live"], parts["more"]
        (['window-mawe'], ['curve-mawe'], ['live-1'], ['seams'])
    """
    visible = ["training", *[name for name in figures if name.startswith("window-")][:VISIBLE_CURVES]]
    parts: dict[str, list[SavedFigure]] = {
        name: [] for name in ("over time", "curve", "survival", "breaks", "live", "more")
    }
    for name, figure in figures.items():
        part = "over time" if name in visible else name.partition("-")[0]
        parts[part if part in parts else "more"].append(figure)
    return parts


def format_inline_code(sentence: str) -> Markup:
    """Escape a sentence for HTML, and wrap its backtick spans in `<code>` elements."""
    return Markup("").join(
        Markup("<code>{}</code>").format(piece) if code else escape(piece) for piece, code in split_code(sentence)
    )


def keep_together(text: str) -> str:
    r"""Prevent line breaks between a number and the unit "s", and before the arrow of a column header.

    Example:
        >>> keep_together("2 stagnate after 4.5 s, MAWE ↓").split(" ")
        ['2', 'stagnate', 'after', '4.5\xa0s,', 'MAWE\xa0↓']
    """
    return re.sub(r"(?<=\d) (?=s\b)| (?=[↑↓])", "\N{NO-BREAK SPACE}", text)


def _describe_lengths(report: Report) -> str:
    """Return the range of the videos' durations, or "" if no video states a frame rate."""
    finished = (record for record in report.results.records if record.status == "ok")
    lengths = [record.num_frames / rate for record in finished if (rate := stated_rate(record))]
    return format_length(lengths) if lengths else ""


def _format_timestamp(time: str) -> str:
    """Format an ISO 8601 timestamp without seconds. Any other string is returned unchanged."""
    try:
        return datetime.fromisoformat(time).strftime("%Y-%m-%d %H:%M %Z").strip()
    except ValueError:
        return time


def _read_asset(file: str) -> str:
    return resources.files("bench.reporting").joinpath("page", file).read_text(encoding="utf-8")
