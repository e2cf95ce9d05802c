r"""Training samples in which the toy StreamingT2V needs its anchor frame, for the second stage of its training.

In the samples of the first stage (`window_samples`), the caption and the conditioning frames both give the object's
color, so the network learns to ignore the anchor. Here, many captions omit the color, and some conditioning frames hide
the object. Other samples contradict a complete caption with their anchor or their conditioning frames. They teach the
network that the caption takes precedence, so that a change of the prompt still changes the video.

Hidden objects also teach CAM to distrust its frames, which causes cuts. They therefore come only with short captions.
For complete captions, training preserves the first stage's predictions (`denoiser_training.Rehearsal`).

The second stage starts with APM's warm-up (`apm_warm_up`), and APM then learns 500 times as fast as the other layers.
It takes 15 minutes on one core. The ablations add `--short-term` or `--no-long-term` to the first stage.
Two more stages (`seam_samples`) give the bundled weights.

Example:
    $ python -m generators.streaming_t2v.train @generators/mini/streaming_t2v.args --out results/first-stage
    $ python -m generators.streaming_t2v.train @generators/mini/streaming_t2v_anchor.args --init results/first-stage \
        --out results/second-stage
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Literal

import numpy as np
import torch
from torch import Tensor

from generators.components.loading import load_image_encoder
from generators.frames import to_tensor
from generators.mini.denoiser_training import CACHE_DIR, WEIGHTS_DIR, FrozenTextEncoder
from generators.mini.grammar import Scene, caption, random_scene, recolor
from generators.mini.latent_dataset import SHARED_VAE, frozen_settings, load_or_compute, load_shared_codec
from generators.mini.rendered_dataset import MAX_START_TIME
from generators.mini.renderer import SIZE, Clip
from generators.mini.window_samples import MAX_ANCHOR_DISTANCE, perturb_latents
from generators.streaming_t2v.network import NetworkConfig
from generators.streaming_t2v.training_samples import Sample
from generators.training import StepRandom

Past = Literal["same", "hidden", "recolored"]
"""The state of the target window's object in the conditioning frames: unchanged, hidden, or in another color.

