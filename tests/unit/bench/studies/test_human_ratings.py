"""The study that correlates scores with FETV's ratings, on made-up ratings."""

import json

import numpy as np
import pandas as pd
import pytest
from scipy.stats import spearmanr

from bench.errors import ConfigError
from bench.studies.human_ratings.alignment import compare_clip_scores, count_agreeing_pairs
from bench.studies.human_ratings.fetv import ASPECTS, MODELS, RATERS, SCORE_FILES, read_clip_scores, read_ratings
from bench.studies.human_ratings.rating_correlations import MEASURED_ASPECTS, compare_with_ratings, correlate


def test_a_difference_between_models_does_not_count_within_a_model():
    index = pd.MultiIndex.from_product([["a", "b"], range(3)], names=["model", "prompt_id"])
    scores = pd.Series([3.0, 2, 1, 13, 12, 11], index)
    ratings = pd.Series([1.0, 2, 3, 3, 4, 5], index)
    assert correlate(scores, ratings) == pytest.approx((spearmanr(scores, ratings).statistic, -1))


def test_a_metric_whose_lower_values_are_better_changes_its_sign(tmp_path):
    lines = [json.dumps({str(prompt): dict.fromkeys(ASPECTS, prompt + 1)}) for prompt in range(5)]
    for rater in RATERS:
        folder = tmp_path / "manual_eval_results" / rater
        folder.mkdir(parents=True)
        for _, name in MODELS.values():
            (folder / f"manual_eval_results_{name}.json").write_text("\n".join(lines))
    rows = [(model, prompt, metric, prompt) for model in MODELS for prompt in range(3) for metric in MEASURED_ASPECTS]
    scores = pd.DataFrame(rows, columns=["model", "prompt_id", "metric", "value"])
    table = compare_with_ratings(scores, read_ratings(tmp_path))
    assert set(table["Clips"]) == {"12"}
    assert table["Static quality"].tolist() == ["1.00 / 1.00"] * 2 + ["-1.00 / -1.00"] + ["1.00 / 1.00"] * 3


def test_equal_ratings_and_missing_scores_give_no_pair_and_equal_scores_count_half():
    scores = np.array([[1.0, 2, 3], [1, 1, 0], [np.nan, 2, 1]])
    ratings = np.array([[1.0, 3, 2], [1, 2, 2], [1, 3, 2]])
    num_agreeing, num_pairs = count_agreeing_pairs(scores, ratings)
    assert (num_agreeing.tolist(), num_pairs.tolist()) == ([2, 0.5, 1], [3, 2, 1])


def test_a_score_can_order_every_pair_and_still_correlate_negatively(tmp_path):
    """The second prompt has the higher scores and the lower ratings."""
    folder = tmp_path / "auto_eval_results/CLIPScore"
    folder.mkdir(parents=True)
    for rank, name in enumerate(SCORE_FILES.values()):
        (folder / f"auto_eval_results_{name}.json").write_text(json.dumps({"0": rank, "1": 10 + rank}))
    published = read_clip_scores(tmp_path)
    ratings = (published + 10) % 20
    table = compare_clip_scores(-published[published < 10], published, ratings)
    assert table.to_numpy().tolist() == [["4", "-1.00", "0.00"], ["4", "1.00", "1.00"], ["8", "-0.52", "1.00"]]


def test_a_wrong_folder_is_named(tmp_path):
    with pytest.raises(ConfigError, match="Pass the root folder"):
        read_ratings(tmp_path)
