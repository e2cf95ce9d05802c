"""Print the figures on the cards of `mawe` and `mawe_fast`, and the real videos' CLIP and SCuts beside Table 1's.

Without options, they are computed from the stored values of single frame pairs. With `--videos`, missing pairs are
measured first, which takes about 40 minutes on one core. The videos are those of bench/studies/stability/labels.csv.

With `--originals`, 70 original files are downloaded, and four pairs of each are measured at 720 x 720. That takes about
an hour, and resumes from the file of `--original-pairs`. The card's figures rest on only the first two pairs of each.
With `--original-scores`, the 45 files of Table 1's models get CLIP and SCuts, in about six minutes. That needs the
weights from `python -m bench fetch clip aesthetic_quality`, and the videos' prompts, which you copy from their project
pages.

Example:
    $ python -m bench.studies.mawe
    $ python -m bench.studies.mawe --videos FOLDER --flow-weights raft-sintel.pth --pairs my-pairs.csv
    $ python -m bench.studies.mawe --originals FOLDER --flow-weights raft-sintel.pth --original-pairs my-720.csv
    $ python -m bench.studies.mawe --originals FOLDER --prompts prompts.csv --original-scores my-scores.csv
"""

import argparse
from pathlib import Path

import numpy as np
import pandas as pd

from bench.errors import BenchError
from bench.studies.mawe import clip_and_scuts, magnitudes
from bench.studies.mawe.measuring import (
    COMPARED_VARIANTS,
    DENSE_PAIRS,
    DENSE_VIDEOS,
    SHIPPED_PAIRS,
    SPARSE_POSITIONS,
    load_meter,
    load_meters,
    measure_missing_pairs,
    select_compared_videos,
    select_pairs,
    shorten_path,
)
from bench.studies.mawe.originals import SHIPPED_ORIGINAL_PAIRS, download_originals, measure_originals, select_originals
from bench.studies.stability.labels import SHIPPED_LABELS
from bench.validation.correlation import spearman_correlation
from bench.validation.templating import markdown_table
from metrics import WeightsError
from metrics.features.flow_statistics import FlowSettings
from metrics.flow.pair_sampling import PairSampler
from metrics.motion.mawe_fast import MaweFast

SIMULATED_PAIRS = 480
"""The length to which the densely measured pairs are repeated: 30 s at 16 fps."""

REPETITIONS = 1000
"""The number of simulated samples, and of bootstrap resamples."""


def read_pairs(file: Path) -> pd.DataFrame:
    """Return the measured pairs, with MAWE's `ratio` and whether a pair is one of the `sparse` ones."""
    pairs = pd.read_csv(file).sort_values(["video", "pair"])
    sparse = [
        pair in select_pairs(count, SPARSE_POSITIONS) for pair, count in zip(pairs.pair, pairs.num_pairs, strict=True)
    ]
    return pairs.assign(ratio=pairs.warp_error / (MaweFast.coeff * pairs.motion), sparse=sparse)


def select_dense_pairs(pairs: pd.DataFrame) -> pd.DataFrame:
    """Return the consecutive pairs at the start of `DENSE_VIDEOS`."""
    return pairs[pairs.video.isin(DENSE_VIDEOS) & (pairs.variant == "coarse") & (pairs.pair < DENSE_PAIRS)]


def compare_estimators(pairs: pd.DataFrame) -> pd.DataFrame:
    """Compare the cheaper variants with the full flow on the same frame pairs."""
    scores = pairs[pairs.variant.isin(COMPARED_VARIANTS)].groupby(["video", "variant"]).ratio.mean().unstack()
    resamples = [scores.sample(frac=1, replace=True, random_state=seed) for seed in range(REPETITIONS)]
    rows = {}
    for variant in ("fast", "dis"):
        correlations = [spearman_correlation(table.full, table[variant]) for table in resamples]
        low, high = np.nanquantile(correlations, [0.025, 0.975])
        factors = scores[variant] / scores.full
        rows[variant] = {
            "videos": len(scores),
            "Spearman": spearman_correlation(scores.full, scores[variant]),
            "95% low": low,
            "95% high": high,
            "median factor": factors.median(),
            "least factor": factors.min(),
            "greatest factor": factors.max(),
        }
    return pd.DataFrame(rows).T.rename_axis("flow")


def simulate_sampling(pairs: pd.DataFrame) -> pd.DataFrame:
    """Compare the sampled score with the score of all pairs, both with the coarse flow."""
    dense = select_dense_pairs(pairs)
    ratios = np.stack([np.resize(video.ratio, SIMULATED_PAIRS) for _, video in dense.groupby("video")])
    estimates = np.empty((REPETITIONS, len(ratios)))
    for seed in range(REPETITIONS):
        sampler = PairSampler(MaweFast.pairs, seed)
        sampler.extend(SIMULATED_PAIRS)
        starts, stops, sampled = np.array(sampler.segments).T
        estimates[seed] = np.average(ratios[:, sampled], axis=1, weights=stops - starts)
    estimates = np.random.default_rng(0).permuted(estimates, axis=0)  # Every video has its own seed.
    exact = pd.Series(ratios.mean(axis=1))
    results = {
        "Spearman": pd.DataFrame(estimates).rank(axis=1).corrwith(exact.rank(), axis=1),
        "absolute error, %": pd.Series(100 * np.abs(estimates / exact.to_numpy() - 1).ravel()),
    }
    quantiles = {name: values.quantile([0.05, 0.5, 0.95]) for name, values in results.items()}
    return pd.DataFrame(quantiles).rename_axis(f"quantile, {len(ratios)} videos")


