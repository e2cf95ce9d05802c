"""Decode the sampled frames of labelled videos once, and keep them in a work folder."""

from dataclasses import dataclass
from pathlib import Path

import numpy as np

from bench.errors import ConfigError
from metrics.api import Frames
from metrics.decoding import VideoReader
from metrics.features.base import VideoFacts
from metrics.features.cache import content_hash
from metrics.stability.features.sampling import SAMPLE_SIZE, FrameSampler


@dataclass(frozen=True)
class SampledVideo:
    """The frames that the stability metrics read from one video.

    Attributes:
        key: The hash of the video file, which names its files in the work folder.
        facts: The frame rate and the length.
        frames: The frame index of each sample.
        images: The samples, mapped from a file.
    """

    key: str
    facts: VideoFacts
    frames: list[int]
    images: Frames


def load_samples(path: Path, work: Path, first_frame: int = 0) -> SampledVideo:
    """Return the samples of a video from `first_frame` on, decoding it unless the work folder has them.

    Raises:
        ConfigError: The file is a single image or has no frame rate.
    """
    key = content_hash(path)
    if first_frame:
        key += f".from{first_frame}"
    images_file, facts_file = work / f"{key}.samples.npy", work / f"{key}.facts.npz"
    if not facts_file.exists():
        work.mkdir(parents=True, exist_ok=True)
        _decode(path, first_frame, images_file, facts_file)
    with np.load(facts_file) as stored:
        facts = VideoFacts("", float(stored["fps"]), int(stored["num_frames"]))
        return SampledVideo(key, facts, stored["frames"].tolist(), np.load(images_file, mmap_mode="r"))


def _decode(path: Path, first_frame: int, images_file: Path, facts_file: Path) -> None:
    reader = VideoReader(path)
    probe = reader.probe()
    if not probe.fps_known:
        raise ConfigError(f"{path} has no frame rate, so its onset cannot be compared with a label. Use a video file.")
    sampler = FrameSampler(probe.fps, SAMPLE_SIZE)
    images = []
    num_read = 0
    for frames in reader.frames():
        kept = frames[max(0, first_frame - num_read) :]
        if len(kept):
            images += sampler.push(kept)
        num_read += len(frames)
    num_frames = num_read - first_frame
    if num_frames < 2:
        raise ConfigError(f"{path} is a single image. Remove it from the label file.")
    np.save(images_file, np.array(images + sampler.finish()))
    np.savez(facts_file, fps=probe.fps, num_frames=num_frames, frames=sampler.indices)
