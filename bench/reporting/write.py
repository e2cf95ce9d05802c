"""Write all files of a report."""

import os
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote

import pandas as pd

from bench._system.console import abbreviate, escape_text, join_words, log_message, muted_messages
from bench._system.portability import make_relative
from bench.analysis.loader import LoadedResults
from bench.analysis.records.selection import find_shown_model
from bench.analysis.records.sources import Sources
from bench.analysis.records.training_runs import MAX_NAMED_RUNS
from bench.analysis.scores import build_tidy_scores
from bench.errors import ConfigError
from bench.human_eval.questions import parse_questions
from bench.report_content.sections.ablation import build_ablation
from bench.report_content.sections.build import add_series_errors, build_table_report, require_drift_values
from bench.report_content.sections.categories import build_categories
from bench.report_content.sections.fidelity_summary import fidelity_table
from bench.report_content.sections.lengths import add_shorter_lengths
from bench.report_content.sections.missing_table_1 import explain_missing_table_1
from bench.report_content.sections.preview_selection import limit_previews, sample_videos
from bench.report_content.sections.prompt_filter import advise_on_shared_prompts
from bench.report_content.sections.protocol_results.clip_curves import build_clip_curves
from bench.report_content.sections.report import Categories, MainTable, Report
from bench.report_content.sections.report_options import ReportOptions, parse_label, select_frames
from bench.report_content.sections.timelines import summarize_time_windows
from bench.report_content.sentences.unfinished import advise_on_finishing
from bench.reporting.figure_captions import write_figure_captions, write_window_captions
from bench.reporting.figures.contact_sheets import draw_sheets
from bench.reporting.figures.curves_caption import format_caption_comment, write_over_time_caption
from bench.reporting.figures.filmstrip import FILMSTRIP_FILE, choose_filmstrip_videos, draw_filmstrip
from bench.reporting.figures.frames_over_time import (
    OVER_TIME_FILE,
    VideoCurves,
    omit_trivial_baselines,
    select_video_curves,
)
from bench.reporting.figures.plots import draw_figures
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.style import explain_missing_glyphs
from bench.reporting.figures.survival_chart import draw_survival
from bench.reporting.figures.table_1_curves import DATA_FILE as CURVES_FILE
from bench.reporting.figures.table_1_curves import (
    draw_table_1_curves,
    draw_window_curves,
    select_table_1_curves,
    write_curves_caption,
)
from bench.reporting.figures.time_curves import DATA_FILE as TIME_WINDOWS_FILE
from bench.reporting.figures.time_curves import draw_time_curves
from bench.reporting.folder import ReportFolder, lock_report_folder
from bench.reporting.html.blind_studies import ReviewSample, choose_review_sample, list_review_keys
from bench.reporting.html.evidence import write_evidence
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews, write_previews
from bench.reporting.interchange import bundle, data_files, parquet, vbench_files, workbook
from bench.reporting.interchange.blind_archives import write_blind_archives
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.paper_files import (
    ABLATION_FILE,
    PROTOCOL_FILE,
    TABLE_1_FILE,
    list_empty_curves,
    list_requested_tables,
    name_category_table,
    name_main_table,
    recommend_files,
)
from bench.reporting.progress_events import ReportProgress
from bench.reporting.renderers.latex import to_latex
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.renderers.tex_characters import find_rejected_characters
from bench.reporting.saved_options import encode_options, encode_table_options
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.reporting.tables.category_table import build_category_tables, tabulate_categories
from bench.reporting.tables.citations import add_citations
from bench.reporting.tables.cost_tables import build_cost_tables
from bench.reporting.tables.display import (
    arrange_for_display,
    arrange_for_figures,
    label_toy_models,
    select_scored_columns,
)
from bench.reporting.tables.length_table import build_length_table
from bench.reporting.tables.mean_scores import build_appendix_table, select_stability_columns
from bench.reporting.tables.over_time import build_first_seconds_tables, format_drift_markdown
from bench.reporting.tables.own_column_cells import add_own_fields, load_own_columns
from bench.reporting.tables.paper_table import build_paper_table
from bench.reporting.tables.protocol_table import build_paper_protocol_table, tabulate_protocol
from bench.reporting.tables.review_table import build_review_tables
from bench.reporting.tables.table import Table
from bench.reporting.tables.table_1 import build_paper_table_1
from bench.reporting.tables.user_study import build_user_study_table, summarize_user_study, tabulate_user_study
from bench.reporting.terminal.report_summary import format_summary
from bench.store.external_videos import describe_inaccessible
from bench.store.file_operations import path_exists
from bench.store.inspection.hidden_videos import describe_hidden_videos
from bench.store.records import Record

