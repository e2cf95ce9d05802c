"""Print the rank correlations of five metrics with the ratings that people gave to FETV's generated clips.

A second table compares CLIP with FETV's own CLIPScore, and within the clips of one prompt.

With `--ratings` alone, the stored scores are used. With `--clips`, missing scores are computed first, which can take
over 20 minutes on one core and needs the weights of `python -m bench fetch clip subject_consistency mawe`.

Example:
    $ python -m bench.studies.human_ratings --ratings FETV-EVAL
    $ python -m bench.studies.human_ratings --ratings FETV-EVAL --clips FETV --scores my-scores.csv
"""

import argparse
from pathlib import Path

import pandas as pd

from bench.studies.human_ratings.alignment import compare_clip_scores
from bench.studies.human_ratings.fetv import list_clips, read_clip_scores, read_ratings
from bench.studies.human_ratings.rating_correlations import compare_with_ratings
from bench.validation.templating import markdown_table

SHIPPED_SCORES = Path(__file__).with_name("scores.csv")
"""The scores behind the manual's table.

The networks ran in bfloat16, and `mawe_fast` used the RAFT authors' `raft-sintel.pth`. A metric with fewer than 140
clips was scored on the first prompts of every model.
"""


def main() -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--ratings", type=Path, required=True, help="a checkout of llyx97/FETV-EVAL")
    parser.add_argument("--clips", type=Path, help="a checkout of llyx97/FETV")
    parser.add_argument("--scores", type=Path, help="the CSV file of scores; use one file per RAFT checkpoint")
    parser.add_argument("--flow-weights", default="", help="a RAFT checkpoint (default: torchvision's)")
    options = parser.parse_args()
    ratings = read_ratings(options.ratings)
    if options.clips:
        if options.scores is None:
            parser.error("--clips needs --scores, the file to which the scores are written")
        from bench.studies.human_ratings.measuring import score_missing_clips

        score_missing_clips(list_clips(options.clips), options.flow_weights, options.scores)
    scores = pd.read_csv(options.scores or SHIPPED_SCORES)
    print(markdown_table(compare_with_ratings(scores, ratings)))
    clip_scores = scores[scores.metric == "clip"].set_index(["model", "prompt_id"])["value"]
    if not clip_scores.empty:
        table = compare_clip_scores(clip_scores, read_clip_scores(options.ratings), ratings["alignment"].mean(axis=1))
        print(f"\n{markdown_table(table)}")


if __name__ == "__main__":
    main()
