"""Fixtures of the full-size comparisons, whose weights take several GB of memory and of disk space."""

import gc
import tempfile
from collections.abc import Iterator
from pathlib import Path

import pytest
import torch


@pytest.fixture(scope="module")
def weights_dir() -> Iterator[Path]:
    """Provide a folder for one model's checkpoints. Unlike `tmp_path`, it is deleted before the next model's tests."""
    with tempfile.TemporaryDirectory() as folder, torch.no_grad():
        yield Path(folder)


@pytest.fixture(autouse=True)
def _free_earlier_networks() -> None:
    """Free the networks of earlier tests that only reference cycles keep alive."""
    gc.collect()
