"""Tests of the studies of the refiner: their cached variants, scores and figures."""

from pathlib import Path

import numpy as np
import pytest
import torch
from diffusers import UNet3DConditionModel

from bench.inputs.prompt_lists import load_prompts
from bench.studies import blending
from bench.studies.blending import draw_slices, generate_variants, score_variant
from bench.studies.refiner import main, measure_sharpness, psnr
from generators.api import Frames
from generators.components.loading import load_codec, load_text_encoder
from generators.mini.grammar import parse
from generators.mini.renderer import Clip
from generators.mini.tasks.refiner import CONFIG
from generators.pipelines import PipelineSettings
from generators.streaming_t2v.refiner import Refiner, pad_rows_when_downsampling
from generators.weights import resolve_weights

PROMPT = load_prompts("mini").prompts[0]


@pytest.fixture
def refiner() -> Refiner:
    """An untrained refiner with chunks of six frames."""
    base, settings = [resolve_weights("mini:text_to_video")], PipelineSettings()
    torch.manual_seed(0)
    return Refiner(
        pad_rows_when_downsampling(UNet3DConditionModel(**CONFIG).eval()),
        load_codec(base, settings, batch=1),
        load_text_encoder(base, settings),
        chunk=6, overlap=2, canvas_height=128, canvas_width=128, start=400, steps=2, guidance_scale=1.0,
    )  # fmt: skip


def noise(seed: int) -> Frames:
    return np.random.default_rng(seed).integers(0, 256, (10, 128, 128, 3), dtype=np.uint8)


@pytest.mark.slow
def test_variants_differ_and_are_cached(refiner: Refiner, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    videos = generate_variants(PROMPT, refiner, tmp_path, num_frames=10)
    assert {frames.shape for frames in videos.values()} == {(10, 128, 128, 3)}
    assert not np.array_equal(videos["independent"], videos["released"])
    assert 20 < psnr(videos["bilinear"], videos["truth"]) < 40
    assert measure_sharpness(videos["bilinear"]) < measure_sharpness(videos["truth"])
    monkeypatch.delattr(Refiner, "refine")
    assert np.array_equal(generate_variants(PROMPT, refiner, tmp_path, num_frames=10)["released"], videos["released"])


@pytest.mark.slow
def test_jump_near_a_chunk_boundary_is_detected_in_the_overlap() -> None:
    truth = Clip(parse(PROMPT.text), seed=0).render(0, 12)
    jumping = np.concatenate([truth[:5], 255 - truth[5:]])
    at_the_join, in_the_overlap = score_variant(jumping, PROMPT.text, joins=[7], overlap=2).values()
    assert (at_the_join or 0) < 2 < 5 < (in_the_overlap or 0)


def test_psnr_and_sharpness_match_known_values() -> None:
    black = np.zeros((2, 8, 8, 3), np.uint8)
    assert psnr(black + np.uint8(255), black) == pytest.approx(0)
    assert psnr(black + np.uint8(51), black) == pytest.approx(20 * np.log10(5))
    ramp = np.broadcast_to(np.arange(8, dtype=np.uint8)[:, None] * np.uint8(3), (2, 8, 8))
    assert measure_sharpness(np.repeat(ramp[..., None], 3, axis=3)) == pytest.approx(3)


@pytest.mark.slow
def test_refiner_study_prints_its_tables_and_the_path_of_its_figure(tmp_path: Path, capsys) -> None:
    main([str(tmp_path / "study"), "--scenes", "1", "--frames", "2"])
    printed = capsys.readouterr().out
    assert "| `without the U-Net` | 1 | " in printed
    assert "| minus `bilinear` | PSNR, dB ↑ | " in printed
    (figure,) = (tmp_path / "study").iterdir()
    assert printed.endswith(f"wrote {figure}\n")


def test_slices_are_saved_as_an_image(tmp_path: Path) -> None:
    from PIL import Image

    videos = {"a": noise(0), "b": noise(1)}
    draw_slices(videos, [6], tmp_path / "slices.png", first=0, count=10)
    with Image.open(tmp_path / "slices.png") as slices:
        assert slices.width > 300


@pytest.mark.slow
def test_figures_are_written_only_into_the_given_folder(workdir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(blending, "generate_variants", lambda *_: {"truth": np.concatenate([noise(0)] * 6)})
    threads = str(torch.get_num_threads())
    monkeypatch.setattr("sys.argv", ["blending", "out", "--draw", "--prompts", "1", "--threads", threads])
    blending.main()
    assert [path.name for path in workdir.iterdir()] == ["out"]
    assert len(list(workdir.glob("out/*.png"))) == 2
