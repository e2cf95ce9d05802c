"""Tell Python environments apart by their interpreters. Two environments may link to one binary."""

# ruff: noqa: PTH110, PTH113 - unlike pathlib, os.path accepts any text, such as a long prompt

import os
from pathlib import Path

ENVIRONMENT_MARKERS = ("pyvenv.cfg", "conda-meta")


def find_environment(executable: Path) -> Path | None:
    """Return the virtual or conda environment that has a file among its executables, or None."""
    if executable.parent.name not in ("bin", "Scripts") or not os.path.isfile(executable):
        return None
    folder = Path(os.path.realpath(executable.parent)).parent
    return folder if any(os.path.exists(folder / marker) for marker in ENVIRONMENT_MARKERS) else None


def are_other_environments(first: str, second: str) -> bool:
    """Return whether two interpreters both exist, and belong to different environments."""
    return os.path.isfile(first) and os.path.isfile(second) and _identify(Path(first)) != _identify(Path(second))


def _identify(interpreter: Path) -> Path:
    """Return the environment of an interpreter or of its alias, or else the system's binary."""
    while find_environment(interpreter) is None and interpreter.is_symlink():
        interpreter = interpreter.parent / interpreter.readlink()
    return find_environment(interpreter) or interpreter.resolve()
