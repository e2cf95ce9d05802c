"""Keep track of the training run that each checkpoint belongs to. Every results folder is one training run."""

from collections.abc import Mapping

from bench.config.training_steps import parse_step_name
from bench.store.run_info import RunInfo

Checkpoints = Mapping[str, int]
"""The training step of each model."""


def list_training_runs(info: RunInfo) -> Mapping[str, Checkpoints]:
    """Return the checkpoints of each training run, by the name of the run."""
    if info.training_runs:
        return info.training_runs
    checkpoints = {method: step for method in info.methods if (step := parse_step_name(method)) is not None}
    return {info.name: checkpoints} if checkpoints else {}


def merge_training_runs(first: RunInfo, other: RunInfo, names: Mapping[str, str]) -> dict[str, Checkpoints]:
    """Return the training runs of two folders. `names` has the merged name of each model of the second folder.

    Two runs may share a checkpoint, such as step 0. If one run has all checkpoints of another, as a later copy of a
    folder does, they are the same run.
    """
    runs = dict(list_training_runs(first))
    for name, stored in list_training_runs(other).items():
        checkpoints = {names[method]: step for method, step in stored.items() if method in names}
        if any(checkpoints.keys() <= known.keys() for known in runs.values()):
            continue
        runs = {known_name: known for known_name, known in runs.items() if not known.keys() <= checkpoints.keys()}
        unique_name, number = name, 2
        while unique_name in runs:
            unique_name, number = f"{name} ({number})", number + 1
        runs[unique_name] = checkpoints
    return runs
