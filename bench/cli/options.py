"""Options that several commands share, and the headings under which `--help` lists them."""

from collections.abc import Callable, Mapping
from typing import Any

import click

from bench._system.console import split_commas
from bench.cli.help import GroupedOption
from bench.errors import ConfigError

PROFILE_HELP = "A name from `list profiles`, or a .toml file."
COMMAND_LINE = "command line"
"""The object of Click's context if `main` has started the command, and not a Python program through Click."""

METRICS_HELP = (
    "Names from `list metrics`, or a group: table1, drift, vbench, vbench-long, all. Default: from the profile. "
    "`score` also keeps the results folder's metrics."
)
SEAMS_HELP = "The frame indices at which a new chunk starts, such as 16,24,32."
WEIGHTS_DIR_HELP = "A directory with pretrained weights in OWNER/NAME subdirectories. Default: the Hugging Face cache."

# Headings in `--help`.
PROMPTS = "Prompts"
SETTINGS = "Settings"
EXECUTION = "Execution"
WORKERS = "Workers"
OUTPUT = "Output"


def grouped_option[T](heading: str, *names: str, **settings: Any) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Declare an option like `click.option`, and list it under `heading` in `--help`."""
    return click.option(*names, cls=GroupedOption, heading=heading, **settings)


def profile_option[T](default: str, purpose: str) -> Callable[[Callable[..., T]], Callable[..., T]]:
    """Declare `--profile`. `purpose` is the start of its help text."""
    return click.option(
        "--profile", default=default, show_default=bool(default), metavar="PROFILE", help=f"{purpose} {PROFILE_HELP}"
    )


def none_to_empty(context: click.Context, option: click.Parameter, value: str | None) -> str:
    """Replace the value of an omitted option with an empty string. This is a click callback."""
    return value or ""


plugin_option = grouped_option(
    SETTINGS,
    "--plugin",
    "plugins",
    multiple=True,
    metavar="FILE.py",
    help="Load methods or metrics from a Python file. Repeatable.",
)
details_option = grouped_option(
    OUTPUT,
    "--details",
    is_flag=True,
    help="Also print the further tables, all findings and all notes.",
)
import_option = grouped_option(
    SETTINGS,
    "--import",
    "imports",
    multiple=True,
    metavar="[MODEL=]PATH",
    help="Add scores that VBench or Helios computed for the same videos as columns. PATH is a result file, a pattern, "
    "or a folder with *eval_results.json files. Repeatable.",
)
set_option = grouped_option(
    SETTINGS,
    "--set",
    "overrides",
    multiple=True,
    metavar="KEY=VALUE",
    help="Override a setting of the profile, such as run.threads=2. Repeatable.",
)

RUN_SETTINGS: Mapping[str, Callable[..., Any]] = {
    "weights_dir": grouped_option(SETTINGS, "--weights-dir", metavar="DIR", help=WEIGHTS_DIR_HELP),
    "executor": grouped_option(
        WORKERS,
        "--executor",
        metavar="NAME",
        help="serial, processes or ray. Default: from the profile; `score` uses all cores.",
    ),
    "workers": grouped_option(
        WORKERS,
        "--workers",
        type=int,
        metavar="N",
        help="The number of workers. 0 chooses it from the cores, the GPUs and their free memory.",
    ),
    "gpus_per_worker": grouped_option(
        WORKERS,
        "--gpus-per-worker",
        type=float,
        metavar="N",
        help="GPUs per worker. With a fraction, workers share a GPU. Default: 1 for `run` on CUDA; "
        "`score` shares GPUs as their memory allows.",
    ),
    "max_retries": grouped_option(
        WORKERS,
        "--max-retries",
        type=int,
        metavar="N",
        help="How often to retry a video whose worker died. Default: 2.",
    ),
    "address": grouped_option(
        WORKERS,
        "--address",
        metavar="ADDRESS",
        help="The Ray cluster: local starts one, auto joins a running one, or HOST:PORT. "
        "Default: RAY_ADDRESS, or else local.",
    ),
    "cpus_per_worker": grouped_option(
        WORKERS, "--cpus-per-worker", type=int, metavar="N", help="CPU cores that each Ray worker reserves."
    ),
    "memory_gb": grouped_option(
        WORKERS, "--memory-gb", type=float, metavar="GB", help="Memory that each Ray worker reserves."
    ),
}
"""Options that set the key of the same name in the profile's `[run]` section."""

SHARED_OPTIONS = (
    grouped_option(
        PROMPTS,
        "--switch-every",
        default="",
        metavar="DURATION",
        help="For prompts that change during a video and have no times: how long each one lasts, "
        "in seconds (10s) or frames (160). With it, 'rain | sun' is two prompts.",
    ),
    grouped_option(
        PROMPTS,
        "--score-prompt",
        default="",
        metavar="FILE",
        help="Score against these prompts instead of the prompts that generated the videos, "
        "such as the originals of extended prompts.",
    ),
    grouped_option(
        SETTINGS,
        "--reference",
        default="",
        metavar="MODEL",
        help="Compare all other models' videos frame by frame with this model's. `score` also accepts a folder.",
    ),
    grouped_option(
        SETTINGS,
        "--device",
        metavar="DEVICE",
        help="The device for neural networks: cpu, cuda (all GPUs with room), cuda:N or mps. "
        "Default: from the profile; for `score`, from --out, or cpu.",
    ),
    set_option,
    plugin_option,
    grouped_option(
        EXECUTION, "--dry-run", is_flag=True, help="Show the pending work and its estimated time, but do not start it."
    ),
    grouped_option(
        EXECUTION,
        "--redo",
        "--rerun",
        "redo",
        type=click.Choice(["failed", "all", "mixed"]),
        callback=none_to_empty,
        help="Process these videos again instead of reusing their stored results. With `run`, failed includes "
        "broken videos, and mixed selects the videos that did not continue the stored first chunk.",
    ),
    grouped_option(
        EXECUTION,
        "--accept-changes",
        is_flag=True,
        help="Keep the stored videos and scores although a plugin, a module or a checkpoint has changed, because the "
        "edit changes no result. The results folder records this.",
    ),
    grouped_option(
        EXECUTION, "--shard", default="", metavar="I/N", help="For job arrays: process every N-th video, starting at I."
    ),
    *RUN_SETTINGS.values(),
)
"""Options of both `run` and `score`."""


def shared_options[T](command: Callable[..., T]) -> Callable[..., T]:
    """Add `SHARED_OPTIONS` to a command."""
    for option in reversed(SHARED_OPTIONS):
        command = option(command)
    return command


def fold_run_settings(options: Mapping[str, Any]) -> dict[str, Any]:
    """Return a command's option values, with those of `RUN_SETTINGS` moved into `overrides`."""
    from bench.config.profile import merge_overrides, refuse_conflict

    settings = {f"run.{name}": options[name] for name in RUN_SETTINGS if options[name] is not None}
    for key, value in settings.items():
        refuse_conflict(merge_overrides(options["overrides"]), key, "the option of the same name", value)
    others = {name: value for name, value in options.items() if name not in RUN_SETTINGS}
    return others | {"overrides": merge_overrides(options["overrides"], settings)}


def parse_seeds(text: str) -> list[int]:
    """Parse the value of `--seeds`, such as "0,1"."""
    from generators.seeds import LARGEST_SEED, parse_seed  # Imported late, after `prefer_our_packages`.

    seeds = []
    for word in split_commas(text):
        seed = parse_seed(word)
        if seed is None:
            raise ConfigError(f"--seeds {text!r}: expected integers from 0 to {LARGEST_SEED}, separated by commas")
        seeds.append(seed)
    return seeds
