"""Shared code for training the miniature denoisers: batches of latents, text embeddings, noise, initial weights.

Every U-Net of the project starts from one text-to-image network, as the released ones all start from Stable Diffusion,
and reads the text encoder that was trained with it, frozen from then on.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import numpy as np
import torch
from diffusers import DDIMScheduler, UNet2DConditionModel
from numpy.typing import NDArray
from torch import Tensor, nn

from generators.components.loading import load_text_encoder
from generators.mini.latent_dataset import EMBEDDING_STRIDE, LatentDataset, frozen_settings, load_latent_dataset
from generators.training import Recipe, StepRandom, TrainingTask, save_half_precision

IndexArray = NDArray[np.int64]

PACKAGE_DIR = Path(__file__).parent
CACHE_DIR, WEIGHTS_DIR = PACKAGE_DIR / "cache", PACKAGE_DIR / "weights"

NOISE_SCHEDULE = {
    "num_train_timesteps": 1000,
    "beta_schedule": "squaredcos_cap_v2",
    "prediction_type": "v_prediction",
    "timestep_spacing": "trailing",
}
"""Nichol and Dhariwal's cosine schedule ends in pure noise, which small latents of bright and dark grounds need."""


@dataclass(frozen=True)
class Batch:
    """Clips of one step.

    Attributes:
        clean: latents [B, 4, F, 8, 8].
        captions: what the network is told, some of it left out for guidance.
        shown: whatever else a task shows its network.
    """

    clean: Tensor
    captions: Sequence[str]
    shown: Any = None


class DenoisingTask(TrainingTask):
    """Denoising clips given the text, with v-prediction; one caption in ten is left out, for guidance.

    A system adds its network (`build`) and, where that is shown more than the text, `draw` and `predict`.

    Attributes:
        folder: where the trained network goes, below the folder of all weights.
        penultimate: the network reads text as those on OpenCLIP-H do (`FrozenTextEncoder.encode`).
    """

    folder: str
    recipe = Recipe(steps=700, batch=8, learning_rate=1.5e-3, ema_decay=0.995)
    num_frames = 16
    penultimate = False

    def __init__(self) -> None:
        self.library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)

    @cached_property
    def text(self) -> FrozenTextEncoder:
        """The encoder of captions."""
        return FrozenTextEncoder()

    @cached_property
    def alphas(self) -> Tensor:
        """The noise, as `schedule` has it."""
        return self.schedule()

    def schedule(self) -> Tensor:
        """Returns the cumulative alphas [steps] of the noise."""
        alphas: Tensor = DDIMScheduler(**NOISE_SCHEDULE).alphas_cumprod
        return alphas

    def draw(self, random: StepRandom) -> Batch:
        """Returns the clips of one step."""
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames)
        return Batch(clips.transpose(1, 2), drop_captions(captions, random))

    def context(self, network: Any, captions: Sequence[str]) -> Tensor:
        """Returns the text as the network reads it, [B, 32, 96]."""
        return self.text.encode(captions, self.penultimate)

    def times(self, clean: Tensor, random: StepRandom) -> Tensor:
        """Returns the timestep of each clip, [B]."""
        return torch.randint(0, len(self.alphas), (len(clean),), generator=random.noise)

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        """Returns v as the network sees it, shaped like the noisy latents."""
        v: Tensor = network(noisy, times, context).sample
        return v

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, Mapping[str, float | Tensor]]:
        """Returns the mean squared error of v on one batch. Source: Salimans and Ho (arXiv:2202.00512), appendix D."""
        clip = self.draw(random)
        noise = torch.randn(clip.clean.shape, generator=random.noise)
        times = self.times(clip.clean, random)
        signal, spread = noise_coefficients(self.alphas, times, noise.ndim)
        noisy, velocity = signal * clip.clean + spread * noise, signal * noise - spread * clip.clean
        predicted = self.predict(network, noisy, times, self.context(network, clip.captions), clip)
        return (predicted - velocity).square().mean(), {}

    def export(self, network: Any, weights: Path) -> None:
        """Writes the network; text encoder and autoencoder are shared."""
        save_half_precision(network, weights / self.folder)


def write_model_index(folder: Path, pipeline: str, **parts: str) -> None:
    """Writes the `model_index.json` of a pipeline; parts are classes by name, of transformers where they are CLIP's."""
    index = {"_class_name": pipeline} | {
        name: ["transformers" if kind.startswith("CLIP") else "diffusers", kind] for name, kind in parts.items()
    }
    (folder / "model_index.json").write_text(json.dumps(index, indent=1) + "\n", encoding="utf-8")


def sample_stills(library: LatentDataset, random: StepRandom, batch: int) -> tuple[Tensor, list[str]]:
    """Returns single frames [batch, 4, 8, 8] and their captions."""
    rows = random.scenes.integers(len(library.stills), size=batch)
    return library.stills[torch.as_tensor(rows)].float(), [library.still_captions[i] for i in rows]