The anchor frame shows the other color if the conditioning frames do, and otherwise the object of the target window.
"""

NUM_WINDOWS: dict[Past, int] = {"same": 480, "hidden": 280, "recolored": 120}
"""Number of training windows of each kind."""

PAST_RATES: dict[Past, float] = {"same": 0.35, "hidden": 0.55, "recolored": 0.1}
"""Fraction of the samples of each kind."""

SHORT_CAPTION_RATES: dict[Past, float] = {"same": 0.25, "hidden": 1.0, "recolored": 0.0}
"""Fraction of the captions that omit the color. A third of these also omit the background."""

UNRELATED_ANCHOR_RATE = 0.5
"""Fraction of the complete captions that come with the anchor frame of another scene, in samples of kind "same"."""


@dataclass(frozen=True)
class TrainingWindow:
    """A rendered window with its conditioning, after the frozen encoders.

    Attributes:
        scene: the content of the target window.
        latents: the target window [C, F, h, w].
        known: the perturbed latents [C, K, h, w] of the conditioning frames.
        frames: the conditioning frames [K, 3, H, W] as uint8, decoded from those latents.
        anchor: the image embedding [W] of an earlier frame.
    """

    past: Past
    scene: Scene
    latents: Tensor
    known: Tensor
    frames: Tensor
    anchor: Tensor


@dataclass(frozen=True)
class AnchorSampler:
    """Source of training samples that pairs each window with a random form of its caption.

    Attributes:
        gray_anchor: the image embedding [W] of a mid-gray image, which represents a dropped anchor.
        dropout: fraction of the samples of kind "same" that have no caption and no anchor.
        past_rates: fraction of the samples of each kind.
    """

    windows: dict[Past, list[TrainingWindow]]
    text: FrozenTextEncoder
    gray_anchor: Tensor
    dropout: float = 0.05
    past_rates: Mapping[Past, float] = field(default_factory=PAST_RATES.copy)

    def sample(self, rng: np.random.Generator) -> Sample:
        """Return a random sample that depends only on the state of `rng`."""
        window = self._draw_window(rng)
        frames = window.frames.float() / 127.5 - 1
        build_sample = partial(Sample, window.latents, frames, window.known)
        if window.past == "same" and rng.random() < self.dropout:
            return build_sample(self._encode(""), self.gray_anchor)

        full_text = self._encode(caption(window.scene))
        has_one_object = len(window.scene.things) == 1  # The anchor's embedding does not say which color is whose.
        if has_one_object and rng.random() < SHORT_CAPTION_RATES[window.past]:
            short_caption = caption(window.scene, colors=False, background=rng.random() >= 1 / 3)
            return build_sample(self._encode(short_caption), window.anchor, full_text)
        if window.past == "same" and rng.random() < UNRELATED_ANCHOR_RATE:
            return build_sample(full_text, self._draw_window(rng).anchor)
        return build_sample(full_text, window.anchor)

    def _draw_window(self, rng: np.random.Generator) -> TrainingWindow:
        past = list(self.past_rates)[rng.choice(len(self.past_rates), p=list(self.past_rates.values()))]
        return self.windows[past][rng.integers(len(self.windows[past]))]

    def _encode(self, text: str) -> Tensor:
        return self.text.encode([text])[0]


def load_anchor_sampler(config: NetworkConfig, cache: Path = CACHE_DIR) -> AnchorSampler:
    """Return the source of training samples. The windows are computed first (in minutes) if `cache` lacks them."""
    return build_sampler(config, cache, NUM_WINDOWS, PAST_RATES)


def build_sampler(
    config: NetworkConfig, cache: Path, num_windows: Mapping[Past, int], past_rates: Mapping[Past, float]
) -> AnchorSampler:
    """Return a source of training samples with the given number of windows and fraction of samples of each kind."""
    networks = (WEIGHTS_DIR / SHARED_VAE, WEIGHTS_DIR / "svd" / "image_encoder")
    windows: dict[Past, list[TrainingWindow]] = {past: [] for past in num_windows}
    for past, count in num_windows.items():
        name = f"windows_{past}_{count}_{config.window}_{config.conditioning_frames}"
        tensors = load_or_compute(cache, name, networks, partial(_encode_windows, past, count, config))
        for number in range(count):
            scene, _ = _draw_scene(past, number)
            parts = {part: values[number] for part, values in tensors.items()}
            windows[past].append(TrainingWindow(past, scene, **parts))
    encode_image = load_image_encoder([WEIGHTS_DIR / "svd"], frozen_settings())
    gray_anchor = encode_image(torch.zeros(1, 3, SIZE, SIZE))[0]
    return AnchorSampler(windows, FrozenTextEncoder(), gray_anchor, past_rates=past_rates)


def _draw_scene(past: Past, number: int) -> tuple[Scene, StepRandom]:
    """Return the scene of a window, and the random generators for the rest of that window."""
    random = StepRandom.of(f"windows-{past}", number)
    return random_scene(random.scenes, two_object_rate=0.0 if past == "hidden" else 0.2), random


@torch.no_grad()
def _encode_windows(past: Past, count: int, config: NetworkConfig) -> dict[str, Tensor]:
    """Render and encode windows, and return the tensors of `TrainingWindow` with a leading axis of length `count`."""
    codec = load_shared_codec(WEIGHTS_DIR)
    encode_image = load_image_encoder([WEIGHTS_DIR / "svd"], frozen_settings())
    windows = []
    for number in range(count):
        scene, random = _draw_scene(past, number)
        seed = int(random.scenes.integers(2**31))
        times = random.scenes.uniform(0, MAX_START_TIME) + np.arange(config.window)
        anchor_time = times[:1] - random.scenes.uniform(1, MAX_ANCHOR_DISTANCE)
        earlier_clip = Clip(recolor(scene, random.scenes) if past == "recolored" else scene, seed)

        latents = codec.encode(to_tensor(Clip(scene, seed).render_at(times)))
        known = latents[: config.conditioning_frames]
        if past != "same":
            known = codec.encode(to_tensor(earlier_clip.render_at(times[: len(known)], hide_objects=past == "hidden")))
        known = perturb_latents(known, random.noise)
        # At inference, the anchor frame is generated too, so it has the same errors as the conditioning frames.
        anchor = perturb_latents(codec.encode(to_tensor(earlier_clip.render_at(anchor_time))), random.noise)
        windows.append(
            {
                "latents": latents.transpose(0, 1),
                "known": known.transpose(0, 1),
                "frames": ((codec.decode(known) + 1) * 127.5).round().to(torch.uint8),
                "anchor": encode_image(codec.decode(anchor))[0],
            }
        )
    return {part: torch.stack([window[part] for window in windows]) for part in windows[0]}