SUMMARY_FILE = "table1.txt"

Strips = Sequence[Sequence[Record]]
"""The videos of each prompt of the filmstrip."""


def write_report_files(
    unshortened: LoadedResults, path: Path, options: ReportOptions, progress: ReportProgress, arguments: Sequence[str]
) -> Path:
    """Write a report into the folder `path` and return the path of its main file. See `write_report`.

    `progress.show_summary` prints Table 1 or the scorecard, so that the user sees it before the slow files are written.
    `arguments` name the inputs and the output in a suggested command.
    """
    # 1. Build the content. This checks all options before the first file is written.
    loaded = select_frames(unshortened, options)
    sources = loaded.stored
    if options.bundle is not None and sources.hidden:  # A bundle must not reveal the path of the results folder.
        sources = replace(sources, hidden_notes=(describe_hidden_videos(sources.hidden, ["report", "FOLDER"]),))
        loaded = replace(loaded, stored=sources)
    table_1_note = explain_missing_table_1(sources, options.metrics)
    try:
        report = build_table_report(loaded, options)
    except ConfigError as error:  # `--metrics` may name a metric of Table 1 that was not scored.
        if not table_1_note:
            raise
        raise ConfigError(f"{error}\nnote: {table_1_note}") from error
    report = add_shorter_lengths(report, unshortened, options)
    report = complete_report(report, options, categories=build_categories(unshortened, options))
    for_paper = report
    if not options.tables_only:
        report = replace(add_series_errors(report), original=for_paper)
    strips = _choose_filmstrips(arrange_for_figures(report), options.filmstrip)
    curves = _select_filmstrip_curves(report, strips[0], loaded, options)

    with lock_report_folder(path):  # The bundle copies the report's files, so it needs the lock too.
        with ReportFolder(path) as folder:
            # 2. Print the answer.
            progress.show_summary(report)
            if table_1_note and report.main_table is not MainTable.TABLE_1:
                log_message(f"note: {table_1_note}")
            for advice in advise_on_finishing(report.rows, report.results):
                log_message(f"note: {escape_text(advice)}")
            if advice := advise_on_shared_prompts(report.rows, arguments, options):
                log_message(f"note: {advice}")

            # 3. Write the tables, the figures and the previews.
            progress.show_step("tables")
            _write_paper_tables(for_paper, strips, curves, options, folder)
            if options.tables_only:
                _finish_with_tables(report, loaded, options, folder)
                return finish_without_page(report, path, progress)
            tables = build_data_tables(report, loaded)
            _write_data_files(report, tables, options, folder)
            with explain_missing_glyphs(row.title for row in report.rows):
                progress.show_step("figures")
                figures = draw_plots(report, tables, folder)
                videos = _write_videos(report, [*chain(*strips)], options, folder, progress)
                progress.show_step("filmstrips and the page")
                draw_sheets(arrange_for_figures(report), videos.previews, folder)
                draw_filmstrip(arrange_for_figures(report), strips, curves, videos.previews, folder, options)

            # 4. Write the page, which links to all of them.
            for_page = arrange_for_display(report)
            empty_curves = list_empty_curves(report, tables[TIME_WINDOWS_FILE])
            requested = [FILMSTRIP_FILE] if options.filmstrip or options.filmstrip_at else []
            paper_files = recommend_files(report, {*folder.written}.difference(empty_curves), requested)
            progress.show_paper_files(paper_files)

            def render(shown: Report, video_links: Mapping[str, str]) -> str:
                return render_page(
                    shown, figures, videos.previews, videos.sample, video_links, paper_files, videos.review
                )

            folder.write_text("index.html", render(for_page, build_video_links(sources, path)))
            folder.remove_stale_files(encode_options(options))
        if options.bundle is not None:
            if for_page.review is not None:
                for_page = replace(for_page, review=bundle.anonymize_summary(for_page.review, sources))
            with muted_messages():  # The first page has logged the same messages.
                page = None if options.compact else render(replace(for_page, own_columns=()), video_links={})
                texts = _build_shared_texts(for_paper, strips, curves) if options.columns else {}
            bundle.write_bundle(sources, folder, tables, page, options.bundle, texts)
    return path / "index.html"


