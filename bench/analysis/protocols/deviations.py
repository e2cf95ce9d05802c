"""List how a model's videos and scores deviate from a protocol. Any deviation makes them incomparable with the paper.

Example:
    >>> from bench.config.protocol import packaged_protocols
    >>> protocol = packaged_protocols()["reward-forcing-60s"]
    >>> [sentence for sentence in _video_deviations(protocol.asked, [(960, 16.0, (832, 480)), (960, 24.0, (832, 480))])]
    ['videos of 40 and 60 s, not 60 s']
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence, Set

from bench._system.console import join_words
from bench.analysis.hardware import hardware_name, includes_loading
from bench.analysis.temporal.derived_scores import source_metric
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile, packaged_profiles
from bench.config.prompt import DIMENSION_PREFIX, Prompt
from bench.config.protocol import Protocol, VideoRequirements
from bench.config.settings import get_color_conversion, resolve_key_settings
from bench.inputs.known_lists import fingerprint_prompt_list
from bench.planning.grid import metric_settings
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from bench.store.run_info import RunInfo
from metrics.aggregation.helios import THRESHOLDS
from metrics.flow.raft import HASH_PREFIX
from metrics.vbench.totals import DIMENSIONS

DURATION_RTOL = 0.02
"""Relative tolerance of a video's duration. Papers call 957 frames at 16 fps one minute."""

VideoShape = tuple[int, float, tuple[int, int]]
"""A video's number of frames, frame rate (0 if unknown), and (width, height)."""

LOCATION_SETTINGS = ("device", "flow_weights", "weights", "long_weights", "head")
"""Settings that only specify where a model runs or where its weights are stored."""


def find_deviations(
    protocol: Protocol, info: RunInfo, records: Sequence[Record], values: Mapping[str, float]
) -> Iterator[str]:
    """Yield each deviation of one model from a protocol, as a clause.

    Args:
        protocol: The protocol.
        info: The description of the run.
        records: The model's finished videos.
        values: The model's values, by column of the protocol.
    """
    yield from _prompt_deviations(protocol.asked, info, records)
    yield from _all_video_deviations(protocol, [(r.num_frames, stated_rate(r), (r.width, r.height)) for r in records])
    yield from protocol.differs
    if protocol.own_prompts and not any(has_dimension_tags(record.prompt) for record in records):
        yield (
            "every dimension is the mean over all videos, while VBench uses only that dimension's prompts; "
            "pass VBench_full_info.json as --prompts"
        )
    yield from _column_deviations(protocol, records, values)
    yield from _speed_deviations(protocol, records, values)
    yield from _setting_deviations(protocol, records)


def has_dimension_tags(prompt: Prompt) -> bool:
    """Return whether a prompt is tagged with the VBench dimensions that it is meant for."""
    return any(tag.startswith(DIMENSION_PREFIX) for tag in prompt.tags)


def _column_deviations(protocol: Protocol, records: Sequence[Record], values: Mapping[str, float]) -> Iterator[str]:
    """Yield the notes of columns that are measured differently, and the columns without a value by reason."""
    totals = {formula.name for formula in protocol.totals}
    empty_columns: dict[str, list[str]] = {}
    for name, column in protocol.columns.items():
        if name in values:
            if column.note:
                yield f"{column.title}: {column.note}"
        elif name not in totals:
            empty_columns.setdefault(_explain_empty_column(protocol, name, records), []).append(column.title)
    yield from (f"{reason}: {', '.join(titles)}" for reason, titles in empty_columns.items())


def _explain_empty_column(protocol: Protocol, name: str, records: Sequence[Record]) -> str:
    """Return why a column has no value."""
    column = protocol.columns[name]
    tags = {tag for record in records for tag in record.prompt.tags}
    if column.speed:
        return "no chunk times were recorded (pass them with `score --timing`)"
    if not column.metric:
        suite = "VBench" if name in DIMENSIONS else "Helios" if name in THRESHOLDS else ""
        return f"not offered here, but results of {suite} can be imported" if suite else "not offered here"
    has_tags = protocol.own_prompts and any(has_dimension_tags(record.prompt) for record in records)
    if has_tags and f"{DIMENSION_PREFIX}{name}" not in tags:
        return "no video for the dimension's prompts"
    measured = source_metric(column.metric)
    scores = [record.scores[measured] for record in records if measured in record.scores]
    if any(score.status == "skipped" for score in scores):
        return "not measured, for lack of weights"
    if any(score.value is not None for score in scores):
        return "not defined for videos as short as these"
    reasons = [score.reason for score in scores if score.reason]
    return f"without a value ({reasons[0]})" if reasons else "not measured"


def _speed_deviations(protocol: Protocol, records: Sequence[Record], values: Mapping[str, float]) -> Iterator[str]:
    """Yield how the speed measurements differ from the published ones."""
    titles = [column.title for name, column in protocol.columns.items() if column.speed and name in values]
    if not titles:
        return
    hardware = sorted({hardware_name(record) for record in records})
    if protocol.asked.gpu and any(protocol.asked.gpu not in name for name in hardware):
        yield f"{join_words(titles)}: measured on {join_words(hardware)}, not on one {protocol.asked.gpu}"
    if all(map(includes_loading, records)):
        yield f"{join_words(titles)}: includes loading the weights"


