"""Name the models whose stored scores limit how the other videos of a table are checked for failures."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import count_noun, join_words
from bench.analysis.metric_names import TIME_TO_FAILURE
from bench.analysis.records.sources import Sources
from bench.analysis.records.time_to_failure import DIFFERS_ALONE, LIMITS_CHECKS
from bench.analysis.records.variants import MAX_NAMED_MODELS, describe_mixed_variants
from bench.store.records import Record


def list_limiting_scores(sources: Sources) -> list[str]:
    """Return the notes on scores because of which some videos get other checks than they would get alone."""
    stored_records = []  # These still have their own variant of the detector.
    for record in sources.records:
        _, stored = sources.places.get(record.key, (None, record))  # A study's records are in no folder.
        stored_records.append(replace(stored, title=record.title))
    notes = [_describe_changed_times(sources.records), describe_mixed_variants(stored_records)]
    return [note for note in notes if note]


def _describe_changed_times(records: Sequence[Record]) -> str:
    """Name the models whose scores change the time to failure of other videos. "" if they change none."""
    limiting = _list_titles_with_part(records, LIMITS_CHECKS)
    changed = _list_titles_with_part(records, DIFFERS_ALONE)
    if not limiting or not changed:
        return ""
    outdated = join_words([*dict.fromkeys(limiting)])
    affected = join_words([*dict.fromkeys(changed)], most=MAX_NAMED_MODELS)
    return (
        f"All videos get the same checks, so the older or incomplete scores of {outdated} change the time to failure "
        f"of {count_noun(len(changed), 'video')} of {affected}. Score {outdated} again, into a new folder."
    )


def _list_titles_with_part(records: Sequence[Record], part: str) -> list[str]:
    """Return the model of each video whose time to failure has this part."""
    name = TIME_TO_FAILURE.name
    return [record.title for record in records if name in record.scores and record.scores[name].parts.get(part)]
