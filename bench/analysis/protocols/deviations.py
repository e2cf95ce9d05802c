"""List how a model's videos and scores deviate from a protocol. Any deviation makes them incomparable with the paper.

Example:
    >>> from bench.config.protocol import packaged_protocols
    >>> protocol = packaged_protocols()["reward-forcing-60s"]
    >>> [sentence for sentence in _video_deviations(protocol.asked, [(960, 16.0, (832, 480)), (960, 24.0, (832, 480))])]
    ['videos of 40 and 60 s, not 60 s']
"""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import Any

from bench._system.console import count_noun, join_words, pluralize
from bench.analysis.protocols.local_weights import identify_local_weights
from bench.analysis.temporal.derived_scores import source_metric
from bench.analysis.timing_conditions import hardware_name, includes_loading
from bench.config.catalog import find_plugins
from bench.config.pretrained_weights import DREAMSIM
from bench.config.profile import load_profile, packaged_profiles
from bench.config.profile_sections import Settings
from bench.config.prompt import DIMENSION_PREFIX, Prompt
from bench.config.protocol import Column, Protocol, VideoRequirements
from bench.config.resolved_settings import metric_settings
from bench.config.settings import CLIP_ENCODING, get_added_defaults, get_color_conversion, resolve_key_settings
from bench.inputs.known_lists import fingerprint_prompt_list
from bench.inputs.result_files.imports import is_imported, is_measured
from bench.inputs.result_files.suites import OTHER_SUITES, get_suite
from bench.store.external_videos import stated_rate
from bench.store.records import Record
from bench.store.run_info import RunInfo
from metrics.aggregation.helios import THRESHOLDS
from metrics.flow.raft import HASH_PREFIX
from metrics.vbench.dimensions import DIMENSIONS

DURATION_RTOL = 0.02
"""Relative tolerance of a video's duration. Papers call 957 frames at 16 fps one minute."""

VideoShape = tuple[int, float, tuple[int, int]]
"""A video's number of frames, frame rate (0 if unknown), and (width, height)."""

LOCATION_SETTINGS = ("device", "flow_weights", "weights", "long_weights", "dino_weights", "head")
"""Settings that only specify where a model runs or where its weights are stored."""

FREE_SETTINGS = frozenset({("background_consistency_long", "between")})
"""The settings in which a metric may differ from its profile. `CLIP_NOTE` covers the comparison of clips."""

CLIP_NOTE = "VBench-Long compares clips with DreamSim; we use CLIP"
"""The note of the Background column in the built-in profiles and in results folders. It depends on the scores."""


def find_deviations(
    protocol: Protocol,
    info: RunInfo,
    records: Sequence[Record],
    values: Mapping[str, float],
    imported: Collection[str] = (),
    counts: Counter[str] | None = None,
) -> Iterator[str]:
    """Yield each deviation of one model from a protocol, as a clause.

    Args:
        protocol: The protocol.
        info: The description of the run.
        records: The model's finished videos.
        values: The model's values, by column of the protocol.
        imported: The columns whose values our own metrics did not compute.
        counts: The number of videos of each prompt, if the model has more than `records`.
    """
    used = {record.prompt.text_hash for record in records}
    prompts = [prompt for prompt in info.prompts if prompt.text_hash in used]
    yield from _prompt_deviations(protocol.asked, prompts, counts or Counter(record.prompt_key for record in records))
    shapes = [(record.num_frames, stated_rate(record), (record.width, record.height)) for record in records]
    yield from _all_video_deviations(protocol, shapes)
    totals = {formula.name for formula in protocol.totals}
    measured = [name for name in protocol.columns if name in values and name not in imported]
    has_only_imports = bool(imported) and totals.issuperset(measured)
    if not has_only_imports:
        yield from protocol.differs
        yield from _dimension_deviations(protocol, [record.prompt for record in records])
    for name in measured:
        if note := get_column_note(protocol.columns[name], records):
            yield f"{protocol.columns[name].title}: {note}"
    yield from _column_deviations(protocol, records, values)
    yield from _speed_deviations(protocol, records, values)
    yield from _color_deviations(protocol, _list_color_conversions(protocol, records))
    yield from _setting_deviations(protocol, _list_used_settings(records))


