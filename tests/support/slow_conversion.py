"""A stand-in for the conversion of a checkpoint, which new processes can import without PyTorch."""

import os
import time
from pathlib import Path

from generators.weights.checkpoint_conversion import convert_once


def convert_slowly(file: Path, folder: Path) -> None:
    """Convert slowly, and leave a marker file next to the checkpoint."""
    (file.parent / f"began-{os.getpid()}").touch()
    (folder / "unet").mkdir()
    time.sleep(0.3)
    (folder / "unet" / "config.json").write_bytes(file.read_bytes())


def convert_and_read(file, weights_dir, together):
    together.wait(180)  # The imports take longer than the conversion.
    assert (convert_once(file, weights_dir, convert_slowly) / "unet" / "config.json").read_bytes() == b"released"
