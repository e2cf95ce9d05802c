"""The MAWE study measures each pair once, and its stored values give the figures on the card."""

import numpy as np
import pandas as pd
import pytest

from bench.errors import BenchError
from bench.store.ffv1 import VideoWriter
from bench.studies.mawe import __main__ as study
from bench.studies.mawe import clip_and_scuts, jumps
from bench.studies.mawe.magnitudes import score_videos
from bench.studies.mawe.measuring import SHIPPED_PAIRS, measure_missing_pairs, select_compared_videos, shorten_path
from bench.studies.mawe.originals import SHIPPED_ORIGINAL_PAIRS, measure_originals, select_originals
from bench.studies.speed import moving_texture
from bench.studies.stability.labels import SHIPPED_LABELS
from generators.weights import resolve_weights
from metrics import score_frames
from metrics.alignment.clip import ClipScore
from metrics.cards import load_cards
from tests.conftest import REPOSITORY
from tests.support.curve_runs import make_video


def test_a_seam_belongs_to_the_pair_that_ends_with_its_frame():
    video = make_video("a", error=[2.0, 2.0, 10.0, 2.0], num_frames=5, seams=(3,))
    row = jumps.tabulate_models([video, make_video("without_seams", seams=())]).loc["a"]
    expected = {"warp error, seams": 10, "warp error, others": 2, "MAWE": 4, "without seams": 2}
    assert row[list(expected)].to_dict() == expected
    with pytest.raises(BenchError, match="no video has both seams and MAWE"):
        jumps.tabulate_models([make_video("without_seams", seams=())])


@pytest.mark.slow
def test_jumps_improve_mawe_and_slow_motion_worsens_it():
    mawe = jumps.tabulate_rendered_clips(count=1)["mawe"]
    assert mawe["with jumps"] < mawe["unchanged"] < mawe["at half speed"]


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
    sentence = f"gives StreamingT2V {means['streamingt2v']:.1f} and FreeNoise {means['freenoise']:.1f}"
    assert sentence in load_cards()["mawe"].real
    assert f"each of {len(scores)} original videos" in load_cards()["mawe"].real


@pytest.mark.slow
def test_originals_get_scuts_and_with_a_prompt_clip_on_evenly_spaced_frames(tmp_path):
    frames = np.concatenate([moving_texture(20, 32, 32) // 4, 255 - moving_texture(20, 32, 32) // 4])
    with VideoWriter(tmp_path / "clip.mkv", 8.0) as video:
        video.write(frames)
    files, output = dict.fromkeys(["aa", "bb"], tmp_path / "clip.mkv"), tmp_path / "scores.csv"
    clip = ClipScore(weights=str(resolve_weights("mini:clip_score")))
    for _ in range(2):
        clip_and_scuts.score_originals(files, {"aa": "a red ball"}, {"ViT-L-14": clip}, output)
    stored = pd.read_csv(output)
    expected = score_frames(frames[[10, 30]], 8.0, "a red ball", [clip])["clip"].value
    assert stored[["sha256", "frames", "scuts"]].to_numpy().tolist() == [["aa", 40, 1], ["bb", 40, 1]]
    assert stored["ViT-L-14"].tolist() == pytest.approx([expected, np.nan], rel=1e-4, nan_ok=True)
    assert "a red ball" not in output.read_text()


@pytest.mark.parametrize("content", ["", "path,prompt\na.mp4,a ball\n"])
def test_a_file_of_prompts_without_hashes_is_rejected(tmp_path, content):
    (tmp_path / "prompts.csv").write_text(content)
    with pytest.raises(BenchError, match="the columns sha256 and prompt"):
        clip_and_scuts.read_prompts(tmp_path / "prompts.csv")


@pytest.mark.slow
def test_the_manual_states_the_measured_clip_and_scuts():
    videos = select_originals(pd.read_csv(SHIPPED_LABELS)).dropna(subset="published_model")
    scores = pd.read_csv(clip_and_scuts.SHIPPED_ORIGINAL_SCORES, index_col="sha256")
    assert set(scores.index) == set(videos.index)
    overall = clip_and_scuts.compare_clip(videos.join(scores)).iloc[-1]
    figures = (f"{overall.videos} videos", f"{overall['published CLIP']:.2f}", overall["ViT-B-32"], overall["ViT-L-14"])
    assert [figure for figure in figures if figure not in load_cards()["clip"].real] == []
    cuts = clip_and_scuts.compare_scuts(videos.join(scores)).iloc[-1]
    page = (REPOSITORY / "docs/reference/validation-status.md").read_text(encoding="utf-8")
    assert f"{cuts.SCuts} cuts, and Table 1 has {cuts['published SCuts']:.2f}" in page


def test_the_study_selects_the_videos_behind_the_card():
    selected = select_compared_videos(pd.read_csv(SHIPPED_LABELS))
    assert set(map(shorten_path, selected)) == set(pd.read_csv(SHIPPED_PAIRS).query("variant == 'full'").video)
    assert f"each of {len(selected)} videos" in load_cards()["mawe_fast"].real


@pytest.mark.slow
def test_the_card_states_the_measured_accuracy():
    for _, row in study.compare_estimators(study.read_pairs(SHIPPED_PAIRS)).iterrows():
        assert f"{row['Spearman']:.2f} [{row['95% low']:.2f}, {row['95% high']:.2f}]" in load_cards()["mawe_fast"].real
