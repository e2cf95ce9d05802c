"""Keep track of the training run that each checkpoint belongs to.

Every results folder counts as one training run. A report joins the runs that continue each other into one curve.
"""

from collections.abc import Mapping, Sequence

from bench.config.training_steps import parse_step_name
from bench.store.run_info import RunInfo

Checkpoints = Mapping[str, int]
"""The training step of each model."""

MAX_NAMED_RUNS = 8
"""The name of a curve lists at most this many runs."""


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


def group_consecutive_runs(runs: Mapping[str, Checkpoints]) -> list[list[str]]:
    """Return the runs of each curve, by ascending step.

    Runs whose ranges of steps do not overlap form one curve, as after a restart. If a run could continue either of two
    overlapping runs, all three stay apart.

    Example:
        >>> group_consecutive_runs({"resumed": {"c": 300}, "start": {"a": 100, "b": 200}})
        [['start', 'resumed']]
    """
    first = {name: min(steps.values()) for name, steps in runs.items() if steps}
    last = {name: max(runs[name].values()) for name in first}
    by_step = sorted(first, key=first.__getitem__)
    candidates = {
        name: [other for other in by_step if other == name or last[other] < first[name] or last[name] < first[other]]
        for name in first
    }
    groups = []
    for name, members in candidates.items():
        is_unambiguous = all(candidates[member] == members for member in members)
        group = members if is_unambiguous else [name]
        if group not in groups:
            groups.append(group)
    return groups


def name_curve(runs: Sequence[str]) -> str:
    """Return the name of the curve that consecutive runs form."""
    if len(runs) > MAX_NAMED_RUNS:
        return f"{runs[0]} + {len(runs) - 2} more + {runs[-1]}"
    return " + ".join(runs)
