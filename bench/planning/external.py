"""Plan the scoring of external videos, which were generated outside the benchmark."""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from bench._system.console import WARNING_PREFIX, abbreviate, count_noun, escape_text, log_message
from bench._system.grouping import group_by
from bench._system.portability import make_relative
from bench.config.catalog import Catalog
from bench.config.profile import Profile
from bench.config.resolved_settings import metric_settings
from bench.errors import ConfigError, CorruptFileError, StoreError, raise_if_transient
from bench.formats.common_format import VideoSpec, describe_differences, nearly_equal, suggest_format_options
from bench.inputs.assignment import Assignment, assign_standalone, assign_to_run, reject_duplicates
from bench.inputs.known_lists import identify_known_list
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_schedules import Generator
from bench.inputs.switch_frames import SourceVideo, resolve_switches
from bench.planning.copied_videos import find_originals, find_unfinished_models
from bench.planning.exact_flow import without_unrequested_flow
from bench.planning.grid import Grid, external_key
from bench.planning.model_names import ModelNames, find_moved_models, name_models
from bench.planning.reuse.earlier_options import EarlierVideos, keep_stated_rates
from bench.planning.reuse.rescoring import Rescoring
from bench.planning.run_options import ScoreOptions
from bench.planning.scoring_settings import cache_folder
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import HashedFiles, describe_inaccessible
from bench.store.moves import translate
from bench.store.run_info import OWN_PROMPTS, generated_methods
from bench.store.store import Store
from metrics.decoding import FrameFormat, read_frames
from metrics.decoding.headers import read_header, starts_transparent
from metrics.decoding.source_checks import absolute_path
from metrics.errors import VideoError

SAMPLED_HEADERS = 8
"""Number of videos per model whose headers the plan reads to compare formats. The report compares all videos."""

MAX_SWITCH_MESSAGES = 6
"""Number of distinct notes and warnings on prompt switches that are shown. Each video may have its own schedule."""


def plan_external(
    catalog: Catalog, profile: Profile, videos: Sequence[VideoEntry], options: ScoreOptions, store: Store
) -> tuple[Grid, list[str]]:
    """Return the grid of a `score` command, ordered by model, and notes for the user.

    Videos are paired with those already in the results folder if their prompts and seeds match.

    Raises:
        ConfigError: A model, prompt or seed cannot be determined, two videos have the same model, prompt and seed, or
            no video matches the stored run.
    """
    originals = find_originals(store, {absolute_path(video.path) for video in videos})
    names = name_models(videos, options, store, originals)
    earlier = EarlierVideos(videos, names, store)
    by_model = {method: earlier.inherit_options(options, method) for method in names.titles}
    if any(own.rate and own.seams for own in by_model.values()):
        raise ConfigError("--seams and --chunk cannot be combined with --rate, which drops frames. Remove one of them.")
    by_path = {video.path: by_model[method] for video, method in zip(videos, names.methods, strict=True)}
    if not options.fps:
        videos = keep_stated_rates(videos, store, lambda path: _hash(path, by_path[path], store).sha256)
    videos = _resolve_prompt_times(earlier.inherit_prompts(videos, options), by_path)
    assignments, notes = _assign_videos(videos, names, earlier, store)
    cells, duplicate_notes = _build_cells(assignments, by_path, earlier, store)
    if unfinished := find_unfinished_models(store, cells, names.folders, is_shard=bool(options.shard)):
        names = name_models(videos, options, store, originals | unfinished)
        earlier = EarlierVideos(videos, names, store)
        assignments, notes = _assign_videos(videos, names, earlier, store)
        cells, duplicate_notes = _build_cells(assignments, by_path, earlier, store)
    _refuse_to_replace_inaccessible(cells, store)
    prompts = {assignment.prompt.text_hash: assignment.prompt for assignment in assignments if assignment.prompt.text}
    moved, copy_notes = find_moved_models(store, cells, names)
    metrics, flow_note = without_unrequested_flow(metric_settings(catalog, profile), profile, options, store)
    grid = Grid(
        profile=profile,
        prompt_set=identify_known_list(prompt.texts for prompt in prompts.values()) or OWN_PROMPTS,
        prompts=tuple(prompts.values()),
        seeds=tuple(sorted({assignment.seed for assignment in assignments})),
        methods={name: {} for name in names.titles},
        titles=earlier.inherit_titles(videos, options),
        metrics=metrics,
        first_chunk={},
        plugins=tuple(options.plugins),
        plugin_hashes=catalog.hashes(options.plugins),
        cells=cells,
        feature_cache=cache_folder() if options.cache else "",
        profile_named=options.profile is not None,
        folders=names.folders,
        renames=(*names.renames, *moved),
    )
    all_notes = [*notes, *duplicate_notes, *copy_notes, *_note_unproven_moves(names, store), flow_note]
    for renames, reason in ((names.renames, "to tell the folders apart"), (moved, "because its videos have moved")):
        all_notes += [
            f"the model {rename.old} is renamed to {escape_text(rename.title)}, {reason}" for rename in renames
        ]
    all_notes += [_note_pairing_by_name(cells), _note_format_differences(cells, store, options.reference)]
    all_notes.append(_note_transparency(cells, store))
    if options.paths or options.manifest or options.reference:  # A `Monitor` always lists all videos of its step.
        rescoring = Rescoring(grid, options, earlier, store)
        grid = rescoring.check(catalog)
        all_notes += rescoring.describe()
    return grid, [note for note in all_notes if note]


