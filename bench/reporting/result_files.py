"""Write a protocol's table from result files alone, for `report --profile`."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import fields
from pathlib import Path

from bench._system.console import count_noun, escape_text, join_words, log_message, pluralize
from bench._system.containers import group_by
from bench.analysis.leaderboard.content import Report
from bench.analysis.leaderboard.options import ReportOptions
from bench.analysis.leaderboard.protocol_answer import build_protocol_lead
from bench.analysis.leaderboard.protocol_values import get_import_scale
from bench.analysis.leaderboard.report import build_full_report
from bench.analysis.records.result_file_runs import gather_result_files
from bench.analysis.records.sources import Sources
from bench.analysis.sentences.names import format_range
from bench.config.profile import load_profile
from bench.config.protocol import Protocol, get_protocol, packaged_protocols
from bench.errors import ConfigError
from bench.reporting.export import data_files
from bench.reporting.export.csv_text import format_csv
from bench.reporting.folder import ReportFolder
from bench.reporting.html.page import render_protocol_page
from bench.reporting.progress import SILENT, ReportProgress
from bench.reporting.tables import protocol as tables
from bench.reporting.write import log_rejected_characters

SUPPORTED_OPTIONS = ("imports", "methods", "metrics", "sort", "title", "plugins")
"""The fields of `ReportOptions` that need no videos."""


def write_result_file_report(
    profile_name: str,
    runs: Sequence[str],
    out: str | Path | None,
    options: ReportOptions,
    names: str = "",
    progress: ReportProgress = SILENT,
) -> Path:
    """Write the table, its data files and its page, and return the path of the page.

    Args:
        profile_name: The name or the file of a profile with a protocol.
        runs: The results folders that the user named, which must be none.
        out: The output folder.
        options: The result files, and the models and columns to show.
        names: The pattern of the videos' file names, or "".
        progress: Receives the table before the files are written.

    Raises:
        ConfigError: An option needs videos, or a result file is invalid or does not fit the protocol.
        StoreError: The report cannot be written.
    """
    _check_options(profile_name, runs, options)
    if out is None or "://" in str(out):
        raise ConfigError("--profile needs a local folder for the table. Add --out DIR")
    profile = load_profile(profile_name)
    protocol = get_protocol(profile)
    if protocol is None:
        raise ConfigError(f"--profile {profile_name} defines no table. Available: {', '.join(packaged_protocols())}")
    sources = gather_result_files(profile, options.imports, names, Path(out))
    _check_columns(protocol, sources)
    sources = sources.with_models(options.methods)
    report = build_full_report(sources, options)
    if build_protocol_lead(report) is None:
        raise ConfigError(
            f"--profile {profile.name}: the selected models and metrics have no value in its table. Remove --methods "
            f"and --metrics, or select among its columns: {', '.join(protocol.columns)}"
        )

    if samples := _describe_samples(sources):
        log_message(f"note: {samples}")
    for warning in sources.import_warnings:
        log_message(f"warning: {warning}")
    progress.show_summary(report)
    texts = _format_files(report, options.title)
    log_rejected_characters(texts)
    folder = ReportFolder(Path(out))
    for name, text in texts.items():
        folder.write_text(name, text)
    folder.remove_stale_files({"has_imports": True})
    return folder.path / "index.html"


def _check_options(profile_name: str, runs: Sequence[str], options: ReportOptions) -> None:
    if not profile_name:
        raise ConfigError("--names applies to result files without their videos. Add --profile, or remove --names")
    if runs:
        raise ConfigError(
            "--profile builds a table from result files alone, and reads no results folder. Remove the folders, or "
            "remove --profile to use the protocol that they were scored with"
        )
    if not options.imports:
        raise ConfigError("--profile needs result files. Add --import MODEL=FOLDER for each model")
    unsupported = [field.name for field in fields(options) if field.name not in (*SUPPORTED_OPTIONS, "shorter_lengths")]
    if given := [f"--{name.replace('_', '-')}" for name in unsupported if getattr(options, name)]:
        raise ConfigError(
            f"--profile reads no videos, so it cannot be combined with {join_words(given)}. To add the videos, use "
            "`score --import`, and report its results folder"
        )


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
    found = "; ".join(f"{count} for {join_words(titles)}" for count, titles in titles_by_count.items())
    return escape_text(f"The file names give {found}. If that is wrong, pass their pattern as --names.")


def _format_files(report: Report, title: str) -> dict[str, str]:
    layout = tables.lay_out_protocol(report)
    assert layout is not None
    return {
        "protocol.tex": tables.format_protocol_latex(layout, report),
        "protocol.md": tables.format_protocol_markdown(layout),
        "protocol.csv": format_csv(tables.tabulate_protocol(layout.table)),
        "scores.csv": format_csv(data_files.tabulate_mean_scores(report)),
        "comparisons.csv": format_csv(data_files.tabulate_comparisons(report)),
        "index.html": render_protocol_page(report, layout, title),
    }