def predict_deviations(
    protocol: Protocol,
    prompts: Sequence[Prompt],
    num_seeds: int,
    shape: VideoShape,
    color_conversions: Set[str],
    key_settings: Mapping[str, Settings],
) -> Iterator[str]:
    """Yield the clauses of `find_deviations` that follow from a run's options, before it has any video.

    The ways in which our computation always differs from the source are left out, because no option changes them.
    `key_settings` has the settings that the scores of each metric are going to store.
    """
    counts = Counter(prompt.text_hash for prompt in prompts for _ in range(num_seeds))
    yield from _prompt_deviations(protocol.asked, prompts, counts)
    yield from _all_video_deviations(protocol, [shape])
    yield from _dimension_deviations(protocol, prompts)
    columns = [column for column in protocol.columns.values() if column.metric]
    if unmeasured := [column.title for column in columns if source_metric(column.metric) not in key_settings]:
        yield f"not measured: {', '.join(unmeasured)}"
    yield from _color_deviations(protocol, color_conversions)
    used = {name: [settings] for name, settings in key_settings.items()}
    yield from _setting_deviations(protocol, used, verb="is")


def get_column_note(column: Column, records: Sequence[Record]) -> str:
    """Return a column's note, unless it says that CLIP compared the clips of these videos and CLIP did not."""
    if column.note != CLIP_NOTE:
        return column.note
    scores = [record.scores[column.metric] for record in records if column.metric in record.scores]
    own_scores = [score for score in scores if score.value is not None and "imported" not in score.settings]
    uses_clip = column.part != "in_clip" and any(score.settings.get("between") != DREAMSIM for score in own_scores)
    return column.note if uses_clip else ""


def find_dimension(column: Column) -> str:
    """Return the name under which VBench would report a column's metric."""
    metric = column.metric.removesuffix("_long")
    return "temporal_flickering" if metric == "flickering" else metric


def has_dimension_tags(prompt: Prompt) -> bool:
    """Return whether a prompt is tagged with the VBench dimensions that it is meant for."""
    return any(tag.startswith(DIMENSION_PREFIX) for tag in prompt.tags)


def _dimension_deviations(protocol: Protocol, prompts: Sequence[Prompt]) -> Iterator[str]:
    if protocol.own_prompts and not any(map(has_dimension_tags, prompts)):
        yield (
            "every dimension is the mean over all videos, while VBench uses only that dimension's prompts; "
            "pass VBench_full_info.json as --prompts"
        )


def _column_deviations(protocol: Protocol, records: Sequence[Record], values: Mapping[str, float]) -> Iterator[str]:
    """Yield the columns without a value, by reason."""
    totals = {formula.name for formula in protocol.totals}
    empty_columns: dict[str, list[str]] = {}
    for name, column in protocol.columns.items():
        if name not in values and name not in totals:
            empty_columns.setdefault(_explain_empty_column(protocol, name, records), []).append(column.title)
    for reason, titles in empty_columns.items():
        yield f"{reason}: {', '.join(titles)}"


def _explain_empty_column(protocol: Protocol, name: str, records: Sequence[Record]) -> str:
    """Return why a column has no value."""
    column = protocol.columns[name]
    tags = {tag for record in records for tag in record.prompt.tags}
    if column.speed:
        return "no chunk times were recorded (pass them with `score --timing`)"
    if not column.metric:
        if name in DIMENSIONS:
            return "not offered here, but results of VBench can be imported"
        if name in THRESHOLDS:
            return "not offered here, but results of Helios can be imported"
        return "not offered here"
    has_tags = protocol.own_prompts and any(has_dimension_tags(record.prompt) for record in records)
    if has_tags and f"{DIMENSION_PREFIX}{name}" not in tags:
        return "no video for the dimension's prompts"
    measured = source_metric(column.metric)
    scores = [record.scores[measured] for record in records if measured in record.scores]
    scores = [score for score in scores if get_suite(score) not in OTHER_SUITES]
    if any(score.status == "skipped" for score in scores):
        return "not measured, for lack of weights"
    if not any(map(is_measured, scores)) and _has_import(records, (measured, find_dimension(column))):
        return "not given by the imported result files"
    if any(score.value is not None for score in scores):
        if column.part:
            return f"no score has a value for the detail {column.part!r}"
        return "not defined for videos as short as these"
    reasons = [score.reason for score in scores if score.reason]
    return f"without a value ({reasons[0]})" if reasons else "not measured"


