"""`python -m baselines.train NAME`: trains the miniature network of one baseline and exports its weights."""

from __future__ import annotations

import baselines
from generators.mini.train import find_tasks, train_from_command_line

TASKS = find_tasks(baselines, "training")
"""By name on the command line; some read the exports of others (docs/mini.md)."""

if __name__ == "__main__":
    train_from_command_line(TASKS, "python -m baselines.train", __doc__ or "")
