"""Find the scores against a reference video that are missing or outdated."""

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from bench.inputs.reference_comparison import NO_PARTNER, reference_identity
from bench.inputs.reference_matching import VideoIdentity, match_all_models
from bench.store.records import Record


def describe_uncompared(records: Iterable[Record], reference: str) -> Iterator[str]:
    """Explain why videos have no fidelity score although a reference is set. Yield one note per model and reason."""
    counts = Counter(
        (record.title, reason)
        for record in records
        for reason in {
            score.reason
            for score in record.scores.values()
            if score.reference and score.status == "ok" and score.value is None
        }
    )
    for (title, reason), count in sorted(counts.items()):
        videos = "1 video is" if count == 1 else f"{count} videos are"
        yield f"{title}: {videos} not compared with {reference}: {reason}."


def drop_outdated_scores(records: Sequence[Record], reference: str) -> tuple[list[Record], list[str]]:
    """Remove scores against reference videos that were since replaced, and return a note per affected model."""
    if not reference:
        return list(records), []
    current = {"", NO_PARTNER, *map(reference_identity, records)}
    outdated = {
        record.key for record in records if any(stored.reference not in current for stored in record.scores.values())
    }
    finished = [VideoIdentity.from_record(record) for record in records if record.status == "ok"]
    outdated &= match_all_models(finished, reference).keys()
    cleaned = [
        replace(record, scores={name: score for name, score in record.scores.items() if score.reference in current})
        if record.key in outdated
        else record
        for record in records
    ]
    titles = dict.fromkeys(record.title for record in records if record.key in outdated)
    advice = "Run `score` or `run` again with --reference"
    return cleaned, [
        f"{title}: scores against replaced videos of {reference} are omitted. {advice}." for title in titles
    ]
