"""Run the StreamingT2V ablations on the toy models and print their tables.

The studies measure the contribution of short-term memory (CAM) and long-term memory (APM). An interrupted study
resumes, and existing videos are reused. Unrecognized options are passed to `python -m bench run`, and replace the
study's own.

Example:
    python -m bench.studies.ablations memories results/ablations --variant streaming_t2v_positions=FOLDER
    python -m bench.studies.ablations forgetting results/forgetting
    python -m bench.studies.ablations long results/long
    python -m bench.studies.ablations transformer results/transformer --set run.workers=1
    python -m bench.studies.ablations transformer results/published/mini-50.zip --stored
"""

import argparse
import json
import subprocess
import sys
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd

from bench import load
from bench._system.console import log_message
from bench.analysis.scores import Scores
from bench.cli.command_advice import list_replaced_settings
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.inputs.prompt_lists import load_prompts
from bench.store.bundles import open_records
from bench.studies.ablation_tables import PLACE, differences, means
from bench.studies.anchor import FIRST_CHUNK_FRAMES, count_successes
from bench.studies.attribute_accuracy import check_attributes
from bench.studies.mini_figures import draw_contact_sheet, draw_frames_and_slices
from bench.validation.templating import markdown_table
from generators.api import Frames
from generators.mini.grammar import caption, parse
from generators.streaming_t2v.method import StreamingT2V, StreamingT2VNoApm
from metrics import read_frames

METRIC_OPTIONS = ("--metrics", "mawe,scuts,clip,seams,stillness")

MEMORY_TITLES = {
    "streaming_t2v": "Both memories",
    "streaming_t2v_no_apm": "Without APM",
    "streaming_t2v_no_cam": "Without CAM",
}
"""The models of the study `forgetting`, and their titles in its figure."""

NUM_COLORLESS_PROMPTS = 16
"""The number of prompts in that study."""

SHOWCASE_PROMPT = "mini-03"
"""The prompt of that figure: the first one whose first chunk keeps the requested shape."""

LONG_PROMPT = "a yellow triangle sliding left and right in the night sky"
"""The text of that prompt, for the study `long`."""

STUDIES: Mapping[str, Sequence[str]] = {
    "memories": ("streaming_t2v,ablations,naive,still,truth", "--prompts", "16", "--seeds", "0,1", *METRIC_OPTIONS),
    "forgetting": (",".join(MEMORY_TITLES), "--metrics", "background_consistency,color_drift"),
    "long": ("streaming_t2v,streaming_t2v_no_cam", "--prompts", LONG_PROMPT, "--frames", "1200", *METRIC_OPTIONS),
    "transformer": ("opensora,streaming_opensora", "--prompts", "8", *METRIC_OPTIONS),
}
"""Arguments that follow `bench run --methods` for each study. The first model is the reference."""

FIGURE_FILES = {"forgetting": "memories.png", "long": "long.png"}
"""The studies that draw one prompt's videos as filmstrips with X-T slices, and the names of these figures."""

LONG_FORGETTING = "long forgetting"
LONG_FORGETTING_ARGUMENTS = (
    "streaming_t2v,streaming_t2v_no_apm",
    "--prompts",
    "8",
    "--frames",
    "1200",
    "--metrics",
    "clip",
)
"""The design of `forgetting` up to release 0.8.0: long videos with complete prompts. Its folders keep that design."""

FRAMES_PER_SECOND = 10
"""Frame rate of the toy videos."""

DRIFT_FRAMES = 5 * FRAMES_PER_SECOND
"""The length of the two windows that the CLIP drift compares."""


def run_and_load(arguments: Sequence[str], run: Path) -> Scores:
    """Generate and score any missing videos, then return the run's scores without those of failed videos."""
    command = ["-m", "bench", "run", "--profile", "mini", "--out", str(run), "--methods", *arguments]
    if code := subprocess.run([sys.executable, *command], check=False).returncode:  # noqa: S603 - runs this package
        sys.exit(code)  # The command has printed its error.
    scores = load(run)
    return Scores(scores[scores.frames.notna()])


