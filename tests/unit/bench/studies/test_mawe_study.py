"""The MAWE study measures each pair once, and its stored values give the figures on the card."""

import pandas as pd
import pytest

from bench.store.ffv1 import VideoWriter
from bench.studies.mawe import __main__ as study
from bench.studies.mawe.measuring import SHIPPED_PAIRS, measure_missing_pairs, select_compared_videos, shorten_path
from bench.studies.mawe.originals import SHIPPED_ORIGINAL_PAIRS, measure_originals, select_originals
from bench.studies.mawe.scales import score_videos
from bench.studies.speed import moving_texture
from bench.studies.stability.labels import SHIPPED_LABELS
from metrics.cards import load_cards


def test_pairs_are_measured_once(tmp_path):
    frames = moving_texture(21, 32, 32)
    with VideoWriter(tmp_path / "clip.mkv", 8.0) as video:
        video.write(frames)
    (tmp_path / "videos").mkdir()
    (tmp_path / "clip.mkv").rename(tmp_path / "videos" / "clip.mp4")
    meters = {"coarse": lambda pair: [int(pair[0].sum()) % 1000, int(pair[1].sum()) % 1000, 0]}
    for _ in range(2):
        measure_missing_pairs(tmp_path, ["videos/clip.mp4"], meters, tmp_path / "pairs.csv")
    stored = pd.read_csv(tmp_path / "pairs.csv")[["pair", "warp_error", "motion"]]
    assert stored.to_numpy().tolist() == [[pair, *meters["coarse"](frames[pair:])[:2]] for pair in (1, 19)]


def test_an_interrupted_study_of_originals_is_balanced_and_resumes(tmp_path):
    with VideoWriter(tmp_path / "clip.mkv", 8.0) as video:
        video.write(moving_texture(21, 32, 32))
    files, output = dict.fromkeys(["aa", "bb"], tmp_path / "clip.mkv"), tmp_path / "pairs.csv"
    values = [[1, 1, 1]] * 3
    with pytest.raises(IndexError):
        measure_originals(files, lambda frames: values.pop(), output)
    measure_originals(files, lambda frames: [2, 2, 2], output)
    stored = pd.read_csv(output)
    assert stored.sha256.tolist() == ["aa", "bb"] * 4
    assert stored.motion.tolist() == [1] * 3 + [2] * 5
    assert set(stored.sort_values("pair").groupby("sha256").pair.diff().dropna()) == {5}


def test_the_card_states_the_measured_scales():
    videos = select_originals(pd.read_csv(SHIPPED_LABELS))
    scores = score_videos(pd.read_csv(SHIPPED_ORIGINAL_PAIRS), "sha256")
    assert set(scores.index) == set(videos.index)
    means = scores.official.groupby(videos.published_model.str.lower()).mean()
    sentence = f"It gives StreamingT2V {means['streamingt2v']:.1f} and FreeNoise {means['freenoise']:.1f}"
    assert sentence in load_cards()["mawe"].real
    assert f"each of {len(scores)} original videos" in load_cards()["mawe"].real


def test_the_study_selects_the_videos_behind_the_card():
    selected = select_compared_videos(pd.read_csv(SHIPPED_LABELS))
    assert set(map(shorten_path, selected)) == set(pd.read_csv(SHIPPED_PAIRS).query("variant == 'full'").video)
    assert f"each of {len(selected)} videos" in load_cards()["mawe_fast"].real


@pytest.mark.slow
def test_the_card_states_the_measured_accuracy():
    for _, row in study.compare_estimators(study.read_pairs(SHIPPED_PAIRS)).iterrows():
        assert f"{row['Spearman']:.2f} [{row['95% low']:.2f}, {row['95% high']:.2f}]" in load_cards()["mawe_fast"].real
