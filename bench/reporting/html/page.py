"""Render the report's HTML page, a single file that opens from disk and links to the figures and previews beside it."""

from collections.abc import Collection, Mapping
from datetime import datetime
from importlib import resources
from typing import Literal

import pandas as pd

from bench._system.console import count_noun, pluralize
from bench.analysis.dataframes.break_rows import summarize_break_kinds
from bench.analysis.dataframes.comparisons import significant_pairs
from bench.analysis.metric_names import is_time_to_failure
from bench.analysis.ranking.digits import format_value
from bench.analysis.temporal.break_detection import KINDS
from bench.inputs.result_files.imports import is_imported_column
from bench.report_content.sections.event_breaks import add_model_events
from bench.report_content.sections.problems import list_missing_results
from bench.report_content.sections.report import Report
from bench.report_content.sentences.outcomes import name_first_failure
from bench.report_content.sentences.phrases import format_p_value
from bench.reporting.figures.model_plot import has_small_multiples
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.table_1_curves import CUMULATIVE_FIGURE, WINDOWS_FIGURE
from bench.reporting.figures.time_curves import MAX_LINES
from bench.reporting.html.blind_studies import ReviewSample, describe_comparison_form, describe_review_form
from bench.reporting.html.failures import collect_evidence, read_public_url
from bench.reporting.html.filmstrips import build_filmstrips
from bench.reporting.html.page_data import build_viewer_data, describe_broken, to_script_json
from bench.reporting.html.previews import STRIP_FRAMES, Previews
from bench.reporting.html.review_results import describe_review_results
from bench.reporting.html.scorecard_layout import describe_scorecard
from bench.reporting.html.tables import build_page_tables
from bench.reporting.renderers.html import create_environment, to_html
from bench.reporting.tables import formatting
from bench.reporting.tables.break_descriptions import describe_evidence
from bench.reporting.tables.user_study import build_agreement_table, build_user_study_table, load_user_study
from bench.store.records import describe_status
from metrics.api import MetricInfo
from metrics.cards import MetricCard, load_cards

STUDY_SCRIPTS = (
    *("storage.js", "people.js", "study_input.js", "study_player.js"),
    *("earlier_answers.js", "judge_choices.js", "judge.js", "review_answers.js", "review.js"),
)
"""The scripts of the blind studies, which need `players.js`."""

SCRIPTS = ("tables.js", "print.js", "players.js", "failures.js", "compare.js", *STUDY_SCRIPTS, "links.js")
"""The page's scripts in execution order. They are not ES modules, which browsers do not load from disk."""

MAX_TABLE_ROWS = 500
"""Maximum number of rows in the page's lists of tests and missing results. The CSV files are complete."""

MAX_LISTED_PROMPTS = 8
"""Maximum number of prompts that are listed for each cause of missing results."""

MAX_SHORT_NAME_LENGTH = 20
"""With a longer model name than this, the page widens its column of names."""

VISIBLE_CURVES = 3
"""Number of plots that are visible without a click. They fill one row on a desktop screen."""

FIGURE_SECTIONS = ("over time", "curve", "survival", "breaks", "live", "more")
"""The parts of the page that show figures. Most are named after the first word of their figures' file names."""

HIDDEN_SETTINGS = ("table", "published")
"""The sections of a profile that the page does not list among the settings. They describe a protocol's table."""

TEMPLATE_HELPERS: dict[str, object] = {
    "build_agreement_table": build_agreement_table,
    "build_user_study_table": build_user_study_table,
    "count_noun": count_noun,
    "describe_broken": describe_broken,
    "describe_evidence": describe_evidence,
    "describe_status": describe_status,
    "format_header": formatting.format_header,
    "format_model_name": formatting.format_model_name,
    "format_p_value": format_p_value,
    "format_value": format_value,
    "format_video_count": formatting.format_video_count,
    "is_missing": pd.isna,
    "is_time_to_failure": is_time_to_failure,
    "name_first_failure": name_first_failure,
    "pluralize": pluralize,
    "to_html": to_html,
    "kinds": KINDS,
    "max_lines": MAX_LINES,
    "max_listed_prompts": MAX_LISTED_PROMPTS,
    "max_table_rows": MAX_TABLE_ROWS,
    "strip_frames": STRIP_FRAMES,
}
"""The functions and constants that the page's templates use."""