def finish_without_page(report: Report, folder: Path, progress: ReportProgress) -> Path:
    """Announce the tables that the options ask for, and return the path of the table with which the report opens."""
    progress.show_paper_files([*list_requested_tables(report)] or [name_main_table(report)])
    return folder / (name_main_table(report) if report.ablation is None else ABLATION_FILE)


def complete_report(
    report: Report, options: ReportOptions, *, categories: Categories | None = None, seconds: float | None = None
) -> Report:
    """Return a report with everything that the options add to its rows and rankings.

    Args:
        report: The rows and rankings, with those of any shorter lengths.
        options: The options with which it was built.
        categories: The blocks of `--by`.
        seconds: The length that the user stated for result files without videos.

    Raises:
        ConfigError: An option does not fit the results.
    """
    require_drift_values(report, options)
    report = replace(
        load_own_columns(report, options.columns),
        title=options.title,
        label=parse_label(options.label),
        highlight=find_highlighted_model(report, options.highlight),
        questions=parse_questions(options.questions),
        categories=categories,
    )
    return replace(report, ablation=build_ablation(report, options), clip_curves=build_clip_curves(report, seconds))


def draw_plots(report: Report, tables: Mapping[str, pd.DataFrame], folder: ReportFolder) -> dict[str, SavedFigure]:
    """Write the figures that show scores, and return them by name."""
    for_figures = arrange_for_figures(report)
    figures = draw_figures(replace(report, rows=for_figures.rows), folder)
    figures |= draw_time_curves(for_figures, tables[TIME_WINDOWS_FILE], folder)
    if report.table_1 is not None:
        figures |= draw_table_1_curves(for_figures, report.table_1, folder)
    elif report.clip_curves is not None:
        figures |= draw_window_curves(for_figures, report.clip_curves, folder)
    if report.stability:
        figures["survival"] = draw_survival(for_figures, folder)
    return figures


def _choose_filmstrips(report: Report, prompts: Sequence[str]) -> list[list[Record]]:
    """Return the videos of each distinct prompt of `--filmstrip`, or else of the default prompt, which may be none."""
    strips = [choose_filmstrip_videos(report, prompt) for prompt in prompts or [""]]
    return [videos for position, videos in enumerate(strips) if videos not in strips[:position]]


def _select_filmstrip_curves(
    report: Report, videos: Sequence[Record], loaded: LoadedResults, options: ReportOptions
) -> VideoCurves | None:
    """Return the curves of `over-time.pdf`. If no metric of `--metrics` has one, those of the default page are used."""
    videos = omit_trivial_baselines(report, videos, options.methods)
    curves = select_video_curves(arrange_for_display(report), videos)
    if curves is not None or not options.metrics or not videos:
        return curves
    with muted_messages():  # The report has logged the same messages.
        default_report = build_table_report(loaded, replace(options, metrics="", sort=""))
    return select_video_curves(arrange_for_display(default_report), videos)


