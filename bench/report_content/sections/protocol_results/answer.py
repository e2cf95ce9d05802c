"""The answer of a report under a protocol: the test of its main total between the two best models.

A frozen video scores well on VBench's columns, so the answer warns of a leader with such videos, as Table 1 does.
"""

from collections import Counter
from collections.abc import Sequence

import pandas as pd

from bench._system.console import count_noun, join_words
from bench.analysis.dataframes.comparisons import has_too_few_prompts
from bench.analysis.exclusions import Cause
from bench.analysis.ranking.marks import Ranking
from bench.analysis.ranking.rows import TableRow
from bench.report_content.sections.protocol_results.mixed_suites import correct_title
from bench.report_content.sections.protocol_results.ranking import ProtocolRanking
from bench.report_content.sections.protocol_results.values import expand_column
from bench.report_content.sections.report import Report
from bench.report_content.sections.table_1_answer import qualify_leaders
from bench.report_content.sentences.phrases import describe_p_value, format_model_list
from bench.report_content.sentences.scope import describe_duration, describe_prompt_count
from bench.report_content.sentences.unfinished import qualify_if_unfinished

MIN_DECIMALS = 2
"""The fewest decimals of a difference. With a table's one decimal, the end of an interval often rounds to 0."""


def choose_protocol_title(report: Report) -> str:
    """Return the title of a report's protocol, unless it names another suite than the one behind the shown columns."""
    assert report.protocol is not None
    protocol = report.protocol.protocol
    models = []
    for table in filter(None, (block.protocol for block in report.protocol_reports)):
        used = {term for name in table.columns for term in expand_column(protocol, name).columns}
        models += [{name: values for name, values in row.columns.items() if name in used} for row in table.rows]
    has_published = bool(protocol.published) and not report.results.sources.omits_published
    return correct_title(protocol, models, has_published=has_published)


def describe_protocol(report: Report) -> str:
    """Return the title of a report's protocol, with the number of prompts and the length if all blocks share them."""
    title = choose_protocol_title(report)
    blocks = report.protocol_reports
    scope, *others = {_describe_block(block, with_length=len(blocks) == 1) for block in blocks}
    return f"{title} ({scope})" if scope and not others else title


def _describe_block(block: Report, *, with_length: bool) -> str:
    """Return a phrase such as "8 prompts with 5 samples each, 30 s", or "" if the prompts are not known."""
    results = block.with_whole_videos.results
    records = [record for record in results.records if record.status == "ok"]
    has_names = any(record.num_frames or record.prompt.text for record in records)
    if not has_names or _shares_no_prompt(block) or _has_unscored_videos(block):
        return ""
    prompts = describe_prompt_count(results)
    if shown := _select_imported_prompts(block):
        records = [record for record in records if record.prompt_key in shown]
        prompts = count_noun(len(shown), "prompt")
    num_samples = set(Counter((record.method, record.prompt_key) for record in records).values())
    if len(num_samples) == 1 and max(num_samples) > 1:
        prompts = f"{prompts} with {max(num_samples)} samples each"
    duration = describe_duration(results) if with_length else ""
    return f"{prompts}, {duration}" if duration else prompts


def _select_imported_prompts(report: Report) -> set[str]:
    """Return the prompts behind a wholly imported table if the run has further ones, as for other dimensions."""
    if report.protocol is None:
        return set()
    records = report.with_whole_videos.results.records
    shown = report.protocol.columns.keys()
    totals = {formula.name for formula in report.protocol.protocol.totals}
    if any(name in row.values for row in report.protocol.rows for name in shown & totals):
        shown = report.protocol.protocol.columns.keys()  # A total also covers the columns that are hidden.
    columns = [values for row in report.protocol.rows for name, values in row.columns.items() if name in shown]
    if not all(values.is_imported and values.by_video for values in columns):
        return set()
    prompts = {records[index].prompt_key for values in columns for index in values.by_video}
    return prompts if prompts < {record.prompt_key for record in records if record.status == "ok"} else set()


def _shares_no_prompt(report: Report) -> bool:
    has_prompts = all(record.prompt.text for record in report.results.records)
    return has_prompts and all(row.is_excluded_for(Cause.NO_SHARED_PROMPTS) for row in report.rows)


def _has_unscored_videos(report: Report) -> bool:
    """Return whether an imported mean covers more videos than its model has in the run."""
    num_scored = {row.method: row.ok for row in report.rows}
    rows = report.protocol.rows if report.protocol else ()
    return any(values.num_videos > num_scored[row.method] for row in rows for values in row.columns.values())


