"""Released and miniature weights: which ones a method or metric needs, under which licence, and where they are.

Methods name weights by location: "mini:NAME" is a folder inside this package, "hub:OWNER/NAME[@REVISION][/PATH]" a
repository of the Hugging Face hub (or a part of it) that was downloaded before, "unreleased:WHAT" stands for weights
that were never published, anything else is a path. `resolve_weights` turns a location into a folder and never uses the
network; only `generators.weights.download` downloads.

Example:
    >>> [entry.repository for entry in needed("svd")]
    ['stabilityai/stable-video-diffusion-img2vid-xt']
"""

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
from generators.weights.table import Weights, weights_table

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
