"""A program written against release 0.2.0. It prints the results of names that 0.3.0 had dropped, as JSON.

`3d66d7f/restored_results.json` is its output with that release.
"""

import json
import tempfile
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch
from bench.stats import paired_test, prompts_needed
from metrics.clip import ClipScore
from metrics.seams import Seams
from metrics.stillness import Stillness

from baselines.seine import Seine
from generators import weights
from generators.streaming_t2v import blending, conditional_attention, pipeline
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork
from generators.streaming_t2v.sdedit import FrameNoise
from generators.streaming_t2v.unet import VideoUNetConfig, video_unet
from metrics import curves, decoding, drift, helios, mawe
from metrics.flow import DisFlow
from metrics.vbench import scale, totals


@dataclass
class Smoother:
    """A denoiser whose result depends on the chunk, the step and the previous prediction."""

    num_steps: int = 3

    def predict(self, chunk, step):
        return chunk.latents.flip(1) * 0.5 + chunk.index + chunk.is_last

    def advance(self, chunk, predicted, step):
        previous = 0 if chunk.previous is None else chunk.previous
        return 0.5 * chunk.latents + predicted - 0.25 * previous + FrameNoise(1, per_chunk=step == 1)(step, chunk)


def blend(mode):
    frames = torch.arange(11.0).reshape(11, 1, 1, 1)
    blender = blending.Blender(Smoother(), mode, 2, blending.random_thresholds(mode=mode, overlap=2, seed=5))
    streamed = torch.cat(list(blending.wavefront(blending.cut(frames, 5, 2), blender)), dim=1)
    left, right, _ = blending.cut(frames, 5, 2)
    blender.propose(left, 0)
    blender.propose(right, 0)
    blender.agree(left, right, 0)
    blender.commit(right, 0)
    return streamed.flatten().tolist() + blender.emit(right).flatten().tolist()


def attend(positions):
    merger = conditional_attention.TemporalMerger(8, 4, 2, positions=positions)
    torch.nn.init.eye_(merger.proj_out.weight)
    feature = torch.arange(4 * 8.0).sin().reshape(4, 8, 1, 1)
    return merger(feature, memory=feature[:2], num_frames=4, num_memory_frames=2)[3].flatten().tolist()


def reload_network():
    unet = VideoUNetConfig(
        block_out_channels=(32, 32),
        attention_levels=(True, False),
        layers_per_block=1,
        attention_head_dim=8,
        cross_attention_dim=8,
    )
    config = NetworkConfig(unet=unet, short_term="none", long_term=False)
    base = video_unet(unet).state_dict()
    with tempfile.TemporaryDirectory() as folder:
        StreamingNetwork.from_base(config, base).save(Path(folder), base=base)
        loaded = StreamingNetwork.load(Path(folder), base=base).state_dict()
    return float(all(torch.equal(loaded[f"unet.{name}"], value) for name, value in base.items()))


def estimate_flow():
    texture = np.random.default_rng(0).integers(0, 256, (3, 16, 20), dtype=np.uint8).repeat(4, 1).repeat(4, 2)
    frames = torch.from_numpy(np.stack([texture[:, :, :64], texture[:, :, 2:66]]))
    (pairs,) = DisFlow().stream().push(frames)
    return round(float(pairs.flow[:, 0].median()), 1)


def prefetch():
    chunks = decoding.prepare_ahead(iter([1, 2]), lambda chunk, submit: {"square": submit(pow, chunk, 2)})
    return [prepared["square"].result() for _, prepared in chunks]


def compute_results():
    def window(start, stop):
        return float(np.sin(start) + stop / 100)

    definitions = (drift.start_end_15, drift.first_last_5s, drift.std_2s, drift.std_2s_sample, drift.helios_8_frames)
    points = curves.sliding(ClipScore(), {"cosine": [0.5 - 0.01 * i for i in range(40)]}, 40, 10, 10)
    errors, motion = np.array([4.0, 7.0]), np.array([2.0, 3.0])
    dimensions = dict.fromkeys(totals.DIMENSIONS, 0.3)
    test = paired_test({(str(i), 0): i % 4 + 1.0 for i in range(6)}, {(str(i), 0): i / 2 for i in range(6)}, tests=2)
    clip = ClipScore("ViT-L-14", "openai", "", "squash", "float16")
    seine = Seine(64, 96, "my_weights", "my_base", 3)
    return {
        "drift": [definition(window, 150, 10.0) for definition in definitions],
        "segments": drift.segment_values(window, 25, drift.segment_starts(25, 10.0, seconds=1.0)),
        "chunks": drift.chunk_values(window, 25),
        "curve": [point.value for point in points] + [curves.trend(points)],
        "mawe": [mawe.official_mawe(errors, motion, 9.5), mawe.paper_mawe(errors, motion)],
        "vbench": [*scale.WEIGHTS.values(), scale.final_scale("flickering", 0.9), totals.long_total(dimensions).value],
        "vbench_total": totals.final_scores(dimensions)["total"].value,
        "helios": helios.total({name: len(name) for name in helios.SEGMENT_WEIGHTS}),
        "paired_test": [test.difference, test.p, test.std, prompts_needed(test, 3)],
        "flow": estimate_flow(),
        "prefetch": prefetch(),
        "stillness": Stillness("dis").flow,
        "mawe_flow": mawe.Mawe("official", 9.5, "dis").flow,
        "seams": [Seams("dis", 64).flow, Seams("dis", 64).size],
        "clip": [clip.model, clip.preprocess, clip.dtype],
        "seine": [seine.height, seine.width, seine.weights, seine.base, seine.conditioning_frames],
        "weights": [weights.weights_table() == weights.TABLE, weights.torchvision_folder("w").name],
        "frames": pipeline.tensor_frames(torch.tensor([[[[0, 51, 255]]]], dtype=torch.uint8)).flatten().tolist(),
        "positions": conditional_attention.frame_positions(3, torch.zeros(4)).flatten().tolist(),
        "attention": attend(False) + attend(True),
        "network": reload_network(),
        **{f"blending_{mode}": blend(mode) for mode in ("paper", "released", "shared_noise")},
    }


if __name__ == "__main__":
    print(json.dumps(compute_results(), indent=0))
