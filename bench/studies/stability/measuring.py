"""Compute the features of labelled videos from their samples. The expensive ones are kept in the work folder."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from bench.studies.stability.camera_moves import sample_camera_move
from bench.studies.stability.labels import Label
from bench.studies.stability.samples import SampledVideo, load_samples
from metrics.api import Frames
from metrics.features.base import Arrays, VideoFacts
from metrics.stability.assessment import VideoChanges
from metrics.stability.features.dinov2 import LAYERS, Dinov2, load_dinov2
from metrics.stability.features.embeddings import Encoder, find_checkpoint, is_embedded, load_encoder
from metrics.stability.features.image_statistics import ImageStatisticsPass
from metrics.stability.features.picture import find_picture
from metrics.stability.features.sampling import OPENING_SAMPLES, SAMPLES_PER_SECOND
from metrics.stability.features.texture import load_network
from metrics.stability.variants import BUNDLED, LABELS, variant_of


@dataclass(frozen=True)
class MeasuredVideo:
    """A video's label, and everything about the video that does not depend on fitted coefficients."""

    label: Label
    facts: VideoFacts
    changes: VideoChanges
    is_camera_move: bool = False

    @property
    def seconds(self) -> float:
        """The length of the video."""
        return self.facts.num_frames / self.facts.fps


@dataclass
class Measurer:
    """Measure the videos of one folder.

    Attributes:
        folder: The folder that the paths of the labels are relative to.
        work: The folder for samples and embeddings.
        model: The `model` setting of `degradation`.
        device: The PyTorch device for that model.
    """

    folder: Path
    work: Path
    model: str
    device: str = "cpu"

    def measure(self, label: Label, first_frame: int = 0) -> MeasuredVideo:
        """Return the features that the variant reads, for the video from `first_frame` on."""
        video = load_samples(self.folder / label.path, self.work, first_frame)
        return MeasuredVideo(label, video.facts, self._measure_changes(video))

    def measure_camera_move(self, label: Label, seed: int) -> MeasuredVideo:
        """Return the features of a simulated camera move over the first frame of a video."""
        video = sample_camera_move(self.folder / label.path, seed)
        move = Label(f"{label.path}#move", label.source, severity=0, split=label.split)
        return MeasuredVideo(move, video.facts, self._measure_changes(video), is_camera_move=True)

    def _measure_changes(self, video: SampledVideo) -> VideoChanges:
        statistics_pass = ImageStatisticsPass(SAMPLES_PER_SECOND, load_network())  # It takes every image at this rate.
        statistics_pass.update(video.images)
        statistics = {**statistics_pass.arrays(), "frame": np.array(video.frames)}
        embeddings = None
        if variant_of(self.model) not in BUNDLED:
            frames = [frame for sample, frame in enumerate(video.frames) if is_embedded(sample)]
            embeddings = {"frame": np.array(frames), **self._embed(video)}
        return VideoChanges.measure(video.facts, statistics, embeddings)

    def load_tokens(self, video: SampledVideo) -> NDArray[np.float16]:
        """Return DINOv2's patch tokens [images, layers, 256, 384] for `select_embedded_images`, mapped from a file."""
        file = self.work / f"{video.key}.tokens.npy"
        if not file.exists():
            tokens = []
            for activations in map(self._dinov2, select_embedded_images(video)):
                tokens.append([activations.select_patches(layer) for layer in LAYERS])
            np.save(file, np.array(tokens, np.float16))
        return np.load(file, mmap_mode="r")  # type: ignore[no-any-return]

    def _embed(self, video: SampledVideo) -> Arrays:
        file = self.work / f"{video.key}.{LABELS[variant_of(self.model)].lower()}.npz"
        if not file.exists():
            encoded = [self._encode(image) for image in select_embedded_images(video)]
            arrays = {name: np.array([vectors[name] for vectors in encoded]) for name in encoded[0]}
            np.savez(file, allow_pickle=False, **arrays)
        with np.load(file) as stored:
            return dict(stored)

    @cached_property
    def _dinov2(self) -> Dinov2:
        return load_dinov2(find_checkpoint(self.model), self.device)

    @cached_property
    def _encode(self) -> Encoder:
        return load_encoder(self.model, self.device)


def select_embedded_images(video: SampledVideo) -> Frames:
    """Return the samples that go through a downloaded model, cropped to the picture."""
    picture = find_picture(video.images[:OPENING_SAMPLES])
    return np.array([picture.crop(image) for sample, image in enumerate(video.images) if is_embedded(sample)])
