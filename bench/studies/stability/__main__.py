"""Command line of `python -m bench.studies.stability`."""

from __future__ import annotations

import argparse
import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

import numpy as np
import pandas as pd

import metrics.stability
from bench._system.console import track_progress
from bench.errors import BenchError, ConfigError
from bench.studies.stability.accuracy import summarize_degradation, summarize_ranking, summarize_stagnation
from bench.studies.stability.descriptions import embed_descriptions
from bench.studies.stability.fitting import cross_validate, fit_calibration, predict
from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels
from bench.studies.stability.measuring import MeasuredVideo, measure_video, score_baselines
from bench.validation.markdown import markdown_table
from metrics.errors import SettingError, VideoError, WeightsError
from metrics.features.cache import FeatureCache, default_folder
from metrics.stability.calibration import COEFFICIENTS_FILE, load_calibration
from metrics.stability.degradation import Degradation
from metrics.stability.siglip_changes import EMBEDDINGS_FILE
from metrics.stability.variants import PIXELS, SIGLIP, variant_of

PACKAGE_FOLDER = Path(metrics.stability.__file__).parent


def run_evaluate(options: argparse.Namespace) -> None:
    """Print the accuracy of degradation and stagnation on labelled videos."""
    videos = _measure_videos(options)
    tables = {
        variant: cross_validate(videos, variant)
        if options.cross_validate
        else predict(videos, variant, load_calibration())
        for variant in dict.fromkeys([variant_of(options.model), PIXELS])
    }
    if options.cross_validate:
        print("Each source is scored with coefficients that were fitted on the other sources.\n")
    else:
        print("Shipped coefficients. For videos that they were fitted on, use --cross-validate instead.\n")
    degradation = pd.DataFrame({variant: summarize_degradation(table) for variant, table in tables.items()})
    stagnation = pd.DataFrame({"result": summarize_stagnation(tables[PIXELS])})
    print(markdown_table(degradation.rename_axis("degradation")), end="\n\n")
    print(markdown_table(stagnation.rename_axis("stagnation")))
    if options.out:
        pd.concat(tables, names=["variant"]).to_csv(options.out)


def run_baselines(options: argparse.Namespace) -> None:
    """Print how well the other weight-free metrics rank labelled videos."""
    labels = _read_existing_labels(options)
    cache = FeatureCache(options.cache)
    scores = pd.DataFrame(
        [score_baselines(options.videos / label.path, cache) for label in track_progress(labels, "Videos", len(labels))]
    )
    table = scores.join(pd.DataFrame(labels))
    print(markdown_table(pd.DataFrame({name: summarize_ranking(table, name) for name in scores}).T))


def run_fit(options: argparse.Namespace) -> None:
    """Fit the coefficients of both variants on all labelled videos, and write them."""
    if variant_of(options.model) == PIXELS:
        raise ConfigError(f"The coefficients of both variants are fitted together. Use --model {SIGLIP}.")
    calibration = fit_calibration(_measure_videos(options))
    options.out.write_text(json.dumps(asdict(calibration), indent=2) + "\n", encoding="utf-8")
    print(f"Wrote {options.out}. If the coefficients changed, increase the versions of the three metrics.")


def run_descriptions(options: argparse.Namespace) -> None:
    """Compute the text embeddings of the descriptions, and write them."""
    np.save(options.out, embed_descriptions(options.model), allow_pickle=False)
    print(f"Wrote {options.out}. If the descriptions changed, run `fit` next.")


def _read_existing_labels(options: argparse.Namespace) -> list[Label]:
    labels = read_labels(options.labels)
    if missing := [label.path for label in labels if not (options.videos / label.path).exists()]:
        raise ConfigError(
            f"{len(missing)} of the {len(labels)} videos in {options.labels} are not in {options.videos}, "
            f"such as {missing[0]}. Download them, or pass a label file without them."
        )
    return labels


def _measure_videos(options: argparse.Namespace) -> list[MeasuredVideo]:
    metric = Degradation(options.model, options.device)
    cache = FeatureCache(options.cache)
    labels = _read_existing_labels(options)
    return [
        measure_video(options.videos, label, metric, cache) for label in track_progress(labels, "Videos", len(labels))
    ]


def build_parser() -> argparse.ArgumentParser:
    """Return the parser of the four subcommands."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.stability", description="Fit and evaluate degradation and stagnation."
    )
    commands = parser.add_subparsers(required=True)
    evaluate = commands.add_parser("evaluate", help=run_evaluate.__doc__)
    baselines = commands.add_parser("baselines", help=run_baselines.__doc__)
    fit = commands.add_parser("fit", help=run_fit.__doc__)
    descriptions = commands.add_parser("descriptions", help=run_descriptions.__doc__)
    for command in (evaluate, baselines, fit):
        command.add_argument("videos", type=Path, help="folder that the paths in the label file are relative to")
        command.add_argument(
            "--labels", type=Path, default=SHIPPED_LABELS, help="label file (default: the shipped one)"
        )
        command.add_argument("--cache", type=Path, default=default_folder(), help="folder of the feature cache")
    for command in (evaluate, fit):
        command.add_argument("--device", default="cpu", help="PyTorch device for SigLIP")
    for command in (evaluate, fit, descriptions):
        command.add_argument("--model", help="variant of degradation, or a SigLIP folder (default: %(default)s)")
    evaluate.add_argument("--cross-validate", action="store_true", help="refit, leaving out one source at a time")
    evaluate.add_argument("--out", type=Path, help="CSV file for the result of every video")
    fit.add_argument("--out", type=Path, default=PACKAGE_FOLDER / COEFFICIENTS_FILE, help="file to write")
    descriptions.add_argument("--out", type=Path, default=PACKAGE_FOLDER / EMBEDDINGS_FILE, help="file to write")
    evaluate.set_defaults(run=run_evaluate, model=PIXELS)
    baselines.set_defaults(run=run_baselines)
    fit.set_defaults(run=run_fit, model=SIGLIP)
    descriptions.set_defaults(run=run_descriptions, model=SIGLIP)
    return parser


def main(arguments: Sequence[str] | None = None) -> None:
    """Run a subcommand."""
    parser = build_parser()
    options = parser.parse_args(arguments)
    try:
        options.run(options)
    except (BenchError, SettingError, VideoError, WeightsError) as error:
        parser.exit(2, f"error: {error}\n")


if __name__ == "__main__":
    main()