class _PageVideos(NamedTuple):
    """The videos on the page: their previews, their keys with a sentence on their selection, and the blind review's."""

    previews: Previews
    sample: tuple[Collection[str], str]
    review: ReviewSample


def _write_videos(
    report: Report,
    filmstrip_videos: Sequence[Record],
    options: ReportOptions,
    folder: ReportFolder,
    progress: ReportProgress,
) -> _PageVideos:
    """Write the frames of the failures, the previews, and the archives for blind studies."""
    sampled_keys, sampling_note = sample_videos(report, every=options.all_videos)
    evidence, evidence_notes = write_evidence(report, folder, progress, every=options.all_videos)
    previewed = sampled_keys if options.all_videos else limit_previews(report, sampled_keys, filmstrip_videos)
    if options.review_prompts:
        previewed |= list_review_keys(report.results, options.review_prompts)
    previews = write_previews(report.results.sources, previewed, folder, progress)
    previews = replace(
        previews,
        evidence=evidence,
        notes=tuple(dict.fromkeys((*previews.notes, *evidence_notes))),
        num_omitted=len(set(sampled_keys).difference(previewed)),
    )

    review_sample = choose_review_sample(report.results, previewed, previews, options.review_prompts)
    if options.review_prompts and review_sample.obstacle:
        log_message(f"warning: the page offers no blind review. {review_sample.obstacle}")
    elif options.review_prompts:
        write_blind_archives(report, review_sample, previews, folder, progress)
    return _PageVideos(previews, (sampled_keys, sampling_note), review_sample)


def _write_paper_tables(
    report: Report, strips: Strips, curves: VideoCurves | None, options: ReportOptions, folder: ReportFolder
) -> None:
    """Write the tables as Markdown and LaTeX, and any export in VBench's format."""
    texts = _build_captioned_files(report, strips, curves)
    if options.export:
        texts |= vbench_files.build_vbench_files(report.with_whole_videos)
    for name, text in texts.items():
        folder.write_text(name, text)
    log_rejected_characters(texts)


def _finish_with_tables(report: Report, loaded: LoadedResults, options: ReportOptions, folder: ReportFolder) -> None:
    """End `--tables-only` with the short CSV files, and with the workbook if the options request it."""
    for name, table in _build_short_tables(report).items():
        folder.write_text(name, format_csv(table))
    if options.xlsx:
        _write_workbook(build_data_tables(report, loaded), folder)
    if options.review_prompts:
        log_message("note: --tables-only writes no archives for --review-prompts.")
    folder.keep_stale_files(encode_table_options(options, folder.path))


def _write_data_files(
    report: Report, tables: Mapping[str, pd.DataFrame], options: ReportOptions, folder: ReportFolder
) -> None:
    """Write the CSV and Parquet files, the long text files, and the workbook if the options request it."""
    for runs in report.training_curves:
        if len(runs) > 1:
            names = escape_text(join_words(runs, most=MAX_NAMED_RUNS))
            log_message(
                f"note: {names} form one curve, because their steps follow each other. In training.csv, the column "
                "`folder` has each row's own results folder."
            )
    for name, table in tables.items():
        folder.write_text(name, format_csv(table))
    folder.write_text(SUMMARY_FILE, format_summary(report))
    folder.write_text("drift.md", format_drift_markdown(report))
    with folder.replacing(parquet.PARQUET_FILE) as temporary:
        parquet.write_parquet(report.with_whole_videos, temporary)
    if options.xlsx:
        _write_workbook(tables, folder)


def _write_workbook(tables: Mapping[str, pd.DataFrame], folder: ReportFolder) -> None:
    with folder.replacing(workbook.WORKBOOK_FILE) as temporary:
        workbook.write_workbook(tables, temporary)


