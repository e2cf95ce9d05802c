"""Let a `score` command inherit the options that it omits from the earlier commands in its results folder."""

import os
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from itertools import count
from pathlib import Path

from bench._system.console import abbreviate, escape_text, log_message
from bench._system.grouping import group_by
from bench.errors import ConfigError
from bench.inputs.assignment import Assignment
from bench.inputs.manifest import VideoEntry
from bench.inputs.method_names import make_method_name
from bench.inputs.prompt_schedules import Switches
from bench.planning.model_names import ModelNames
from bench.planning.run_options import ScoreOptions
from bench.planning.scoring_settings import MAX_SEAM_FRAME, scoring_folder
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import has_same_frames, is_resampled, truncation_flag, video_may_exist
from bench.store.inspection.hidden_videos import list_shown_records
from bench.store.records import Record
from bench.store.run_info import RunInfo, generated_methods
from bench.store.store import Store
from metrics.decoding import FrameFormat
from metrics.decoding.source_checks import absolute_path


class EarlierVideos:
    """The external videos in a folder's table, under the names that their models have in a `score` command."""

    def __init__(self, videos: Sequence[VideoEntry], names: ModelNames, store: Store) -> None:
        self._names = names
        self._run = store.info_or_none()
        new_names = {rename.old: rename.new for rename in names.renames}
        shown = [record for record in list_shown_records(store) if record.source]
        self._renamed = {*new_names.values(), *(self._run.former_names if self._run else ())}
        self.records = [replace(record, method=new_names.get(record.method, record.method)) for record in shown]

        by_path = {(record.method, record.source): record for record in self.records}
        missing = [record for record in self.records if record.video_sha256 and not video_may_exist(record.source)]
        moved = group_by(missing, lambda record: record.video_sha256)
        self._found: dict[tuple[str, str], Record] = {}
        for video, method in zip(videos, names.methods, strict=True):
            path = absolute_path(video.path)
            places = [(method, place) for place in store.relocation.list_counterparts(str(path))]
            matches = [by_path[place] for place in places if place in by_path]
            if not matches and moved and (same := moved.get(store.hash_if_readable(path, None).sha256)):
                matches = [same.pop(0)]
            if matches:
                self._found[method, str(path)] = matches[0]

    def find(self, path: str, method: str) -> Record | None:
        """Return the record of a model's file, which may have changed or moved since."""
        return self._found.get((method, str(absolute_path(path))))

    def find_key(self, cell: Cell) -> str:
        """Return the key of a cell's record, if the cell asks for the same frames with other options. Otherwise ""."""
        assert cell.external is not None
        record = self.find(cell.external.path, cell.method)
        if record is None or not has_same_frames(record, cell.external):
            return ""
        if cell.method in self._renamed:  # Its keys must get the new name, as in other folders that it is merged with.
            return ""
        is_same = (record.method, record.prompt.identity, record.seed) == (cell.method, cell.prompt.identity, cell.seed)
        return record.key if is_same else ""

    def inherit_options(self, options: ScoreOptions, method: str) -> ScoreOptions:
        """Fill in a model's earlier format and seams. A new model gets the format that all related models have."""
        own = [record for record in self.records if record.method == method]
        own = own or [record for (name, _), record in self._found.items() if name == method]
        common = find_common_options(own or self._select_related(self.records, options))
        sized = options if options.width else common
        inherited = replace(
            options,
            num_frames=options.num_frames or common.num_frames,
            width=sized.width,
            height=sized.height,
            rate=options.rate or common.rate,
        )
        if own and not (options.seams or inherited.rate):
            inherited = replace(inherited, seams=restore_seams(max(own, key=lambda record: record.num_frames)))
        if kept := [option for option in _format_options(inherited) if option not in _format_options(options)]:
            title = escape_text(self._names.titles[method])
            log_message(f"note: keeping the earlier {' '.join(kept)} for {title}. A new --out inherits nothing")
        return inherited

    def inherit_titles(self, videos: Sequence[VideoEntry], options: ScoreOptions) -> dict[str, str]:
        """Return the titles of the command's models, with those that an earlier `--title` has set."""
        titles = dict(self._names.titles)
        states_names = options.method or any(video.method for video in videos)
        for record in () if options.title else self.records:
            is_respelled = states_names and make_method_name(record.title) == record.method
            if record.method in titles and record.method not in self._names.folders and not is_respelled:
                titles[record.method] = record.title
        return titles

    def inherit_prompts(self, videos: Sequence[VideoEntry], options: ScoreOptions) -> list[VideoEntry]:
        """Give each video its stored prompt, or the parts of it that the command omits.

        A new model without prompts gets those of the other models' files with the same names, if each has only one.

        Raises:
            ConfigError: Only some videos of a model would have a prompt.
        """
        updated = list(videos)
        for method, indices in group_by(range(len(videos)), self._names.methods.__getitem__).items():
            own = [videos[index] for index in indices]
            records = [self.find(video.path, method) for video in own]
            has_prompts = any(video.prompt or video.score_prompt for video in own)
            if not has_prompts and not any(records):
                records = self._find_namesakes(own, options)
            for index, record in zip(indices, records, strict=True):
                if record is not None and record.prompt.text:
                    updated[index] = inherit_prompt(videos[index], record, options)
            inherited = [index for index in indices if updated[index].prompt]
            if not has_prompts and inherited:
                title = escape_text(self._names.titles[method])
                if unknown := [escape_text(videos[index].path) for index in indices if not updated[index].prompt]:
                    raise ConfigError(
                        f"the videos of {title} have prompts in {options.out}, but the prompt of "
                        f"{abbreviate(unknown, 3)} is unknown. Pass the earlier --prompts again"
                    )
                log_message(f"note: keeping the earlier prompts for {title}. Pass --prompts to change them")
        return updated

    def _find_namesakes(self, videos: Sequence[VideoEntry], options: ScoreOptions) -> list[Record | None]:
        """Return the record of another model's file with the name of each video, or only None if one has none."""
        by_name = group_by(self.records, lambda record: Path(record.source).name)
        candidates = [by_name.get(Path(video.path).name, []) for video in videos]
        has_prompts = all(any(record.prompt.text for record in own) for own in candidates)
        if has_prompts:
            candidates = [self._select_related(own, options) for own in candidates]
            if not all(candidates):
                log_message(f"note: a new model in {options.out} gets no prompts from other commands. Pass --prompts")
        namesakes = list(map(_find_namesake, candidates))
        return namesakes if all(namesakes) else [None] * len(videos)

    def _select_related(self, records: Sequence[Record], options: ScoreOptions) -> list[Record]:
        """Return the records that a new model may inherit from.

        The default folder collects unrelated experiments, so only the models that the command names count there.
        """
        is_default_folder = absolute_path(options.out) == absolute_path(scoring_folder(options.profile))
        return [record for record in records if not is_default_folder or record.method in self._names.titles]

    def continue_seeds(self, assignments: Sequence[Assignment]) -> list[Assignment]:
        """Count the seeds of a prompt's videos past those of its stored samples that the command leaves out."""
        named = {record.key for record in self._found.values()}
        left_out = [record for record in self.records if record.key not in named and video_may_exist(record.source)]
        siblings = group_by(left_out, lambda record: (record.method, record.prompt_key))
        updated = list(assignments)
        groups = group_by(range(len(updated)), lambda index: (updated[index].row, updated[index].prompt.text_hash))
        for group in groups.keys() & siblings.keys():
            own = [updated[index] for index in groups[group]]
            is_known = any(self.find(assignment.video.path, assignment.row) for assignment in own)
            folders = {absolute_path(assignment.video.path).parent for assignment in own}
            used = {record.seed for record in siblings[group] if is_known or Path(record.source).parent in folders}
            if all("seed" in assignment.by_position for assignment in own):
                seeds = self._run.seeds if self._run and generated_methods(self._run) else count()
                for index, seed in zip(groups[group], (seed for seed in seeds if seed not in used), strict=False):
                    updated[index] = replace(updated[index], seed=seed)
        return updated


