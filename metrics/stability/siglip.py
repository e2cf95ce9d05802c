"""SigLIP embeddings of about one frame every two seconds. PyTorch is imported only when the encoder is loaded.

Source: Zhai et al., Sigmoid Loss for Language Image Pre-Training (arXiv:2303.15343).
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from metrics.api import Frames
from metrics.decoding import DEFAULT_FPS
from metrics.errors import WeightsError
from metrics.features.base import Arrays
from metrics.features.buffers import FrameRows
from metrics.features.hub_models import find_model_folder
from metrics.runtime.threads import at_most_one_thread_per_core
from metrics.runtime.weights import fingerprint_files, load_pretrained
from metrics.stability.sampling import SAMPLES_PER_SECOND, FrameSampler, Image
from metrics.stability.variants import SIGLIP, SIGLIP_FILES, SIGLIP_REVISION, SIGLIP_SHA256

INPUT_SIZE = 224
EMBEDDING_SIZE = 768

Encoder = Callable[[Frames], NDArray[np.float32]]
"""Maps images [N, 224, 224, 3] to embeddings [N, 768]."""


def is_embedded(sample: int) -> bool:
    """Return whether the sample with this index goes through the encoder.

    The first two seconds, which are the reference, get a frame per second. The interval is then 2 s, 4 s after 64 s
    and 8 s after 128 s. This limits the cost of very long videos and is never more than 1/16 of the elapsed time.
    """
    seconds = sample / SAMPLES_PER_SECOND
    interval = 1 if seconds <= 2 else 2 if seconds <= 64 else 4 if seconds <= 128 else 8
    return seconds % interval == 0


def find_checkpoint(model: str) -> Path:
    """Return the folder of the SigLIP checkpoint.

    Raises:
        WeightsError: The checkpoint is missing, or is not the one that the coefficients were fitted for.
    """
    advice = "Run `python -m bench fetch degradation`, or set the metric's `model` to 'pixels'."
    names = [f"{SIGLIP}@{SIGLIP_REVISION}", model] if model == SIGLIP else [model]
    for folder in map(find_model_folder, names):
        if folder is not None and all((folder / name).is_file() for name in SIGLIP_FILES):
            if fingerprint_files(folder / "model.safetensors") != SIGLIP_SHA256:
                raise WeightsError(f"{folder} is not the SigLIP checkpoint that `degradation` was fitted for. {advice}")
            return folder
    raise WeightsError(f"The SigLIP weights were not found ({model}). {advice}")


def load_encoder(model: str, device: str) -> Encoder:
    """Load the image encoder of SigLIP onto a device."""
    folder = find_checkpoint(model)
    import torch
    from transformers import SiglipVisionModel

    network = load_pretrained(SiglipVisionModel, folder, use_safetensors=True).float().to(device)

    def encode(images: Frames) -> NDArray[np.float32]:
        pixels = torch.from_numpy(images).to(device).permute(0, 3, 1, 2).float() / 127.5 - 1
        with torch.inference_mode(), at_most_one_thread_per_core():
            return np.asarray(network(pixel_values=pixels).pooler_output.cpu().numpy(), np.float32)

    return encode


@dataclass(frozen=True)
class SiglipEmbeddings:
    """Feature with the arrays `frame` (int64 [N]) and `embedding` (float32 [N, 768], not normalized)."""

    model: str = SIGLIP
    device: str = "cpu"
    fps: float = DEFAULT_FPS

    def identity(self, prompt: str) -> str:
        return f"siglip samples 1 {SIGLIP_SHA256} {float(self.fps)!r}"

    def load(self) -> LoadedSiglip:
        return LoadedSiglip(load_encoder(self.model, self.device), self.fps)


@dataclass(frozen=True)
class LoadedSiglip:
    """A loaded encoder, and the frame rate of the videos that it samples."""

    encoder: Encoder
    fps: float

    def begin(self, prompt: str) -> SiglipPass:
        return SiglipPass(self.encoder, self.fps)


class SiglipPass:
    """Embed the samples that `is_embedded` selects, and the last sample of the video."""

    def __init__(self, encoder: Encoder, fps: float) -> None:
        self._encoder = encoder
        self._sampler = FrameSampler(fps, INPUT_SIZE)
        self._num_samples = 0
        self._skipped: Image | None = None
        self._frames: list[int] = []
        self._embeddings = FrameRows(np.float32)

    def update(self, frames: Frames) -> None:
        self._add(self._sampler.push(frames))

    def arrays(self) -> Arrays:
        self._add(self._sampler.finish())
        if self._skipped is not None:
            self._embed(self._skipped, self._num_samples - 1)
        return {"frame": np.array(self._frames, np.int64), "embedding": self._embeddings.array((0, EMBEDDING_SIZE))}

    def _add(self, images: list[Image]) -> None:
        for image in images:
            if is_embedded(self._num_samples):
                self._embed(image, self._num_samples)
            else:
                self._skipped = image
            self._num_samples += 1

    def _embed(self, image: Image, sample: int) -> None:
        # One image per call: a network's rounding may depend on the batch size, and the chunking must not matter.
        self._embeddings.append(self._encoder(image[None]))
        self._frames.append(self._sampler.indices[sample])
        self._skipped = None
