"""PSNR, SSIM and LPIPS against the results of widely used scripts."""

import json
import sys
from pathlib import Path

import numpy as np
import pytest

from metrics import WeightsError, score
from metrics.decoding import reader
from metrics.reference import fidelity
from metrics.reference.fidelity import ALEXNET_FILE, IDENTICAL_PSNR, Fidelity, Lpips, Psnr, Ssim
from tests.conftest import golden
from tests.parity.quality_networks import fill_weights

GOLDEN = golden("fidelity")
VALUES = json.loads((GOLDEN / "fidelity.json").read_text())
REFERENCE = GOLDEN / "clips" / "ref.mkv"


def score_clip(name: str, metric: Fidelity) -> tuple[float, np.ndarray, dict[str, object]]:
    video = REFERENCE if name == "equal" else GOLDEN / "clips" / f"{name}.mkv"
    result = score(video, metrics=[metric])[metric.info.name]
    return result.value, np.array(result.series[metric.column]), dict(result.parts)


@pytest.mark.parametrize("name", VALUES["pairs"])
def test_psnr_uses_the_mean_squared_error(name: str) -> None:
    expected = VALUES["pairs"][name]
    value, errors, parts = score_clip(name, Psnr(str(REFERENCE)))
    np.testing.assert_allclose(errors, expected["per_frame"]["mse_0_255"], rtol=1e-6)
    assert value == (IDENTICAL_PSNR if name == "equal" else pytest.approx(expected["own_whole"]["psnr"], rel=1e-6))
    assert parts["mean_of_frames"] == pytest.approx(expected["scripts"]["teacache"]["psnr"], abs=1e-3)
    for window in expected["own_windows_1s"]:
        score = Psnr().window({"error": errors.tolist()}, *window["frames"])
        assert score == (IDENTICAL_PSNR if window["psnr"] == "inf" else pytest.approx(window["psnr"], rel=1e-6))


def test_the_two_videos_may_come_in_different_chunks(monkeypatch: pytest.MonkeyPatch) -> None:
    expected, _, _ = score_clip("noisy", Psnr(str(REFERENCE)))
    monkeypatch.setattr(reader, "CHUNK_PIXELS", 0)  # one frame at a time, as for large frames
    assert score_clip("noisy", Psnr(str(REFERENCE)))[0] == expected


@pytest.mark.parametrize("name", VALUES["pairs"])
def test_ssim_has_a_gaussian_window_and_no_border(name: str) -> None:
    expected = VALUES["pairs"][name]
    value, similarities, _ = score_clip(name, Ssim(str(REFERENCE)))
    np.testing.assert_allclose(similarities, expected["per_frame"]["ssim_gauss11_valid_skimage"], atol=1e-6)
    assert value == pytest.approx(expected["own_whole"]["ssim"], abs=1e-6)


def test_ssim_does_not_depend_on_the_strip_height(monkeypatch: pytest.MonkeyPatch) -> None:
    expected, _, _ = score_clip("noisy", Ssim(str(REFERENCE)))
    monkeypatch.setattr(fidelity, "SSIM_STRIP_ROWS", 7)
    assert score_clip("noisy", Ssim(str(REFERENCE)))[0] == pytest.approx(expected, rel=1e-12)


@pytest.mark.parametrize("package", ["here", "missing"])
def test_missing_weights_error_names_the_fetch_command(package: str, monkeypatch: pytest.MonkeyPatch) -> None:
    if package == "missing":
        monkeypatch.setitem(sys.modules, "lpips", None)
    with pytest.raises(WeightsError, match=f"python -m bench fetch lpips.*{ALEXNET_FILE}"):
        Lpips(weights="nowhere.pth").begin("", 8.0)


@pytest.fixture(scope="module")
def alexnet(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A file like torchvision's AlexNet, with the weights that the golden values were made with."""
    import torch
    from torchvision.models import alexnet

    pytest.importorskip("lpips")
    seed, gains = (VALUES["networks"]["alexnet"][key] for key in ("seed", "gains"))
    network = alexnet(weights=None)
    fill_weights(network.features, seed, gains)
    file = tmp_path_factory.mktemp("weights") / ALEXNET_FILE
    torch.save(network.state_dict(), file)
    return file


@pytest.mark.slow
@pytest.mark.parametrize("name", ["equal", "noisy", "hue", "jump"])
def test_lpips_matches_the_official_implementation(name: str, alexnet: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("metrics.runtime.weights.file_sha256", lambda path: "7be5be79")
    expected = VALUES["pairs"][name]
    value, distances, _ = score_clip(name, Lpips(str(REFERENCE), weights=str(alexnet)))
    np.testing.assert_allclose(distances, expected["per_frame"]["lpips_alex"], atol=1e-6)
    assert value == pytest.approx(expected["own_whole"]["lpips"], abs=1e-6)


@pytest.mark.slow
@pytest.mark.parametrize("heads", ["weights/v0.0/alex.pth", "missing.pth"])
def test_lpips_rejects_other_heads(heads: str, alexnet: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("metrics.runtime.weights.file_sha256", lambda path: "7be5be79")
    monkeypatch.setattr(fidelity, "LPIPS_HEADS_FILE", heads)
    with pytest.raises(WeightsError, match="published heads of LPIPS"):
        Lpips(str(REFERENCE), weights=str(alexnet)).begin("", 8.0)


@pytest.mark.slow
def test_weights_with_the_wrong_hash_are_rejected(alexnet: Path) -> None:
    with pytest.raises(WeightsError, match="is not the official alexnet-owt"):
        Lpips(str(REFERENCE), weights=str(alexnet)).begin("", 8.0)
