"""The rules on columns that only a protocol's table has."""

from collections.abc import Iterator

from bench.analysis.exclusion_rules.contest import Contest, Match


def find_other_hardware(contest: Contest) -> Iterator[Match]:
    """Yield the measured speeds, unless all ranked models have run on the same hardware."""
    entries = contest.protocol_entries
    if len({entry.hardware for entry in entries.values() if entry.is_ranked}) == 1:
        return
    for method, entry in entries.items():
        if entry.measured_speeds:
            yield Match([method], "the hardware differs", entry.measured_speeds)


def find_two_video_folders(contest: Contest) -> Iterator[Match]:
    """Yield the columns in which a later result file has replaced only some of a model's videos."""
    for method, entry in contest.protocol_entries.items():
        if entry.partly_replaced:
            yield Match([method], "the result files mix two folders of videos", entry.partly_replaced)


def find_missing_parts(contest: Contest) -> Iterator[Match]:
    """Yield the columns in which a model lacks the clip-to-clip score that other models have."""
    for method, entry in contest.protocol_entries.items():
        if entry.incomplete:
            yield Match([method], "a part of the score is missing", entry.incomplete)
