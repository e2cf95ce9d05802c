"""A paper's ablation table: each model's means, and their differences from those of its baseline."""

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
from bench.report_content.sections.ablation_content import Ablation, AblationBlock, AblationColumn, AblationGroup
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
    """Return the table of a report that has baselines. Each column of means is followed by its differences."""
    assert report.ablation is not None
    ablation = replace(report.ablation, groups=tuple(_arrange_group(group, report) for group in report.ablation.groups))
    headers = [MODEL_COLUMN]
    for info in ablation.metrics:
        title = display_title(info)
        legend = report.explain_column(info.name, title)
        headers.append(Column(title, info.better, shorten_unit(info), definition=info.definition, legend=legend))
        if info.better != "neither":
            headers.append(Column(f"Δ {title}", unit=shorten_unit(info), is_attached=True))

    differences = [_format_differences(ablation, position) for position in range(len(ablation.metrics))]
    groups = {}
    for group in ablation.groups:
        for heading, block in zip(_name_blocks(ablation, group, report), group.blocks, strict=True):
            groups[heading] = [_format_row(group, block, row, differences) for row in block.rows]

    baselines = [group.baseline.title for group in ablation.groups]
    reference = baselines[0] if len(baselines) == 1 else "the baseline of each block"
    meaning = _explain_differences(ablation.comparisons, reference)
    tests = _describe_tests(ablation)
    table = Table(
        name="ablation",
        title=f"Ablation against {join_words(baselines, most=MAX_NAMED_MODELS)}",
        columns=headers,
        groups=groups,
        caption=_describe_samples(report, ablation),
        answer=_write_answer(ablation),
        significance=tests,
        notes=order_notes([*make_warnings(meaning, tests, in_caption=True), *_list_notes(report, ablation)]),
        signs=_explain_signs(ablation),
    )
    return add_own_columns(table, report)


def _arrange_group(group: AblationGroup, report: Report) -> AblationGroup:
    """Give a group the titles of the report, and the order of its main table, which a protocol's columns have."""
    titles = {row.method: row.title for row in report.rows}  # These are the titles that the caller chose.

    def retitle(rows: Sequence[TableRow]) -> tuple[TableRow, ...]:
        return tuple(replace(row, title=titles[row.method]) for row in rows)

    positions = {column.name: position for position, column in enumerate(order_columns(report))}
    columns = sorted(group.columns, key=lambda column: -1 if column.is_from_protocol else positions[column.info.name])
    baseline, *variants = retitle([group.baseline, *group.variants])
    blocks = tuple(replace(block, rows=retitle(block.rows)) for block in group.blocks)
    return AblationGroup(baseline, tuple(variants), tuple(columns), blocks)


def _name_blocks(ablation: Ablation, group: AblationGroup, report: Report) -> list[str]:
    """Return a distinct heading for each block of a group. The only block with tests needs none."""
    num_tested = sum(block.num_videos > 0 for block in group.blocks)
    headings = []
    for number, block in enumerate(group.blocks, start=1):
        if not block.num_videos:
            headings.append("Not tested" if _list_samples(ablation) else "")
        elif num_tested > 1:
            headings.append(f"Sample {number}: {_describe_size(block)}")
        else:
            headings.append(_describe_size(block) if len(set(_list_samples(ablation))) > 1 else "")
    if len(ablation.groups) == 1:
        return headings
    title = group.baseline.title
    if [row.title for row in report.rows].count(title) > 1:
        title += f" [{group.baseline.method}]"
    return [f"Against {title} ({heading.lower()})" if heading else f"Against {title}" for heading in headings]


def _list_samples(ablation: Ablation) -> list[str]:
    """Return the size of each block that has tests."""
    return [_describe_size(block) for group in ablation.groups for block in group.blocks if block.num_videos]


def _describe_size(block: AblationBlock) -> str:
    return f"{count_noun(block.num_videos, 'video')} of {count_noun(block.num_prompts, 'prompt')}"


