"""`run.color_conversion` decides how external videos are decoded, and scores of the two conversions never mix."""

import json
from dataclasses import replace
from pathlib import Path

import av
import numpy as np
import pytest

import bench
import metrics
from bench.analysis.records.mismatches import find_other_settings
from bench.config.settings import COLOR_CONVERSION
from bench.store.records import read_record
from metrics.decoding import VideoReader, read_frames
from metrics.errors import SettingError
from tests.e2e.score.scoring import get_brightness, load_records, replace_stored_score, score
from tests.support.commands import call

FAST = f"--set={COLOR_CONVERSION}=fast"


def write_yuv_video(path: Path, seed: int) -> Path:
    path.parent.mkdir(exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=8)
        stream.codec_context.width, stream.codec_context.height = 64, 32
        stream.codec_context.pix_fmt = "yuv420p"
        for frame in np.random.default_rng(seed).integers(0, 256, (6, 32, 64, 3), dtype=np.uint8):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
    return path


def decode_with_pyav(path: Path) -> np.ndarray:
    with av.open(str(path)) as container:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])


@pytest.fixture
def video(here: Path) -> Path:
    write_yuv_video(Path("other/fox.mp4"), 1)
    return write_yuv_video(Path("model/fox.mp4"), 0)


def test_the_fast_conversion_is_that_of_pyav(video: Path) -> None:
    fast = np.concatenate([*read_frames(video, chunk=4, color_conversion="fast")])
    np.testing.assert_array_equal(fast, decode_with_pyav(video))
    assert not np.array_equal(fast, next(read_frames(video)))
    with pytest.raises(SettingError, match='must be "exact" or "fast"'):
        VideoReader(video, color_conversion="quick")


def test_the_conversions_have_separate_cached_features(video: Path) -> None:
    assert VideoReader(video).cache_key("abc") == "abc"
    assert VideoReader(video, color_conversion="fast").cache_key("abc") != "abc"


@pytest.mark.slow
def test_a_protocol_selects_the_conversion_and_scores_record_it(video: Path) -> None:
    scores = score("model", "--profile", "table1", "--out", "results/scores")
    assert get_brightness(scores) == [pytest.approx(decode_with_pyav(video).mean())]
    assert load_records()[0]["scores"]["brightness"]["settings"][COLOR_CONVERSION] == "fast"
    score("other")
    assert load_records()[1]["scores"]["brightness"]["settings"][COLOR_CONVERSION] == "fast"


def test_the_python_function_follows_the_profile(video: Path) -> None:
    def compute_flickering(**options: str) -> float | None:
        return metrics.score(video, metrics=["flickering"], **options)["flickering"].value

    fast = metrics.score_frames(decode_with_pyav(video), 8, metrics=["flickering"])["flickering"].value
    assert compute_flickering(profile="vbench") == compute_flickering(color_conversion="fast") == fast
    assert compute_flickering(profile="vbench", color_conversion="exact") == compute_flickering() != fast


@pytest.mark.slow
def test_a_folder_of_an_earlier_release_stays_exact_until_the_setting_is_passed(
    video: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (exact,) = get_brightness(score("model"))
    assert COLOR_CONVERSION not in load_records()[0]["scores"]["brightness"]["settings"]
    replace_stored_score(exact, -1.0)
    run_file = Path("results/scores/run.json")
    run = json.loads(run_file.read_text())
    del run["settings"]["run"]["color_conversion"]
    run_file.write_text(json.dumps(run))

    assert get_brightness(score("model", "--profile", "vbench", "--out", "results/scores")) == [-1.0]
    assert "keeps its exact color conversion" in capsys.readouterr().err
    assert get_brightness(score("model", FAST)) == [pytest.approx(decode_with_pyav(video).mean())]
    assert get_brightness(score("model", f"--set={COLOR_CONVERSION}=exact")) == [exact]


@pytest.mark.slow
def test_only_external_videos_with_another_conversion_are_not_ranked(video: Path) -> None:
    score("model")
    score("other", FAST)
    exact, fast = (read_record(path) for path in sorted(Path("results/scores/cells").glob("*/*.json")))
    assert find_other_settings([exact, fast], "brightness") == {"other"}
    generated = replace(exact, source="")
    assert not find_other_settings([generated, fast], "brightness")


def test_the_gate_does_not_compare_the_conversions(video: Path, capsys: pytest.CaptureFixture[str]) -> None:
    for conversion in ("exact", "fast"):
        bench.score(video, metrics="exposure", out=conversion, set={COLOR_CONVERSION: conversion})
    assert call("compare", "exact", "fast", "--fail-if-worse") == 1
    output = " ".join(capsys.readouterr().out.split())
    assert f"the same `--set {COLOR_CONVERSION}=VALUE`" in output


def test_fidelity_metrics_read_both_videos_with_the_conversion(video: Path) -> None:
    def compute_psnr(conversion: str) -> float:
        settings = {COLOR_CONVERSION: conversion}
        table = bench.score(["other"], metrics="psnr", reference="model", out="out", set=settings)
        return table[table.method == "other"].value.item()

    errors = (decode_with_pyav(video).astype(float) - decode_with_pyav(Path("other/fox.mp4"))) ** 2
    expected = 10 * np.log10(255**2 / errors.mean())
    assert compute_psnr("exact") != pytest.approx(expected)
    assert compute_psnr("fast") == pytest.approx(expected)
