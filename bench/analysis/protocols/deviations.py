"""In what videos and scores differ from what a protocol asks for: only without any difference are they comparable.

Example:
    >>> from bench.config.protocol import packaged_protocols
    >>> protocol = packaged_protocols()["reward-forcing-60s"]
    >>> [sentence for sentence in _videos(protocol.asked, [(960, 16.0, (832, 480)), (960, 24.0, (832, 480))])]
    ['videos of 40 and 60 s, not 60 s']
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from bench._system.console import join_words
from bench.analysis.dataframes.costs import hardware_name, includes_loading
from bench.analysis.temporal.derived_scores import source_metric
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile, packaged_profiles
from bench.config.prompt import DIMENSION_PREFIX, Prompt
from bench.config.protocol import Protocol, VideoRequirements
from bench.config.settings import resolve_key_settings
from bench.inputs.known_lists import fingerprint_prompt_list
from bench.planning.grid import metric_settings
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from bench.store.run_info import RunInfo
from metrics.aggregation.helios import THRESHOLDS
from metrics.vbench.totals import DIMENSIONS

DURATION_RTOL = 0.02
"""How far a length in seconds may be off: 957 frames at 16 a second are called a minute."""

VideoShape = tuple[int, float, tuple[int, int]]
"""Frames, frames per second (0 if unknown), and width and height of a video."""

LOCATION_SETTINGS = ("device", "flow_weights", "weights", "long_weights", "head")
"""Settings that say where a network runs or lies."""


def find_deviations(
    protocol: Protocol, info: RunInfo, records: Sequence[Record], values: Mapping[str, float]
) -> Iterator[str]:
    """Yields every deviation of a row of the table, as a clause.

    Args:
        protocol: what it was measured by.
        info: the run.
        records: the finished videos of the row.
        values: its values by column of the protocol.
    """
    yield from _prompt_deviations(protocol.asked, info, records)
    yield from _all_video_deviations(protocol, [(r.num_frames, stated_rate(r), (r.width, r.height)) for r in records])
    yield from protocol.differs
    if protocol.own_prompts and not any(has_dimension_tags(record.prompt) for record in records):
        yield (
            "every dimension is the mean over all videos, where VBench takes those of its own prompts: "
            "VBench_full_info.json says which, as --prompts"
        )
    yield from _column_deviations(protocol, records, values)
    yield from _speed_deviations(protocol, records, values)
    yield from _setting_deviations(protocol, records)


def has_dimension_tags(prompt: Prompt) -> bool:
    """Returns whether a prompt's list says for which dimensions of VBench it is."""
    return any(tag.startswith(DIMENSION_PREFIX) for tag in prompt.tags)


def _column_deviations(protocol: Protocol, records: Sequence[Record], values: Mapping[str, float]) -> Iterator[str]:
    """Yields which columns have no value, and what stands beside those that are measured otherwise."""
    totals = {formula.name for formula in protocol.totals}
    lacking: dict[str, list[str]] = {}
    for name, column in protocol.columns.items():
        if name in values:
            if column.note:
                yield f"{column.title}: {column.note}"
        elif name not in totals:
            lacking.setdefault(_explain_empty_column(protocol, name, records), []).append(column.title)
    yield from (f"{why}: {', '.join(titles)}" for why, titles in lacking.items())


def _explain_empty_column(protocol: Protocol, name: str, records: Sequence[Record]) -> str:
    """Returns why a column has no value."""
    column, tags = protocol.columns[name], {tag for record in records for tag in record.prompt.tags}
    if column.speed:
        return "nobody noted when the chunks were ready (`score --timing` takes it)"
    if not column.metric:
        suite = "VBench" if name in DIMENSIONS else "Helios" if name in THRESHOLDS else ""
        return f"not offered here, but results of {suite} can be imported" if suite else "not offered here"
    told = protocol.own_prompts and any(has_dimension_tags(record.prompt) for record in records)
    if told and f"{DIMENSION_PREFIX}{name}" not in tags:
        return "without a video of its own prompts"
    measured = source_metric(column.metric)
    scores = [record.scores[measured] for record in records if measured in record.scores]
    if any(score.status == "skipped" for score in scores):
        return "not measured, for lack of weights"
    if any(score.value is not None for score in scores):
        return "not defined for videos as short as these"
    reasons = [score.reason for score in scores if score.reason]
    return f"without a value ({reasons[0]})" if reasons else "not measured"


def _speed_deviations(protocol: Protocol, records: Sequence[Record], values: Mapping[str, float]) -> Iterator[str]:
    """Yields in what speeds were not measured as the published ones."""
    titles = [column.title for name, column in protocol.columns.items() if column.speed and name in values]
    if not titles:
        return
    hardware = sorted({hardware_name(record) for record in records})
    if protocol.asked.gpu and any(protocol.asked.gpu not in name for name in hardware):
        yield f"{join_words(titles)}: measured on {join_words(hardware)}, not on one {protocol.asked.gpu}"
    if all(map(includes_loading, records)):
        yield f"{join_words(titles)}: with the loading of the weights"


