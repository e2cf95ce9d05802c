"""Names that `generators.weights` exported before 0.3.0."""

from __future__ import annotations

from pathlib import Path

from generators.weights.locations import download_instructions
from generators.weights.table import Weights, weights_table

TABLE = weights_table()


def steps_through_the_gate(entry: Weights, weights_dir: str = "") -> str:
    """Return the download instructions for a gated repository."""
    return download_instructions(entry, weights_dir, gated=True)


def torchvision_folder(weights_dir: str) -> Path:
    """Return the directory for torchvision's checkpoints inside a weights directory."""
    return Path(weights_dir) / "torchvision"
