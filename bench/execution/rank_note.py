"""Say which rank and GPUs a user's models see under torchrun or accelerate. Their code may expect other values."""

import os
from collections.abc import Sequence

from bench._system.console import abbreviate
from bench._system.devices import VISIBLE_DEVICES_VARIABLE
from bench._system.grouping import group_by
from bench.config.catalog import FIRST_CHUNK
from bench.execution.executors.ray import choose_address
from bench.planning.grid import Grid
from bench.planning.task import Task
from generators.supervision.launchers import get_launcher_rank, leave_process_group


def describe_rank_variables(grid: Grid, tasks: Sequence[Task]) -> str:
    """Return a note if a user's method or program generates on a rank other than 0, and otherwise ""."""
    rank = get_launcher_rank(os.environ)
    run = grid.profile.run
    if rank == "0" or (run.has_remote_workers and choose_address(run) != "local"):  # Nodes have their own variables.
        return ""
    cells = [task.cell for task in tasks if task.stage == "generating"]
    needed = {cell.method for cell in cells} | {FIRST_CHUNK for cell in cells if cell.start_key}
    names = [name for name, source in grid.sources.items() if name in needed and source.owner != "benchmark"]
    if not names:
        return ""
    groups = group_by(names, lambda name: _describe_variables(grid, name))
    values = "; ".join(f"{variables} ({abbreviate(group, 3)})" for variables, group in groups.items())
    sharing = " The workers divide these GPUs." if run.executor != "serial" and run.device == "cuda" else ""
    return (
        f"on rank {rank}, models start with {values}.{sharing} "
        f"Do not derive seeds, file names or {VISIBLE_DEVICES_VARIABLE} from the rank"
    )


def _describe_variables(grid: Grid, name: str) -> str:
    variables = dict(os.environ)  # A method that stays in a user's script shares the script's variables.
    if name in grid.placement.own_process:
        variables = leave_process_group(variables)
    elif grid.sources[name].owner == "program":
        settings = grid.first_chunk if name == FIRST_CHUNK else grid.methods[name]
        variables = leave_process_group(variables) | settings.get("env", {})
    ranks = ", ".join(f"{key}={variables.get(key, '(unset)')}" for key in ("RANK", "LOCAL_RANK"))
    gpus = variables.get("HIP_VISIBLE_DEVICES") or variables.get(VISIBLE_DEVICES_VARIABLE)
    if gpus is None:
        return f"{ranks} and all GPUs"
    if not gpus:
        return f"{ranks} and no GPU"
    return f"{ranks} and {'GPUs' if ',' in gpus else 'GPU'} {gpus}"
