"""Train the toy model of one baseline and export its weights: `python -m baselines.train NAME`."""

import baselines
from generators.mini.train import find_tasks, train_from_command_line

TASKS = find_tasks(baselines, "training")
"""Training tasks by command-line name. For the order in which to run them, see docs/studies/toy-benchmark.md."""

if __name__ == "__main__":
    train_from_command_line(TASKS, "python -m baselines.train", __doc__ or "")