def _describe_samples(report: Report, ablation: Ablation) -> str:
    """Return the first sentence of the caption."""
    tested = [block for group in ablation.groups for block in group.blocks if block.num_videos]
    has_all_videos = all(row.ok == block.num_videos for block in tested for row in report.rows if row.ok)
    if len(ablation.groups) > 1 and not has_all_videos:
        sizes = set(_list_samples(ablation))
        return f"Means over the {sizes.pop() if len(sizes) == 1 else 'videos'} that the models of a block share."
    if len(ablation.groups) == 1 and len(tested) > 1:
        return f"Means over the videos that each sample's models share with {ablation.groups[0].baseline.title}."
    if not has_all_videos:
        return f"Means over the {_describe_size(tested[0])} that the tested models share."
    return describe_sample(report)


def _format_row(
    group: AblationGroup, block: AblationBlock, row: TableRow, differences: Sequence[Mapping[tuple[str, str], Cell]]
) -> Row:
    """Return a model's means on the videos of a block. Each is followed by its difference, except for a diagnostic."""
    cells = [format_name(row)]
    baseline = group.baseline.method
    for column, by_pair in zip(group.columns, differences, strict=True):
        cells.append(_format_mean(column, block.means[column.info.name].get(row.method)))
        if column.info.better != "neither":
            cells.append(Cell() if row.method == baseline else by_pair.get((row.method, baseline), MISSING))
    return Row(row.method, cells, is_muted=not row.ok)


def _list_metrics(ablation: Ablation) -> list[MetricInfo]:
    """Return the columns that are not from a protocol."""
    return [column.info for column in ablation.groups[0].columns if not column.is_from_protocol]


def _explain_signs(ablation: Ablation) -> dict[str, str]:
    """Return the explanations of the signs, which name the medians and counts of each block."""
    metrics = _list_metrics(ablation)
    rows = []
    for block in (block for group in ablation.groups for block in group.blocks):
        for row in block.rows:
            scores = {own.name: block.means[own.name][row.method].scores[own.name] for own in metrics}
            rows.append(replace(row, scores=scores))
    distinct = [row for position, row in enumerate(rows) if row not in rows[:position]]
    return {**explain_signs(distinct, metrics), SIGNIFICANT: f"{SIGNIFICANT} Significant (p < {SIGNIFICANCE_LEVEL:g})."}


def _format_mean(column: AblationColumn, row: TableRow | None) -> Cell:
    name = column.info.name
    if row is None or (mean := row.scores[name].mean) is None:
        return MISSING
    if not column.is_from_protocol:
        return format_score(row, Ranking(column.info))
    return Cell(f"{mean:.{row.decimals[name]}f}", signs="" if row.is_compared_on(name) else NOT_COMPARED, value=mean)


