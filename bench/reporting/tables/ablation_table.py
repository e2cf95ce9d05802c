"""A paper's ablation table: each model's means, and their differences from those of a baseline."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import pandas as pd

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.dataframes.comparisons import HOLM, significant_pairs
from bench.analysis.ranking.digits import widen_decimals
from bench.analysis.ranking.marks import Ranking, get_sign
from bench.analysis.ranking.rows import TableRow
from bench.analysis.stats.joint_test import MIN_PROMPTS
from bench.analysis.stats.significance import SIGNIFICANCE_LEVEL
from bench.analysis.titles import display_title
from bench.report_content.sections.ablation_content import Ablation, AblationBlock, AblationColumn
from bench.report_content.sections.column_notes import list_notes
from bench.report_content.sections.protocol_results.warnings import list_protocol_warnings
from bench.report_content.sections.report import MainTable, Report
from bench.report_content.sentences.notes import Note, make_scope_notes, make_warnings, order_notes
from bench.report_content.sentences.signs import NOT_COMPARED, SIGNIFICANT
from bench.reporting.tables.display import order_columns
from bench.reporting.tables.formatting import explain_signs, format_name, format_score
from bench.reporting.tables.mean_scores import describe_sample, list_standing_warnings
from bench.reporting.tables.own_column_cells import add_own_columns
from bench.reporting.tables.paper_table import shorten_unit
from bench.reporting.tables.table import MISSING, MODEL_COLUMN, Cell, Column, Row, Table
from metrics.api import MetricInfo

MAX_NAMED_MODELS = 4
"""The answer lists the significant differences of this many models, and otherwise counts the models."""


def build_ablation_table(report: Report) -> Table:
    """Return the table of a report that has a baseline. Each column of means is followed by its differences."""
    assert report.ablation is not None
    ablation = replace(report.ablation, columns=_order_columns(report, report.ablation.columns))
    titles = {row.method: row.title for row in report.rows}  # These are the titles that the caller chose.
    models = [replace(row, title=titles[row.method]) for row in (ablation.baseline, *ablation.variants)]
    baseline = models[0]

    headers = [MODEL_COLUMN]
    for column in ablation.columns:
        info = column.info
        title = display_title(info)
        legend = report.explain_column(info.name, title)
        headers.append(Column(title, info.better, shorten_unit(info), definition=info.definition, legend=legend))
        if info.better != "neither":
            headers.append(Column(f"Δ {title}", unit=shorten_unit(info), is_attached=True))
    groups = {
        heading: [_format_row(ablation, block, replace(row, title=titles[row.method])) for row in block.rows]
        for heading, block in zip(_name_blocks(ablation.blocks), ablation.blocks, strict=True)
    }

    metrics = [column.info for column in ablation.columns if not column.is_from_protocol]
    meaning = _explain_differences(ablation.comparisons, baseline.title)
    table = Table(
        name="ablation",
        title=f"Ablation against {baseline.title}",
        columns=headers,
        groups=groups,
        caption=_describe_samples(report, ablation, models),
        answer=_write_answer(ablation, models),
        significance=_describe_tests(ablation),
        notes=order_notes(
            [*make_warnings(meaning, _describe_tests(ablation), in_caption=True), *_list_notes(report, models, metrics)]
        ),
        signs=_explain_signs(ablation, titles),
    )
    return add_own_columns(table, report)


def _order_columns(report: Report, columns: Sequence[AblationColumn]) -> tuple[AblationColumn, ...]:
    """Return the columns in the order of the main table, which a protocol's columns already have."""
    positions = {column.name: position for position, column in enumerate(order_columns(report))}
    return tuple(sorted(columns, key=lambda column: -1 if column.is_from_protocol else positions[column.info.name]))


def _name_blocks(blocks: Sequence[AblationBlock]) -> list[str]:
    """Return a distinct heading for each block. The only block with tests needs none."""
    num_tested = sum(block.num_videos > 0 for block in blocks)
    headings = []
    for number, block in enumerate(blocks, start=1):
        if not block.num_videos:
            headings.append("Not tested" if num_tested else "")
        else:
            headings.append(f"Sample {number}: {_describe_size(block)}" if num_tested > 1 else "")
    return headings