def _prompt_deviations(required: VideoRequirements, info: RunInfo, records: Sequence[Record]) -> Iterator[str]:
    counts = Counter(record.prompt_key for record in records)
    used = {record.prompt.text_hash: record.prompt for record in records}
    order = [prompt for prompt in info.prompts if prompt.text_hash in used]
    generation_prompts = [text for prompt in order for text in prompt.texts]
    scoring_prompts = [prompt.score_prompt or prompt.text for prompt in order]
    known = " or ".join(required.prompts.values())
    if required.prompts.keys() & {
        fingerprint_prompt_list(generation_prompts),
        fingerprint_prompt_list(scoring_prompts),
    }:
        pass  # the list matches; the count may differ because lists repeat prompts
    elif required.number and len(counts) != required.number:
        yield f"{len(counts)} prompt{'s' * (len(counts) != 1)}, not {required.number}" + (f": {known}" if known else "")
    elif required.prompts:
        yield f"the prompts are not {known}"
    videos_per_prompt = sorted(set(counts.values()))
    if required.per_prompt and videos_per_prompt != [required.per_prompt]:
        noun = "video" if videos_per_prompt == [1] else "videos"
        yield f"{_format_numbers(videos_per_prompt)} {noun} of each prompt, not {required.per_prompt}"


def _all_video_deviations(protocol: Protocol, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yield how the videos deviate from the protocol's requirements, and from the videos of the published models."""
    clauses = [*_video_deviations(protocol.asked, videos)]
    yield from clauses
    for table in protocol.published:
        source = f" as in {table.source}" if len(protocol.published) > 1 else ""
        yield from (f"{clause}{source}" for clause in _video_deviations(table.videos, videos) if clause not in clauses)


def _video_deviations(required: VideoRequirements, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yield how the length, frame rate and resolution of the videos deviate from the requirements."""
    frames = {frames for frames, _, _ in videos}
    if required.frames and frames != set(required.frames):
        yield f"videos of {_format_numbers(sorted(frames))} frames, not {_format_numbers(required.frames)}"
    seconds = sorted({round(frames / rate, 1) for frames, rate, _ in videos if rate})
    if required.seconds and not any(
        all(_is_close_duration(length, required_seconds) for length in seconds) for required_seconds in required.seconds
    ):
        yield f"videos of {_format_numbers(seconds)} s, not {_format_numbers(required.seconds, 'or')} s"
    if seconds and seconds[0] < required.from_seconds:
        yield f"videos of {_format_numbers(seconds)} s, not {required.from_seconds:g} s or more"
    if seconds and required.under_seconds and seconds[-1] >= required.under_seconds:
        yield f"videos of {_format_numbers(seconds)} s, not under {required.under_seconds:g} s"
    rates = {rate for _, rate, _ in videos if rate}
    if required.fps and rates - {required.fps}:
        yield f"{_format_numbers(sorted(rates))} fps, not {required.fps:g}"
    if any(not rate for _, rate, _ in videos) and (
        required.fps or required.seconds or required.from_seconds or required.under_seconds
    ):
        yield "videos that state no frame rate"
    sizes = join_words(sorted({f"{width} × {height}" for _, _, (width, height) in videos}))
    if required.size and {size for _, _, size in videos} - {tuple(required.size)}:
        yield f"videos of {sizes}, not {required.size[0]} × {required.size[1]}"
    if required.shorter_side and {min(size) for _, _, size in videos} - {required.shorter_side}:
        yield f"videos of {sizes}, not {required.shorter_side}p"


def _is_close_duration(length: float, required_seconds: float) -> bool:
    return abs(length - required_seconds) <= DURATION_RTOL * required_seconds


def _format_numbers(numbers: Sequence[float], last: str = "and") -> str:
    """Join numbers for a sentence. More than four are shown as a range."""
    formatted = [f"{number:g}" for number in numbers]
    return join_words(formatted, last) if len(formatted) <= 4 else f"{formatted[0]} to {formatted[-1]}"


def _color_deviations(required: str, metrics: Set[str], records: Sequence[Record]) -> Iterator[str]:
    """Yield a clause if external videos were scored with another color conversion than the protocol's."""
    scores = [record.scores[name] for record in records if record.source for name in metrics & record.scores.keys()]
    measured = [score for score in scores if score.value is not None and "imported" not in score.settings]
    for used in sorted({get_color_conversion(score.settings) for score in measured} - {required}):
        yield f"videos were decoded with the {used} color conversion, not the {required} one"


def _setting_deviations(protocol: Protocol, records: Sequence[Record]) -> Iterator[str]:
    """Yield a clause for each metric whose settings differ from the protocol's, such as toy weights."""
    if protocol.name not in packaged_profiles():
        return
    catalog = find_plugins()
    used_metrics = {source_metric(column.metric) for column in protocol.columns.values()}
    profile = load_profile(protocol.name)
    yield from _color_deviations(profile.run.color_conversion, used_metrics, records)
    protocol_settings = metric_settings(catalog, profile)
    for name, settings in [(name, actual) for name, actual in protocol_settings.items() if name in used_metrics]:
        required = resolve_key_settings(catalog.metrics[name], settings)
        differences = dict[str, None]()
        for score in [record.scores[name] for record in records if name in record.scores]:
            for key, value in required.items() if score.value is not None else ():
                actual = score.settings.get(key, value)
                if actual != value and (key not in LOCATION_SETTINGS or str(actual).startswith(("mini:", HASH_PREFIX))):
                    formatted = str(actual).partition("#")[0]  # without the fingerprint of weights
                    differences[f"{key} = {formatted}, not {value or 'the pretrained one'}"] = None
        if differences:
            yield f"{name} was computed with {'; '.join(differences)}"
