"""Plan `run --redo mixed`, which regenerates the videos that did not continue the stored first chunk.

A results folder does not store its commands, so the prompts, metrics and settings come from its records and run.json.
Code never does: plugins and external programs need the command's own `--plugin` and `--profile`. A video is replaced
only if the plan gives it the same key, which shows that the settings are the original ones.
"""

from collections.abc import Sequence
from dataclasses import replace

from baselines.adapters.program.command import Command
from bench._system.console import abbreviate, log_message
from bench.config.catalog import FIRST_CHUNK, Catalog
from bench.config.profile import is_set_by_user, load_profile, merge_overrides
from bench.config.profile_sections import CLASS_KEY, Settings, as_section, find_table
from bench.config.prompt import PromptSet
from bench.errors import ConfigError
from bench.planning.grid import Grid, first_chunk_class
from bench.planning.run_options import RunOptions
from bench.store.inspection.mixed_videos import find_mixed_videos
from bench.store.records import Record
from bench.store.run_info import list_video_sets
from bench.store.store import Store
from generators.supervision.redaction import has_hidden

REPAIR_ID = "mixed"
"""The `Record.redo_id` of a repaired video. It lets a repeated command finish the video's scores."""

STORED_RUN_SETTINGS = ("threads", "device", "dtype", "weights_dir", "timeout", "unwatched")


class Repair:
    """The repair of a results folder, as far as the command's `--methods` select its models."""

    def __init__(self, options: RunOptions, catalog: Catalog, store: Store) -> None:
        self._options = options
        self._info = store.info()
        self._profile = load_profile(options.profile, options.overrides)
        self._catalog = catalog.with_sections(self._profile.methods)
        methods = self._info.methods if options.methods == "all" else self._catalog.choose_methods(options.methods)
        self._mixed = {record.key: record for record in find_mixed_videos(store) if record.method in methods}
        self._records = {
            record.key: record
            for record in store.records_without_series()
            if record.key in self._mixed or (record.redo_id == REPAIR_ID and record.method in methods)
        }

    def restore_options(self) -> RunOptions:
        """Return the options of a command whose grid includes the videos to repair."""
        records = [record for record in self._records.values() if record.method in self._catalog.methods]
        if not records:
            return self._options
        methods = list(dict.fromkeys(record.method for record in records))
        metrics = self._select_metrics()
        prompts = {repr(record.prompt.identity): record.prompt for record in records}
        example = next(iter(self._mixed.values()), records[0])
        stored = self._restore_settings(example, methods, metrics)
        return replace(
            self._options,
            methods=",".join(methods),
            prompts=PromptSet(self._info.prompt_set, tuple(prompts.values())),
            seeds=sorted({record.seed for record in records}),
            metrics=(),
            reference="",
            overrides=merge_overrides(stored, self._options.overrides, {"run.metrics": metrics}),
        )

    def select_cells(self, grid: Grid) -> Grid:
        """Return the grid with only the videos to repair. Raise ConfigError if it lacks some of them."""
        planned = {cell.key for cell in grid.cells}
        if unknown := sorted({record.method for key, record in self._mixed.items() if key not in planned}):
            raise ConfigError(
                f"--redo mixed: these options do not give the stored videos of {abbreviate(unknown)}. Add the "
                "--profile, --plugin, --frames and --set of their original command, or choose others with --methods"
            )
        if not self._mixed:
            log_message("note: all selected videos continue their stored first chunks")
        cells = []
        for cell in grid.cells:
            if record := self._records.get(cell.key):
                cells.append(replace(cell, counts_flops=_has_flops(record), prompt_extra=tuple(record.extra.items())))
        listed_metrics = {metric.name for metric in self._info.metrics}
        metrics = {name: settings for name, settings in grid.metrics.items() if name in listed_metrics}
        wrong_starts = {key: record.start for key, record in self._mixed.items()}
        return replace(grid, cells=tuple(cells), metrics=metrics, redo_id=REPAIR_ID, wrong_starts=wrong_starts)

    def _select_metrics(self) -> list[str]:
        names = []
        for metric in self._info.metrics:
            if metric.name in self._catalog.metrics and not metric.needs_reference:
                names.append(metric.name)
            else:
                option = "--reference" if metric.needs_reference else "--plugin"
                log_message(f"note: for {metric.name} of the new videos, repeat your command with {option} afterward")
        return names

    def _restore_settings(self, example: Record, methods: Sequence[str], metrics: Sequence[str]) -> dict[str, object]:
        """Return the stored settings as overrides, except those that the user's own profile sets.

        A later command may have had another format or first chunk, so these settings come from one of the videos.
        """
        stored = dict(self._info.settings)
        for video_set in list_video_sets(self._info):
            if example.key in video_set.keys:
                stored |= {
                    name: {**stored.get(name, {}), **video_set.settings.get(name, {})} for name in ("run", FIRST_CHUNK)
                }
        return self._restore_run_settings(stored, example) | self._restore_sections(stored, methods, metrics)

    def _restore_run_settings(self, stored: Settings, example: Record) -> dict[str, object]:
        """Return the overrides that apply to the whole run, including the format of the videos."""
        run = stored.get("run", {})
        general = {f"run.{name}": run[name] for name in STORED_RUN_SETTINGS if name in run}
        general |= {f"video.{name}": getattr(example, name) for name in ("num_frames", "height", "width", "fps")}
        if run.get("executor") == "serial":
            general["run.executor"] = "serial"
        overrides = {key: value for key, value in general.items() if not is_set_by_user(key, self._options.profile, ())}
        overrides["together"] = stored.get("together", False)
        return overrides

    def _restore_sections(self, stored: Settings, methods: Sequence[str], metrics: Sequence[str]) -> dict[str, object]:
        """Return the overrides for the sections of the first chunk, the methods and the metrics."""
        sections = [(FIRST_CHUNK, first_chunk_class(self._catalog, self._profile), self._profile.first_chunk)]
        for name in methods:
            sections.append((f"methods.{name}", self._catalog.methods[name].cls, self._profile.methods.get(name, {})))
        for name in metrics:
            sections.append((f"metrics.{name}", self._catalog.metrics[name].cls, self._profile.metrics.get(name, {})))
        overrides: dict[str, object] = {}
        for prefix, cls, given in sections:
            if not issubclass(cls, Command):  # The settings of an external program name its code.
                overrides |= _restore_section(prefix, find_table(stored, prefix.split(".")), given)
        return overrides


def _restore_section(prefix: str, stored: Settings, given: Settings) -> dict[str, object]:
    """Return the overrides that turn a profile's section into the stored one. The device follows from `[run]`."""
    skipped = {CLASS_KEY, "device", "weights_dir", *as_section(given).own}
    return {
        f"{prefix}.{name}": value
        for name, value in stored.items()
        if name not in skipped and value != given.get(name) and not has_hidden(value)
    }


def _has_flops(record: Record) -> bool:
    return record.cost.get("gflops_per_frame") is not None
