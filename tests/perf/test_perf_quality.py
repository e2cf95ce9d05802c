"""Speed of the consistency, dynamics and pixel metrics, compared with plain loops.

The loops follow VBench 45e79ec and use the same random weights as the metrics. DINO processes one frame at a time, CLIP
all frames in one batch with gradients, and RAFT one pair at a time. Flickering converts both frames of a pair to float.
The tests compare single-threaded CPU time at 480 x 832. A few frames suffice, because every loop takes linear time.
"""

import itertools
import json
import time

import numpy as np
import open_clip
import pytest
import torch
from safetensors.torch import save_file
from torchvision.models.optical_flow import raft_large

from metrics.appearance.exposure import Exposure
from metrics.features.clip import ClipFeatures
from metrics.features.dino import VisionTransformer
from metrics.features.dreamsim import DreamSimFeatures
from metrics.features.networks import DinoFeatures
from metrics.flow.estimators import VBENCH_UPDATES
from metrics.flow.raft_streaming import RaftFlow
from metrics.scoring import VideoScorer
from metrics.vbench.flickering import Flickering
from tests.support import seeded_dreamsim

pytestmark = pytest.mark.slow


HEIGHT, WIDTH = 480, 832

DINO_SPEEDUP, CLIP_SPEEDUP, RAFT_SPEEDUP, PIXEL_SPEEDUP = 0.9, 1.0, 1.2, 3.0
"""Required speedups over the plain loops."""


@pytest.fixture(autouse=True)
def one_thread():
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    yield
    torch.set_num_threads(threads)