def find_common_options(records: Sequence[Record]) -> ScoreOptions:
    """Return the `--frames`, `--size` and `--rate` with which all of these videos were scored."""
    finished = [record for record in records if record.status == "ok"]
    formats = [record.wanted or FrameFormat() for record in finished]
    sizes = {(wanted.width, wanted.height) for wanted in formats}
    rates = {wanted.rate for wanted in formats}
    longest = max((record.num_frames for record in finished), default=0)
    width, height = sizes.pop() if len(sizes) == 1 else (0, 0)
    return ScoreOptions(
        num_frames=longest if any(truncation_flag(longest) in record.flags for record in finished) else None,
        width=width,
        height=height,
        rate=rates.pop() if len(rates) == 1 else 0.0,
    )


def _format_options(options: ScoreOptions) -> Iterator[str]:
    if options.num_frames:
        yield f"--frames {options.num_frames}"
    if options.width:
        yield f"--size {options.width}x{options.height}"
    if options.rate:
        yield f"--rate {options.rate:g}"
    if options.seams:
        yield f"--seams {','.join(map(str, options.seams[:2]))}{',...' if options.seams[2:] else ''}"


def restore_seams(record: Record) -> Sequence[int]:
    """Return the seams of a video. Regular ones continue past its end, as with `--chunk`."""
    if len(record.seams) < 2 or record.seams[0] >= record.seams[1]:
        return record.seams
    first, step = record.seams[0], record.seams[1] - record.seams[0]
    is_regular = record.seams == tuple(range(first, record.num_frames, step))
    return range(first, MAX_SEAM_FRAME, step) if is_regular else record.seams


