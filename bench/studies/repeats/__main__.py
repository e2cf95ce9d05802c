"""Command line of `python -m bench.studies.repeats`."""

import argparse
from collections.abc import Sequence
from pathlib import Path

import pandas as pd

from bench.errors import BenchError
from bench.studies import repeats
from bench.studies.repeats.edits import TOLERANCE_SECONDS, measure_edits
from bench.studies.repeats.measuring import measure_verdicts
from bench.studies.repeats.verdict_counts import (
    label_whole_videos,
    read_verdict_file,
    summarize_accuracy,
    summarize_encodings,
)
from bench.studies.repeats.video_list import list_videos
from bench.validation.templating import markdown_table
from metrics.stability.variants import BUNDLED, DINOV2


def print_summary(verdicts: pd.DataFrame) -> None:
    """Print the accuracy with each variant of `degradation`, and the verdicts that other encodings keep."""
    for variant in (DINOV2, *BUNDLED):
        print(markdown_table(summarize_accuracy(verdicts, variant)), end="\n\n")
    print(markdown_table(summarize_encodings(verdicts)))


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.repeats",
        description=repeats.__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("folder", type=Path, nargs="?", metavar="VIDEOS", help="the folder with the videos")
    parser.add_argument("--out", type=Path, help="a CSV file for the verdicts on VIDEOS")
    options = parser.parse_args(arguments)
    if options.folder is None:
        if options.out:
            parser.error("--out needs VIDEOS, the folder with the videos to score")
        print_summary(read_verdict_file())
        return

    listed = list_videos()
    videos = [video for video in listed if (options.folder / video.label.path).is_file()]
    if not videos:
        parser.error(f"{options.folder} has none of the videos. See --help for the command that downloads them.")
    print(f"Scoring {len(videos)} of the {len(listed)} listed videos.")
    try:
        verdicts = measure_verdicts(videos, options.folder)
    except BenchError as error:
        parser.exit(2, f"error: {error}\n")
    print_summary(verdicts)
    if options.out:
        verdicts.to_csv(options.out, index=False)

    whole = label_whole_videos(verdicts, DINOV2)
    unflagged = set(whole.path[~whole.is_flagged])
    found = measure_edits([video.label for video in videos if video.label.path in unflagged], options.folder)
    print(f"Edits found within {TOLERANCE_SECONDS:g} s, of {len(found)}:\n{found.sum().to_string()}")


if __name__ == "__main__":
    main()
