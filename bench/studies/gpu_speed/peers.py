"""Plain programs that do the work of the published scripts, with PyTorch's defaults: convolutions run in TF32.

Each function loads its networks, and returns a function that scores one video file.
"""

import tempfile
from collections.abc import Callable, Mapping
from itertools import batched, pairwise
from pathlib import Path
from statistics import fmean
from typing import Any

import av
import numpy as np
import open_clip
import torch
from scenedetect import AdaptiveDetector, detect
from torch import Tensor
from torch.nn import functional
from torchvision.models.optical_flow import RAFT

from metrics import Frames
from metrics.decoding import VideoReader
from metrics.features import dino, musiq
from metrics.features.amt import AmtS
from metrics.features.preprocessing import pad_to_multiple
from metrics.flow.dis import measure_motion, measure_warp_error
from metrics.flow.estimators import VBENCH_UPDATES
from metrics.flow.raft import load_pretrained_raft
from metrics.flow.warping import pair_numbers
from metrics.motion.mawe import Mawe
from metrics.runtime.weights import load_weights
from metrics.vbench.dynamic_degree import sampling_step
from metrics.vbench.long import clip_spans

type Settings = Mapping[str, Mapping[str, Any]]
type Program = Callable[[Path], object]


def decode(video: Path) -> Frames:
    """Return all frames of a video."""
    with av.open(str(video)) as container:
        return np.stack([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])


def upload(frames: Frames, device: str) -> Tensor:
    """Return frames as float32 [T, 3, H, W] in 0..255."""
    return torch.from_numpy(frames).to(device).permute(0, 3, 1, 2).contiguous().float()


@torch.no_grad()
def compute_mawe(model: RAFT, frames: Frames, size: int, device: str, batch: int) -> float:
    """Return the script's MAWE from torchvision's RAFT on batches of pairs. The device also resizes and warps."""
    ratios = []
    for start in range(0, len(frames) - 1, batch):
        images = functional.interpolate(
            upload(frames[start : start + batch + 1], device), size, mode="bilinear"
        ).round()
        flow = model(images[:-1] / 127.5 - 1, images[1:] / 127.5 - 1)[-1]
        numbers = pair_numbers(images[:-1].byte(), images[1:].byte(), flow)
        ratios.append(numbers.warp_error / (Mawe.coeff * numbers.motion))
    return float(torch.cat(ratios).mean())


def load_table_1(settings: Settings, device: str, size: int) -> Program:
    """Return the three programs for MAWE, CLIP and SCuts. As in the authors' script, the host warps each pair."""
    raft = load_pretrained_raft("raft_large", settings["mawe"]["flow_weights"]).to(device).eval()
    clip, _, transform = open_clip.create_model_and_transforms(
        f"local-dir:{settings['clip']['weights']}", device=device
    )
    clip.eval()

    @torch.no_grad()
    def score(video: Path) -> object:
        frames = decode(video)
        images = (
            functional.interpolate(upload(frame[None], device), size, mode="bilinear").round() for frame in frames
        )
        ratios = []
        for pair in pairwise(images):
            flow = raft(*(image / 127.5 - 1 for image in pair))[-1][0].cpu().numpy()
            left, right = (image[0].byte().permute(1, 2, 0).contiguous().cpu().numpy() for image in pair)
            ratios.append(measure_warp_error(left, right, flow)[0] / measure_motion(flow)[0])
        with av.open(str(video)) as container:
            batches = batched((transform(frame.to_image()) for frame in container.decode(video=0)), 16, strict=False)
            features = torch.cat([clip.encode_image(torch.stack(batch).to(device)) for batch in batches]).cpu()
        return fmean(ratios), features, detect(str(video), AdaptiveDetector())

    return score


def load_vbench_long(settings: Settings, device: str) -> Program:
    """Return VBench-Long's program. It writes the clips, and each dimension then decodes each clip.

    CLIP runs in float16 on whole clips, and the other networks on single frames or pairs. The comparison of the clips'
    first frames is left out.
    """
    raft = load_pretrained_raft("raft_large", settings["dynamic_degree"]["flow_weights"]).to(device).eval()
    subject = dino.load_dino(settings["subject_consistency_long"]["weights"], device)
    amt, quality = AmtS(), musiq.Musiq()
    for network, name in ((amt, "motion_smoothness"), (quality, "imaging_quality")):
        load_weights(network, Path(settings[name]["weights"]), name)
        network.to(device).eval()

    def load_clip(name: str) -> Callable[[Frames], object]:
        model = open_clip.create_model(f"local-dir:{settings[name]['weights']}", precision="fp16", device=device).eval()
        return lambda frames: model.encode_image(
            functional.interpolate(upload(frames, device) / 255, 224, mode="bicubic").half()
        ).cpu()

    def measure_subject(frames: Frames) -> object:
        return [subject(dino.preprocess_frames(frame[None], "vbench", device)).cpu() for frame in frames]

    def measure_flickering(frames: Frames) -> object:
        return [np.abs(left.astype(np.float32) - right).mean() for left, right in pairwise(frames)]

    def measure_smoothness(frames: Frames) -> object:
        images = (pad_to_multiple(upload(frame[None], device), 16) / 255 for frame in frames[::2])
        return [(255 * amt(*pair)).byte().cpu() for pair in pairwise(images)]

    def measure_dynamics(frames: Frames) -> object:
        images = (pad_to_multiple(upload(frame[None], device), 8) / 127.5 - 1 for frame in frames)
        flows = (raft(*pair, num_flow_updates=VBENCH_UPDATES)[-1][0].cpu().numpy() for pair in pairwise(images))
        return [np.sort(np.hypot(*flow), axis=None)[-flow[0].size // 20 :].mean() for flow in flows]

    def measure_quality(frames: Frames) -> object:
        return [float(quality(musiq.preprocess_frames(frame[None], device))) for frame in frames]

    dimensions: list[Callable[[Frames], object]] = [
        measure_subject,
        measure_flickering,
        measure_smoothness,
        measure_quality,
    ]
    dimensions += [load_clip("background_consistency_long"), load_clip("aesthetic_quality")]

    @torch.no_grad()
    def score(video: Path) -> object:
        frames, fps = decode(video), VideoReader(video).probe().fps
        results = []
        with tempfile.TemporaryDirectory() as scratch:
            for start, stop in clip_spans(len(frames), fps):
                write_clip(clip := Path(scratch, f"{start}.mp4"), frames[start:stop], int(fps))
                results += [measure(decode(clip)) for measure in dimensions]
                results.append(measure_dynamics(decode(clip)[:: sampling_step(int(fps))]))
        return results

    return score


def write_clip(path: Path, frames: Frames, fps: int) -> None:
    """Encode frames with the defaults of PyAV and x264."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=fps)
        stream.codec_context.height, stream.codec_context.width = frames.shape[1:3]
        for frame in frames:
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())
