"""Describe the texture and structure of an image by statistics of a middle layer of DINOv2.

Source: Oquab et al., DINOv2: Learning Robust Visual Features without Supervision (arXiv:2304.07193).
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from metrics.runtime.threads import at_most_one_thread_per_core
from metrics.runtime.weights import load_pretrained
from metrics.stability.sampling import Image, normalize_exposure

LAYERS = (2, 4, 6, 9)
"""The layers that the texture network imitates. The DINOv2 variant reads the last of them; later ones are not run."""

Tokens = NDArray[np.float32]
"""The normalized patch tokens of one image: [len(LAYERS), 256, 384]."""

TokenEncoder = Callable[[Image], Tokens]


def load_token_encoder(folder: Path, device: str) -> TokenEncoder:
    """Load DINOv2-small onto a device, and return a function from a 224 x 224 image to its tokens."""
    import torch
    from transformers import Dinov2Model

    network = load_pretrained(Dinov2Model, folder, use_safetensors=True, num_hidden_layers=max(LAYERS))
    network = network.float().to(device)

    def encode(image: Image) -> Tokens:
        pixels = torch.from_numpy(normalize_exposure(image)).to(device).permute(2, 0, 1)[None]
        with torch.inference_mode(), at_most_one_thread_per_core():
            states = network(pixel_values=pixels, output_hidden_states=True).hidden_states
            patches = torch.cat([states[layer][:, 1:] for layer in LAYERS])
            return np.asarray(torch.nn.functional.layer_norm(patches, patches.shape[-1:]).cpu().numpy(), np.float32)

    return encode


def pool_tokens(tokens: Tokens) -> NDArray[np.float32]:
    """Return the mean and the standard deviation of every channel of the last layer, as one vector."""
    return np.concatenate([tokens[-1].mean(axis=0), tokens[-1].std(axis=0)])
