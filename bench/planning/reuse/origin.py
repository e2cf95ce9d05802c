"""Score files into another results folder as an earlier one did: `score PATHS --prompts RESULTS/run.json`.

If RESULTS has scored all of these paths, each file keeps its prompt, seed and format, and a new folder gets the metrics
and settings of RESULTS. The files may have changed since.
"""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from bench._system.console import escape_text, log_message, muted_messages
from bench._system.urls import require_local_input
from bench.errors import ConfigError
from bench.inputs.folders import discover_videos, expand_folder_globs, find_model_folders
from bench.inputs.manifest import VideoEntry
from bench.planning.reuse.earlier_options import find_common_options, inherit_prompt, restore_seams
from bench.planning.run_options import ScoreOptions
from bench.store.inspection.hidden_videos import list_shown_records
from bench.store.records import Record
from bench.store.run_info import RunInfo
from bench.store.store import open_store
from metrics.decoding.source_checks import absolute_path


class Origin(NamedTuple):
    """The results folder that has scored a command's paths, and its record for each of the command's videos."""

    info: RunInfo
    videos: Sequence[VideoEntry]
    records: Sequence[Record]


def follow_origin(options: ScoreOptions) -> tuple[ScoreOptions, list[VideoEntry]]:
    """Return a command's options and videos, completed from its origin. Without an origin, there are no videos."""
    if not isinstance(options.prompts, str) or Path(options.prompts).name != "run.json":
        return options, []
    origin = _find_origin(options.prompts.removesuffix("run.json"), options)
    if origin is None:
        require_local_input(options.prompts)
        if Path(options.prompts).with_name("cells").is_dir():  # Otherwise, this is a prompt list with that name.
            raise ConfigError(
                f"--prompts {escape_text(options.prompts)} gives prompts only to the files that its folder has scored, "
                "and only without other options on prompts, names or references. Pass the prompt list instead"
            )
        return options, []
    log_message(f"note: the videos keep their prompts and options from {escape_text(options.prompts)}")
    common = find_common_options(origin.records)
    sized = options if options.width else common
    rate = options.rate or common.rate
    longest = max(origin.records, key=lambda record: record.num_frames)
    options = replace(
        options,
        num_frames=options.num_frames or common.num_frames,
        width=sized.width,
        height=sized.height,
        rate=rate,
        seams=options.seams or (() if rate else restore_seams(longest)),
        origin=origin.info,
    )
    videos = []
    for video, record in zip(origin.videos, origin.records, strict=True):
        _, stated_fps = origin.info.stated_rates.get(record.source, ("", 0.0))
        video = replace(video, fps=0.0 if options.fps else stated_fps)
        videos.append(inherit_prompt(video, record, options) if record.prompt.text else video)
    return options, videos


def _find_origin(folder: str, options: ScoreOptions) -> Origin | None:
    states_pairing = options.manifest or options.names or options.score_prompt or options.switch_every
    if states_pairing or options.reference or not options.paths:
        return None
    store = open_store(folder)
    records = [record for record in list_shown_records(store) if record.source]
    if not records:
        return None
    records.sort(key=lambda record: record.method == options.method)  # Several models may have scored one path.
    by_place = {Path(store.relocation.get_place(record)): record for record in records}
    videos = []
    with muted_messages():  # Without an origin, the paths are read again.
        for argument in expand_folder_globs(options.paths):
            paths = discover_videos(argument).videos
            folders = find_model_folders(argument, paths)
            videos += [VideoEntry(path, folder=folder) for path, folder in zip(paths, folders, strict=True)]
    places = [absolute_path(video.path) for video in videos]
    if not by_place.keys() >= set(places):
        return None
    return Origin(store.info(), videos, [by_place[place] for place in places])
