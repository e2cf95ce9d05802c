"""Command line of `python -m bench.studies.stability`."""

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
from bench.studies.stability.baselines import score_baselines
from bench.studies.stability.camera_moves import select_photographs
from bench.studies.stability.descriptions import embed_descriptions
from bench.studies.stability.fitting import fit_calibration, predict
from bench.studies.stability.label_accuracy import (
    summarize_degradation,
    summarize_ranking,
    summarize_stagnation,
    summarize_subject_drift,
)
from bench.studies.stability.labels import SHIPPED_LABELS, Label, read_labels
from bench.studies.stability.measuring import MeasuredVideo, Measurer, select_embedded_images
from bench.studies.stability.samples import load_samples
from bench.studies.stability.trimming import measure_trimming, summarize_trimming
from bench.validation.templating import markdown_table
from metrics.errors import SettingError, VideoError, WeightsError
from metrics.stability.accuracy import SHORT
from metrics.stability.calibration import COEFFICIENTS_FILE, load_calibration
from metrics.stability.features.texture import NETWORK_FILE
from metrics.stability.siglip_changes import EMBEDDINGS_FILE
from metrics.stability.variants import DINOV2, SIGLIP, TEXTURE, list_simpler_variants, variant_of

PACKAGE_FOLDER = Path(metrics.stability.__file__).parent
TRAINING_STEPS = 14000
CROSS_VALIDATED = "Each source is scored with linear models that were fitted on the other sources.\n"


def run_train(options: argparse.Namespace) -> None:
    """Train the texture network on the training videos, and write its weights."""
    from bench.studies.stability.training import TrainingVideo, train_network

    measurer = Measurer(options.videos, options.work, DINOV2, options.device)
    labels = _select_labels(options, "train")
    videos = []
    for label in track_progress(labels, "Videos", len(labels)):
        video = load_samples(options.videos / label.path, options.work)
        images = select_embedded_images(video)
        clean_images = images if label.severity == 0 else images[:1]
        videos.append(TrainingVideo(images, measurer.load_tokens(video), clean_images))
    network = train_network(videos, options.steps)
    np.savez(options.out, allow_pickle=False, **{name: array.astype(np.float16) for name, array in network.items()})
    print(f"Wrote {options.out}. Change the identity of `ImageStatistics`, and run `fit` next.")


def run_fit(options: argparse.Namespace) -> None:
    """Fit the coefficients on the training videos, print their cross-validated accuracy, and write them."""
    calibration, tables = fit_calibration(_measure_videos(options, "train", "fit"), variant_of(options.model))
    print(CROSS_VALIDATED)
    _print_accuracy(tables)
    options.out.write_text(json.dumps(asdict(calibration), indent=1) + "\n", encoding="utf-8")
    print(f"\nWrote {options.out}. If the coefficients changed, increase the versions of the metrics.")


def run_evaluate(options: argparse.Namespace) -> None:
    """Print the accuracy of the stability metrics on the test videos, or on all videos if there is no split."""
    variant = variant_of(options.model)
    if options.cross_validate:
        _, tables = fit_calibration(_measure_videos(options, "train", "fit"), variant)
        print(CROSS_VALIDATED)
    else:
        videos = _measure_videos(options, "test")
        variants = (variant, *list_simpler_variants(variant))
        tables = {name: predict(videos, name, load_calibration()) for name in variants}
    _print_accuracy(tables)
    if options.out:
        pd.concat(tables, names=["variant"]).to_csv(options.out)


def run_trimming(options: argparse.Namespace) -> None:
    """Print how far the score moves if frames are cut from either end, on every second test video of 8 to 20 s."""
    short = []
    for label in _select_labels(options, "test"):
        facts = load_samples(options.videos / label.path, options.work).facts
        if SHORT.start <= facts.num_frames / facts.fps < SHORT.stop:
            short.append(label)
    if not short:
        raise ConfigError(f"{options.labels} has no test video of {SHORT.label}. Add such videos.")
    measurer = Measurer(options.videos, options.work, options.model, options.device)
    variant = variant_of(options.model)
    changes = measure_trimming(measurer, short[::2], (variant, *list_simpler_variants(variant)))
    print(markdown_table(summarize_trimming(changes)))


def run_baselines(options: argparse.Namespace) -> None:
    """Print how well the other weight-free metrics rank the test videos."""
    labels = _select_labels(options, "test")
    paths = [options.videos / label.path for label in labels]
    scores = pd.DataFrame([score_baselines(path) for path in track_progress(paths, "Videos", len(paths))])
    table = scores.join(pd.DataFrame(labels))
    print(markdown_table(pd.DataFrame({name: summarize_ranking(table, name) for name in scores}).T))