def _format_differences(ablation: Ablation, position: int) -> dict[tuple[str, str], Cell]:
    """Return each tested pair's difference in a column, with the decimals of the baselines' means.

    A significant difference and its interval get as many more as they need to differ from 0.
    """
    columns = {group.baseline.method: group.columns[position] for group in ablation.groups}
    tests = _without_empty_ranges(_select_tests(ablation, ablation.metrics[position]))
    scales = [columns[baseline].scale for baseline in tests["second"]]
    tests = tests.set_index(["first", "second"])
    numbers = tests[["difference", "low", "high"]].mul(scales, axis="index")
    significant = significant_pairs(tests).index
    means = [_format_mean(column, column.rows.get(baseline)) for baseline, column in columns.items()]
    decimals = max(len(mean.text.partition(".")[2]) for mean in means)
    decimals = widen_decimals(decimals, [(value, 0.0) for value in numbers.loc[significant].stack().dropna()])
    labels = {pair: "range " if is_range else "" for pair, is_range in tests["is_range"].items()}

    def format_number(value: float) -> str:
        return f"{value:+.{decimals}f}" if round(value, decimals) else f"{0:.{decimals}f}"

    return {
        pair: Cell(
            format_number(difference),
            signs=SIGNIFICANT if pair in significant else "",
            interval="" if pd.isna(low) else f"{labels[pair]}[{format_number(low)}, {format_number(high)}]",
            value=difference,
        )
        for pair, difference, low, high in numbers.itertuples()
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


def _select_tests(ablation: Ablation, column: MetricInfo) -> pd.DataFrame:
    return ablation.comparisons[ablation.comparisons["metric"] == column.name]


def _describe_tests(ablation: Ablation) -> str:
    """Name the test and its corrections."""
    tests = ablation.comparisons
    if tests["prompts"].max() < MIN_PROMPTS:
        return "No difference can be significant with so few prompts."
    is_total = tests["correction"] == HOLM
    joint, totals = tests[~is_total], tests[is_total]
    test = "Paired sign-flip test over prompts"
    member = "model" if len(ablation.groups) == 1 else "pair"
    if len(joint) > 1:
        counts = {member: joint.groupby(["first", "second"]).ngroups, "metric": joint["metric"].nunique()}
        family = join_words([count_noun(count, noun) for noun, count in counts.items() if count > 1])
        test += f", with one Westfall-Young correction for {family}"
    titles = [column.title for column in ablation.metrics if column.name in {*totals["metric"]}]
    if not titles:
        return f"{test}."
    correction = f", with Holm's correction for the {member}s" if (totals["family_size"] > 1).any() else ""
    return f"{test}; {join_words(titles)} {pluralize(len(titles), 'is', 'are each')} tested alone{correction}."


def _write_answer(ablation: Ablation) -> str:
    """Say which models differ significantly from their baselines."""
    groups, tests = ablation.groups, ablation.comparisons
    baseline = groups[0].baseline.title if len(groups) == 1 else "its baseline"
    if tests.empty:
        return f"No model can be tested against {baseline}."
    if tests["prompts"].max() < MIN_PROMPTS:
        return f"Too few prompts to tell: a test against the baseline needs at least {MIN_PROMPTS}."

    pairs = [(row, group.baseline) for group in groups for row in group.variants]
    findings = [finding for pair in pairs if (finding := _describe_pair(ablation, *pair))]
    if not findings:
        return f"No model differs significantly from {baseline}."
    if len(findings) <= MAX_NAMED_MODELS:
        return " ".join(findings)
    if len(groups) > 1:
        return f"{len(findings)} of {len(pairs)} pairs differ significantly."
    return f"{len(findings)} of {len(pairs)} models differ significantly from {baseline}."


def _describe_pair(ablation: Ablation, row: TableRow, baseline: TableRow) -> str:
    """Return a sentence on a model's significant differences, or "". An unranked model is never called better."""
    titles: dict[str, list[str]] = {"better": [], "worse": []}
    for column in ablation.metrics:
        tests = significant_pairs(_select_tests(ablation, column))
        for difference in tests.loc[
            (tests["first"] == row.method) & (tests["second"] == baseline.method), "difference"
        ]:
            titles["worse" if get_sign(column) * difference > 0 else "better"].append(display_title(column))
    subject = row.title if len(ablation.groups) == 1 else f"Against {baseline.title}, {row.title}"
    if titles["better"] and not row.ranked:
        return f"{subject} differs significantly, but is not ranked."
    clauses = [f"{verdict} in {join_words(own)}" for verdict, own in titles.items() if own]
    return f"{subject} is significantly {', but '.join(clauses)}." if clauses else ""


def _list_notes(report: Report, ablation: Ablation) -> Iterator[Note]:
    """Yield the report's notes on the shown models and columns, without those on its tests of all pairs."""
    metrics = _list_metrics(ablation)
    yield from list_standing_warnings(report, metrics)
    if _has_incomparable_groups(report, ablation):
        yield from make_warnings("Only the means within a block can be compared.", in_caption=True)
    if report.main_table is MainTable.PROTOCOL and report.protocol is not None and report.protocol.ranking is not None:
        yield from make_warnings(*report.protocol.ranking.notes)
        yield from list_protocol_warnings(report)
        yield from make_scope_notes(report.shortening_note)
    for group in ablation.groups if metrics else ():
        models = (group.baseline, *group.variants)
        yield from list_notes(replace(report, rows=models, comparisons=report.comparisons[:0]), metrics)


def _has_incomparable_groups(report: Report, ablation: Ablation) -> bool:
    """Return whether there are several groups, and the main table cannot compare all their models."""
    shown = {row.method for group in ablation.groups for row in (group.baseline, *group.variants)}
    rows = [row for row in report.rows if row.method in shown]
    is_comparable = all(row.is_compared_on(column.name) for row in rows for column in ablation.metrics)
    return len(ablation.groups) > 1 and not is_comparable