def merge_options(defaults: Sequence[str], given: Sequence[str]) -> list[str]:
    """Return the user's arguments, after those pairs of an option and its value in `defaults` that they do not replace.

    Example:
        >>> merge_options(["--prompts", "16", "--seeds", "0,1"], ["--set", "run.seeds=[2]"])
        ['--prompts', '16', '--set', 'run.seeds=[2]']
    """
    names = {word.removeprefix("--set=").partition("=")[0] for word in given}
    kept = []
    for option, value in zip(defaults[::2], defaults[1::2], strict=True):
        if names.isdisjoint([option, *list_replaced_settings({option.removeprefix("--"): value})]):
            kept += [option, value]
    return [*kept, *given]


def choose_design(study: str, run: Path) -> str:
    """Return the study's name, or `LONG_FORGETTING` if the folder holds the earlier design of `forgetting`."""
    info = open_records(str(run)).info_or_none() if study == "forgetting" else None
    if info is None or any(prompt.changes for prompt in info.prompts):
        return study
    return LONG_FORGETTING if "color_drift" not in {metric.name for metric in info.metrics} else study


def write_colorless_prompts(path: Path, count: int) -> Path:
    """Write the first `count` toy prompts with a switch: after the first chunk, they no longer name a color."""
    lines = []
    for prompt in load_prompts("mini").prompts[:count]:
        colorless = caption(parse(prompt.text), colors=False)
        schedule = [{"at": 0, "text": prompt.text}, {"at": FIRST_CHUNK_FRAMES, "text": colorless}]
        lines.append(json.dumps({"id": prompt.id, "text": schedule}) + "\n")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("".join(lines), encoding="utf-8")
    return path


def compute_columns(scores: Scores, study: str) -> pd.DataFrame:
    """Return one row per video with its scores, and the study's additional columns.

    For `forgetting`, that is the color accuracy. For the others, it is the CLIP drift (last five seconds minus first
    five), and either the optical flow score or, for long videos, the scores of the last ten seconds.
    """
    table = scores.pivot_table("value", PLACE, "metric", sort=False)
    if study == "forgetting":
        videos = scores.drop_duplicates(PLACE).set_index(PLACE)
        table["seconds with the right color, %"] = videos.apply(_measure_color_accuracy, axis=1)
        return table
    cosines = scores.series("clip").query("series == 'cosine'").groupby(PLACE).value
    table["CLIP drift"] = 100 * cosines.agg(_measure_drift)
    if study == LONG_FORGETTING:
        table["CLIP of the last 10 s"] = 100 * cosines.agg(lambda series: series.tail(10 * FRAMES_PER_SECOND).mean())
        accuracy = scores.drop_duplicates(PLACE).set_index(PLACE).apply(_measure_final_accuracy, axis=1)
        return table.join(accuracy.rename(columns={"colour": "color"}).add_suffix(" accuracy, %"))
    table["optical flow score"] = scores.series("mawe").query("series == 'motion'").groupby(PLACE).value.mean()
    return table


def _measure_drift(cosines: pd.Series[float]) -> float:
    """Return the mean of the last window minus that of the first, or NaN if the windows would overlap."""
    if len(cosines) < 2 * DRIFT_FRAMES:
        return np.nan
    return float(cosines.tail(DRIFT_FRAMES).mean() - cosines.head(DRIFT_FRAMES).mean())


