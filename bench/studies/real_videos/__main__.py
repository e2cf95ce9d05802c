"""Command line of `python -m bench.studies.real_videos`."""

import argparse
from collections.abc import Sequence
from pathlib import Path

from bench._system.console import log_message
from bench.errors import BenchError
from bench.studies import real_videos
from bench.studies.real_videos.addresses import list_videos_for_tests, list_videos_of_splits
from bench.studies.real_videos.github_files import GitHub, download_videos
from bench.studies.stability.labels import SPLITS


def main(arguments: Sequence[str] | None = None, github: GitHub | None = None) -> None:
    """Download the videos, and exit with status 1 if any is still missing."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.real_videos",
        description=real_videos.__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("folder", type=Path, metavar="DATA", help="the destination, outside the repository")
    parser.add_argument(
        "--split", nargs="+", choices=SPLITS, help="splits of labels.csv (default: the videos that the tests read)"
    )
    options = parser.parse_args(arguments)
    videos = list_videos_of_splits(options.split) if options.split else list_videos_for_tests()
    try:
        options.folder.mkdir(parents=True, exist_ok=True)
        failures = download_videos(videos, options.folder, github or GitHub())
    except (BenchError, OSError) as error:
        parser.exit(2, f"error: cannot store the videos in {options.folder}: {error}\n")
    for path, reason in failures.items():
        log_message(f"error: {path}: {reason}")
    print(f"{len(videos) - len(failures)} of {len(videos)} files are in {options.folder}, with verified hashes.")
    if failures:
        parser.exit(1, "Run the command again to retry the others.\n")


if __name__ == "__main__":
    main()