def _build_captioned_files(report: Report, strips: Strips, video_curves: VideoCurves | None) -> dict[str, str]:
    """Return `build_text_files`, with the captions of the figures in comments below their tables."""
    texts = build_text_files(report)
    texts[name_main_table(report)] += write_figure_captions(arrange_for_figures(report), strips)
    texts["scores.tex"] += write_window_captions(arrange_for_figures(report))
    if video_curves is not None:
        caption = write_over_time_caption(arrange_for_figures(report), video_curves)
        texts[name_main_table(report)] += format_caption_comment(caption, OVER_TIME_FILE)
    name, curves = PROTOCOL_FILE, report.clip_curves
    if report.table_1 is not None:
        name, curves = TABLE_1_FILE, select_table_1_curves(report, report.table_1)
    if curves is not None and curves.metrics:
        texts[name] += format_caption_comment(write_curves_caption(arrange_for_figures(report), curves))
    return texts


def _build_shared_texts(report: Report, strips: Strips, video_curves: VideoCurves | None) -> dict[str, str]:
    """Return the tables for a bundle, which omits the user's own columns and citations."""
    shared = replace(report, own_columns=(), citations={})
    return {
        SUMMARY_FILE: format_summary(add_series_errors(shared)),
        **_build_captioned_files(shared, strips, video_curves),
    }


def log_rejected_characters(texts: Mapping[str, str]) -> None:
    """Log a note if pdfLaTeX cannot compile the LaTeX files among these texts, which are given by file name."""
    source = "\n".join(text for name, text in texts.items() if name.endswith(".tex"))
    if rejected := find_rejected_characters(source):
        log_message(
            f"note: the LaTeX tables have characters that pdfLaTeX rejects: {abbreviate(list(map(repr, rejected)))}. "
            "Use XeLaTeX or LuaLaTeX with a font that has them. To rename a model, pass `report --methods NAME=TITLE`."
        )


def find_highlighted_model(report: Report, name: str) -> str:
    """Return the method that `--highlight` names, or "" if it names none. A model can be given by name or by title."""
    if not name:
        return ""
    shown = {row.method for row in report.rows}
    titles = [(row.method, row.title) for row in report.rows]
    method = find_shown_model(name, titles, report.results.sources.stored_titles)
    if method in shown:
        return method
    available = ", ".join(row.title for row in report.rows)
    raise ConfigError(f"--highlight {name}: unknown model. Available: {available}")


def _build_short_tables(report: Report) -> dict[str, pd.DataFrame]:
    """Return the DataFrames of the CSV files with the numbers and the tests of the paper's tables, by file name."""
    tables = {
        "table1.csv": add_own_fields(data_files.tabulate_results(report), [row.method for row in report.rows], report),
        "scores.csv": data_files.tabulate_mean_scores(report),
        "comparisons.csv": data_files.tabulate_comparisons(report),
    }
    if report.protocol is not None:
        tables["protocol.csv"] = tabulate_protocol(report)
    if report.categories is not None:
        tables[f"{name_category_table(report, report.categories)}.csv"] = tabulate_categories(report, report.categories)
    return tables


def build_data_tables(report: Report, loaded: LoadedResults) -> dict[str, pd.DataFrame]:
    """Return the DataFrame of each CSV file, by file name. `videos.csv` includes every loaded metric."""
    results = report.results
    whole = report.with_whole_videos
    tables = {
        **_build_short_tables(report),
        "videos.csv": data_files.tabulate_video_scores(build_tidy_scores(loaded, loaded.exclusions), results.videos),
        "drift-tests.csv": data_files.tabulate_drift_tests(report.drift_tests),
        "segments.csv": data_files.tabulate_segments(whole),
        **data_files.tabulate_summaries(report),
        TIME_WINDOWS_FILE: summarize_time_windows(results),
        "breaks.csv": data_files.tabulate_video_breaks(whole.results, report.model_events),
        "worst.csv": data_files.tabulate_worst_windows(whole),
        "cuts.csv": data_files.tabulate_cuts(whole.results),
        "chunks.csv": data_files.tabulate_chunks(results),
    }
    if report.table_1 is not None:
        tables[CURVES_FILE] = report.table_1.curves.points
    elif report.clip_curves is not None:
        tables[CURVES_FILE] = report.clip_curves.points
    if report.info.reference:
        tables["fidelity.csv"] = fidelity_table(results)
    if report.stability:
        tables["survival.csv"] = data_files.tabulate_survival(report)
    if report.training_curves:
        tables["training.csv"] = data_files.tabulate_training(report)
    return tables


