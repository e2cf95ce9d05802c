"""The model names under which `bench.Monitor` stores the videos of a training step."""

import re


def format_step_name(step: int) -> str:
    """Return the model name of a training step, such as "step_0000500"."""
    return f"step_{step:07d}"


def parse_step_name(name: str) -> int | None:
    """Return the training step in a model name, or None if the name does not denote a step.

    Example:
        >>> parse_step_name(format_step_name(500)), parse_step_name("svd")
        (500, None)
    """
    match = re.fullmatch(r"step_(\d+)", name)
    return int(match[1]) if match else None
