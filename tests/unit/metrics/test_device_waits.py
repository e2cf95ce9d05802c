"""The CPU synchronizes with the GPU once per video, not once per batch, step or window."""

import json
from collections import Counter
from collections.abc import Callable
from pathlib import Path

import numpy as np
import pytest
import torch
from safetensors.torch import save_file

from baselines.networks.ddim import ddim_sample, respaced_schedule
from baselines.opensora_plan.continuation import denoise
from generators.streaming_t2v.method import StreamingT2VRefined
from metrics.alignment.clip import ClipScore
from metrics.features import clip_network, flow_statistics, preprocessing
from metrics.features.amt import AmtS
from metrics.features.clip import ClipFeatures
from metrics.features.musiq import patch_tokens
from metrics.features.viclip import ViClip, ViClipConfig
from metrics.motion.mawe import Mawe
from metrics.motion.stillness import Stillness
from metrics.scoring import VideoScorer
from metrics.vbench.consistency import SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.quality import AestheticQuality
from metrics.vbench.smoothness import MotionSmoothness
from metrics.vbench.text import OverallConsistency
from tests.support.fake_cuda import FakeCudaMode, simulated_gpu
from tests.support.moving_texture import make_moving_frames
from tests.support.small_metrics import CLIP, ENCODER, RAFT


def count_extra_waits(gpu: FakeCudaMode, run: Callable[[int], object]) -> Counter[str]:
    """Return the GPU synchronizations that `run(3)` has in excess of `run(1)`, after a warm-up run."""
    counts = []
    for number in (1, 1, 3):
        gpu.waits.clear()
        run(number)
        counts.append(Counter(gpu.waits))
    return counts[2] - counts[1]


def write_tiny_viclip(folder: Path) -> str:
    """Write the weights of a tiny ViCLIP, and return their path."""
    sizes = {"width": 28, "layers": 1, "heads": 2, "text_width": 8, "text_layers": 1, "text_heads": 2, "features": 12}
    (folder / "config.json").write_text(json.dumps(sizes))
    torch.manual_seed(0)
    save_file(ViClip(ViClipConfig(**sizes)).state_dict(), folder / "viclip.safetensors")
    return str(folder / "viclip.safetensors")


@pytest.mark.slow
def test_metrics_copy_results_from_the_gpu_only_at_the_end(tmp_path: Path) -> None:
    flow = {"flow": "mini", "flow_weights": RAFT, "size": 64, "device": "cuda"}
    metrics = {
        "mawe": Mawe(**flow),
        "stillness": Stillness(**flow),
        "clip": ClipScore(weights=CLIP, device="cuda"),
        "subject": SubjectConsistency(weights=ENCODER, device="cuda"),
        "dynamic": DynamicDegree(flow="mini", flow_weights=RAFT, device="cuda"),
        "overall": OverallConsistency(write_tiny_viclip(tmp_path), device="cuda"),
    }
    rng = np.random.default_rng(0)  # new frames each time, because repeated frames are cached

    def score(batches: int) -> None:
        scorer = VideoScorer(metrics, "a red disc", 64.0)  # the dynamic degree looks at every eighth frame
        for _ in range(batches):
            scorer.update(rng.integers(0, 256, (16, 48, 80, 3), np.uint8))
        assert scorer.compute()["mawe"].value is not None

    with simulated_gpu() as gpu:
        assert count_extra_waits(gpu, score) == Counter()


def test_patches_are_extracted_on_the_device() -> None:
    with simulated_gpu() as gpu:
        images = torch.zeros(1, 3, 48, 80, device="cuda")
        gpu.waits.clear()
        patch_tokens(images)
        assert gpu.waits == Counter()


def test_samplers_upload_noise_without_synchronizing() -> None:
    latents = torch.zeros(1, 4, 2, 4, 4)

    def ddim(steps: int) -> torch.Tensor:
        schedule, generator = respaced_schedule(steps + 1), torch.Generator().manual_seed(0)
        return ddim_sample(lambda x, _: x / 2, latents.to("cuda"), schedule, "epsilon", 1.0, generator)

    with simulated_gpu() as gpu:
        assert count_extra_waits(gpu, ddim) == Counter()
        assert (
            count_extra_waits(gpu, lambda steps: denoise(lambda x, _: x / 2, latents.to("cuda"), 3 + steps))
            == Counter()
        )