def _has_import(records: Sequence[Record], metrics: Sequence[str]) -> bool:
    scores = [record.scores[metric] for record in records for metric in metrics if metric in record.scores]
    return any(is_imported(score) and get_suite(score) not in OTHER_SUITES for score in scores)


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


def _prompt_deviations(required: VideoRequirements, prompts: Sequence[Prompt], counts: Counter[str]) -> Iterator[str]:
    """Yield how the prompts, and the number of videos of each in `counts`, deviate from the requirements."""
    # A matching list needs no count, which may differ because lists repeat prompts.
    if required.prompts.keys().isdisjoint(_fingerprint_prompts(prompts)):
        list_names = " or ".join(required.prompts.values())
        if required.number and len(counts) != required.number:
            clause = f"{count_noun(len(counts), 'prompt')}, not {required.number}"
            yield f"{clause} ({list_names})" if list_names else clause
        elif required.prompts:
            yield f"the prompts are not {list_names}"
    videos_per_prompt = sorted(set(counts.values()))
    if required.per_prompt and videos_per_prompt != [required.per_prompt]:
        noun = pluralize(max(videos_per_prompt, default=0), "video")
        yield f"{_format_numbers(videos_per_prompt)} {noun} of each prompt, not {required.per_prompt}"


def _fingerprint_prompts(prompts: Sequence[Prompt]) -> set[str]:
    """Return the fingerprints of the prompts that the videos were generated with, and that they were scored with."""
    generation_prompts = [text for prompt in prompts for text in prompt.texts]
    scoring_prompts = [prompt.score_prompt or prompt.text for prompt in prompts]
    return {fingerprint_prompt_list(generation_prompts), fingerprint_prompt_list(scoring_prompts)}