def _prompt_deviations(asked: VideoRequirements, info: RunInfo, records: Sequence[Record]) -> Iterator[str]:
    counts = Counter(record.prompt_key for record in records)
    own = {record.prompt.text_hash: record.prompt for record in records}
    order = [prompt for prompt in info.prompts if prompt.text_hash in own]
    made_from = [text for prompt in order for text in prompt.texts]
    scored_by = [prompt.score_prompt or prompt.text for prompt in order]
    known = " or ".join(asked.prompts.values())
    if asked.prompts.keys() & {fingerprint_prompt_list(made_from), fingerprint_prompt_list(scored_by)}:
        pass  # the number is right, too; lists repeat prompts
    elif asked.number and len(counts) != asked.number:
        yield f"{len(counts)} prompt{'s' * (len(counts) != 1)}, not {asked.number}" + (f": {known}" if known else "")
    elif asked.prompts:
        yield f"the prompts are not {known}"
    each = sorted(set(counts.values()))
    if asked.per_prompt and each != [asked.per_prompt]:
        yield f"{_format_numbers(each)} video{'s' * (each != [1])} of each prompt, not {asked.per_prompt}"


def _all_video_deviations(protocol: Protocol, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yields the deviations of videos from what the protocol asks for, then from those of its published rows."""
    found = [*_video_deviations(protocol.asked, videos)]
    yield from found
    for rows in protocol.published:
        whose = f" as in {rows.source}" if len(protocol.published) > 1 else ""
        yield from (f"{clause}{whose}" for clause in _video_deviations(rows.videos, videos) if clause not in found)


def _video_deviations(asked: VideoRequirements, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yields the deviations of videos from what is asked of them."""
    frames = {frames for frames, _, _ in videos}
    if asked.frames and frames != set(asked.frames):
        yield f"videos of {_format_numbers(sorted(frames))} frames, not {_format_numbers(asked.frames)}"
    seconds = sorted({round(frames / rate, 1) for frames, rate, _ in videos if rate})
    if asked.seconds and not any(
        all(_is_close_duration(length, wanted) for length in seconds) for wanted in asked.seconds
    ):
        yield f"videos of {_format_numbers(seconds)} s, not {_format_numbers(asked.seconds, 'or')} s"
    if seconds and seconds[0] < asked.from_seconds:
        yield f"videos of {_format_numbers(seconds)} s, not {asked.from_seconds:g} s or more"
    if seconds and asked.under_seconds and seconds[-1] >= asked.under_seconds:
        yield f"videos of {_format_numbers(seconds)} s, not under {asked.under_seconds:g} s"
    rates = {rate for _, rate, _ in videos if rate}
    if asked.fps and rates - {asked.fps}:
        yield f"{_format_numbers(sorted(rates))} frames a second, not {asked.fps:g}"
    if any(not rate for _, rate, _ in videos) and (
        asked.fps or asked.seconds or asked.from_seconds or asked.under_seconds
    ):
        yield "videos that state no frame rate"
    sizes = join_words(sorted({f"{width} × {height}" for _, _, (width, height) in videos}))
    if asked.size and {size for _, _, size in videos} - {tuple(asked.size)}:
        yield f"videos of {sizes}, not {asked.size[0]} × {asked.size[1]}"
    if asked.shorter_side and {min(size) for _, _, size in videos} - {asked.shorter_side}:
        yield f"videos of {sizes}, not {asked.shorter_side}p"


def _is_close_duration(length: float, wanted: float) -> bool:
    return abs(length - wanted) <= DURATION_RTOL * wanted


def _format_numbers(numbers: Sequence[float], last: str = "and") -> str:
    """Returns numbers in words; of more than four the lowest and the highest."""
    shown = [f"{number:g}" for number in numbers]
    return join_words(shown, last) if len(shown) <= 4 else f"{shown[0]} to {shown[-1]}"


def _setting_deviations(protocol: Protocol, records: Sequence[Record]) -> Iterator[str]:
    """Yields a clause for every column by settings that are not the protocol's, such as a miniature network."""
    if protocol.name not in packaged_profiles():
        return
    catalog, read = find_plugins(), {source_metric(column.metric) for column in protocol.columns.values()}
    settings_of = metric_settings(catalog, load_profile(protocol.name))
    for name, settings in [(name, own) for name, own in settings_of.items() if name in read]:
        asked, found = resolve_key_settings(catalog.metrics[name], settings), dict[str, None]()
        for score in [record.scores[name] for record in records if name in record.scores]:
            for key, value in asked.items() if score.value is not None else ():
                own = score.settings.get(key, value)
                if own != value and (key not in LOCATION_SETTINGS or str(own).startswith("mini:")):
                    shown = str(own).partition("#")[0]  # without the fingerprint of weights
                    found[f"{key} = {shown}, not {value or 'the released one'}"] = None
        if found:
            yield f"{name} was computed with {'; '.join(found)}"