def build_text_files(report: Report) -> dict[str, str]:
    """Return the contents of the tables' Markdown and LaTeX files, by file name."""
    columns = select_scored_columns(arrange_for_display(report))
    scores = build_appendix_table(report, columns, "scores")
    texts = {
        "scores.tex": _format_latex(
            [scores, *build_first_seconds_tables(report), *build_review_tables(report, "scores-review")], report
        ),
        "paper-table.tex": _format_latex([build_paper_table(report)], report),
    }
    if report.main_table is MainTable.TABLE_1:
        texts |= format_table_files(build_paper_table_1(report), report)
    texts |= format_requested_tables(report)
    if report.protocol is not None:
        texts |= format_table_files(build_paper_protocol_table(report), report)
    if report.stability:
        stability = build_appendix_table(report, select_stability_columns(report.columns), "stability")
        texts["stability.tex"] = _format_latex([stability, *build_review_tables(report, "stability-review")], report)
    if costs := build_cost_tables(report):
        texts["costs.tex"] = _format_latex(costs, report)
    return texts | build_user_study_files(report)


def format_requested_tables(report: Report) -> dict[str, str]:
    """Return the ablation and the tables by length and by category, as far as the report has them, by file name."""
    texts: dict[str, str] = {}
    if report.ablation is not None:
        texts |= format_table_files(build_ablation_table(label_toy_models(report)), report)
    if report.lengths:
        texts |= format_table_files(build_length_table(report), report)
    if report.categories is not None:
        whole, parts = build_category_tables(report, report.categories)
        texts |= format_table_files(whole, report, latex_parts=parts)
    return texts


def build_user_study_files(report: Report) -> dict[str, str]:
    """Return the table of the blind comparison as LaTeX, Markdown and CSV, by file name. Empty without answers."""
    study = summarize_user_study(report)
    if study is None:
        return {}
    table = build_user_study_table(study)
    return format_table_files(table, report) | {f"{table.name}.csv": format_csv(tabulate_user_study(study))}


def format_table_files(table: Table, report: Report, latex_parts: Sequence[Table] = ()) -> dict[str, str]:
    """Return a table as LaTeX and as Markdown, by file name. Any `latex_parts` replace it in LaTeX."""
    markdown = to_markdown(_add_highlight(table, report))
    return {f"{table.name}.tex": _format_latex(latex_parts or [table], report), f"{table.name}.md": markdown}


def _format_latex(tables: Sequence[Table], report: Report) -> str:
    return to_latex([add_citations(_add_highlight(table, report), report) for table in tables], report.label)


def _add_highlight(table: Table, report: Report) -> Table:
    return replace(table, highlight=report.highlight or None)


def build_video_links(sources: Sources, folder: Path) -> dict[str, str]:
    """Return the URL of each available video by record key, for a page in `folder`.

    Generated videos on the page's drive get relative URLs. All others get absolute `file:` URLs.
    """
    urls = {}
    for key, path in sources.videos.items():
        if describe_inaccessible(path) or not path_exists(path):
            continue
        _, record = sources.places[key]
        target = path.absolute() if record.source else Path(make_relative(path.absolute(), folder.absolute()))
        urls[key] = target.as_uri() if target.is_absolute() else quote(os.fsencode(target.as_posix()))
    return urls
