"""Pretrained and toy weights: the ones each method or metric needs, their licenses, and their local paths.

Methods refer to weights by a location string:

- "mini:NAME" is a folder of toy weights inside this package.
- "hub:OWNER/NAME[@REVISION][/PATH]" is a downloaded Hugging Face Hub repository, or a path inside it.
- "unreleased:WHAT" stands for weights that were never published.
- Anything else is a local path.

`resolve_weights` converts a location to a local path and never uses the network. Only `generators.weights.download`
downloads files.

Example:
    >>> [entry.repository for entry in required_weights("svd")]
    ['stabilityai/stable-video-diffusion-img2vid-xt']
"""

from generators.weights.entries import Weights, weights_table
from generators.weights.locations import (
    MissingWeightsError,
    companion_weights,
    download_instructions,
    fetch_command,
    find_entry,
    find_in_weights_dir,
    find_weights,
    hub_snapshot,
    required_weights,
    resolve_weights,
)

__all__ = [
    "MissingWeightsError",
    "Weights",
    "companion_weights",
    "download_instructions",
    "fetch_command",
    "find_entry",
    "find_in_weights_dir",
    "find_weights",
    "hub_snapshot",
    "required_weights",
    "resolve_weights",
    "weights_table",
]