def _assign_videos(
    videos: Sequence[VideoEntry], names: ModelNames, earlier: EarlierVideos, store: Store
) -> tuple[Sequence[Assignment], Sequence[str]]:
    """Return the model, prompt and seed of each video, and notes for the user."""
    run = store.info_or_none()
    named_videos = list(zip(videos, names.methods, strict=True))
    assignments, notes = (
        assign_to_run(named_videos, run)
        if run is not None and generated_methods(run)
        else (assign_standalone(named_videos, run), ())
    )
    reject_duplicates(assignments)
    return earlier.continue_seeds(assignments), notes


def _refuse_to_replace_inaccessible(cells: Sequence[Cell], store: Store) -> None:
    """Raise StoreError if a failure would take the place of a scored video that this user may not read."""
    unread = {(cell.method, cell.external.path) for cell in cells if cell.external and not cell.external.sha256}
    if not unread or not store.exists():
        return
    for record in store.records_without_series():
        is_at_risk = record.status == "ok" and (record.method, record.source) in unread
        if is_at_risk and (problem := describe_inaccessible(record.source)):
            advice = f"or leave {record.title} out of this command. Its scores are kept"
            raise StoreError(escape_text(f"{record.source}: {problem}, {advice}"))


def _note_unproven_moves(names: ModelNames, store: Store) -> Iterator[str]:
    """Yield a note for each new model whose folder a stored model would have, had it moved with the results folder."""
    run = store.info_or_none()
    if run is None or not run.locations:
        return
    stored_folders = set(run.folders.values())
    for folder in names.folders.values():
        original = translate(folder, store.relocation.folder, run.locations[-1])
        if folder not in stored_folders and original in stored_folders - set(names.folders.values()):
            yield escape_text(
                f"{folder} may be a new version of {original}, but has none of its videos. Both models are kept. "
                "To show only one, use `report --methods`"
            )


def _resolve_prompt_times(
    videos: Sequence[VideoEntry], options_by_path: Mapping[str, ScoreOptions]
) -> list[VideoEntry]:
    """Return the entries with their switches in frames. Each distinct note or warning is logged once."""
    resolved = []
    names_by_message: dict[str, list[str]] = defaultdict(list)
    for video in videos:
        options = options_by_path[video.path]
        source = _read_source(video, options) if video.texts else None
        if source is None:
            resolved.append(video)
            continue
        switches, messages = resolve_switches(video.texts, source, options.switch_every)
        if video.style:
            messages.append("warning: with a style, the metrics ignore the prompt switches")
        for message in messages:
            names_by_message[message].append(source.name)
        resolved.append(replace(video, switches=switches))
    warnings_first = sorted(names_by_message, key=lambda message: not message.startswith(WARNING_PREFIX))
    for message in warnings_first[:MAX_SWITCH_MESSAGES]:
        names = names_by_message[message]
        applies_to_all = len(names) == len(videos)
        log_message(
            message
            if applies_to_all and not message.startswith(WARNING_PREFIX)
            else f"{message} ({abbreviate(names, 1)})"
        )
    if (num_hidden := len(warnings_first) - MAX_SWITCH_MESSAGES) > 0:
        hidden = count_noun(num_hidden, "more message")
        log_message(f"note: {hidden} on prompt switches; --dry-run lists the switches of each video")
    return resolved


def _read_source(video: VideoEntry, options: ScoreOptions) -> SourceVideo | None:
    """Return a video's frame rate and length, or None if it is unreadable. Scoring reports the error later."""
    try:
        header = read_header(video.path)
        # Without an exact header, only times that are relative to the length justify decoding the video.
        is_relative = any("/" in segment.at or segment.generator is Generator.SVI for segment in video.texts)
        num_frames = header.num_frames
        if is_relative and not header.exact:
            num_frames = sum(map(len, read_frames(video.path, chunk=1)))
    except (OSError, VideoError) as error:
        raise_if_transient(error)
        return None
    return SourceVideo(escape_text(video.path), video.fps or options.fps or header.fps, num_frames, options.rate)