@pytest.mark.slow
def test_streaming_t2v_does_not_synchronize_per_step_or_window(monkeypatch) -> None:
    monkeypatch.setattr("torch.cuda.amp.common.amp_definitely_not_available", lambda: False)
    mini = {"weights": "mini:streaming_t2v", "base_weights": "mini:text_to_video", "image_weights": "mini:svd"}
    method = StreamingT2VRefined(**mini, refiner_weights="mini:refiner", device="cuda", refiner_dtype="float16")
    with simulated_gpu() as gpu:
        stage, refiner = method._stage, method._refiner
        refiner.canvas_height = refiner.canvas_width = 32
        state = stage.begin(torch.zeros(16, 3, 32, 32), seed=0)

        def stream(steps: int) -> None:
            stage.num_inference_steps = steps
            assert len(list(stage.stream("a red disc", state, new_frames=8 * steps))) == steps

        segments = {}

        def refine(steps: int) -> None:
            refiner.steps = steps
            frames = [torch.zeros(3, 32, 32)] * 2 * steps
            segments[steps] = len(list(refiner.refine(frames, "a red disc", 32, 32, seed=0)))

        assert count_extra_waits(gpu, stream) == Counter()
        assert sum(gpu.waits.values()) <= 3  # text and anchor
        # Each finished segment is checked for an overflow, just before its caller fetches it.
        assert count_extra_waits(gpu, refine).total() == segments[3] - segments[1]


def score_in_chunks(metrics, frames, fps, chunk):
    scorer = VideoScorer(metrics, "a red disc", fps)
    scorer.read(frames[start : start + chunk] for start in range(0, len(frames), chunk))
    return {name: score.value for name, score in scorer.compute().items()}


@pytest.fixture
def uploads(monkeypatch):
    """The number of frames in each upload of frames."""
    counts = []
    to_device = preprocessing.to_device

    def count(values, device):
        if device != "cpu":
            counts.append(len(values))
        return to_device(values, device)

    for module in (preprocessing, flow_statistics, clip_network):
        monkeypatch.setattr(module, "to_device", count)
    return counts


def test_all_metrics_share_one_upload_of_each_chunk(uploads) -> None:
    def score(device):
        flow = {"flow": "mini", "flow_weights": RAFT, "device": device}
        metrics = {
            "mawe": Mawe(**flow, size=64),
            "clip": ClipScore(weights=CLIP, device=device),
            "subject": SubjectConsistency(weights=ENCODER, device=device),
            "dynamic": DynamicDegree(**flow),
        }
        return score_in_chunks(metrics, make_moving_frames(7, 72), 24.0, chunk=5)

    expected = score("cpu")
    with simulated_gpu():
        assert score("cuda") == pytest.approx(expected, rel=1e-3)
    assert uploads == [5, 2]


@pytest.mark.slow
def test_clips_are_uploaded_once_and_their_results_are_fetched_once(uploads, tmp_path: Path) -> None:
    torch.manual_seed(0)
    torch.save(AmtS().state_dict(), tmp_path / "amt.pth")

    width = len(ClipFeatures(weights=CLIP).load().text("")[0])
    torch.save(torch.nn.Linear(width, 1).state_dict(), tmp_path / "head.pth")

    def build(device):
        return {
            "smoothness": MotionSmoothness(str(tmp_path / "amt.pth"), device, clip_seconds=2),
            "aesthetic": AestheticQuality(weights=CLIP, head=str(tmp_path / "head.pth"), device=device, clip_seconds=2),
            "dynamic": DynamicDegree(flow="mini", flow_weights=RAFT, device=device, clip_seconds=2),
        }

    frames = make_moving_frames(16, 128)
    expected = score_in_chunks(build("cpu"), frames, 3.0, chunk=5)
    with simulated_gpu() as gpu:
        metrics = build("cuda")
        assert score_in_chunks(metrics, frames, 3.0, chunk=5) == pytest.approx(expected, rel=1e-4)
        assert uploads == [6, 6, 6]
        gpu.waits.clear()
        score_in_chunks(metrics, frames, 3.0, chunk=5)
        assert gpu.waits.total() == len(metrics), gpu.waits
