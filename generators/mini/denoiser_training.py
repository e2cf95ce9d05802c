"""Shared code for training the toy denoisers: latent batches, text embeddings, noise and weight initialization.

Every toy U-Net is initialized from the same text-to-image model, just as the pretrained ones are initialized from
Stable Diffusion. They all use the text encoder that was trained with that model and then frozen.
"""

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
CACHE_DIR = PACKAGE_DIR / "cache"
WEIGHTS_DIR = PACKAGE_DIR / "weights"

NOISE_SCHEDULE = {
    "num_train_timesteps": 1000,
    "beta_schedule": "squaredcos_cap_v2",
    "prediction_type": "v_prediction",
    "timestep_spacing": "trailing",
}
"""Nichol and Dhariwal's cosine schedule.

It ends in pure noise. Otherwise the brightness of the background would remain visible in the small latents.
"""


@dataclass(frozen=True)
class Batch:
    """The clips of one training step.

    Attributes:
        clean: clean latents [B, 4, F, 8, 8].
        captions: the captions, some of which are empty to train classifier-free guidance.
        shown: any additional conditioning that the task gives its model.
    """

    clean: Tensor
    captions: Sequence[str]
    shown: Any = None


class DenoisingTask(TrainingTask):
    """Text-conditioned denoising with v-prediction. One caption in ten is dropped for classifier-free guidance.

    Subclasses implement `build`. If the model has conditioning other than text, they also override `draw` and
    `predict`.

    Attributes:
        folder: output folder of the trained model, relative to the weights folder.
        penultimate: use the text encoder's second-to-last layer, as models conditioned on OpenCLIP-H do.
    """

    folder: str
    recipe = Recipe(steps=700, batch=8, learning_rate=1.5e-3, ema_decay=0.995)
    num_frames = 16
    penultimate = False

    def __init__(self) -> None:
        self.library = load_latent_dataset(CACHE_DIR, WEIGHTS_DIR)

    @cached_property
    def text(self) -> FrozenTextEncoder:
        """The frozen text encoder."""
        return FrozenTextEncoder()

    @cached_property
    def alphas(self) -> Tensor:
        """The cached result of `schedule`."""
        return self.schedule()

    def schedule(self) -> Tensor:
        """Return the cumulative alphas [steps] of the noise schedule."""
        alphas: Tensor = DDIMScheduler(**NOISE_SCHEDULE).alphas_cumprod
        return alphas

    def draw(self, random: StepRandom) -> Batch:
        """Sample the batch for one step."""
        clips, captions = sample_clips(self.library, random, self.recipe.batch, self.num_frames)
        return Batch(clips.transpose(1, 2), drop_captions(captions, random))

    def context(self, network: Any, captions: Sequence[str]) -> Tensor:
        """Return the text embeddings [B, 32, 96] that condition the model."""
        return self.text.encode(captions, self.penultimate)

    def times(self, clean: Tensor, random: StepRandom) -> Tensor:
        """Sample one timestep per clip, [B]."""
        return torch.randint(0, len(self.alphas), (len(clean),), generator=random.noise)

    def predict(self, network: Any, noisy: Tensor, times: Tensor, context: Tensor, clip: Batch) -> Tensor:
        """Return the model's v-prediction, in the shape of the noisy latents."""
        v: Tensor = network(noisy, times, context).sample
        return v

    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, Mapping[str, float | Tensor]]:
        """Return the mean squared error of the v-prediction on one batch.

        Source: Salimans and Ho (arXiv:2202.00512), appendix D.
        """
        batch = self.draw(random)
        noise = torch.randn(batch.clean.shape, generator=random.noise)
        times = self.times(batch.clean, random)
        signal_scale, noise_scale = noise_coefficients(self.alphas, times, noise.ndim)
        noisy = signal_scale * batch.clean + noise_scale * noise
        velocity = signal_scale * noise - noise_scale * batch.clean
        predicted = self.predict(network, noisy, times, self.context(network, batch.captions), batch)
        return (predicted - velocity).square().mean(), {}

    def export(self, network: Any, weights: Path) -> None:
        """Save the denoiser only. The text encoder and the VAE are shared with other models."""
        save_half_precision(network, weights / self.folder)


def write_model_index(folder: Path, pipeline: str, **parts: str) -> None:
    """Write a pipeline's `model_index.json`.

    `parts` maps component names to class names. CLIP classes are from transformers, and all others from diffusers.
    """
    index = {"_class_name": pipeline} | {
        name: ["transformers" if class_name.startswith("CLIP") else "diffusers", class_name]
        for name, class_name in parts.items()
    }
    (folder / "model_index.json").write_text(json.dumps(index, indent=1) + "\n", encoding="utf-8")


def sample_stills(library: LatentDataset, random: StepRandom, batch: int) -> tuple[Tensor, list[str]]:
    """Sample the latents [batch, 4, 8, 8] of single frames, and their captions."""
    rows = random.scenes.integers(len(library.stills), size=batch)
    return library.stills[torch.as_tensor(rows)].float(), [library.still_captions[i] for i in rows]


