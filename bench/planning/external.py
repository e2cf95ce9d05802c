"""Plans the cells of videos made elsewhere."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from bench._system.console import escape_text, to_one_line
from bench.config.catalog import Catalog
from bench.config.profile import Profile
from bench.errors import ConfigError, CorruptFileError, raise_if_transient
from bench.inputs.assignment import Assignment, assign_standalone, assign_to_run, reject_duplicates
from bench.inputs.known_lists import identify_known_list
from bench.inputs.manifest import VideoEntry
from bench.inputs.method_names import assign_method_names, choose_model_titles
from bench.inputs.prompt_schedules import (
    DEFAULT_SWITCH_INTERVAL,
    TimedText,
    compute_text_changes,
    describe_default_interval,
)
from bench.planning.common_format import VideoSpec, nearly_equal, suggest_format_options
from bench.planning.grid import Grid, external_key, metric_settings
from bench.planning.options import ScoreOptions
from bench.planning.scoring_settings import cache_folder
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import HashedFiles, size_on_disk, video_digest
from bench.store.files import find_file, path_exists, retry_transient
from bench.store.records import Record
from bench.store.run_info import RunInfo, generated_methods
from bench.store.store import Store
from metrics.decoding import FrameFormat, probe
from metrics.decoding.headers import count_frames, read_header
from metrics.decoding.sources import absolute_path, stored_file
from metrics.errors import VideoError

SAMPLED_HEADERS = 8
"""Number of videos per model whose headers the plan reads to compare formats. The report compares all videos."""


def video_paths_by_method(store: Store, videos: Sequence[VideoEntry]) -> dict[str, set[Path]]:
    """Returns where the given videos of every row of a folder lie, by its name and its title; moved ones as moved."""
    places: dict[str, set[Path]] = defaultdict(set)
    gone: dict[int, list[Record]] = defaultdict(list)
    for record in store.records_without_series():
        if record.source:
            path = Path(record.source)
            for name in (record.method, record.title):
                places[name].add(path)
            if record.status == "ok" and not path_exists(stored_file(path)):
                gone[record.video_bytes].append(record)
    given = [absolute_path(video.path) for video in videos] if gone else []
    for path in filter(Path.is_file, given):
        for record in gone.get(size_on_disk(path), []):
            if video_digest(path) == record.video_sha256:
                for name in (record.method, record.title):
                    places[name].add(path)
    return places


def note_replaced_videos(store: Store, grid: Grid) -> list[str]:
    """Returns sentences about videos of the folder that a command scores anew for their release, or no longer shows."""
    keys, given = {cell.key for cell in grid.cells}, {cell.external.path for cell in grid.cells if cell.external}
    others = [record for record in store.records_without_series() if record.source in given and record.key not in keys]
    replaced = Counter(record.method for record in others)  # its content, its prompt or a setting is another one today
    unnoted = Counter(record.release for record in others if record.status == "ok" and not record.video_sha256)
    found = [
        f"{count} videos were scored by release {release}, which did not note its settings; they are scored again"
        for release, count in unnoted.items()
    ]
    # Systems whose files lie in folders of one name would share a row, and the later one would take it over.
    run, kept = store.info_or_none(), {f"{cell.method}/{cell.key}" for cell in grid.cells}
    gone = Counter(cell.partition("/")[0] for cell in (run.cells if run is not None else ()) if cell not in kept)
    for row in grid.methods:
        if gone[row] > replaced[row]:
            found.append(
                f"{gone[row] - replaced[row]} videos of the row {escape_text(grid.titles[row])} are not among these "
                "and are no longer shown; --method NAME makes a row of its own"
            )
    return found


def plan_external(
    catalog: Catalog, profile: Profile, videos: Sequence[VideoEntry], options: ScoreOptions, store: Store
) -> tuple[Grid, list[str]]:
    """Returns the grid of a command, row by row, and notes about videos that are not in it.

    Videos join the rows of the folder where prompts and seeds match.

    Raises ConfigError where a row, prompt or seed cannot be told, two videos stand in one place, or none matches the
    run.
    """
    if options.rate and options.seams:
        raise ConfigError("--seams and --chunk count frames that --rate leaves out: give only one of them")
    run, taken = store.info_or_none(), video_paths_by_method(store, videos)
    guessed = "" if options.switch_every else describe_default_interval(video.texts for video in videos)
    videos = [_resolve_prompt_times(video, options) for video in videos]
    rows = choose_model_titles(videos, options.method, taken)
    names = assign_method_names(rows, _stored_titles(run))
    titles = {names[title]: title for title in rows}
    if options.title and len(titles) > 1:
        raise ConfigError(f"--title names one row, and these videos are {len(titles)}: {', '.join(titles.values())}")
    if title := to_one_line(options.title):
        titles = dict.fromkeys(titles, title)
    named = [(video, names[row]) for video, row in zip(videos, rows, strict=True)]
    joins = run is not None and bool(generated_methods(run))
    places, notes = assign_to_run(named, run) if run is not None and joins else (assign_standalone(named, run), ())
    reject_duplicates(places)
    cells, same = _build_cells(places, options, store)
    prompts = {place.prompt.text_hash: place.prompt for place in places if place.prompt.text}
    grid = Grid(
        profile=profile,
        prompt_set=identify_known_list(prompt.texts for prompt in prompts.values()) or "of the videos",
        prompts=tuple(prompts.values()),
        seeds=tuple(sorted({place.seed for place in places})),
        methods={name: {} for name in titles},
        titles=titles,
        metrics=metric_settings(catalog, profile),
        first_chunk={},
        plugins=tuple(options.plugins),
        plugin_hashes=catalog.hashes(options.plugins),
        cells=cells,
        feature_cache=cache_folder() if options.cache else "",
    )
    alike = _note_format_differences(cells, store)
    return grid, [note for note in (guessed, *notes, *same, alike) if note]


def _stored_titles(run: RunInfo | None) -> dict[str, str]:
    """Returns the title of every row that the folder has, by name; empty where an earlier release kept none."""
    if run is None:
        return {}
    return {name: to_one_line(run.method_infos[name].title) if name in run.method_infos else "" for name in run.methods}


def _resolve_prompt_times(video: VideoEntry, options: ScoreOptions) -> VideoEntry:
    """Returns a video whose texts begin at frames, where its list counts seconds or nothing."""
    if not video.texts:
        return video
    name, rate = escape_text(video.path), options.rate or video.fps or options.fps
    in_shares, count = any("/" in text.at for text in video.texts), 0
    try:
        if not rate:
            facts = probe(video.path)
            rate = facts.fps if facts.fps_known else 0.0
        if in_shares:
            count = count_frames(video.path, _target_format(video, options))
    except (OSError, VideoError) as error:  # the video fails its own cell, with this reason
        raise_if_transient(error)
        return replace(video, texts=())
    moments = [text.at or options.switch_every or DEFAULT_SWITCH_INTERVAL for text in video.texts[1:]]
    if not rate and any(moment.endswith("s") for moment in moments):
        raise ConfigError(f"{name} states no frame rate, and its prompt changes after seconds: state it with --fps")
    later = compute_text_changes(video.texts, rate, options.switch_every, name, count)
    return replace(video, texts=(video.texts[0], *(TimedText(str(change.at), change.text) for change in later)))


def _build_cells(
    places: Sequence[Assignment], options: ScoreOptions, store: Store
) -> tuple[tuple[Cell, ...], tuple[str, ...]]:
    """Returns the cells, row by row, and a sentence per video that is another one again."""
    cells: dict[str, Cell] = {}
    notes = []
    order = {row: number for number, row in enumerate(dict.fromkeys(place.row for place in places))}
    for place in sorted(places, key=lambda place: order[place.row]):
        path = str(absolute_path(place.video.path))
        hashed = _hash_if_readable(Path(path), options, store)
        external = ExternalVideo(
            path,
            hashed.content,
            hashed.sha256,
            hashed.marks,
            num_frames=options.num_frames,
            seams=options.seams,
            extra=place.video.extra,
            max_damaged=options.max_damaged,
            fps=place.video.fps or options.fps,
            wanted=_target_format(place.video, options),
            by_position=place.by_position,
        )
        key = external_key(external, place.row, place.prompt.identity, place.seed)
        if key in cells:
            first = cells[key].external
            assert first is not None
            notes.append(f"{escape_text(path)} is the same video as {escape_text(first.path)} and counts once")
            continue
        cells[key] = Cell(key, place.row, place.prompt, place.seed, start_key="", external=external)
    return tuple(cells.values()), tuple(notes)


def _target_format(video: VideoEntry, options: ScoreOptions) -> FrameFormat | None:
    """Returns the size and rate to which a video is brought; None if it stays as it is."""
    if not (options.width or options.rate):
        return None
    stated = (video.fps or options.fps) if options.rate else 0.0
    return FrameFormat(options.width, options.height, options.rate, stated)


def _note_format_differences(cells: Sequence[Cell], store: Store) -> str:
    """Return a note with the options that give all models one format, if the models' first videos differ."""
    rows: dict[str, list[Cell]] = {}
    for cell in cells:
        rows.setdefault(cell.method, []).append(cell)
    if len(rows) < 2:
        return ""

    def read_formats(start: int, stop: int) -> list[tuple[VideoSpec, bool]]:
        return [found for row in rows.values() for cell in row[start:stop] if (found := _read_format(cell, store))]

    formats = read_formats(0, 1)
    if not suggest_format_options([make for make, _ in formats]):
        return ""
    formats += read_formats(1, SAMPLED_HEADERS)
    options = suggest_format_options([make for make, _ in formats])
    which = f"the first {SAMPLED_HEADERS} videos of each" if max(map(len, rows.values())) > SAMPLED_HEADERS else "them"
    note = f"rows differ in make: {options} makes {which} alike"
    if not all(exact for _, exact in formats):
        shortest = min(make.frames for make, _ in formats)
        note += f" (lengths are estimated from the headers; the shortest video has about {shortest} frames)"
    return note