def render_page(
    report: Report,
    figures: Mapping[str, SavedFigure],
    previews: Previews,
    sample: tuple[Collection[str], str],
    links: Mapping[str, str],
    paper_files: Mapping[str, str] | None = None,
    review_sample: ReviewSample | None = None,
) -> str:
    """Return the HTML of the page.

    Args:
        report: The report, arranged by `bench.reporting.tables.display.arrange_for_display`.
        figures: The saved figures by name.
        previews: The previews of the videos on the page.
        sample: The keys of these videos, and a sentence that explains how they were selected.
        links: The URL of each full-size video on this machine, by record key.
        paper_files: The descriptions of the files that a paper needs, by name.
        review_sample: The videos of the blind review, or None for a page without one.
    """
    sampled_keys, sampling_note = sample
    filmstrips = build_filmstrips(report, previews)
    public_links = {record.key: url for record in report.results.records if (url := read_public_url(record))}
    links = {**public_links, **links}
    table_1_figures = {name: figures[name] for name in (WINDOWS_FIGURE, CUMULATIVE_FIGURE) if name in figures}
    figures = {name: figure for name, figure in figures.items() if name not in table_1_figures}
    drawn = {row.method for row in report.curve_rows}
    failures = collect_evidence(report, previews, links)
    tables = build_page_tables(report, [method for method, entries in failures.items() if entries])

    variables = {
        "report": report,
        "info": report.info,
        "tables": tables,
        "titles": {row.method: formatting.format_model_name(row) for row in report.rows},
        "figures": group_figures(figures),
        "table_1_figures": table_1_figures,
        "undrawn_models": [row.title for row in report.rows if row.ok and row.is_model and row.method not in drawn],
        "has_small_multiples": has_small_multiples(report),
        "paper_files": paper_files or {},
        "css": _read_asset("page.css"),
        "scripts": [_read_asset(script) for script in SCRIPTS],
        # The videos
        "previews": previews,
        "links": links,
        "failures": failures,
        "filmstrips": filmstrips,
        "first_filmstrips": max(filmstrips, key=lambda group: len(group.strips), default=None),
        "has_borderline_videos": any(strip.is_borderline for group in filmstrips for strip in group.strips),
        "has_faint_jumps": any(strip.faint_jumps for group in filmstrips for strip in group.strips),
        "listed_videos": [record for record in report.results.sources.records if record.key in sampled_keys],
        "video_columns": [column for column in report.columns if _has_any_value(report, column)],
        "sampling_note": sampling_note,
        "viewer": to_script_json(build_viewer_data(report, previews)),
        # The other parts of the page
        **_describe_header(report),
        **describe_scorecard(report.scorecard, tables["scorecard"]),
        **_describe_details(report),
        **describe_review_form(report.results, review_sample, previews),
        **describe_comparison_form(report, previews),
        **describe_review_results(report, previews, links),
    }
    return _render("index.html.j2", variables)


def render_protocol_page(report: Report, title: str, curves: Mapping[str, SavedFigure]) -> str:
    """Return the HTML of a page that has only a protocol's table and curves. The default `title` is the run's name."""
    variables = {"report": report, "tables": build_page_tables(report), "title": title or report.info.name}
    undrawn = [row.title for row in report.rows if row not in report.curve_rows]
    variables |= {"table_1_figures": curves, "undrawn_models": undrawn}
    assets = {"css": _read_asset("page.css"), "print_script": _read_asset("print.js")}
    return _render("result_files.html.j2", {**variables, **assets})


def _render(template: str, variables: Mapping[str, object]) -> str:
    return create_environment().get_template(template).render({**TEMPLATE_HELPERS, **variables})


def render_study_page(study: Literal["review", "judge"], form: Mapping[str, object]) -> str:
    """Return the HTML of a page that has only the blind review or the blind comparison, given its form's variables."""
    template = create_environment().get_template("study.html.j2")
    scripts = [_read_asset(script) for script in ("players.js", *STUDY_SCRIPTS)]
    return template.render(study=study, css=_read_asset("page.css"), scripts=scripts, review_sample=None, **form)


def _describe_header(report: Report) -> dict[str, object]:
    """Return the variables of `index.html.j2`."""
    rows = report.rows
    num_models = sum(row.is_model for row in rows)
    counts = {
        "models": num_models,
        "references": len(rows) - num_models,
        "planned": sum(row.planned for row in rows),
        "finished": sum(row.ok for row in rows),
        "pending": sum(row.pending for row in rows),
    }
    return {
        "counts": counts,
        "has_long_names": any(len(row.title) > MAX_SHORT_NAME_LENGTH for row in rows),
    }


def _describe_details(report: Report) -> dict[str, object]:
    """Return the variables of `details.html.j2` and of the templates that it includes."""
    differences = significant_pairs(report.comparisons).sort_values("p_adjusted", kind="stable")
    breaks = add_model_events(report.results, report.model_events)
    return {
        "definitions": _select_cards(report),
        "break_summaries": list(summarize_break_kinds(breaks, report.results.records).itertuples()),
        "differences": list(differences.itertuples()),
        "problems": list(list_missing_results(report).items()),
        "judged": load_user_study(report),
        "start_time": _format_timestamp(report.info.created),
        "settings": {name: value for name, value in report.info.settings.items() if name not in HIDDEN_SETTINGS},
    }


def group_figures(figures: Mapping[str, SavedFigure]) -> dict[str, list[SavedFigure]]:
    """Return the figures by the part of the page that shows them.

    Only the part "over time" is visible without a click. Of the survival curves, the page has only the link.
    """
    time_curves = [name for name, figure in figures.items() if name.startswith("window-") and figure.file]
    visible = ["training", *time_curves[:VISIBLE_CURVES]]
    sections: dict[str, list[SavedFigure]] = {name: [] for name in FIGURE_SECTIONS}
    for name, figure in figures.items():
        first_word = name.partition("-")[0]
        if not figure.file and name != "survival":
            continue
        if name in visible:
            sections["over time"].append(figure)
        elif first_word in sections:
            sections[first_word].append(figure)
        else:
            sections["more"].append(figure)
    return sections


def _has_any_value(report: Report, column: MetricInfo) -> bool:
    return any(values.get(column.name) is not None for values in report.values.values())


def _format_timestamp(time: str) -> str:
    """Format an ISO 8601 timestamp without seconds. Any other string is returned unchanged."""
    try:
        return datetime.fromisoformat(time).strftime("%Y-%m-%d %H:%M %Z").strip()
    except ValueError:
        return time


def _read_asset(file: str) -> str:
    return resources.files("bench.reporting").joinpath("page", file).read_text(encoding="utf-8")


def _select_cards(report: Report) -> dict[str, MetricCard]:
    """Return the cards by metric name. They describe our implementations, so imported columns have none."""
    imported = {metric.name for metric in report.info.metrics if is_imported_column(metric)}
    return {name: card for name, card in load_cards().items() if name not in imported}
