"""Run every model and metric on a real or simulated GPU, with its configured precision and each level of offloading."""

import dataclasses
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import diffusers
import numpy as np
import pytest
import torch

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.diffusers_pipeline.modular import list_supported_offloads
from bench.config.catalog import find_plugins
from bench.config.plugin import strip_description
from bench.config.profile import VideoSettings, load_profile
from bench.config.settings import construct, resolve_settings
from bench.execution.check import sample_first_chunk
from generators.api import Request
from metrics.api import Metric, StyledPrompt
from metrics.features.amt import AmtS
from metrics.runtime.precision import full_float32
from metrics.scoring import VideoScorer
from metrics.vbench.smoothness import MotionSmoothness
from tests.support import tiny_modern
from tests.support.fake_cuda import real_or_simulated_gpu
from tests.support.models.quick_settings import generate_video, method_settings, quick_profile
from tests.support.models.tiny_presets import SECTIONS, TINY, tiny_settings
from tests.support.small_metrics import RAFT, small_metrics

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore"),  # diffusers and transformers warn about tiny configurations
]

REFINED = {"streaming_t2v": "streaming_t2v_refined"}
"""The `paper` profile runs StreamingT2V with its refiner, so the test uses the refined toy model."""

FAST_SETTINGS: dict[str, dict[str, Any]] = {"opensora_plan": {"num_frames": 13}}
"""Settings that make the tests faster."""

PAPER = load_profile("paper").methods
PAPER_MODELS = [name for name in PAPER if not name.startswith("streaming_t2v_") and not PAPER[name].is_preset]
ABLATIONS = find_plugins().choose_methods("ablations")


def list_offload_cases(name: str) -> list[tuple[str, str]]:
    """Return a preset's own `offload` option and those that retries can reach."""
    options = list_supported_offloads(SECTIONS[name]["pipeline"])
    return [(name, offload) for offload in options[options.index(SECTIONS[name].get("offload", "none")) :]]


@pytest.mark.parametrize(
    ("name", "offload"),
    [*((name, "model") for name in (*PAPER_MODELS, *ABLATIONS)), *((name, "sequential") for name in PAPER_MODELS)],
)
def test_paper_model_generates_on_a_gpu(name: str, offload: str) -> None:
    plugin = find_plugins().methods[REFINED.get(name, name)]
    profile = quick_profile(plugin)
    settings = method_settings(plugin, profile) | {"device": "cuda", "dtype": "float16"} | FAST_SETTINGS.get(name, {})
    settings |= {key: value for key, value in PAPER.get(name, {}).items() if key.endswith("dtype")}
    if "offload" in settings:
        settings["offload"] = offload
    with real_or_simulated_gpu():
        video = generate_video(construct(plugin.cls, settings, name), profile, seed=0)
    assert video.std() > 0


@pytest.mark.parametrize("name", ["streaming_t2v", "freenoise", "freenoise_animatediff", "opensora_plan"])
def test_offloading_changes_the_frames_only_by_rounding(name: str) -> None:
    """These methods also split their batches, or move networks by themselves."""
    plugin = find_plugins().methods[REFINED.get(name, name)]
    profile = quick_profile(plugin)
    settings = method_settings(plugin, profile) | FAST_SETTINGS.get(name, {})
    expected = generate_video(construct(plugin.cls, settings, name), profile, seed=0)
    with real_or_simulated_gpu(), full_float32():  # The CPU has no TF32.
        method = construct(plugin.cls, settings | {"device": "cuda", "offload": "model"}, name)
        offloaded = generate_video(method, profile, seed=0)
    assert np.abs(offloaded.astype(int) - expected).max() <= 1


@pytest.fixture(scope="module")
def preset_videos() -> dict[str, np.ndarray]:
    """The videos by tiny pipeline and settings. Two sizes of a model often differ only in their real weights."""
    return {}


@pytest.mark.parametrize(("name", "offload"), [case for name in TINY for case in list_offload_cases(name)])
def test_diffusers_preset_generates_on_a_gpu(
    name: str, offload: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, preset_videos: dict[str, np.ndarray]
) -> None:
    # AnyFlow's attention goes through PyTorch's compiler, which does not support the simulated GPU.
    monkeypatch.setattr("torch.nn.attention.flex_attention._FLEX_ATTENTION_DISABLE_COMPILE_DEBUG", True)
    preset = resolve_settings(DiffusersVideo, strip_description(SECTIONS[name]), {}, name)
    settings = tiny_settings(name, tmp_path) | {
        "device": "cuda",
        "dtype": preset["dtype"],
        "offload": offload,
    }
    settings["compile"] = preset["compile"] and torch.cuda.is_available()
    method = construct(DiffusersVideo, settings, name)
    request, start = Request("a red ball", 0, 20, 64, 64, 10.0), sample_first_chunk(VideoSettings(20, 64, 64, 10.0))
    key = repr((TINY[name], settings)).replace(str(tmp_path), "")
    if key not in preset_videos:
        with real_or_simulated_gpu(), tiny_modern.stub_safety_checker(getattr(diffusers, method.pipeline)):
            preset_videos[key] = np.concatenate(list(method.generate(request, start)))
    video = preset_videos[key]
    assert video.shape == (4, 64, 64, 3)
    assert video.std() > 0


def test_metrics_agree_between_gpu_and_cpu(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Score all metrics together, so that shared features are computed only once."""
    monkeypatch.setattr("metrics.features.musiq.LONG_SIDES", (56, 96))
    torch.manual_seed(0)
    torch.save(AmtS().state_dict(), tmp_path / "amt-s.pth")
    metrics = {**small_metrics(tmp_path), "motion_smoothness": MotionSmoothness(str(tmp_path / "amt-s.pth"))}
    with real_or_simulated_gpu() as gpu:
        if gpu is not None:
            gpu.is_apple = True  # The metrics must also run on Apple's GPUs.
        on_gpu = score_texture({name: move_metric(metric, "cuda") for name, metric in metrics.items()})
    on_cpu = score_texture({name: move_metric(metric, "cpu") for name, metric in metrics.items()})
    assert on_gpu == pytest.approx(on_cpu, rel=0.01, nan_ok=True)


def move_metric(metric: Any, device: str) -> Any:
    """Return a copy of the metric that runs on `device` and uses the toy RAFT model for optical flow."""
    changes: dict[str, Any] = {"device": device, "flow": "mini", "flow_weights": RAFT, "size": 128}
    field_names = {field.name for field in dataclasses.fields(metric)}
    return dataclasses.replace(metric, **{name: value for name, value in changes.items() if name in field_names})


def score_texture(metrics: Mapping[str, Metric]) -> dict[str, float]:
    """Score five frames of a moving texture. Undefined scores are NaN."""
    texture = np.random.default_rng(0).integers(0, 256, (24, 48, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    scorer = VideoScorer(metrics, StyledPrompt("a red disc in watercolour", "watercolour"), 8.0)
    scorer.read(iter([np.stack([texture[:128, 2 * i : 2 * i + 128] for i in range(5)])]))
    return {name: float("nan") if score.value is None else score.value for name, score in scorer.compute([3]).items()}