def _measure_color_accuracy(video: pd.Series) -> float:
    """Return the percentage of the seconds after the first chunk in which the first object has its original color."""
    frames = _read_video(video.video)[FIRST_CHUNK_FRAMES:]
    seconds = np.array_split(frames, max(1, len(frames) // FRAMES_PER_SECOND))
    scene = parse(video.prompt)
    return 100 * float(np.mean([check_attributes(second, scene, ["colour"])["colour"] for second in seconds]))


def _measure_final_accuracy(video: pd.Series) -> pd.Series[float]:
    """Return the percentage of the last ten seconds in which the first object has the right color, and shape."""
    seconds = np.array_split(_read_video(video.video)[-10 * FRAMES_PER_SECOND :], 10)
    scene = parse(video.prompt)
    return 100 * pd.DataFrame(check_attributes(second, scene, ["colour", "shape"]) for second in seconds).mean()


def _read_video(video: str) -> Frames:
    return np.concatenate([*read_frames(video)])


def print_tables(scores: Scores, study: str) -> None:
    """Print each model's means, and its paired differences from the study's first model."""
    values = compute_columns(scores, study)
    print(means(values), differences(values), sep="\n\n")
    if "CLIP drift" in values and values["CLIP drift"].isna().any():
        log_message(f"note: CLIP drift compares the first and last 5 s, and needs --frames {2 * DRIFT_FRAMES} or more")


def print_anchor_trials(variants: Mapping[str, str], count: int) -> None:
    """Print the results of `bench.studies.anchor` with APM, without APM, and with the weights of each variant."""
    settings = load_profile("mini").methods
    models = {
        "streaming_t2v": StreamingT2V(**settings["streaming_t2v"]),
        "streaming_t2v_no_apm": StreamingT2VNoApm(**settings["streaming_t2v_no_apm"]),
    }
    for name, weights in variants.items():
        models[name] = replace(models["streaming_t2v"], weights=weights)
    print(f"\n{markdown_table(count_successes(models, count).rename('`{}`'.format))}")


def draw_figures(scores: Scores, study: str, folder: Path) -> list[Path]:
    """Save each model's contact sheet of the first eight prompts, and return the paths.

    For `forgetting` and `long`, one more figure compares the memories.
    """
    paths = []
    videos = scores.drop_duplicates(["method", "prompt_id"])
    for method, model_videos in videos.groupby("method"):
        frames = [_read_video(video) for video in model_videos.video.head(8)]
        paths.append(folder / f"{study}-{method}.png")
        draw_contact_sheet(frames, paths[-1], columns=9, scale=1)
    if study in FIGURE_FILES:
        shown_prompt = SHOWCASE_PROMPT if study == "forgetting" else videos.prompt_id.iloc[0]
        files = videos[videos.prompt_id == shown_prompt].set_index("method").video
        rows = {title: _read_video(files[method]) for method, title in MEMORY_TITLES.items() if method in files}
        if rows:
            paths.append(folder / FIGURE_FILES[study])
            draw_frames_and_slices(rows, paths[-1])
    return paths


def parse_variants(variants: Sequence[str]) -> dict[str, str]:
    """Return the weights of each `--variant` by its name."""
    weights_by_name = {}
    for variant in variants:
        name, _, weights = variant.partition("=")
        if not weights:
            raise ConfigError(f"--variant {variant}: give NAME=WEIGHTS, the folder of a trained network")
        weights_by_name[name] = weights
    return weights_by_name


def main(arguments: Sequence[str] | None = None) -> None:
    """Run or resume a study, print its tables and save its figures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.ablations", description=__doc__)
    parser.add_argument("study", choices=STUDIES)
    parser.add_argument("run", type=Path, help="results folder")
    variant_help = "also evaluate the study's first model with these weights, under this name"
    parser.add_argument("--variant", action="append", default=[], metavar="NAME=WEIGHTS", help=variant_help)
    parser.add_argument("--figures", type=Path, help="folder for the figures (default: RUN/figures)")
    parser.add_argument("--scenes", type=int, default=48, help="for `forgetting`: scenes in the trials of the anchor")
    stored_help = "only print the tables, for all prompts stored in RUN, which may be a bundle"
    parser.add_argument("--stored", action="store_true", help=stored_help)
    options, extra_arguments = parser.parse_known_args(arguments)
    variants = parse_variants(options.variant)
    design = choose_design(options.study, options.run)
    methods, *run_arguments = LONG_FORGETTING_ARGUMENTS if design == LONG_FORGETTING else STUDIES[design]
    if options.stored:
        catalog = find_plugins()
        names = [name for entry in methods.split(",") for name in catalog.choose_methods(entry)]  # `load` has no groups
        print_tables(load(options.run, methods=",".join(names)), design)
        return
    if design == "forgetting":
        prompts = write_colorless_prompts(options.run / f"{options.run.name}.jsonl", NUM_COLORLESS_PROMPTS)
        run_arguments += ["--prompts", str(prompts)]
    run_arguments = merge_options(run_arguments, extra_arguments)

    runs = [run_and_load([methods, *run_arguments], options.run)]
    reference = methods.partition(",")[0]
    for name, weights in variants.items():
        variant_dir = options.run.with_name(f"{options.run.name}-{name}")
        variant_arguments = [reference, *run_arguments, "--set", f"methods.{reference}.weights={weights}"]
        runs.append(run_and_load(variant_arguments, variant_dir).assign(method=name))
    scores = pd.concat(runs)
    print_tables(scores, design)
    if design == "forgetting":
        print_anchor_trials(variants, options.scenes)
    draw_figures(scores, options.study, options.figures or options.run / "figures")


if __name__ == "__main__":
    main()
