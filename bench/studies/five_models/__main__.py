"""Command line of `python -m bench.studies.five_models`."""

import argparse
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd

from bench import score
from bench.analysis.loader import load_results
from bench.errors import BenchError, ConfigError
from bench.reporting.html.failures import PUBLIC_URL
from bench.store.bundles import open_records
from bench.store.file_operations import file_digest
from bench.studies import five_models
from bench.studies.five_models.detector_rankings import compare_variants
from bench.studies.publish import publish
from bench.studies.real_videos.addresses import Address
from bench.studies.real_videos.github_files import GitHub
from bench.validation.templating import markdown_table
from metrics.cards import metrics_with_trait
from metrics.stability.variants import DINOV2

VIDEOS = Path(__file__).with_name("videos.csv")

REPOSITORY = "Reward-Forcing/reward-forcing.github.io"

COMMIT = "de1b84c7ceb15d3a639aef4d40dc61a81b213595"
"""The commit of the source that has these files."""

TITLES = {
    "reward_forcing": "Reward Forcing",
    "longlive": "LongLive",
    "self_forcing": "Self-Forcing",
    "skyreels": "SkyReels",
    "causvid": "CausVid",
}
"""The name of each model as its authors spell it, by method name."""

PIXEL_METRICS = ("scuts", "stillness", "exposure", "collapse", "repetition")
METRICS = (*PIXEL_METRICS, *metrics_with_trait("stability"), *metrics_with_trait("shares_dinov2"))
"""The metrics that `score` computes after `fetch degradation`."""

SETTINGS = {"metrics.degradation.model": DINOV2, "metrics.stillness.flow": ""}
"""With these settings, the scores do not depend on which other weights have been fetched."""


def build_manifest(source: Path) -> pd.DataFrame:
    """Return the manifest of the videos in a clone of the source, with their public addresses.

    Raises:
        ConfigError: A video is missing or has changed.
    """
    rows = []
    for video in pd.read_csv(VIDEOS).itertuples():
        path = source.absolute() / video.repo_path
        if not path.is_file() or file_digest(path) != video.sha256:
            raise ConfigError(f"{path} is missing or has changed. Check out commit {COMMIT} in {source}")
        prompt = f"Prompt {video.prompt_number + 1}"
        url = GitHub().locate_file(Address(REPOSITORY, COMMIT, video.repo_path))
        rows.append({"path": path, "method": TITLES[video.model], "prompt": prompt, PUBLIC_URL: url})
    return pd.DataFrame(rows)


def score_videos(source: Path, out: str) -> None:
    """Score the videos into the results folder `out`.

    Raises:
        BenchError: A video is missing, or a score could not be computed.
    """
    with TemporaryDirectory() as scratch:
        manifest = Path(scratch, "manifest.csv")
        build_manifest(source).to_csv(manifest, index=False)
        scores = score(manifest=manifest, metrics=METRICS, out=out, set=SETTINGS)
    missing = scores[scores["status"] != "ok"]
    if len(missing):
        raise ConfigError(f"{out}: {len(missing)} scores are missing. The first reason: {missing['reason'].iloc[0]}")


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.five_models",
        description=five_models.__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("source", type=Path, nargs="?", help=f"a clone of {REPOSITORY}")
    parser.add_argument("file", type=Path, help="ZIP file to write or, without a source, to read")
    parser.add_argument("--out", default="results/five-models", help="results folder, whose report shows the videos")
    options = parser.parse_args(arguments)
    try:
        if options.source is None:
            print(markdown_table(compare_variants(load_results([open_records(str(options.file))]).stored)))
            return
        score_videos(options.source, options.out)
        publish(options.out, prompts=0, target=options.file)
    except BenchError as error:
        parser.exit(2, f"error: {error}\n")
    print(f"{options.file}: {options.file.stat().st_size / 1e6:.1f} MB")


if __name__ == "__main__":
    main()