def _read_format(cell: Cell, store: Store) -> tuple[VideoSpec, bool] | None:
    """Return the format in which a video is scored and whether its length is exact, or None if it is unreadable."""
    with suppress(CorruptFileError):
        record = store.find_without_series(cell)
        if record is not None and record.status == "ok":
            return VideoSpec.of(record), True
    video = cell.external
    assert video is not None
    try:
        header = read_header(video.path)
    except (VideoError, OSError):  # Scoring reports this error for the video.
        return None
    wanted = video.wanted or FrameFormat()
    source = VideoSpec(header.width, header.height, video.fps or header.fps, header.num_frames)
    if wanted.rate > source.rate and not nearly_equal(wanted.rate, source.rate):
        return None  # Scoring rejects a video whose frame rate is unknown or below --rate.
    num_frames = source.frames_at(wanted.rate)
    exact = header.exact and num_frames == source.frames
    if video.num_frames is not None and video.num_frames <= num_frames:
        num_frames, exact = video.num_frames, True
    width, height = wanted.width or source.width, wanted.height or source.height
    return VideoSpec(width, height, wanted.rate or source.rate, num_frames), exact


@retry_transient
def _hash_if_readable(path: Path, options: ScoreOptions, store: Store) -> HashedFiles:
    """Returns what is known of the bytes of a video; nothing if there are none: its cell says so."""
    if find_file(stored_file(path)) is not None:
        try:
            return store.hash_video(path, options.num_frames)
        except (VideoError, OSError) as error:
            raise_if_transient(error)
    return HashedFiles("", "", "")