def _find_namesake(records: Sequence[Record]) -> Record | None:
    """Return one of the records with a file name, if they agree on the prompt. Switches depend on a model's format."""
    samples = {(record.prompt.text_hash, record.seed) for record in records}
    if len(samples) != 1 or records[0].prompt.changes:
        return None
    return replace(records[0], extra={})


def inherit_prompt(video: VideoEntry, record: Record, options: ScoreOptions) -> VideoEntry:
    """Return a video with the parts of a record's prompt that the command omits."""
    prompt = record.prompt
    switches = Switches(prompt.changes, prompt.cuts, prompt.exact_switches, prompt.nominal_starts)
    has_same_rate = options.rate in (0, record.fps) and options.fps in (0, record.fps)
    keeps_switches = has_same_rate and not options.switch_every
    if not video.prompt and (keeps_switches or not prompt.changes):
        positional = record.by_position or ()
        video = replace(
            video,
            prompt=prompt.text,
            switches=switches,
            seed=video.seed or ("" if "seed" in positional else str(record.seed)),
            style=prompt.style,
            tags=prompt.tags,
            in_list_order="prompt" in positional,
            prompt_extra=record.extra,
        )
    has_times = any(segment.at or segment.generator for segment in video.texts)
    if keeps_switches and not has_times and tuple(segment.text for segment in video.texts) == prompt.texts:
        video = replace(video, texts=(), switches=switches)
    if video.prompt.strip() == prompt.text:
        video = replace(video, score_prompt=video.score_prompt or prompt.score_prompt)
    return video


class _StatedRates:
    """The frame rates that earlier commands stated for external videos."""

    def __init__(self, store: Store) -> None:
        run = store.info_or_none()
        self.by_path = dict(run.stated_rates) if run is not None else {}
        for record in store.records_without_series():
            if fps := _get_stated_rate(record):
                self.by_path.setdefault(record.source, (record.video_sha256, fps))
        self._relocation = store.relocation
        self._moved = {sha256: fps for path, (sha256, fps) in self.by_path.items() if not os.path.lexists(path)}

    def find(self, path: Path, sha256: str) -> float:
        """Return the rate of an unchanged or a moved file, or 0. Only a copy of the whole project inherits it."""
        for counterpart in self._relocation.list_counterparts(str(path)):
            earlier_sha256, fps = self.by_path.get(counterpart, ("", 0.0))
            if sha256 == earlier_sha256:
                return fps
        return self._moved.get(sha256, 0.0)


def keep_stated_rates(videos: Sequence[VideoEntry], store: Store, hash_file: Callable[[str], str]) -> list[VideoEntry]:
    """Give each video without a stated frame rate the one that was last stated for its file, even if that has moved."""
    rates = _StatedRates(store)
    if not rates.by_path:
        return list(videos)
    updated = []
    for video in videos:
        path = absolute_path(video.path)
        updated.append(replace(video, fps=video.fps or rates.find(path, hash_file(video.path))))
    _log_kept_rates([new for old, new in zip(videos, updated, strict=True) if new.fps != old.fps])
    return updated


def _log_kept_rates(videos: Sequence[VideoEntry]) -> None:
    for fps, group in group_by(videos, lambda video: video.fps).items():
        paths = abbreviate([escape_text(video.path) for video in group], 1)
        log_message(f"note: keeping the earlier --fps {fps:g} for {paths}. Pass --fps to change it")


def _get_stated_rate(record: Record) -> float:
    """Return the frame rate that the user stated for a record's scores, or 0. run.json may lack it."""
    if record.wanted is not None and record.wanted.rate:
        return record.wanted.stated_fps
    return record.fps if any(score.stated_fps == record.fps for score in record.scores.values()) else 0.0


def restore_external_video(record: Record, run: RunInfo) -> ExternalVideo:
    """Return the options with which a finished external video was read, without its hashes."""
    is_rate_listed = run.stated_rates.get(record.source) == (record.video_sha256, record.fps)
    return ExternalVideo(
        record.source,
        num_frames=record.num_frames if truncation_flag(record.num_frames) in record.flags else None,
        seams=record.seams,
        extra=tuple(record.extra.items()),
        fps=record.fps if is_rate_listed and not is_resampled(record) else _get_stated_rate(record),
        wanted=record.wanted,
        by_position=record.by_position,
    )
