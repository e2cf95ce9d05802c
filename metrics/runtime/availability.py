"""Checks for whether a pretrained model can run on this machine. None of them imports torch.

Importing torch takes seconds and hundreds of megabytes, which is too much just to learn that a file is missing.
"""

import os
import sys
from dataclasses import dataclass
from importlib.util import find_spec
from pathlib import Path
from typing import ClassVar, Protocol, runtime_checkable

OMITTED = "omitted"
"""Key in `Score.parts` that names the optional part of a metric that could not be computed."""


@dataclass(frozen=True)
class OptionalPart:
    """A part of a metric that needs a pretrained model and is omitted when that model is unavailable.

    Attributes:
        name: The name of the part in messages, such as "motion floor".
        setting: The setting of the metric that selects the model's weights.
        changes_value: Whether scores with and without the part differ, and thus cannot be compared.
    """

    name: str
    setting: str
    changes_value: bool


@runtime_checkable
class HasOptionalPart(Protocol):
    """A metric that has a value even when one of its pretrained models is unavailable."""

    optional_part: ClassVar[OptionalPart]

    def omits_optional_part(self) -> bool:
        """Return whether the settings ask for the optional part, but its model cannot run on this machine."""


def is_torch_installed() -> bool:
    """Return whether torch can be imported. It cannot in the light installation."""
    try:
        return "torch" in sys.modules or find_spec("torch") is not None
    except ModuleNotFoundError:  # raised by import hooks that hide a package
        return False


def find_torch_checkpoints() -> Path:
    """Return the directory in which torch stores downloaded checkpoints; see `torch.hub.get_dir`."""
    if "torch" in sys.modules:  # the program may have called `torch.hub.set_dir`
        return Path(sys.modules["torch"].hub.get_dir()) / "checkpoints"
    home = os.environ.get("TORCH_HOME", Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")) / "torch")
    return Path(os.path.expanduser(home)) / "hub" / "checkpoints"  # noqa: PTH111 - Path.expanduser raises without a home
