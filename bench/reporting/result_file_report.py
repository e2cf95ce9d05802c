"""Write a protocol's table from result files alone, for `report --profile`."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import fields, replace
from pathlib import Path

from bench._system.console import count_noun, escape_text, join_words, log_message, pluralize
from bench._system.grouping import group_by
from bench.analysis.loader import LoadedResults
from bench.analysis.records.clip_counts import get_num_clips
from bench.analysis.records.result_file_runs import gather_result_files
from bench.analysis.records.sources import Sources
from bench.config.profile import load_profile
from bench.config.protocol import Protocol, get_protocol, packaged_protocols
from bench.errors import ConfigError
from bench.inputs.method_names import assign_method_names
from bench.inputs.result_files.arguments import match_paths, parse_import_argument
from bench.inputs.result_files.clip_drift import add_clip_drifts, with_drift_table
from bench.inputs.result_files.file_sources import SECONDS, find_file_sources
from bench.inputs.result_files.model_advice import ModelAdvisor
from bench.inputs.result_files.model_files import assign_models, load_files
from bench.report_content.sections.categories import build_result_file_categories
from bench.report_content.sections.drift_column import find_drift_metric
from bench.report_content.sections.prompt_filter import advise_on_shared_prompts, select_prompts
from bench.report_content.sections.protocol_results.values import get_import_scale
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sections.result_file_lengths import (
    build_length_blocks,
    merge_by_length,
    select_in_all_lengths,
)
from bench.report_content.sentences.phrases import format_range
from bench.reporting.figures.curves_caption import format_caption_comment
from bench.reporting.figures.saving import SavedFigure
from bench.reporting.figures.style import explain_missing_glyphs
from bench.reporting.figures.table_1_curves import DATA_FILE as CURVES_FILE
from bench.reporting.figures.table_1_curves import draw_window_curves, write_curves_caption
from bench.reporting.folder import ReportFolder, lock_report_folder
from bench.reporting.html.page import render_protocol_page
from bench.reporting.interchange import data_files
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.paper_files import PROTOCOL_FILE, name_category_table, recommend_files
from bench.reporting.progress_events import SILENT, ReportProgress
from bench.reporting.tables.category_table import tabulate_categories
from bench.reporting.tables.display import arrange_for_figures
from bench.reporting.tables.protocol_table import build_paper_protocol_table, tabulate_protocol
from bench.reporting.write import (
    complete_report,
    finish_without_page,
    format_requested_tables,
    format_table_files,
    log_rejected_characters,
)

SUPPORTED_OPTIONS = (
    "imports",
    "methods",
    "metrics",
    "columns",
    "prompts",
    "sort",
    "drift",
    "highlight",
    "baseline",
    "pairs",
    "label",
    "by",
    "title",
    "plugins",
    "tables_only",
    "seconds",
    "shorter_lengths",
)
"""The fields of `ReportOptions` that need no videos."""


def write_result_file_report(
    profile_name: str,
    folders: Sequence[str],
    out: str | Path | None,
    options: ReportOptions,
    names: str = "",
    progress: ReportProgress = SILENT,
) -> Path:
    """Write the table, its curves, its data files and its page, and return the path of the page or the table.

    Args:
        profile_name: The name or the file of a profile with a protocol.
        folders: The folders with each model's result files, or patterns that match them.
        out: The output folder.
        options: Further result files, their lengths, and the models and columns to show.
        names: The pattern of the videos' file names, or "".
        progress: Receives the table before the files are written.

    Raises:
        ConfigError: An option needs videos, or a result file is invalid or does not fit the protocol.
        StoreError: The report cannot be written.
    """
    lengths = [] if options.seconds is None else [*(options.shorter_lengths or ()), options.seconds]
    _check_options(profile_name, folders, options)
    if out is None or "://" in str(out):
        raise ConfigError("--profile needs a local folder for the table. Add --out DIR")
    profile = load_profile(profile_name)
    protocol = get_protocol(profile)
    if protocol is None:
        raise ConfigError(f"--profile {profile_name} defines no table. Available: {', '.join(packaged_protocols())}")
    if options.drift and options.drift_metric is None:
        profile = with_drift_table(profile, protocol, options.drift, is_length_known=bool(lengths))
    loaded = load_files(find_file_sources(folders, options.imports, lengths))
    files = assign_models(loaded, names)
    arguments = _list_arguments(profile_name, folders, lengths, options)
    advisor = ModelAdvisor(loaded, files, arguments, names, Path(out), selects_rows=bool(options.methods))
    methods = assign_method_names([title for found in files.values() for title in found.files], {})
    by_length = {}
    for length, found in files.items():
        if all(results.is_empty for own in found.files.values() for results in own):
            raise ConfigError(f"--profile found no score in the result files. {' '.join(found.warnings)}")
        by_length[length] = gather_result_files(profile, found, methods, names, Path(out), advisor.advise, length)
        _check_columns(protocol, by_length[length])
        if length is not None and not all(map(get_num_clips, by_length[length].records)):
            _require_length_in_paths([*folders, *options.imports])  # No clips confirm that the videos have this length.
        if options.drift:
            by_length[length] = _add_drifts(by_length[length], protocol, options, length)
    by_length = select_in_all_lengths(by_length, options.methods)
    by_length = {
        length: select_prompts(LoadedResults(own), options.prompts).stored for length, own in by_length.items()
    }
    report = build_length_blocks(by_length, options)
    if report.main_table is not MainTable.PROTOCOL:
        raise ConfigError(
            f"--profile {profile.name}: the selected models and metrics have no value in its table. Remove --methods "
            f"and --metrics, or select among its columns: {', '.join(profile.table['columns'])}"
        )
    categories = build_result_file_categories(by_length, options)
    report = complete_report(report, options, categories=categories, seconds=list(by_length)[-1])

    for samples in merge_by_length({length: [_describe_samples(own)] for length, own in by_length.items()}):
        log_message(f"note: {samples}")
    for warning in report.results.sources.import_warnings:
        log_message(f"warning: {warning}")
    progress.show_summary(report)
    inputs = ["--profile", profile_name, *folders, *(["--names", names] if names else []), "--out", str(out)]
    if advice := advise_on_shared_prompts(report.rows, inputs, options):
        log_message(f"note: {advice}")
    with lock_report_folder(Path(out)), ReportFolder(Path(out)) as folder:
        texts = _format_tables(report)
        if not options.tables_only:
            texts["index.html"] = render_protocol_page(report, options.title, _draw_curves(report, folder))
        log_rejected_characters(texts)
        for name, text in texts.items():
            folder.write_text(name, text)
        finish = folder.keep_stale_files if options.tables_only else folder.remove_stale_files
        finish({"has_imports": True})
    if options.tables_only:
        return finish_without_page(report, folder.path, progress)
    progress.show_paper_files(recommend_files(report, folder.written))
    return folder.path / "index.html"


def _check_options(profile_name: str, folders: Sequence[str], options: ReportOptions) -> None:
    if not profile_name:
        raise ConfigError("--names applies to result files without their videos. Add --profile, or remove --names")
    arguments = [*folders, *options.imports]
    if not arguments:
        raise ConfigError("--profile needs result files. Add --import MODEL=PATH, or a folder, for each model")
    unsupported = [field.name for field in fields(options) if field.name not in SUPPORTED_OPTIONS]
    flags = {name: f"--{name.replace('_', '-')}" for name in unsupported} | {"questions": "--question"}
    if given := [flag for name, flag in flags.items() if getattr(options, name)]:
        raise ConfigError(
            f"--profile reads no videos, so it cannot be combined with {join_words(given)}. To add the videos, use "
            "`score --import`, and report its results folder"
        )
    if options.shorter_lengths:
        _require_length_in_paths(arguments)
    for argument in arguments:
        if options.seconds is None and SECONDS in argument and not match_paths(parse_import_argument(argument)[1]):
            raise ConfigError(f"{escape_text(argument)}: {SECONDS} needs the lengths. Add them, as in --seconds 30,60")


def _require_length_in_paths(arguments: Sequence[str]) -> None:
    if fixed := [argument for argument in arguments if SECONDS not in argument]:
        raise ConfigError(
            "--profile reads no videos, so it cannot be combined with --seconds, unless each length has its own result "
            f"files. Write {SECONDS} for the length in every path, as in 'eval/{SECONDS}s/*'. It is missing from "
            f"{escape_text(fixed[0])}"
        )


def _add_drifts(sources: Sources, protocol: Protocol, options: ReportOptions, seconds: float | None) -> Sources:
    assert sources.imported is not None
    dimension = find_drift_metric(sources.info, protocol, options)
    imported = add_clip_drifts(sources.imported, options.drift_definition, seconds, dimension)
    return replace(sources, records=imported.records, imported=imported)


def _list_arguments(
    profile_name: str, folders: Sequence[str], lengths: Sequence[float], options: ReportOptions
) -> list[str]:
    """Return the command-line arguments that a suggested command repeats."""
    values = [("--import", argument) for argument in options.imports]
    values += [("--plugin", plugin) for plugin in options.plugins]
    values.append(("--seconds", ",".join(f"{length:g}" for length in lengths)))
    values += [("--metrics", options.metrics), ("--sort", options.sort), ("--title", options.title)]
    values += [("--baseline", options.baseline), ("--drift", options.drift), ("--highlight", options.highlight)]
    values += [("--columns", str(options.columns or "")), ("--by", options.by), ("--label", options.label)]
    values.append(("--prompts", options.prompts if isinstance(options.prompts, str) else ""))
    arguments = ["--profile", profile_name, *folders]
    for option, value in values:
        if value:
            arguments += [option, value]
    return [*arguments, *(word for pair in options.pairs for word in ("--pair", *pair))]


def _check_columns(protocol: Protocol, sources: Sources) -> None:
    """Raise ConfigError if the files fill no column of the protocol."""
    imported = sources.imported
    assert imported is not None
    dimensions = {dimension for means in imported.means.values() for dimension in means}
    if dimensions.isdisjoint(protocol.columns) or not get_import_scale(protocol, imported):
        raise ConfigError(
            f"--profile {protocol.name}: the result files have none of its columns. Choose the protocol of the tool "
            "that wrote them: vbench-long-quality, vbench or helios"
        )


def _describe_samples(sources: Sources) -> str:
    """Return how many prompts and samples the file names gave for each model, or "" if the files name no video."""
    titles_by_count: dict[str, list[str]] = {}
    named = [record for record in sources.records if record.prompt.text]
    for title, records in group_by(named, lambda record: record.title).items():
        counts = Counter(record.prompt_key for record in records).values()
        samples = f"{format_range(str(min(counts)), str(max(counts)))} {pluralize(max(counts), 'sample')}"
        titles_by_count.setdefault(f"{count_noun(len(counts), 'prompt')} with {samples} each", []).append(title)
    if not titles_by_count:
        return ""
    found = "; ".join(f"{count} for {join_words(titles, most=4)}" for count, titles in titles_by_count.items())
    return escape_text(f"The file names give {found}. If that is wrong, pass their pattern as --names.")


def _draw_curves(report: Report, folder: ReportFolder) -> dict[str, SavedFigure]:
    if report.clip_curves is None:
        return {}
    with explain_missing_glyphs(row.title for row in report.rows):
        return draw_window_curves(arrange_for_figures(report), report.clip_curves, folder)


def _format_tables(report: Report) -> dict[str, str]:
    texts = {
        **format_table_files(build_paper_protocol_table(report), report),
        **format_requested_tables(report),
        "protocol.csv": format_csv(tabulate_protocol(report)),
        "scores.csv": format_csv(data_files.tabulate_mean_scores(report)),
        "comparisons.csv": format_csv(data_files.tabulate_comparisons(report)),
    }
    if report.categories is not None:
        name = name_category_table(report, report.categories)
        texts[f"{name}.csv"] = format_csv(tabulate_categories(report, report.categories))
    if report.clip_curves is not None:
        texts[CURVES_FILE] = format_csv(report.clip_curves.points)
        texts[PROTOCOL_FILE] += format_caption_comment(
            write_curves_caption(arrange_for_figures(report), report.clip_curves)
        )
    return texts
