"""The options that several commands share, and the order in which `--help` shows them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

import click

from bench._system.console import split_commas
from bench.errors import ConfigError
from generators.seeds import LARGEST_SEED, parse_seed

T = TypeVar("T")

PROFILE_HELP = "Packaged profile or a .toml file."
METRICS_HELP = "Names, or table1, drift, vbench, vbench-long, all. Default: those of the profile."


PROMPTS, SETTINGS, PARTS, WORKERS = "Prompts", "Settings", "Parts and repeats", "Workers"
"""Headings of `--help`."""


class _Option(click.Option):
    """An option that `--help` shows under a heading."""

    def __init__(self, *names: Any, heading: str, **settings: Any) -> None:
        super().__init__(*names, **settings)
        self.heading = heading


class GroupedCommand(click.Command):
    """A command whose `--help` lists its options under headings."""

    def format_options(self, context: click.Context, formatter: click.HelpFormatter) -> None:
        """Writes the options into the help text."""
        lines = defaultdict[str, list[tuple[str, str]]](list)
        for option in self.get_params(context):
            if isinstance(option, click.Option) and (line := option.get_help_record(context)):
                lines[getattr(option, "heading", "Options")].append(line)
        for heading, rows in lines.items():
            with formatter.section(heading):
                formatter.write_dl(rows)


def grouped_option(heading: str, *names: str, **settings: Any) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Returns what `click.option` does, for an option that `--help` shows under a heading."""
    return click.option(*names, cls=_Option, heading=heading, **settings)


def none_to_empty(context: click.Context, option: click.Parameter, value: str | None) -> str:
    """Returns the value of an option, and a text where it was not given."""
    return value or ""


plugin_option = grouped_option(
    SETTINGS, "--plugin", "plugins", multiple=True, help="A Python file with methods or metrics. Repeatable."
)
import_option = grouped_option(
    PARTS,
    "--import",
    "imports",
    multiple=True,
    metavar="FILE",
    help="Results of VBench or Helios about the same videos, as columns: [ROW=]FILE. Repeatable.",
)
set_option = grouped_option(
    SETTINGS,
    "--set",
    "overrides",
    multiple=True,
    metavar="KEY=VALUE",
    help="Override one setting, such as methods.seine.num_inference_steps=4. Repeatable.",
)

RUN_SETTINGS: Mapping[str, Callable[..., Any]] = {
    "weights_dir": grouped_option(
        SETTINGS, "--weights-dir", help="Folder of released weights, owner/name below it. Default: the hub's cache."
    ),
    "executor": grouped_option(
        WORKERS, "--executor", help="serial, processes or ray. Default: the profile's; `score` uses all cores of a CPU."
    ),
    "workers": grouped_option(
        WORKERS, "--workers", type=int, help="Workers; 0 for one per GPU, or per core without GPUs."
    ),
    "gpus_per_worker": grouped_option(
        WORKERS, "--gpus-per-worker", type=float, help="GPUs of each worker, or a fraction of one. Default: 1 on CUDA."
    ),
    "max_retries": grouped_option(
        WORKERS, "--max-retries", type=int, help="Tries of a cell after its worker was lost. Default: 2."
    ),
    "address": grouped_option(WORKERS, "--address", help="Ray cluster: local, auto or HOST:PORT. Default: local."),
    "cpus_per_worker": grouped_option(
        WORKERS, "--cpus-per-worker", type=int, help="Cores that a worker reserves on a Ray cluster."
    ),
    "memory_gb": grouped_option(
        WORKERS, "--memory-gb", type=float, help="Memory that a worker reserves on a Ray cluster, GB."
    ),
}
"""Options that set the key of their name in [run] of the profile."""

SHARED = (
    grouped_option(
        PROMPTS,
        "--switch-every",
        default="",
        metavar="10s",
        help="How long each text of a changing prompt is shown, where the list does not say it: 10s, or frames.",
    ),
    grouped_option(
        PROMPTS,
        "--score-prompt",
        default="",
        metavar="FILE",
        help="A second list: its texts score the videos in place of the prompts they were made from.",
    ),
    grouped_option(
        SETTINGS,
        "--reference",
        default="",
        metavar="ROW",
        help="Compare the videos of every other row with those of this one, or of this FOLDER, frame by frame.",
    ),
    set_option,
    plugin_option,
    grouped_option(
        PARTS, "--dry-run", is_flag=True, help="Say what would be done, by whom and how long, and do nothing."
    ),
    grouped_option(
        PARTS, "--redo", type=click.Choice(["failed", "all"]), callback=none_to_empty, help="Do these videos again."
    ),
    grouped_option(
        PARTS, "--shard", default="", metavar="I/N", help="Take every N-th cell only, from the I-th on: for job arrays."
    ),
    *RUN_SETTINGS.values(),
)
"""Options of both `run` and `score`."""


def shared_options(command: Callable[..., T]) -> Callable[..., T]:
    """Adds `SHARED` to a command."""
    for option in reversed(SHARED):
        command = option(command)
    return command


def as_overrides(options: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the values of a command's options, with those of `RUN_SETTINGS` among its `overrides`."""
    settings = [f"run.{name}={options[name]}" for name in RUN_SETTINGS if options[name] is not None]
    others = {name: value for name, value in options.items() if name not in RUN_SETTINGS}
    return others | {"overrides": [*options["overrides"], *settings]}


def parse_seeds(text: str) -> list[int]:
    """Returns the seeds of an option such as "0,1"."""
    seeds = [parse_seed(word) for word in split_commas(text)]
    known = [seed for seed in seeds if seed is not None]
    if len(known) < len(seeds):
        raise ConfigError(f"--seeds {text!r}: give whole numbers from 0 to {LARGEST_SEED}, separated by commas")
    return known
