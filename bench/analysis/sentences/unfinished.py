"""Say that a table lacks videos of an unfinished run, or whole models, and how to complete it."""

from collections.abc import Sequence

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.metric_names import TIME_TO_FAILURE
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.analysis.sentences.names import MAX_NAMED_MODELS, format_model_list


def describe_unfinished(rows: Sequence[TableRow], results: Results) -> str:
    """Return a sentence on the pending videos and on the models without any video, or "" if there are none."""
    num_pending = sum(_count_pending(row, results) for row in rows)
    clauses = []
    if num_pending:
        planned = count_noun(sum(row.planned for row in rows), "video")
        clauses.append(f"{num_pending} of {planned} {pluralize(num_pending, 'is', 'are')} pending")
    if titles := [row.title for row in _select_models_without_videos(rows)]:
        models = join_words(titles)
        if len(titles) > MAX_NAMED_MODELS:
            models = f"{len(titles)} of {sum(row.is_model for row in rows)} models"
        clauses.append(f"{models} {pluralize(len(titles), 'has', 'have')} no video")
    if not clauses:
        return ""
    return f"{'Unfinished' if num_pending else 'Incomplete'}: {', and '.join(clauses)}."


def qualify_if_unfinished(answer: str, rows: Sequence[TableRow], results: Results) -> str:
    """Return a table's answer, after the sentence of `describe_unfinished` if there is one."""
    return " ".join(filter(None, [describe_unfinished(rows, results), answer]))


def advise_on_finishing(rows: Sequence[TableRow], results: Results) -> list[str]:
    """Return the advice on each gap that `describe_unfinished` names. A results folder does not store its commands."""
    advice = []
    if pending := [row.title for row in rows if _count_pending(row, results)]:
        advice.append(
            f"To finish the run, repeat the `run` or `score` command for {format_model_list(pending)}, with all of its "
            "shards. It keeps the finished videos."
        )
    if failed := [row.title for row in _select_models_without_videos(rows) if row.failed or row.skipped]:
        advice.append(
            f'To complete {format_model_list(failed)}, fix the cause that the page lists under "Missing results". Then '
            "repeat the `run` or `score` command with `--redo failed`."
        )
    return advice


def _select_models_without_videos(rows: Sequence[TableRow]) -> list[TableRow]:
    return [row for row in rows if row.is_model and row.planned and not row.ok]


def _count_pending(row: TableRow, results: Results) -> int:
    """Count a model's videos that were not attempted yet, or that were generated but not yet scored."""
    if not results.info.metrics:
        return row.pending
    generated = [record for record in results.finished(row.method) if not record.source]
    # The report adds the time to failure, so that score is no sign that a video was scored.
    return row.pending + sum(record.scores.keys() <= {TIME_TO_FAILURE.name} for record in generated)