def relate_to_labels(pairs: pd.DataFrame, labels: pd.DataFrame) -> pd.DataFrame:
    """Return, for each group of videos, the median score and how it changes from the first sparse pair to the last."""
    ratios = pairs[pairs["sparse"] & (pairs.variant == "coarse")].groupby("video").ratio
    videos = labels.join(pd.DataFrame({"score": ratios.mean(), "change": ratios.last() / ratios.first()}), how="inner")
    degraded = videos.severity >= 2
    groups = {
        "clean": videos.severity == 0,
        "degraded": degraded,
        "degraded with blur": degraded & videos.kinds.str.contains("blur", na=False),
        "degraded with saturation": degraded & videos.kinds.str.contains("saturation", na=False),
        "collapsed": videos.severity == 3,
    }
    rows = {
        name: {
            "videos": is_member.sum(),
            "median score": videos.score[is_member].median(),
            "median end / start": videos.change[is_member].median(),
            "better at the end": (videos.change[is_member] < 1).sum(),
        }
        for name, is_member in groups.items()
    }
    correlation = spearman_correlation(videos.score, videos.severity)
    return pd.DataFrame(rows).T.rename_axis(f"label (Spearman with severity: {correlation:.2f}, {len(videos)} videos)")


def build_parser() -> argparse.ArgumentParser:
    """Return the parser of the command's options."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--videos", type=Path, help="the folder to which the paths of the label file are relative")
    parser.add_argument("--flow-weights", default="", help="a RAFT checkpoint (default: torchvision's)")
    parser.add_argument("--pairs", type=Path, help="the CSV file of measured pairs; use one file per checkpoint")
    parser.add_argument("--originals", type=Path, help="the folder into which the original files are downloaded")
    parser.add_argument("--original-pairs", type=Path, help="like --pairs, for the original files")
    parser.add_argument("--original-scores", type=Path, help="the CSV file of the original files' CLIP and SCuts")
    parser.add_argument("--prompts", type=Path, help="a CSV file with each original file's `sha256` and `prompt`")
    return parser


def measure_original_files(originals: pd.DataFrame, options: argparse.Namespace) -> None:
    """Download the original files, and complete the files of `--original-scores` and `--original-pairs`."""
    if options.original_scores:
        prompts = clip_and_scuts.read_prompts(options.prompts) if options.prompts else {}
        files = download_originals(originals.dropna(subset="published_model"), options.originals)
        clip_and_scuts.score_originals(files, prompts, clip_and_scuts.load_clip_metrics(), options.original_scores)
    if options.original_pairs:
        files = download_originals(originals, options.originals)
        measure_originals(files, load_meter(FlowSettings(flow_weights=options.flow_weights)), options.original_pairs)


def main() -> None:
    """Run the command."""
    parser = build_parser()
    options = parser.parse_args()
    if options.videos and options.pairs is None:
        parser.error("--videos needs --pairs, the file to which the measurements are written")
    if options.originals and options.original_pairs is None and options.original_scores is None:
        parser.error("--originals needs --original-pairs or --original-scores, the file for the measurements")
    labels = pd.read_csv(SHIPPED_LABELS)
    originals = select_originals(labels)
    compared = select_compared_videos(labels)
    labels = labels[labels.path.str.startswith("videos/")]
    labels = labels.set_index(labels.path.map(shorten_path))
    if options.videos:
        meters = load_meters(options.flow_weights)
        measure_missing_pairs(options.videos, [*compared, *labels.path], meters, options.pairs)
    if options.originals:
        try:
            measure_original_files(originals, options)
        except (BenchError, WeightsError) as error:
            parser.error(str(error))

    pairs = read_pairs(options.pairs or SHIPPED_PAIRS)
    original_pairs = pd.read_csv(options.original_pairs or SHIPPED_ORIGINAL_PAIRS)
    scored = originals.join(magnitudes.score_videos(original_pairs, "sha256"), how="inner")
    original_scores = pd.read_csv(options.original_scores or clip_and_scuts.SHIPPED_ORIGINAL_SCORES, index_col="sha256")
    scored_originals = originals.join(original_scores, how="inner")
    tables = (
        magnitudes.compare_with_published(scored),
        clip_and_scuts.compare_clip(scored_originals),
        clip_and_scuts.compare_scuts(scored_originals),
        magnitudes.summarize_groups(scored, "motion_group"),
        magnitudes.compare_static_with_moving(scored),
        magnitudes.estimate_sampling_bias(select_dense_pairs(pairs)),
        relate_to_labels(pairs, labels),
        compare_estimators(pairs),
        simulate_sampling(pairs),
    )
    print(*(markdown_table(table, ".4g") for table in tables), sep="\n\n")


if __name__ == "__main__":
    main()
