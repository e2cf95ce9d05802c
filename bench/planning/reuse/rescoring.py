"""Compare the videos of a `score` command with those that the results folder has of the same models.

The rules are those of `bench.planning.reuse.finished_table`.
"""

from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

from bench._system.console import abbreviate, count_noun, escape_text, join_words
from bench.config.catalog import Catalog
from bench.planning.grid import Grid
from bench.planning.reuse.earlier_options import EarlierVideos, find_common_options
from bench.planning.reuse.finished_table import check_metric_settings, conflict, count_videos, list_scored
from bench.planning.run_options import ScoreOptions
from bench.store.cell import Cell, ExternalVideo
from bench.store.external_videos import has_same_frames, is_truncated, video_may_exist
from bench.store.records import Record
from bench.store.store import Store
from metrics.decoding.rates import same_rate
from metrics.decoding.source_checks import absolute_path


class Rescoring:
    """Sorts the stored videos of a command's models by what the command does to them.

    Attributes:
        unchanged: The scored videos that the command names again, each with its new cell.
        changed: The paths of the scored videos that have been overwritten.
        replaced: The scored videos for whose prompt and seed the command names another file.
        kept: The videos that the command leaves alone. Those that were deleted from a named folder are not among them.
    """

    def __init__(self, grid: Grid, options: ScoreOptions, earlier: EarlierVideos, store: Store) -> None:
        self._grid, self._options, self._earlier, self._store = grid, options, earlier, store
        self.unchanged: list[tuple[Record, Cell]] = []
        self.changed: list[str] = []
        named = set()
        for cell in grid.cells:
            video = _get_video(cell)
            if record := earlier.find(video.path, cell.method):
                named.add(record.key)
                if record.status == "ok" and record.video_sha256 == video.sha256:
                    self.unchanged.append((record, cell))
                elif record.video_sha256 and video.sha256:
                    self.changed.append(escape_text(video.path))

        samples = {(cell.method, cell.prompt_key, cell.seed): cell for cell in grid.cells}
        folders = {Path(_get_video(cell).path).parent for cell in grid.cells} | set(map(absolute_path, options.paths))
        self.replaced: list[Record] = []
        self.kept: list[Record] = []
        for record in earlier.records:
            if record.method not in grid.methods or record.key in named:
                continue
            successor = samples.get((record.method, record.prompt_key, record.seed))
            if successor is None:
                is_removable = record.status != "ok" or not folders.isdisjoint(Path(record.source).parents)
                if not is_removable or video_may_exist(record.source):
                    self.kept.append(record)
            elif record.status == "ok" and record.video_sha256 == _get_video(successor).sha256:
                self.unchanged.append((record, successor))
            elif record.status == "ok" and video_may_exist(record.source):
                self.replaced.append(record)

    def check(self, catalog: Catalog) -> Grid:
        """Return the grid with its `kept_keys`. Raise ConflictError if the command would spoil the folder's table."""
        self._check_whole_rows()
        self._check_format()
        self._check_lost_scores(catalog)
        check_metric_settings(self._grid, self.kept, catalog, self._store)
        return replace(self._grid, kept_keys=frozenset(record.key for record in self.kept))

    def describe(self) -> Iterator[str]:
        """Yield notes on the stored videos that the command replaces or leaves alone."""
        if self.changed:
            videos = count_noun(len(self.changed), "video has changed and is", "videos have changed and are")
            yield f"{videos} scored again: {abbreviate(self.changed, 3)}"
        if self.replaced:
            yield escape_text(f"these files replace {count_videos(self.replaced)}. To add a model, pass --method NAME")
        if self.kept:
            yield escape_text(f"the table also keeps {count_videos(self.kept)} from earlier commands")

    def _check_whole_rows(self) -> None:
        """Refuse to give only some of a model's videos another file, prompt or format."""
        altered = [*self.replaced]
        for record, cell in self.unchanged:
            if _has_other_prompt(record, cell) or not has_same_frames(record, _get_video(cell)):
                altered.append(record)
        methods = {record.method for record in altered}
        if left_out := [record for record in self.kept if record.method in methods and record.status == "ok"]:
            raise conflict(
                self._store,
                f"has {count_videos(left_out)} that this command leaves out, while it gives others another file, "
                "prompt or format. Only a command with all videos of a model changes these",
            )

    def _check_format(self) -> None:
        """Refuse a `--frames`, `--size` or `--rate` that contradicts scores which the command does not replace."""
        finished = [record for record in self._earlier.records if list_scored(record)]
        named = [] if self._options.redo == "all" else [record for record, _ in self.unchanged]
        staying = [record for record in self.kept if list_scored(record)]
        if not self._grid.methods.keys() <= {record.method for record in finished}:  # A new model joins the others.
            others = [record for record in finished if record.method not in self._grid.methods]
            common = find_common_options(others)
            staying += [
                record
                for record in others
                if _list_contradictions(record, self._options).keys() & _list_stated(common).keys()
            ]
        contradicted = [record for record in (*staying, *named) if _list_contradictions(record, self._options)]
        if contradicted:
            stated = _list_contradictions(contradicted[0], self._options)
            redo = {"--redo": "all"}
            if lost := {name for record in named for name in list_scored(record)} - self._grid.metrics.keys():
                redo["--metrics"] = ",".join([*self._grid.metrics, *sorted(lost)])
            can_replace = not any(_list_contradictions(record, self._options) for record in staying)
            raise conflict(
                self._store,
                f"has scored {count_videos(contradicted)} with {join_words(list(stated.values()))}, which contradicts "
                f"{join_words(list(stated))}",
                {"To replace these scores": redo} if can_replace else None,
            )

    def _check_lost_scores(self, catalog: Catalog) -> None:
        """Refuse to make the score of an unchanged video invalid, unless the command computes it again."""
        metrics = self._store.info().metrics if self.unchanged else ()
        with_prompt = {metric.name for metric in metrics if {"prompt", "switches"} & {*metric.inputs}}
        lost: set[str] = set()
        affected = []
        for record, cell in self.unchanged:
            invalid = list_scored(record) - self._grid.metrics.keys()
            if invalid and cell.key != record.key and (stored := self._store.find_valid(cell)):
                invalid -= list_scored(stored)
            elif has_same_frames(record, _get_video(cell)):
                invalid &= with_prompt if _has_other_prompt(record, cell) else set()
            if invalid:
                lost |= invalid
                affected.append(record)
        if lost:
            remedy = {"--metrics": ",".join([*self._grid.metrics, *sorted(lost)])}
            raise conflict(
                self._store,
                f"has {join_words(sorted(lost))} for {count_videos(affected)}. This command changes their prompts, "
                "seams or format, but does not compute these scores again",
                {"To compute them again": remedy} if lost <= catalog.metrics.keys() else None,
            )


def _get_video(cell: Cell) -> ExternalVideo:
    assert cell.external is not None
    return cell.external


def _has_other_prompt(record: Record, cell: Cell) -> bool:
    old, new = record.prompt, cell.prompt
    return (old.texts, old.switch_frames, old.score_prompt) != (new.texts, new.switch_frames, new.score_prompt)


def _list_stated(options: ScoreOptions) -> dict[str, object]:
    """Return the options of the format that have a value."""
    values = {"--frames": options.num_frames, "--size": options.width, "--rate": options.rate}
    return {option: value for option, value in values.items() if value}


def _list_contradictions(record: Record, options: ScoreOptions) -> dict[str, str]:
    """Return a video's scored length, resolution or frame rate, by the option that would change it."""
    found = {}
    limit = options.num_frames
    if limit and (limit < record.num_frames or (limit > record.num_frames and is_truncated(record))):
        found["--frames"] = f"{record.num_frames} frames"
    if options.width and (options.width, options.height) != (record.width, record.height):
        found["--size"] = f"{record.width}x{record.height} pixels"
    if options.rate and not same_rate(options.rate, record.fps):
        found["--rate"] = f"{record.fps:g} fps"
    return found