def run_descriptions(options: argparse.Namespace) -> None:
    """Compute the text embeddings of the descriptions that the SigLIP variant uses, and write them."""
    np.save(options.out, embed_descriptions(options.model), allow_pickle=False)
    print(f"Wrote {options.out}.")


def _print_accuracy(tables: dict[str, pd.DataFrame]) -> None:
    degradation = pd.DataFrame({variant: summarize_degradation(table) for variant, table in tables.items()})
    stagnation = pd.DataFrame({"result": summarize_stagnation(next(iter(tables.values())))})
    print(markdown_table(degradation.rename_axis("degradation")), end="\n\n")
    print(markdown_table(stagnation.rename_axis("stagnation")))
    if DINOV2 in tables:
        subject_drift = pd.DataFrame({"result": summarize_subject_drift(tables[DINOV2])})
        print(f"\n{markdown_table(subject_drift.rename_axis('subject_drift'))}")


def _select_labels(options: argparse.Namespace, *splits: str) -> list[Label]:
    labels = read_labels(options.labels)
    if any(label.split != "train" for label in labels):
        labels = [label for label in labels if label.split in splits]
    if not labels:
        raise ConfigError(f"{options.labels} has no video whose split is {' or '.join(splits)}. Add such videos.")
    if missing := [label.path for label in labels if not (options.videos / label.path).exists()]:
        raise ConfigError(
            f"{len(missing)} of the {len(labels)} videos in {options.labels} are not in {options.videos}, "
            f"such as {missing[0]}. Download them (see `python -m bench.studies.real_videos --help`), "
            "or pass a label file without them."
        )
    return labels


def _measure_videos(options: argparse.Namespace, *splits: str) -> list[MeasuredVideo]:
    measurer = Measurer(options.videos, options.work, options.model, options.device)
    labels = _select_labels(options, *splits)
    videos = [measurer.measure(label) for label in track_progress(labels, "Videos", len(labels))]
    photographs = select_photographs(labels)
    for seed, label in enumerate(track_progress(photographs, "Camera moves", len(photographs))):
        videos.append(measurer.measure_camera_move(label, seed))
    return videos


def build_parser() -> argparse.ArgumentParser:
    """Return the parser of the subcommands."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.stability", description="Train, fit and evaluate degradation and stagnation."
    )
    commands = parser.add_subparsers(required=True)
    train = commands.add_parser("train", help=run_train.__doc__)
    fit = commands.add_parser("fit", help=run_fit.__doc__)
    evaluate = commands.add_parser("evaluate", help=run_evaluate.__doc__)
    trimming = commands.add_parser("trimming", help=run_trimming.__doc__)
    baselines = commands.add_parser("baselines", help=run_baselines.__doc__)
    descriptions = commands.add_parser("descriptions", help=run_descriptions.__doc__)
    for command in (train, fit, evaluate, trimming, baselines):
        command.add_argument("videos", type=Path, help="folder that the paths in the label file are relative to")
        command.add_argument(
            "--labels", type=Path, default=SHIPPED_LABELS, help="label file (default: the shipped one)"
        )
        command.add_argument(
            "--work", "--cache", type=Path, default=Path("results/stability"), help="folder for samples and features"
        )
        command.add_argument("--device", default="cpu", help="device for DINOv2 and SigLIP")
    for command in (fit, evaluate, trimming, descriptions):
        command.add_argument("--model", help="variant of degradation, or a model's folder (default: %(default)s)")
    train.add_argument("--steps", type=int, default=TRAINING_STEPS, help="training steps (default: %(default)s)")
    train.add_argument("--out", type=Path, default=PACKAGE_FOLDER / "features" / NETWORK_FILE, help="file to write")
    fit.add_argument("--out", type=Path, default=PACKAGE_FOLDER / COEFFICIENTS_FILE, help="file to write")
    evaluate.add_argument("--cross-validate", action="store_true", help="refit on the training videos instead")
    evaluate.add_argument("--out", type=Path, help="CSV file for the result of every video")
    descriptions.add_argument("--out", type=Path, default=PACKAGE_FOLDER / EMBEDDINGS_FILE, help="file to write")
    baselines.set_defaults(run=run_baselines)
    train.set_defaults(run=run_train)
    fit.set_defaults(run=run_fit, model=DINOV2)
    evaluate.set_defaults(run=run_evaluate, model=TEXTURE)
    trimming.set_defaults(run=run_trimming, model=TEXTURE)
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