def _all_video_deviations(protocol: Protocol, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yield how the videos deviate from the protocol's requirements, and from the videos of the published models."""
    clauses = [*_video_deviations(protocol.asked, videos)]
    yield from clauses
    for table in protocol.published:
        source = f" as in {table.source}" if len(protocol.published) > 1 else ""
        for clause in _video_deviations(table.videos, videos):
            if clause not in clauses:
                yield f"{clause}{source}"


def _video_deviations(required: VideoRequirements, videos: Sequence[VideoShape]) -> Iterator[str]:
    """Yield how the length, frame rate and resolution of the videos deviate from the requirements."""
    frame_counts = {frames for frames, _, _ in videos}
    if required.frames and frame_counts != set(required.frames):
        yield f"videos of {_format_numbers(sorted(frame_counts))} frames, not {_format_numbers(required.frames)}"
    seconds = sorted({round(frames / rate, 1) for frames, rate, _ in videos if rate})
    if seconds:
        yield from _duration_deviations(required, seconds)

    rates = {rate for _, rate, _ in videos}
    known_rates = rates - {0.0}
    if required.fps and known_rates - {required.fps}:
        yield f"{_format_numbers(sorted(known_rates))} fps, not {required.fps:g}"
    needs_rate = required.fps or required.seconds or required.from_seconds or required.under_seconds
    if needs_rate and rates != known_rates:
        yield "videos that state no frame rate"

    sizes = {size for _, _, size in videos}
    actual = join_words(sorted(f"{width} × {height}" for width, height in sizes))
    if required.size and sizes - {tuple(required.size)}:
        yield f"videos of {actual}, not {required.size[0]} × {required.size[1]}"
    if required.shorter_side and any(min(size) != required.shorter_side for size in sizes):
        yield f"videos of {actual}, not {required.shorter_side}p"


def _duration_deviations(required: VideoRequirements, seconds: Sequence[float]) -> Iterator[str]:
    """Yield how the durations of the videos, given in ascending order, deviate from the requirements."""
    actual = f"videos of {_format_numbers(seconds)} s"
    if required.seconds and not any(_are_close_durations(seconds, allowed) for allowed in required.seconds):
        yield f"{actual}, not {_format_numbers(required.seconds, 'or')} s"
    if seconds[0] < required.from_seconds:
        yield f"{actual}, not {required.from_seconds:g} s or more"
    if required.under_seconds and seconds[-1] >= required.under_seconds:
        yield f"{actual}, not under {required.under_seconds:g} s"


def _are_close_durations(seconds: Sequence[float], required_seconds: float) -> bool:
    return all(abs(length - required_seconds) <= DURATION_RTOL * required_seconds for length in seconds)


def _format_numbers(numbers: Sequence[float], last: str = "and") -> str:
    """Join numbers for a sentence. More than four are shown as a range."""
    formatted = [f"{number:g}" for number in numbers]
    return join_words(formatted, last) if len(formatted) <= 4 else f"{formatted[0]} to {formatted[-1]}"


def _list_metrics(protocol: Protocol) -> set[str]:
    return {source_metric(column.metric) for column in protocol.columns.values()}


def _list_color_conversions(protocol: Protocol, records: Sequence[Record]) -> set[str]:
    """Return the color conversions of the external videos and programs' files behind the protocol's columns."""
    metrics = _list_metrics(protocol)
    conversions = set()
    for record in records:
        for name, score in record.scores.items():
            if name not in metrics or score.value is None or "imported" in score.settings:
                continue
            if record.source:
                conversions.add(get_color_conversion(score.settings))
            elif record.native_format is not None:
                conversions.add(record.native_format.color_conversion)
    return conversions


def _color_deviations(protocol: Protocol, conversions: Set[str]) -> Iterator[str]:
    """Yield a clause for each color conversion that is not the protocol's. "" stands for no conversion."""
    if protocol.name not in packaged_profiles():
        return
    required = load_profile(protocol.name).run.color_conversion
    for used in sorted(conversions - {required, ""}):
        yield f"videos were decoded with the {used} color conversion, not the {required} one"


def _list_used_settings(records: Sequence[Record]) -> dict[str, list[Settings]]:
    """Return the settings of every score that has a value, by metric."""
    used: dict[str, list[Settings]] = {}
    for record in records:
        for name, score in record.scores.items():
            if score.value is not None:
                used.setdefault(name, []).append(identify_local_weights(name, score))
    return used


def _setting_deviations(protocol: Protocol, used: Mapping[str, Sequence[Settings]], verb: str = "was") -> Iterator[str]:
    """Yield a clause for each metric whose `used` settings differ from the protocol's, such as toy weights."""
    if protocol.name not in packaged_profiles():
        return
    catalog = find_plugins()
    metrics = _list_metrics(protocol)
    for name, protocol_settings in metric_settings(catalog, load_profile(protocol.name)).items():
        if name not in metrics:
            continue
        required = resolve_key_settings(catalog.metrics[name], protocol_settings)
        required = {key: value for key, value in required.items() if (name, key) not in FREE_SETTINGS}
        required.pop(CLIP_ENCODING, None)  # No source states it.
        unrecorded = get_added_defaults(catalog.metrics[name].cls)
        differences: list[str] = []
        for settings in used.get(name, ()):
            complete = settings if "imported" in settings else {**unrecorded, **settings}
            differences.extend(_list_other_settings(complete, required))
        if differences:
            yield f"{name} {verb} computed with {'; '.join(dict.fromkeys(differences))}"


def _list_other_settings(settings: Mapping[str, Any], required: Mapping[str, Any]) -> Iterator[str]:
    """Yield a phrase such as "size = 360, not 720" for each setting of a score that differs from the required one."""
    for key, value in required.items():
        actual = settings.get(key, value)
        names_other_weights = str(actual).startswith(("mini:", HASH_PREFIX))
        if actual == value or (key in LOCATION_SETTINGS and not names_other_weights):
            continue
        without_fingerprint = str(actual).partition("#")[0]
        expected = "the pretrained one" if value == "" else value
        yield f"{key} = {without_fingerprint}, not {expected}"
