"""Run a training task inside a test."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
from accelerate.state import AcceleratorState
from torch import nn

from generators.training import TrainingTask, train


def run_training(task: TrainingTask, folder: Path, weights: Path, until: int | None = None) -> Any:
    """Train a task and return its network. accelerate's global state is reset afterward."""
    networks = []
    build = task.build

    def build_and_record() -> nn.Module:
        networks.append(build())
        return networks[0]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(task, "build", build_and_record)
        try:
            for _ in train(task, folder, weights, until):
                pass
        finally:
            AcceleratorState._reset_state(reset_partial_state=True)
    return networks[0]