def make_pan(num_frames, height=HEIGHT, width=WIDTH):
    coarse = np.random.default_rng(0).integers(30, 225, (height // 8 + 40, width // 8 + 40, 3)).astype(np.uint8)
    texture = coarse.repeat(8, 0).repeat(8, 1)
    return np.stack([texture[i : i + height, 2 * i : 2 * i + width] for i in range(num_frames)])


def time_call(run, *arguments):
    begin = time.process_time()
    result = run(*arguments)
    return time.process_time() - begin, result


def compare_speed(benchmark, ours, reference, rounds=2):
    """Return the speedup of `ours` over `reference`, from their best times in `rounds` rounds, and both results."""
    our_times, reference_times = [], []
    for _ in range(rounds):
        reference_times.append(time_call(reference))
        our_times.append(time_call(ours))
    speedup = min(s for s, _ in reference_times) / min(s for s, _ in our_times)
    benchmark.extra_info |= {"speedup": speedup, "seconds": min(s for s, _ in our_times)}
    benchmark.pedantic(lambda: None, rounds=1)
    return speedup, our_times[0][1], reference_times[0][1]


@pytest.mark.by_hand
def test_dino_features_in_batches(benchmark, tmp_path):
    torch.manual_seed(0)
    network = VisionTransformer(width=768, depth=12, heads=12, patch=16, table=14, mlp=3072).eval()
    save_file(network.state_dict(), tmp_path / "model.safetensors")
    loaded = DinoFeatures(str(tmp_path)).load()
    frames = make_pan(8)

    def plain():
        results = []
        with torch.no_grad():
            images = loaded.pictures(frames)
            for image in images:
                results.append(network(image[None]))
        return torch.cat(results)

    speedup, ours, reference = compare_speed(benchmark, lambda: loaded.features(frames), plain)
    assert (ours - reference).abs().max() < 1e-4
    assert speedup >= DINO_SPEEDUP, speedup


@pytest.mark.by_hand
def test_clip_features_without_gradients(benchmark, tmp_path):
    vision = {"image_size": 224, "layers": 12, "width": 768, "patch_size": 32, "head_width": 64}
    text = {"context_length": 77, "vocab_size": 49408, "width": 32, "heads": 2, "layers": 1}
    config = {"embed_dim": 512, "vision_cfg": vision, "text_cfg": text, "quick_gelu": True}
    torch.manual_seed(0)
    model = open_clip.CLIP(**config).eval()
    (tmp_path / "open_clip_config.json").write_text(json.dumps({"model_cfg": config, "preprocess_cfg": {}}))
    save_file(
        {name: tensor.contiguous() for name, tensor in model.state_dict().items() if name != "attn_mask"},
        tmp_path / "open_clip_model.safetensors",
    )
    loaded = ClipFeatures(weights=str(tmp_path), preprocess="vbench").load()
    frames = make_pan(48)

    def ours():
        return torch.cat([loaded.images(frames[i : i + 8]) for i in range(0, len(frames), 8)])

    speedup, our_result, reference = compare_speed(benchmark, ours, lambda: model.encode_image(loaded.pixels(frames)))
    assert (our_result - reference).abs().max() < 1e-4
    assert speedup >= CLIP_SPEEDUP, speedup


@pytest.mark.skipif(not torch.cuda.is_available(), reason="no GPU on this machine")
def test_dino_features_agree_between_gpu_and_cpu(tmp_path):
    torch.manual_seed(0)
    network = VisionTransformer(width=192, depth=4, heads=3, patch=16, table=14, mlp=768)
    save_file(network.state_dict(), tmp_path / "model.safetensors")
    frames = make_pan(4)
    results = []
    for device in ("cpu", "cuda"):
        accumulator = DinoFeatures(str(tmp_path), device=device).load().begin("")
        accumulator.update(frames)
        results.append(accumulator.arrays()["image"])
    assert np.abs(results[0] - results[1]).max() < 1e-2


@pytest.mark.by_hand
def test_flow_of_the_dynamic_degree(benchmark):
    torch.manual_seed(0)
    network = raft_large(weights=None).eval()
    with torch.no_grad():
        network.update_block.flow_head.conv2.weight.mul_(0.2)  # limits the flow to a few pixels, as after training
    # Use half the resolution, because the plain loop takes a CPU minute at full resolution.
    frames = torch.from_numpy(make_pan(4, HEIGHT // 2, WIDTH // 2)).permute(0, 3, 1, 2)
    stream = RaftFlow(network, updates=VBENCH_UPDATES).stream()
    first = [*stream.push(frames[:2])]  # the first pair encodes two frames

    def ours():
        return torch.cat([first[0].flow, *(pairs.flow for pairs in stream.push(frames[2:]))])

    def plain():
        images = frames.float() / 127.5 - 1
        with torch.no_grad():
            pairs = itertools.pairwise(images)
            return torch.cat([network(a[None], b[None], num_flow_updates=VBENCH_UPDATES)[-1] for a, b in pairs])

    our_result, reference = time_call(ours), time_call(plain)
    speedup = (reference[0] / 3) / (our_result[0] / 2)
    benchmark.extra_info["speedup"] = speedup
    benchmark.pedantic(lambda: None, rounds=1)
    assert (our_result[1] - reference[1]).abs().max() <= 1e-3
    assert speedup >= RAFT_SPEEDUP, speedup


def plain_flickering(frames):
    return [np.mean(np.abs(a.astype(np.float32) - b.astype(np.float32))) for a, b in itertools.pairwise(frames)]


def plain_exposure(frames):
    results = []
    for frame in frames:
        pixels = frame.astype(np.float64)
        largest, smallest = pixels.max(axis=2), pixels.min(axis=2)
        luma = pixels @ np.array([0.2126, 0.7152, 0.0722])
        saturation = (largest - smallest) / np.maximum(largest, 1)
        clipped = (largest >= 252).mean() + (largest <= 3).mean()
        results.append((luma.mean() / 255, saturation.mean(), clipped, luma.std() / 255))
    return results


@pytest.mark.by_hand
def test_flickering_and_exposure_in_one_pass(benchmark):
    frames = make_pan(24)

    def ours():
        scorer = VideoScorer({"flickering": Flickering(), "exposure": Exposure()}, "", 8.0)
        scorer.update(frames)
        return scorer.compute()

    speedup, scores, (differences, exposure) = compare_speed(
        benchmark, ours, lambda: (plain_flickering(frames), plain_exposure(frames)), rounds=3
    )
    assert scores["flickering"].value == pytest.approx((255 - np.mean(differences)) / 255, abs=1e-5)
    np.testing.assert_allclose(scores["exposure"].series["luma"], [row[0] for row in exposure], atol=1e-5)
    assert speedup >= PIXEL_SPEEDUP, speedup


@pytest.mark.by_hand
def test_dreamsim_adds_little_to_the_time_of_a_clip(benchmark, tmp_path):
    """Compare with only two of the profile's other networks, so that the measured fraction is an upper bound."""
    frames_per_clip, frames = 32, make_pan(2)
    settings = seeded_dreamsim.write_weights(tmp_path, width=768)
    dreamsim = DreamSimFeatures(settings["long_weights"], settings["dino_weights"]).load()
    dino = DinoFeatures(settings["dino_weights"]).load()
    large_clip = open_clip.create_model("ViT-L-14-quickgelu", pretrained=None).visual.eval()

    def run(network):
        feature_pass = network.begin("")
        feature_pass.update(frames)
        return feature_pass.arrays()

    dreamsim_seconds, _ = time_call(lambda: run(dreamsim))
    dino_seconds, _ = time_call(lambda: run(dino))
    with torch.inference_mode():
        clip_seconds, _ = time_call(lambda: large_clip(torch.rand(len(frames), 3, 224, 224)))
    fraction = dreamsim_seconds / (frames_per_clip * (dino_seconds + clip_seconds))
    benchmark.extra_info |= {"fraction": fraction, "seconds per clip": dreamsim_seconds / len(frames)}
    benchmark.pedantic(lambda: None, rounds=1)
    assert fraction <= 0.05
