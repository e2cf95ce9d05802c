"""Say that a table lacks videos of an unfinished run, or whole models, and how to complete it."""

from collections.abc import Sequence

from bench._system.console import count_noun, pluralize
from bench.analysis.ranking.rows import TableRow
from bench.analysis.results import Results
from bench.report_content.sentences.phrases import format_model_list
from metrics.failures.time_to_failure import TIME_TO_FAILURE


def describe_unfinished(rows: Sequence[TableRow], results: Results) -> str:
    """Return a sentence on the models without any video, or else on the pending videos. Empty if there are none."""
    num_pending = sum(_count_pending(row, results) for row in rows)
    if models := _select_models_without_videos(rows):
        state = "Unfinished" if num_pending else "Incomplete"
        return f"{state}: {count_noun(len(models), 'model has', 'models have')} no video."
    if not num_pending:
        return ""
    planned = count_noun(sum(row.planned for row in rows), "video")
    return f"Unfinished: {num_pending} of {planned} {pluralize(num_pending, 'is', 'are')} pending."


def qualify_if_unfinished(answer: str, rows: Sequence[TableRow], results: Results) -> str:
    """Return a table's answer, after the sentence of `describe_unfinished` if there is one."""
    return " ".join(filter(None, [describe_unfinished(rows, results), answer]))


def advise_on_finishing(rows: Sequence[TableRow], results: Results) -> list[str]:
    """Return the advice on pending videos and on failed models. A results folder does not store its commands."""
    advice = []
    if pending := [row.title for row in rows if _count_pending(row, results)]:
        advice.append(
            f"to finish the run, repeat the `run` or `score` command for {format_model_list(pending)}, with all of its "
            "shards. It keeps the finished videos."
        )
    if failed := [row.title for row in _select_models_without_videos(rows) if row.failed or row.skipped]:
        advice.append(
            f'to complete {format_model_list(failed)}, fix the cause that the page lists under "Missing results". Then '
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