def _describe_size(block: AblationBlock) -> str:
    return f"{count_noun(block.num_videos, 'video')} of {count_noun(block.num_prompts, 'prompt')}"


def _describe_samples(report: Report, ablation: Ablation, models: Sequence[TableRow]) -> str:
    """Return the first sentence of the caption."""
    tested = [block for block in ablation.blocks if block.num_videos]
    if len(tested) > 1:
        return f"Means over the videos that each sample's models share with {models[0].title}."
    if tested and any(row.ok != tested[0].num_videos for row in report.rows if row.ok):
        return f"Means over the {_describe_size(tested[0])} that the tested models share."
    return describe_sample(report)


def _format_row(ablation: Ablation, block: AblationBlock, row: TableRow) -> Row:
    """Return a model's means on the videos of a block. Each is followed by its difference, except for a diagnostic."""
    cells = [format_name(row)]
    for column in ablation.columns:
        means = block.means[column.info.name]
        cells.append(_format_mean(column, means.get(row.method)))
        if column.info.better == "neither":
            continue
        decimals = len(_format_mean(column, column.rows.get(ablation.baseline.method)).text.partition(".")[2])
        differences = _format_differences(_select_tests(ablation, column), column.scale, decimals)
        cells.append(Cell() if row.method == ablation.baseline.method else differences.get(row.method, MISSING))
    return Row(row.method, cells, is_muted=not row.ok)


def _explain_signs(ablation: Ablation, titles: Mapping[str, str]) -> dict[str, str]:
    """Return the explanations of the signs, which name the medians and counts of each block."""
    metrics = [column.info for column in ablation.columns if not column.is_from_protocol]
    rows = []
    for block in ablation.blocks:
        for row in block.rows:
            scores = {own.name: block.means[own.name][row.method].scores[own.name] for own in metrics}
            rows.append(replace(row, title=titles[row.method], scores=scores))
    distinct = [row for position, row in enumerate(rows) if row not in rows[:position]]
    return {**explain_signs(distinct, metrics), SIGNIFICANT: f"{SIGNIFICANT} Significant (p < {SIGNIFICANCE_LEVEL:g})."}


def _format_mean(column: AblationColumn, row: TableRow | None) -> Cell:
    name = column.info.name
    if row is None or (mean := row.scores[name].mean) is None:
        return MISSING
    if not column.is_from_protocol:
        return format_score(row, Ranking(column.info))
    return Cell(f"{mean:.{row.decimals[name]}f}", signs="" if row.is_compared_on(name) else NOT_COMPARED, value=mean)


def _format_differences(tests: pd.DataFrame, scale: float, decimals: int) -> dict[str, Cell]:
    """Return each tested method's difference. A significant one and its interval get the decimals to differ from 0."""
    tests = _without_empty_ranges(tests).set_index("first")
    numbers = tests[["difference", "low", "high"]] * scale
    significant = significant_pairs(tests).index
    decimals = widen_decimals(decimals, [(value, 0.0) for value in numbers.loc[significant].stack().dropna()])
    labels = {method: "range " if is_range else "" for method, is_range in tests["is_range"].items()}

    def format_number(value: float) -> str:
        return f"{value:+.{decimals}f}" if round(value, decimals) else f"{0:.{decimals}f}"

    return {
        method: Cell(
            format_number(difference),
            signs=SIGNIFICANT if method in significant else "",
            interval="" if pd.isna(low) else f"{labels[method]}[{format_number(low)}, {format_number(high)}]",
            value=difference,
        )
        for method, difference, low, high in numbers.itertuples()
    }


def _without_empty_ranges(tests: pd.DataFrame) -> pd.DataFrame:
    """Remove the range of the differences where all of them are 0."""
    is_equal = tests["is_range"] & (tests["low"] == 0) & (tests["high"] == 0)
    return tests.assign(low=tests["low"].mask(is_equal), is_range=tests["is_range"] & ~is_equal)