def write_protocol_answer(report: Report) -> str:
    """Return the outcome of a protocol's table, after a sentence on any videos that the run still lacks."""
    return qualify_if_unfinished(_describe_outcome(report), report.rows, report.results)


def _describe_outcome(report: Report) -> str:
    """Return the test of the first total that has one, and a warning about its leader. Empty without a ranking."""
    ranking = report.protocol.ranking if report.protocol else None
    if ranking is None:
        return ""
    models = [row for row in ranking.rows.values() if row.ranked]
    if len(models) < 2:
        fact = f"is nothing to compare {models[0].title} with" if models else "are no models to compare"
        has_unranked = any(row.unranked for row in ranking.rows.values())
        return f"No overall winner: there {fact}{', not counting unranked models' if has_unranked else ''}."

    if _shares_no_prompt(report):
        return "No overall winner: there is no test, because the models share no prompt."

    answer = f"No overall winner: {'no total was tested' if ranking.totals else 'the models have no total'}."
    leaders = _find_marked_leaders(ranking)
    for total in ranking.totals:
        tests = ranking.comparisons[ranking.comparisons["metric"] == total.name]
        if not len(tests):
            continue
        order = ranking.columns[total.name]
        tests = tests[tests["first"].isin(order.methods) & tests["second"].isin(order.methods)]
        tests = tests.dropna(subset="p_adjusted")
        if not len(tests):
            return f"No overall winner: the models cannot be compared in {total.title}."
        answer = _describe_test(ranking, order, tests)
        leaders = [ranking.rows[method] for method in order.best or order.methods[:1]]
        break
    if not report.results.sources.has_videos:
        return answer
    return " ".join([answer, *qualify_leaders(leaders, models, report.scorecard.rows, report.results)])


def _find_marked_leaders(ranking: ProtocolRanking) -> list[TableRow]:
    """Return the models with the best main total or, if no total is marked, with the best value in any column."""
    for names in (*([total.name] for total in ranking.totals), ranking.columns):
        columns = [ranking.columns[name] for name in names]
        if leaders := [
            row for row in ranking.rows.values() if any(own.get_mark(row.method) == "best" for own in columns)
        ]:
            return leaders
    return []


def _describe_test(ranking: ProtocolRanking, order: Ranking, tests: pd.DataFrame) -> str:
    """Return the sentence on the two best models that share prompts. The best must beat all others to be the winner."""
    total = order.column
    test = _orient_tests(tests, order.methods).iloc[0]
    best, second = ranking.rows[test["first"]], ranking.rows[test["second"]]
    decimals = max(MIN_DECIMALS, best.decimals[total.name])
    difference = f"{test['difference']:+z.{decimals}f}"
    if not pd.isna(test["low"]):
        difference += f" [{test['low']:+.{decimals}f}, {test['high']:+.{decimals}f}]"
    prompts = count_noun(int(test["prompts"]), "prompt")
    own, other = (ranking.tested_rows[row.method].scores[total.name] for row in (best, second))
    if own.n != other.n or abs((own.mean or 0.0) - (other.mean or 0.0) - test["difference"]) > 10**-decimals:
        prompts = f"the shared videos of {prompts}"
    outcome = "too few for a test" if has_too_few_prompts(tests) else describe_p_value(test["p_adjusted"])

    rivals = [
        method for method in order.methods if method != best.method and method in {*tests["first"], *tests["second"]}
    ]
    left_out = [row.title for row in ranking.rows.values() if row.is_model and row.method not in (best.method, *rivals)]
    comparison = f"{difference} against {second.title} ({prompts}, {outcome})"
    comparison += f", not counting {format_model_list(left_out)}." if left_out else "."
    unbeaten = [ranking.rows[method].title for method in rivals if method not in order.beats.get(best.method, ())]
    if not unbeaten:
        return f"{best.title} leads in {total.title}, with {comparison}"
    sentence = f"No clear winner in {total.title}: {best.title} has {comparison}"
    if order.differ(best.method, second.method):
        sentence += f" It is not significantly better than {join_words(unbeaten, 'or')}."
    return sentence


def _orient_tests(tests: pd.DataFrame, methods: Sequence[str]) -> pd.DataFrame:
    """Return the tests with the better model first in each pair, and sorted by the places of the two models."""
    swapped = tests.assign(
        first=tests["second"],
        second=tests["first"],
        difference=-tests["difference"],
        low=-tests["high"],
        high=-tests["low"],
    )
    both = pd.concat([tests, swapped], ignore_index=True)
    both = both.assign(place=both["first"].map(methods.index), rival_place=both["second"].map(methods.index))
    return both[both["place"] < both["rival_place"]].sort_values(["place", "rival_place"])
