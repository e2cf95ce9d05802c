"""Select the videos that `export` writes, and name the videos of the table that it cannot write."""

from collections import Counter
from collections.abc import Iterator, Sequence

from bench._system.console import count_noun, escape_text, join_words, log_message, to_one_line
from bench._system.grouping import group_by
from bench.analysis.records.sources import Sources
from bench.errors import ConfigError
from bench.store.cell_names import get_key, get_method
from bench.store.records import Record


def select_records(sources: Sources, prompts: str) -> Sources:
    """Return the sources that a report with this `--prompts` counts, and log their warnings.

    Raises:
        ConfigError: The option is invalid.
    """
    if prompts:  # These modules import pandas, which takes longer than exporting a small run.
        from bench.analysis.loader import LoadedResults
        from bench.report_content.sections.prompt_filter import select_prompts

        sources = select_prompts(LoadedResults(sources), prompts).stored
    sources.log_warnings()
    return sources


def list_finished_videos(sources: Sources) -> list[Record]:
    """Return the generated videos of a table, and log which others it has."""
    generated = [record for record in sources.records if record.is_generated_here]
    for sentence in _describe_missing(generated, sources):
        log_message(f"warning: {escape_text(sentence)}")
    videos = [record for record in generated if record.status == "ok"]
    for sentence in _describe_other_rows(sources.records) if videos else ():
        log_message(f"note: {escape_text(sentence)}")
    return videos


def explain_empty_export(sources: Sources) -> ConfigError:
    """Return the error for a table without any generated video."""
    problem = f"{sources.stores[0]}: has no generated video to export."
    advice = "Pass a results folder in which `run` has finished a video"
    return ConfigError(escape_text(" ".join([problem, *_describe_other_rows(sources.records), advice])))


def describe_video(record: Record) -> str:
    """Return the words that identify a video in a message."""
    return f"{record.title}, prompt {record.prompt.id}, seed {record.seed}"


def _describe_missing(generated: Sequence[Record], sources: Sources) -> Iterator[str]:
    """Yield a sentence for each model and reason why it lacks videos. A pending video is known only by its hash."""
    lacking = [record for record in generated if record.status != "ok"]
    for (title, status, reason), own in group_by(lacking, lambda own: (own.title, own.status, own.reason)).items():
        names = "; ".join(f"{record.prompt.id}, seed {record.seed}" for record in own)
        yield f"{title} lacks {count_noun(len(own), f'{status} video')} ({names}): {to_one_line(reason)}"
    stored = {record.key for record in sources.records}
    for method, number in Counter(get_method(own) for own in sources.info.cells if get_key(own) not in stored).items():
        yield f"{method} lacks {count_noun(number, 'pending video')}{_name_pending(method, sources)}. Finish its run"


def _name_pending(method: str, sources: Sources) -> str:
    """Return the prompts and seeds of the run that a model has not attempted, in parentheses."""
    attempted = {(record.prompt.id, record.seed) for record in sources.records if record.method == method}
    grid = [(prompt.id, seed) for prompt in sources.info.prompts for seed in sources.info.seeds]
    names = [f"{prompt}, seed {seed}" for prompt, seed in grid if (prompt, seed) not in attempted]
    planned = sum(get_method(cell) == method for cell in sources.info.cells)
    return f" ({'; '.join(names)})" if len(grid) == planned and names else ""


def _describe_other_rows(records: Sequence[Record]) -> Iterator[str]:
    if joined := [*dict.fromkeys(record.title for record in records if record.joined_from)]:
        yield f"Joined rows have scores, but no videos: {join_words(joined)}."
    if scored := [*dict.fromkeys(record.title for record in records if record.source and not record.joined_from)]:
        yield f"The videos of {join_words(scored)} were only scored, so use their original files."