def _explain_differences(tests: pd.DataFrame, baseline: str) -> str:
    """Return the sentences that define the differences and their brackets."""
    tests = _without_empty_ranges(tests)
    has_interval = (tests["low"].notna() & ~tests["is_range"]).any()
    text = f"Δ: the paired difference from {baseline}{', with its 95% confidence interval' if has_interval else ''}."
    if tests["is_range"].any():
        text += " Range: the extremes of the prompts' differences, where the test gives no bounded interval."
    return text


def _select_tests(ablation: Ablation, column: AblationColumn) -> pd.DataFrame:
    return ablation.comparisons[ablation.comparisons["metric"] == column.info.name]


def _describe_tests(ablation: Ablation) -> str:
    """Name the test and its corrections."""
    tests = ablation.comparisons
    if tests["prompts"].max() < MIN_PROMPTS:
        return "No difference can be significant with so few prompts."
    is_total = tests["correction"] == HOLM
    joint, totals = tests[~is_total], tests[is_total]
    test = "Paired sign-flip test over prompts"
    if len(joint) > 1:
        counts = {"model": joint["first"].nunique(), "metric": joint["metric"].nunique()}
        family = join_words([count_noun(count, noun) for noun, count in counts.items() if count > 1])
        test += f", with one Westfall-Young correction for {family}"
    titles = [column.info.title for column in ablation.columns if column.info.name in {*totals["metric"]}]
    if not titles:
        return f"{test}."
    correction = ", with Holm's correction for the models" if (totals["family_size"] > 1).any() else ""
    return f"{test}; {join_words(titles)} {pluralize(len(titles), 'is', 'are each')} tested alone{correction}."


def _write_answer(ablation: Ablation, models: Sequence[TableRow]) -> str:
    """Say which models differ significantly from the baseline, which is the first of `models`."""
    baseline, *variants = models
    tests = ablation.comparisons
    if tests.empty:
        return f"No model can be tested against {baseline.title}."
    if tests["prompts"].max() < MIN_PROMPTS:
        return f"Too few prompts to tell: a test against the baseline needs at least {MIN_PROMPTS}."

    findings = {row.title: finding for row in variants if (finding := _describe_model(ablation, row))}
    if not findings:
        return f"No model differs significantly from {baseline.title}."
    if len(findings) > MAX_NAMED_MODELS:
        return f"{len(findings)} of {len(variants)} models differ significantly from {baseline.title}."
    return " ".join(f"{title} {finding}." for title, finding in findings.items())


def _describe_model(ablation: Ablation, row: TableRow) -> str:
    """Return a model's significant differences as a predicate, or "". An unranked model is never called better."""
    titles: dict[str, list[str]] = {"better": [], "worse": []}
    for column in ablation.columns:
        tests = significant_pairs(_select_tests(ablation, column))
        for difference in tests.loc[tests["first"] == row.method, "difference"]:
            titles["worse" if get_sign(column.info) * difference > 0 else "better"].append(display_title(column.info))
    if titles["better"] and not row.ranked:
        return "differs significantly, but is not ranked"
    clauses = [f"{verdict} in {join_words(own)}" for verdict, own in titles.items() if own]
    return f"is significantly {', but '.join(clauses)}" if clauses else ""


def _list_notes(report: Report, models: Sequence[TableRow], metrics: Sequence[MetricInfo]) -> Iterator[Note]:
    """Yield the report's notes on the shown models and columns, without those on its tests of all pairs."""
    yield from list_standing_warnings(report, metrics)
    if report.main_table is MainTable.PROTOCOL and report.protocol is not None and report.protocol.ranking is not None:
        yield from make_warnings(*report.protocol.ranking.notes)
        yield from list_protocol_warnings(report)
        yield from make_scope_notes(report.shortening_note)
    if metrics:
        yield from list_notes(replace(report, rows=tuple(models), comparisons=report.comparisons[:0]), metrics)
