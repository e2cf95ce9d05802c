"""Trains a task in a test, and returns the network itself."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from accelerate.state import AcceleratorState
from torch import nn

from generators.training import TrainingTask, train


def run_training(task: TrainingTask, folder: Path, weights: Path, until: int | None = None) -> Any:
    """Returns the network of a task after its steps; accelerate, which keeps its settings, forgets them."""
    networks, build = [], task.build

    def keep() -> nn.Module:
        networks.append(build())
        return networks[0]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(task, "build", keep)
        try:
            for _ in train(task, folder, weights, until):
                pass
        finally:
            AcceleratorState._reset_state(reset_partial_state=True)
    return networks[0]
