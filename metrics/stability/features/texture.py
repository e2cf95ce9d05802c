"""A small convolutional network that describes the texture and structure of an image. It runs on NumPy alone.

`python -m bench.studies.stability train` trains its weights to imitate DINOv2 and to recognize synthetic damage.

Example:
    >>> describe_texture(np.zeros((224, 224, 3), np.uint8), load_network()).shape
    (752,)
"""

from collections.abc import Mapping
from functools import cache
from importlib import resources
from typing import Any

import numpy as np
from numpy.lib.stride_tricks import sliding_window_view
from numpy.typing import NDArray

from metrics.stability.features.sampling import Image, normalize_exposure, resize_square

NETWORK_FILE = "texture_network.npz"
INPUT_SIZE = 168

LAYERS = ((24, 5, 3), (48, 3, 2), (96, 3, 2), (96, 3, 1), (128, 3, 1))
"""The output channels, kernel size and stride of each convolution. Each is padded by one pixel and ends in a ReLU."""

Network = Mapping[str, NDArray[np.float32]]
"""The weights by name.

Convolution N, counted from 0, has `weightN` [kernel, kernel, inputs, outputs] and `biasN`. The output layer has
`weight_damage` and `bias_damage`.
"""


@cache
def load_network() -> Network:
    """Return the bundled weights."""
    file = resources.files("metrics.stability.features") / NETWORK_FILE
    with file.open("rb") as stream, np.load(stream) as arrays:
        return {name: array.astype(np.float32) for name, array in arrays.items()}


def describe_texture(image: Image, network: Network) -> NDArray[np.float32]:
    """Return a feature vector with the mean and the standard deviation of each channel over the image.

    The vector has these statistics for every convolution except the first, and finally for the output layer. The
    output layer estimates the strength, from 0 to 1, of each kind of synthetic damage, such as added blur.
    """
    activations = normalize_exposure(resize_square(image, INPUT_SIZE))
    outputs: list[NDArray[Any]] = []  # each [positions, channels]
    for layer, (_, _, stride) in enumerate(LAYERS):
        activations = _convolve(activations, network[f"weight{layer}"], network[f"bias{layer}"], stride)
        outputs.append(activations.reshape(-1, activations.shape[-1]))
    logits = outputs[-1] @ network["weight_damage"] + network["bias_damage"]
    damage_strengths = (1 + np.tanh(logits / 2)) / 2  # the sigmoid, in a form that cannot overflow

    features = []
    for output in (*outputs[1:], damage_strengths):
        features += [output.mean(axis=0), output.std(axis=0)]
    return np.concatenate(features)


def select_damage_strengths(features: NDArray[np.float16]) -> NDArray[np.float64]:
    """Return the mean strength of each kind of damage [samples, kinds], given one `describe_texture` vector per row."""
    num_kinds = len(load_network()["bias_damage"])
    # A row ends with the mean strengths of all kinds, followed by their standard deviations.
    means_and_deviations = features[:, -2 * num_kinds :]
    return means_and_deviations[:, :num_kinds].astype(np.float64)


def _convolve(
    inputs: NDArray[np.float32], weight: NDArray[np.float32], bias: NDArray[np.float32], stride: int
) -> NDArray[np.float32]:
    """Apply a convolution and a ReLU to [H, W, channels], as one matrix product over all patches."""
    height, width, channels = inputs.shape
    padded = np.zeros((height + 2, width + 2, channels), np.float32)  # faster than np.pad
    padded[1:-1, 1:-1] = inputs
    windows = sliding_window_view(padded, weight.shape[:3])  # A window spans all channels, so axis 2 has one entry.
    patches = windows[::stride, ::stride, 0]  # [rows, columns, kernel, kernel, channels]
    rows, columns = patches.shape[:2]
    outputs = patches.reshape(rows * columns, -1) @ weight.reshape(-1, len(bias))
    outputs += bias
    np.maximum(outputs, 0, out=outputs)
    return np.asarray(outputs.reshape(rows, columns, -1))