def sample_clips(
    library: LatentDataset, random: StepRandom, batch: int, num_frames: int, odds: NDArray[np.float64] | None = None
) -> tuple[Tensor, list[str]]:
    """Returns neighbouring frames [batch, num_frames, 4, 8, 8] of random clips, and their captions.

    Args:
        odds: sampling weight of each clip, positive, not normalised; None for uniform.
    """
    p = None if odds is None else odds / odds.sum()
    rows = random.scenes.choice(len(library.clips), size=batch, p=p)
    starts = random.scenes.integers(library.clips.shape[1] - num_frames + 1, size=batch)
    return consecutive_frames(library.clips, rows, starts, num_frames).float(), [library.clip_captions[i] for i in rows]


def sample_clips_with_embeddings(
    library: LatentDataset, random: StepRandom, batch: int, num_frames: int
) -> tuple[Tensor, list[str], Tensor, Tensor]:
    """Returns clips as `sample_clips` does, starting at frames that have a stored image embedding.

    Also rows and columns [batch] of their embeddings in the library's `looks`.
    """
    rows = random.scenes.integers(len(library.clips), size=batch)
    columns = random.scenes.integers((library.clips.shape[1] - num_frames) // EMBEDDING_STRIDE + 1, size=batch)
    clips = consecutive_frames(library.clips, rows, EMBEDDING_STRIDE * columns, num_frames).float()
    return clips, [library.clip_captions[i] for i in rows], torch.as_tensor(rows), torch.as_tensor(columns)


def consecutive_frames(clips: Tensor, rows: IndexArray, starts: IndexArray, num_frames: int) -> Tensor:
    """Returns frames start to start + num_frames - 1 [B, num_frames, ...] of those clips, out of clips [N, T, ...]."""
    return clips[torch.as_tensor(rows)[:, None], torch.as_tensor(starts)[:, None] + torch.arange(num_frames)]


def drop_captions(captions: Sequence[str], random: StepRandom, share: float = 0.1) -> list[str]:
    """Returns the captions, a random share of them empty, for classifier-free guidance (Ho and Salimans, 2022)."""
    return [text if random.scenes.random() > share else "" for text in captions]


class FrozenTextEncoder:
    """The frozen miniature text encoder, with a cache of encoded captions."""

    def __init__(self, weights: Path = WEIGHTS_DIR) -> None:
        self._encoder = load_text_encoder([weights / "text_to_video"], frozen_settings())
        self._known: dict[tuple[str, bool], Tensor] = {}

    def encode(self, captions: Sequence[str], penultimate: bool = False) -> Tensor:
        """Returns contexts [len(captions), 32, 96]; `penultimate` as networks on OpenCLIP-H read the text."""
        new = [text for text in dict.fromkeys(captions) if (text, penultimate) not in self._known]
        if new:
            states = self._encoder(new, penultimate=penultimate)
            self._known.update({(text, penultimate): state for text, state in zip(new, states, strict=True)})
        return torch.stack([self._known[text, penultimate] for text in captions])


def noise_coefficients(alphas: Tensor, times: Tensor, dims: int) -> tuple[Tensor, Tensor]:
    """Returns the factors (signal, spread) of clean latents and noise, [B, 1, ...] with `dims` axes."""
    alpha = alphas[times].view(-1, *[1] * (dims - 1))
    return alpha.sqrt(), (1 - alpha).sqrt()


def init_from_image_model(
    network: nn.Module, weights: Path = WEIGHTS_DIR, rename: Callable[[str], str] = str
) -> list[str]:
    """Initialises a network from the text-to-image model where names and shapes match; returns the names copied.

    Additional input channels of a convolution start at zero, so that concatenated conditions have no effect at first. A
    linear layer also initialises a 1x1 convolution.

    Args:
        rename: name of a tensor in the text-to-image network -> its name in `network`.
    """
    base = UNet2DConditionModel.from_pretrained(weights / "text_to_image" / "unet", torch_dtype=torch.float32)
    state = network.state_dict()
    copied = []
    for name, tensor in base.state_dict().items():
        mine = state.get(rename(name))
        if mine is not None and mine.ndim > 2 == tensor.ndim:
            tensor = tensor.view(*tensor.shape, *[1] * (mine.ndim - 2))
        if mine is None or mine.shape[0] != tensor.shape[0] or mine.shape[2:] != tensor.shape[2:]:
            continue
        with torch.no_grad():
            if mine.ndim > 1 and mine.shape[1] > tensor.shape[1]:
                mine.zero_()
                mine[:, : tensor.shape[1]] = tensor
            elif mine.shape == tensor.shape:
                mine.copy_(tensor)
            else:
                continue
        copied.append(rename(name))
    if not copied:
        raise ValueError(f"no tensor of {type(network).__name__} matches the text-to-image network: check `rename`")
    return copied
