"""Read the training checkpoints that release 0.2.0 and earlier ones stored."""

from pathlib import Path
from typing import Any

import torch
from diffusers.training_utils import EMAModel
from torch import nn


class Ema(EMAModel):  # type: ignore[misc]
    """Exponential moving average of the trainable parameters."""

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Load a state, also in the format of release 0.2.0, whose keys diffusers would silently ignore."""
        if "averages" in state:
            state = {"optimization_step": state["steps"], "shadow_params": state["averages"]}
        super().load_state_dict(state)


def load_single_file_checkpoint(file: Path, network: nn.Module, ema: Ema, optimizer: torch.optim.Optimizer) -> int:
    """Load a toy model's single-file checkpoint from release 0.2.0 or earlier, and return its step."""
    state = torch.load(file, map_location=torch.get_default_device(), weights_only=True)
    try:
        network.load_state_dict(state["average"])
        averages = [parameter.detach().clone() for parameter in network.parameters() if parameter.requires_grad]
        ema.load_state_dict({"steps": state["step"], "averages": averages})
        network.load_state_dict(state["network"])
        optimizer.load_state_dict(state["optimiser"])
    except RuntimeError as cause:
        raise ValueError(
            f"the checkpoint {file} does not match this model. Finish the run with the release that started it, or "
            f"remove the file"
        ) from cause
    return int(state["step"])
