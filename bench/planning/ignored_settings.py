"""Refuse a `--set` that cannot take effect.

Values in a profile are defaults, so options override them silently.
"""

from bench._system.console import count_noun, escape_text, split_commas
from bench._system.portability import quote_argument
from bench.config.profile import merge_overrides, refuse_conflict
from bench.errors import ConfigError
from bench.planning.grid import Grid
from bench.planning.run_options import RunOptions, ScoreOptions

GENERATION_SETTINGS = {
    "video.num_frames": "Replace it with --frames {}",
    "video.width": "Replace it with --size {}xHEIGHT",
    "video.height": "Replace it with --size WIDTHx{}",
    "video.fps": "Replace it with --fps {0} to state the frame rate, or with --rate {0} to resample",
    "run.prompts": "Replace it with --prompts {}",
    "run.num_prompts": "Omit it, and pass only the videos that you want to score",
    "run.seeds": "Omit it, and pass only the videos that you want to score",
}
"""The settings that do not apply to external videos, and what to do instead with their value."""


def refuse_ignored_run_settings(options: RunOptions, grid: Grid) -> None:
    """Raise ConfigError if an option of `run` overrides a setting with another value."""
    given = merge_overrides(options.overrides)
    refuse_conflict(given, "video.num_frames", "--frames", options.frames)
    refuse_conflict(given, "run.seeds", "--seeds", list(options.seeds) or None)
    refuse_conflict(given, "run.metrics", "--metrics", list(options.metrics) or None)
    if "all" not in split_commas(options.methods) and not grid.methods.keys() >= set(grid.profile.run.also):
        methods = quote_argument(",".join(dict.fromkeys([*grid.methods, *grid.profile.run.also])))
        for key in given.keys() & {"run.also", "run.extra_methods"}:
            raise _build_error(key, f"it extends only --methods all. Replace both with --methods {methods}")
    prompts = options.prompts
    is_count = isinstance(prompts, str) and (prompts in ("", "all") or prompts.isdecimal())
    if not is_count:
        refuse_conflict(given, "run.prompts", "--prompts", prompts)
    requested, planned = given.get("run.num_prompts"), len(grid.prompts)
    means_all = requested == 0 and not str(prompts).isdecimal()
    if prompts and requested not in (None, planned) and not means_all:
        advice = "Omit one"
        if isinstance(prompts, str) and not is_count and grid.profile.run.num_prompts < planned:
            setting = quote_argument(f"run.prompts={prompts}")
            advice = f"To use only the first {requested}, replace --prompts with --set {setting}"
        raise _build_error("run.num_prompts", f"--prompts selects {count_noun(planned, 'prompt')}. {advice}")


def refuse_ignored_score_settings(options: ScoreOptions) -> None:
    """Raise ConfigError if a setting conflicts with an option of `score`, or does not apply to its videos."""
    given = merge_overrides(options.overrides)
    refuse_conflict(given, "run.metrics", "--metrics", list(options.metrics) or None)
    refuse_conflict(given, "run.device", "--device", options.device or None)
    for key, value in given.items():
        is_for_generation = key in GENERATION_SETTINGS or key.startswith(("methods.", "first_chunk."))
        if is_for_generation and (options.paths or options.manifest):
            advice = GENERATION_SETTINGS.get(key, "Omit it").format(quote_argument(str(value)))
            raise _build_error(key, f"it applies only to `run`. {advice}")


def _build_error(key: str, reason: str) -> ConfigError:
    return ConfigError(escape_text(f"--set {key} cannot take effect, because {reason}"))
