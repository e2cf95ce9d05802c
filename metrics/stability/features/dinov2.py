"""Describe an image with DINOv2: its texture and structure by a middle layer, and its subject by the last layer.

Source: Oquab et al., DINOv2: Learning Robust Visual Features without Supervision (arXiv:2304.07193).
"""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from metrics.features.base import Arrays
from metrics.runtime.precision import inference
from metrics.runtime.weights import load_pretrained
from metrics.stability.features.sampling import SAMPLE_SIZE, Image, normalize_exposure
from metrics.stability.features.vision_transformer import Array, VisionTransformer, standardize

MIDDLE_LAYER = 9
"""The layer, out of 12, that describes the texture and structure of an image."""

LAYERS = (2, 4, 6, MIDDLE_LAYER)
"""The layers of DINOv2 that the small network in the module `texture` is trained to imitate."""

TOKEN_EPSILON = 1e-5
"""Added to the variance of a token before it is standardized."""


@dataclass(frozen=True)
class Activations:
    """The outputs of DINOv2-small for one image.

    Attributes:
        states: The class token and the patch tokens [257, 384], before the first layer and after each layer.
        class_token: The class token of the last layer, after the final normalization.
    """

    states: list[Array]
    class_token: Array

    def select_patches(self, layer: int) -> Array:
        """Return the standardized patch tokens of a layer."""
        patch_tokens = self.states[layer][1:]  # The class token comes first.
        return standardize(patch_tokens, TOKEN_EPSILON)

    def summarize(self) -> Arrays:
        """Return two vectors that describe the image.

        `embedding` has the mean and the standard deviation of each channel of `MIDDLE_LAYER`. `subject` is the class
        token.
        """
        patches = self.select_patches(MIDDLE_LAYER)
        return {"embedding": np.concatenate([patches.mean(axis=0), patches.std(axis=0)]), "subject": self.class_token}


Dinov2 = Callable[[Image], Activations]
"""The loaded network, as a function of a 224 x 224 image."""


def load_dinov2(folder: Path, device: str) -> Dinov2:
    """Load DINOv2-small. It runs on NumPy on a CPU, and on PyTorch on any other device."""
    if device != "cpu":
        return load_dinov2_with_torch(folder, device)
    network = VisionTransformer.load(folder / "model.safetensors", SAMPLE_SIZE)

    def run(image: Image) -> Activations:
        states = network.compute_states(normalize_exposure(image))
        class_token = states[-1][0]
        return Activations(states, network.normalize_output(class_token))

    return run


def load_dinov2_with_torch(folder: Path, device: str) -> Dinov2:
    """Load the implementation of `transformers` onto a PyTorch device."""
    import torch
    from transformers import Dinov2Model

    network = load_pretrained(Dinov2Model, folder, use_safetensors=True).float().to(device)

    def run(image: Image) -> Activations:
        pixels = torch.from_numpy(normalize_exposure(image)).to(device).permute(2, 0, 1)[None]  # [1, 3, H, W]
        with inference():
            output = network(pixel_values=pixels, output_hidden_states=True)
            states = torch.cat(output.hidden_states).cpu().numpy()
            return Activations(list(states), output.pooler_output[0].cpu().numpy())

    return run
