"""SSIM and PSNR against scikit-image as an independent oracle."""

import numpy as np
import pytest

from metrics.reference.fidelity import SSIM_SIDE, SSIM_STRIP_ROWS, Psnr, Reference, Ssim

oracle = pytest.importorskip("skimage.metrics", reason="scikit-image has no build for this Python")

WANG_2004 = {"gaussian_weights": True, "sigma": 1.5, "use_sample_covariance": False, "data_range": 255}


def make_video_pair(height, width):
    """Return a reference video and a copy with noise, a shift, inverted colors, no content and no change."""
    rng = np.random.default_rng(0)
    texture = rng.integers(0, 256, (height, width, 3), np.uint8).repeat(3, 0).repeat(3, 1)[:height, :width]
    noisy = np.clip(texture + rng.normal(0, 12, texture.shape), 0, 255).astype(np.uint8)
    frames = np.stack([noisy, np.roll(texture, 1, axis=1), 255 - texture, np.zeros_like(texture), texture])
    return frames, np.stack([texture] * len(frames))


def score_against(metric, frames, reference):
    accumulator = metric.beside(Reference([reference]), fps=8.0)
    accumulator.update(frames)
    return accumulator.compute()


@pytest.mark.parametrize("size", [(SSIM_SIDE, SSIM_SIDE), (37, 64), (2 * SSIM_STRIP_ROWS + SSIM_SIDE, 20)])
def test_ssim_matches_scikit_image(size):
    frames, reference = make_video_pair(*size)
    pairs = zip(frames, reference, strict=True)
    expected = [oracle.structural_similarity(*pair, channel_axis=-1, **WANG_2004) for pair in pairs]
    score = score_against(Ssim(), frames, reference)
    np.testing.assert_allclose(score.series["similarity"], expected, rtol=0, atol=1e-9)
    assert score.value == pytest.approx(np.mean(expected), abs=1e-9)


def test_psnr_matches_scikit_image():
    frames, reference = make_video_pair(37, 64)
    expected = oracle.peak_signal_noise_ratio(reference, frames, data_range=255)
    assert score_against(Psnr(), frames, reference).value == pytest.approx(expected, abs=1e-9)