def _build_cells(
    assignments: Sequence[Assignment], options_by_path: Mapping[str, ScoreOptions], earlier: EarlierVideos, store: Store
) -> tuple[tuple[Cell, ...], tuple[str, ...]]:
    """Return the cells, ordered by model, and a note for each duplicate video."""
    cells: dict[str, Cell] = {}
    notes = []
    order = {
        model_name: number
        for number, model_name in enumerate(dict.fromkeys(assignment.row for assignment in assignments))
    }
    for assignment in sorted(assignments, key=lambda assignment: order[assignment.row]):
        path = str(absolute_path(assignment.video.path))
        options = options_by_path[assignment.video.path]
        hashed = _hash(path, options, store)
        external = ExternalVideo(
            path,
            hashed.content,
            hashed.sha256,
            hashed.marks,
            num_frames=options.num_frames,
            seams=options.seams if options.rate else assignment.video.seams or options.seams,
            extra=assignment.video.all_extra,
            max_damaged=options.max_damaged,
            fps=assignment.video.fps or options.fps,
            wanted=_target_format(assignment.video, options),
            by_position=assignment.by_position,
        )
        key = external_key(external, assignment.row, assignment.prompt.identity, assignment.seed)
        if key in cells:
            first = cells[key].external
            assert first is not None
            notes.append(f"{escape_text(path)} is the same video as {escape_text(first.path)} and is counted once")
            continue
        cell = Cell(key, assignment.row, assignment.prompt, assignment.seed, start_key="", external=external)
        cells[key] = replace(cell, key=earlier.find_key(cell) or key)
    return tuple(cells.values()), tuple(notes)


def _hash(path: str, options: ScoreOptions, store: Store) -> HashedFiles:
    return store.hash_if_readable(absolute_path(path), options.num_frames)


def _target_format(video: VideoEntry, options: ScoreOptions) -> FrameFormat | None:
    """Return the resolution and frame rate to which a video is converted, or None if it is not converted."""
    if not (options.width or options.rate):
        return None
    stated = (video.fps or options.fps) if options.rate else 0.0
    return FrameFormat(options.width, options.height, options.rate, stated)


def _note_pairing_by_name(cells: Sequence[Cell]) -> str:
    """Return a note if several models have videos without a prompt, which are paired by name."""
    unprompted = [cell for cell in cells if not cell.prompt.text]
    if len({cell.method for cell in unprompted}) < 2:
        return ""
    models_per_name = Counter(cell.prompt.id for cell in unprompted)
    num_paired = sum(count for count in models_per_name.values() if count > 1)
    if not num_paired:
        return "the videos have no prompts and different file names, so the models cannot be compared. Pass --prompts"
    return f"videos without a prompt are paired by file name ({num_paired} of {len(unprompted)} have a partner)"


def _note_transparency(cells: Sequence[Cell], store: Store) -> str:
    """Return a note if the first frame of a video that is new to the results folder has transparent pixels."""
    run = store.info_or_none()
    known = set(run.cells if run is not None else ())
    for cell in cells:
        with suppress(VideoError, OSError):  # Scoring reports this error for the video.
            if cell.external and cell.cell_name not in known and starts_transparent(cell.external.path):
                return (
                    f"transparency is ignored, for example in {escape_text(make_relative(cell.external.path))}: the "
                    "colors under transparent pixels are scored too. To score only what is visible, composite the "
                    "frames onto a background"
                )
    return ""


def _note_format_differences(cells: Sequence[Cell], store: Store, reference: str) -> str:
    """Return a note with the options that give all models one format, if the models' first videos differ."""
    cells_by_method = group_by(cells, lambda cell: cell.method)
    if len(cells_by_method) < 2:
        return ""

    def read_formats(start: int, stop: int) -> list[tuple[VideoSpec, bool]]:
        sampled = [cell for method_cells in cells_by_method.values() for cell in method_cells[start:stop]]
        return list(filter(None, (_read_format(cell, store) for cell in sampled)))

    formats = read_formats(0, 1)
    if not suggest_format_options([spec for spec, _ in formats]):
        return ""
    formats += read_formats(1, SAMPLED_HEADERS)
    specs = [spec for spec, _ in formats]
    options = suggest_format_options(specs).replace(" (", "\n  (")  # one remark per line
    scope = (
        f"the first {SAMPLED_HEADERS} videos of each model"
        if max(map(len, cells_by_method.values())) > SAMPLED_HEADERS
        else "them"
    )
    note = f"the models' videos differ in {describe_differences(specs)}. To make {scope} match, pass {options}"
    if options.startswith("--frames"):
        note += " (here, or later to `report`)"
    note += "\n  (to replace scores in another format, add --redo all)"
    if reference and "--frames" in options:
        note += "\n  (this cuts only the end; a video and its reference must start on the same frame)"
    if not all(exact for _, exact in formats):
        shortest = min(spec.frames for spec, _ in formats)
        note += f"\n  (lengths are estimated from the headers; the shortest video has about {shortest} frames)"
    if "--frames" not in options:
        note += "\n  (only metrics on optical flow or adjacent frames need this; `report` ranks all others without it)"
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
    except VideoError, OSError:  # Scoring reports this error for the video.
        return None
    frame_format = video.wanted or FrameFormat()
    source = VideoSpec(header.width, header.height, video.fps or header.fps, header.num_frames)
    if frame_format.rate > source.rate and not nearly_equal(frame_format.rate, source.rate):
        return None  # Scoring rejects a video whose frame rate is unknown or below --rate.
    num_frames = source.frames_at(frame_format.rate)
    exact = header.exact and num_frames == source.frames
    if video.num_frames is not None and video.num_frames <= num_frames:
        num_frames, exact = video.num_frames, True
    width, height = frame_format.width or source.width, frame_format.height or source.height
    return VideoSpec(width, height, frame_format.rate or source.rate, num_frames, num_frames == video.num_frames), exact
