"""The forward pass of DINOv2-small in NumPy, so that it runs without PyTorch.

Source: Oquab et al., DINOv2: Learning Robust Visual Features without Supervision (arXiv:2304.07193). The tensor names
are those of the checkpoint `facebook/dinov2-small`. The tests compare the result with `transformers`.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from metrics.runtime.opencv import cv2

Array = NDArray[np.float32]

HEAD_SIZE = 64
NORM_EPSILON = 1e-6

GELU_COEFFICIENTS = (0.797507884, 0.0370056458, -0.000351517)
GELU_LIMIT = 7.0
"""GELU needs the error function, which NumPy lacks. So erf(x / √2) is approximated by tanh(a x + b x³ + c x⁵).

a, b and c are `GELU_COEFFICIENTS`. The polynomial changes its sign for large x, so x² is capped at `GELU_LIMIT`².
GELU's error is below 3e-5, a twentieth of the error of the usual approximation with two terms.
"""


@dataclass(frozen=True)
class VisionTransformer:
    """A DINOv2 network for square images of one size.

    Attributes:
        weights: The tensors of the checkpoint, by name.
        positions: The position embeddings of the class token and of the patches, for that size.
    """

    weights: Mapping[str, Array]
    positions: Array

    @classmethod
    def load(cls, file: Path, image_size: int) -> VisionTransformer:
        """Read a safetensors checkpoint."""
        from safetensors.numpy import load_file

        weights = load_file(file)
        patch_size = weights["embeddings.patch_embeddings.projection.weight"].shape[-1]
        positions = resize_positions(weights["embeddings.position_embeddings"][0], image_size // patch_size)
        return cls(weights, positions)

    def compute_states(self, image: Array) -> list[Array]:
        """Return the tokens [1 + patches, channels] of a normalized image [H, W, 3], before and after each layer."""
        states = [self._embed_patches(image)]
        num_layers = sum(name.endswith(".norm1.weight") for name in self.weights)
        for layer in range(num_layers):
            states.append(self._apply_layer(states[-1], f"encoder.layer.{layer}"))
        return states

    def normalize_output(self, tokens: Array) -> Array:
        """Apply the final layer normalization to tokens of the last layer."""
        return self._normalize(tokens, "layernorm")

    def _embed_patches(self, image: Array) -> Array:
        """Return the input of the first layer: the class token, and one token for each patch of the image."""
        kernels = self.weights["embeddings.patch_embeddings.projection.weight"]  # [channels, 3, patch, patch]
        patch_size = kernels.shape[-1]
        side = len(image) // patch_size
        grid = image.reshape(side, patch_size, side, patch_size, 3).transpose(0, 2, 4, 1, 3)  # [side, side, 3, p, p]
        patches = grid.reshape(side**2, -1)
        tokens = patches @ kernels.reshape(len(kernels), -1).T
        tokens += self.weights["embeddings.patch_embeddings.projection.bias"]
        return np.vstack([self.weights["embeddings.cls_token"][0], tokens]) + self.positions

    def _apply_layer(self, tokens: Array, layer: str) -> Array:
        """Apply self-attention and then an MLP. Each has a normalization before it, and a scaled residual."""
        normalized = self._normalize(tokens, f"{layer}.norm1")
        attended = self._attend(normalized, f"{layer}.attention")
        tokens = tokens + attended * self.weights[f"{layer}.layer_scale1.lambda1"]

        normalized = self._normalize(tokens, f"{layer}.norm2")
        hidden = gelu(self._project(normalized, f"{layer}.mlp.fc1"))
        return tokens + self._project(hidden, f"{layer}.mlp.fc2") * self.weights[f"{layer}.layer_scale2.lambda1"]

    def _attend(self, tokens: Array, name: str) -> Array:
        queries = _split_heads(self._project(tokens, f"{name}.attention.query") / np.float32(HEAD_SIZE**0.5))
        keys = _split_heads(self._project(tokens, f"{name}.attention.key"))
        values = _split_heads(self._project(tokens, f"{name}.attention.value"))
        attention = queries @ keys.swapaxes(1, 2)  # [heads, tokens, tokens]
        # A softmax in place. Its division comes after the product with the values, where the array is smaller.
        attention -= attention.max(axis=-1, keepdims=True)
        np.exp(attention, out=attention)
        heads = attention @ values / attention.sum(axis=-1, keepdims=True)
        return self._project(heads.swapaxes(0, 1).reshape(tokens.shape), f"{name}.output.dense")

    def _project(self, tokens: Array, name: str) -> Array:
        projected: Array = tokens @ self.weights[f"{name}.weight"].T
        projected += self.weights[f"{name}.bias"]
        return projected

    def _normalize(self, tokens: Array, name: str) -> Array:
        return standardize(tokens, NORM_EPSILON) * self.weights[f"{name}.weight"] + self.weights[f"{name}.bias"]


def standardize(tokens: Array, epsilon: float) -> Array:
    """Scale each token to zero mean and unit variance over its channels."""
    centered = tokens - tokens.mean(axis=-1, keepdims=True)
    variance = np.square(centered).mean(axis=-1, keepdims=True)
    return np.asarray(centered / np.sqrt(variance + epsilon), np.float32)


def gelu(values: Array) -> Array:
    """Return the Gaussian error linear unit. The result is built in place, to avoid large temporary arrays."""
    linear, cubic, quintic = GELU_COEFFICIENTS
    squares = np.minimum(np.square(values), np.float32(GELU_LIMIT**2))
    # Horner's scheme for a x + b x³ + c x⁵.
    result = squares * np.float32(quintic)
    result += cubic
    result *= squares
    result += linear
    result *= values
    # GELU is x (1 + erf(x / √2)) / 2.
    np.tanh(result, out=result)
    result += 1
    result *= values
    result *= 0.5
    return np.asarray(result, np.float32)


def resize_positions(positions: Array, side: int) -> Array:
    """Interpolate the position embeddings of a square grid of patches bicubically. The first row is the class token."""
    stored_side = round((len(positions) - 1) ** 0.5)
    grids = positions[1:].T.reshape(-1, stored_side, stored_side)  # one per channel
    resized = np.array([cv2.resize(grid, (side, side), interpolation=cv2.INTER_CUBIC) for grid in grids])
    patch_positions = resized.reshape(len(resized), -1).T  # [patches, channels]
    return np.vstack([positions[:1], patch_positions])


def _split_heads(tokens: Array) -> Array:
    """Reshape [tokens, channels] to [heads, tokens, HEAD_SIZE]."""
    return tokens.reshape(len(tokens), -1, HEAD_SIZE).swapaxes(0, 1)
