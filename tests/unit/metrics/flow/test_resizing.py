"""Resizing for optical flow is bit-identical across releases, thread counts, CPUs and devices."""

import hashlib

import cv2
import numpy as np
import pytest
import torch
from torch.nn import functional

from metrics.flow import resizing
from metrics.flow.resizing import interpolate_exactly, resize_frames

# Hashes of the noise frames and the black-and-white frames, as resized by release 56d0f12 with one torch thread.
EXPECTED_DIGESTS = {
    ((48, 83), (72, 72)): ("5e79f83c7bb4", "0cb844a2ebd7"),
    ((72, 128), (72, 72)): ("e4d2d99140a0", "7479638913ea"),
    ((90, 51), (60, 60)): ("26e71468f434", "ee44c799caeb"),
    ((17, 23), (96, 64)): ("069432c8c8e7", "a127ca77d843"),
    ((64, 64), (32, 32)): ("5eb12fa3b873", "4028e5e044a7"),
    ((135, 240), (90, 160)): ("0ff59ee7acab", "3c4d68523155"),
}


def make_binary_frames(size, seed=35):
    noise = np.random.default_rng(seed).integers(0, 256, (2, *size, 3), np.uint8)
    return noise, (noise > 127).astype(np.uint8) * np.uint8(255)


@pytest.mark.parametrize(("before", "after"), EXPECTED_DIGESTS)
@pytest.mark.parametrize("opencv", [True, False])
def test_output_matches_earlier_releases(monkeypatch, before, after, opencv):
    if not opencv:  # simulate an OpenCV build that interpolates differently
        monkeypatch.setattr(resizing, "opencv_agrees", lambda *sizes: False)
    for frames, digest in zip(make_binary_frames(before), EXPECTED_DIGESTS[before, after], strict=True):
        resized = resize_frames(frames, after).permute(0, 2, 3, 1).numpy()
        assert hashlib.sha256(resized.tobytes()).hexdigest()[:12] == digest


@pytest.mark.slow
def test_output_does_not_depend_on_thread_count():
    before = torch.get_num_threads()
    frames = make_binary_frames((480, 832))[1][:1]
    results = []
    try:
        for threads in (1, 2, 8):
            torch.set_num_threads(threads)
            cv2.setNumThreads(threads)
            results.append(resize_frames(frames, 720))
    finally:
        torch.set_num_threads(before)
        cv2.setNumThreads(-1)
    assert torch.equal(results[0], results[1])
    assert torch.equal(results[0], results[2])


@pytest.mark.parametrize("size", [(61, 97), (97, 61), (40, 200), (3, 5), (1, 1)])
def test_opencv_matches_the_exact_interpolation(size):
    for frames in make_binary_frames((60, 90), seed=1):
        assert resizing.opencv_agrees((60, 90), size)
        indices = np.arange(3 * size[0] * size[1], dtype=np.int32)
        expected = np.stack([np.rint(interpolate_exactly(frame, indices, *size)).reshape(*size, 3) for frame in frames])
        expected = torch.from_numpy(expected.astype(np.uint8)).permute(0, 3, 1, 2)
        assert torch.equal(resize_frames(frames, size), expected)
        near = functional.interpolate(torch.from_numpy(frames).permute(0, 3, 1, 2).float(), size, mode="bilinear")
        assert (near - expected).abs().max() < 0.51


def test_intel_ipp_setting_is_restored():
    before = cv2.ipp.useIPP()
    resize_frames(make_binary_frames((20, 30))[0], 16)
    assert cv2.ipp.useIPP() == before


def test_opencv_is_not_used_for_a_size_at_which_it_interpolates_differently(monkeypatch):
    before, after = (17, 23), (96, 64)
    resize_with_opencv = resizing._resize_with_opencv

    def resize_with_one_error(image, height, width, out=None):
        values = resize_with_opencv(image, height, width, out)
        if (image.shape[:2], (height, width)) == (before, after):
            values[5, 7] += 3
        return values

    monkeypatch.setattr(resizing, "_resize_with_opencv", resize_with_one_error)
    monkeypatch.setattr(resizing, "opencv_agrees", resizing.opencv_agrees.__wrapped__)  # without its cache
    resized = resizing.resize_frame_array(make_binary_frames(before)[0], after)
    assert hashlib.sha256(resized.tobytes()).hexdigest()[:12] == EXPECTED_DIGESTS[before, after][0]
