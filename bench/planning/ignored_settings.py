"""Find the `--set` values of `[run]` and `[video]` that a command ignores.

Values in a profile are defaults, so options override them silently. `bench.cli.options.fold_run_settings` checks the
options that are only shortcuts for a setting, such as `--workers`.

Example:
    >>> list(describe_ignored_score_settings(ScoreOptions(paths=["ours"], overrides=["video.num_frames=80"])))
    ['--set video.num_frames is ignored, because it applies only to `run`. Use --frames']
"""

from collections.abc import Iterator, Mapping

from bench._system.console import count_noun, escape_text, split_commas
from bench._system.portability import quote_argument
from bench.config.profile import merge_overrides
from bench.planning.grid import Grid
from bench.planning.options import RunOptions, ScoreOptions

GENERATION_SETTINGS = {
    "video.num_frames": "Use --frames",
    "video.width": "Use --size",
    "video.height": "Use --size",
    "video.fps": "Use --fps to state the frame rate, or --rate to resample",
    "run.prompts": "Use --prompts",
    "run.num_prompts": "Pass only the videos that you want to score",
    "run.seeds": "Pass only the videos that you want to score",
}
"""The settings that do not apply to external videos, and what to do instead."""


def describe_ignored_run_settings(options: RunOptions, grid: Grid) -> Iterator[str]:
    """Yield a warning for each setting that an option of `run` overrides with another value."""
    given = merge_overrides(options.overrides)
    yield from _describe_conflict(given, "video.num_frames", "--frames", options.frames)
    yield from _describe_conflict(given, "run.seeds", "--seeds", list(options.seeds) or None)
    yield from _describe_conflict(given, "run.metrics", "--metrics", list(options.metrics) or None)
    if "all" not in split_commas(options.methods) and not grid.methods.keys() >= set(grid.profile.run.also):
        for key in given.keys() & {"run.also", "run.extra_methods"}:
            yield f"--set {key} is ignored, because it extends only --methods all. Add its models to --methods"
    yield from _describe_prompt_conflicts(given, options, grid)


def _describe_prompt_conflicts(given: Mapping[str, object], options: RunOptions, grid: Grid) -> Iterator[str]:
    """Yield a warning if `--prompts` overrides the given prompt list, and another if it overrides the given count."""
    prompts = options.prompts
    is_count = isinstance(prompts, str) and (prompts in ("", "all") or prompts.isdecimal())
    if not is_count:
        yield from _describe_conflict(given, "run.prompts", "--prompts", prompts)
    requested, planned = given.get("run.num_prompts"), len(grid.prompts)
    means_all = requested == 0 and not str(prompts).isdecimal()
    if prompts and requested not in (None, planned) and not means_all:
        advice = "Omit one"
        if isinstance(prompts, str) and not is_count and grid.profile.run.num_prompts < planned:
            setting = escape_text(quote_argument(f"run.prompts={prompts}"))
            advice = f"To use only the first {requested}, replace --prompts with --set {setting}"
        yield f"--set run.num_prompts is ignored, because --prompts selects {count_noun(planned, 'prompt')}. {advice}"


def describe_ignored_score_settings(options: ScoreOptions) -> Iterator[str]:
    """Yield a warning for each setting that conflicts with an option of `score`, or that its videos do not have."""
    given = merge_overrides(options.overrides)
    yield from _describe_conflict(given, "run.metrics", "--metrics", list(options.metrics) or None)
    if options.device and given.get("run.device", options.device) != options.device:
        yield "--set run.device takes precedence over --device. Omit one"
    if options.paths or options.manifest:
        for key, advice in GENERATION_SETTINGS.items():
            if key in given:
                yield f"--set {key} is ignored, because it applies only to `run`. {advice}"


def _describe_conflict(given: Mapping[str, object], key: str, option: str, value: object) -> Iterator[str]:
    """Yield a warning if a setting differs from the value of its option. None means that the option is not given."""
    if value is not None and given.get(key, value) != value:
        yield f"--set {key} is ignored, because {option} is given too. Omit one"