def sample_clips(
    library: LatentDataset, random: StepRandom, batch: int, num_frames: int, odds: NDArray[np.float64] | None = None
) -> tuple[Tensor, list[str]]:
    """Sample the latents [batch, num_frames, 4, 8, 8] of consecutive frames from random clips, and their captions.

    Args:
        odds: positive, unnormalized sampling weight of each clip; None for uniform sampling.
    """
    p = None if odds is None else odds / odds.sum()
    rows = random.scenes.choice(len(library.clips), size=batch, p=p)
    starts = random.scenes.integers(library.clips.shape[1] - num_frames + 1, size=batch)
    return consecutive_frames(library.clips, rows, starts, num_frames).float(), [library.clip_captions[i] for i in rows]


def sample_clips_with_embeddings(
    library: LatentDataset, random: StepRandom, batch: int, num_frames: int
) -> tuple[Tensor, list[str], Tensor, Tensor]:
    """Sample clips like `sample_clips`, but start each one at a frame that has a cached image embedding.

    Returns the latents, the captions, and the row and column indices [batch] of those embeddings in the dataset.
    """
    rows = random.scenes.integers(len(library.clips), size=batch)
    columns = random.scenes.integers((library.clips.shape[1] - num_frames) // EMBEDDING_STRIDE + 1, size=batch)
    clips = consecutive_frames(library.clips, rows, EMBEDDING_STRIDE * columns, num_frames).float()
    return clips, [library.clip_captions[i] for i in rows], torch.as_tensor(rows), torch.as_tensor(columns)


def consecutive_frames(clips: Tensor, rows: IndexArray, starts: IndexArray, num_frames: int) -> Tensor:
    """Select `num_frames` frames from `starts` in each clip in `rows`: [N, T, ...] -> [B, num_frames, ...]."""
    return clips[torch.as_tensor(rows)[:, None], torch.as_tensor(starts)[:, None] + torch.arange(num_frames)]


def drop_captions(captions: Sequence[str], random: StepRandom, share: float = 0.1) -> list[str]:
    """Replace each caption by "" with probability `share`, for classifier-free guidance (Ho and Salimans, 2022)."""
    return [caption if random.scenes.random() > share else "" for caption in captions]


class FrozenTextEncoder:
    """The frozen toy text encoder, with a cache of encoded captions."""

    def __init__(self, weights: Path = WEIGHTS_DIR) -> None:
        self._encoder = load_text_encoder([weights / "text_to_video"], frozen_settings())
        self._cache: dict[tuple[str, bool], Tensor] = {}

    def encode(self, captions: Sequence[str], penultimate: bool = False) -> Tensor:
        """Return the embeddings [len(captions), 32, 96], from the second-to-last layer if `penultimate` is set."""
        uncached = [caption for caption in dict.fromkeys(captions) if (caption, penultimate) not in self._cache]
        if uncached:
            states = self._encoder(uncached, penultimate=penultimate)
            self._cache.update({(caption, penultimate): state for caption, state in zip(uncached, states, strict=True)})
        return torch.stack([self._cache[caption, penultimate] for caption in captions])


def noise_coefficients(alphas: Tensor, times: Tensor, dims: int) -> tuple[Tensor, Tensor]:
    """Return the scales of the clean latents and of the noise at `times`, each [B, 1, ...] with `dims` axes."""
    alpha = alphas[times].view(-1, *[1] * (dims - 1))
    return alpha.sqrt(), (1 - alpha).sqrt()


def init_from_image_model(
    network: nn.Module, weights: Path = WEIGHTS_DIR, rename: Callable[[str], str] = str
) -> list[str]:
    """Initialize a model from the text-to-image model where names and shapes match, and return the copied names.

    Additional input channels of a convolution are set to zero, so that concatenated conditioning has no effect at
    first. A linear layer can also initialize a 1x1 convolution.

    Args:
        rename: maps a tensor's name in the text-to-image model to its name in `network`.
    """
    base = UNet2DConditionModel.from_pretrained(weights / "text_to_image" / "unet", torch_dtype=torch.float32)
    state = network.state_dict()
    copied = []
    for name, tensor in base.state_dict().items():
        target = state.get(rename(name))
        if target is not None and target.ndim > 2 and tensor.ndim == 2:
            tensor = tensor.view(*tensor.shape, *[1] * (target.ndim - 2))
        if target is None or target.shape[0] != tensor.shape[0] or target.shape[2:] != tensor.shape[2:]:
            continue
        with torch.no_grad():
            if target.ndim > 1 and target.shape[1] > tensor.shape[1]:
                target.zero_()
                target[:, : tensor.shape[1]] = tensor
            elif target.shape == tensor.shape:
                target.copy_(tensor)
            else:
                continue
        copied.append(rename(name))
    if not copied:
        raise ValueError(f"no tensor of {type(network).__name__} matches the text-to-image network: check `rename`")
    return copied
