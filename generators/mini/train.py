"""`python -m generators.mini.train NAME`: trains one of the miniature networks and exports it to `weights/`."""

from __future__ import annotations

import argparse
from collections.abc import Callable, Mapping
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from types import ModuleType

import torch

import generators.mini.tasks
from generators.training import TrainingTask, train

PACKAGE_DIR = Path(__file__).parent


def find_tasks(package: ModuleType, ending: str = "") -> dict[str, type[TrainingTask]]:
    """Returns the tasks by name that stand in the modules of a package whose names have this ending."""
    tasks = {}
    for module in walk_packages(package.__path__, f"{package.__name__}."):
        if module.name.endswith(ending):
            for value in vars(import_module(module.name)).values():
                own = isinstance(value, type) and value.__module__ == module.name
                if own and issubclass(value, TrainingTask) and "name" in vars(value):
                    tasks[value.name] = value
    return tasks


def build_parser(program: str, description: str) -> argparse.ArgumentParser:
    """Returns the options that the training of every miniature network has."""
    parser = argparse.ArgumentParser(prog=program, description=description)
    add = parser.add_argument
    add("--steps", type=int, help="optimiser steps, if not the task's own number")
    add("--batch", type=int, help="samples in a step, likewise")
    add("--learning-rate", type=float, help="likewise")
    add("--seed", type=int, default=0)
    add("--device", default="cpu")
    add("--threads", type=int, default=torch.get_num_threads())
    add("--until", type=int, help="stop after this many steps in all")
    add("--cache", type=Path, default=PACKAGE_DIR / "cache", help="checkpoints and logs")
    add("--weights", type=Path, default=PACKAGE_DIR / "weights", help="where finished networks go")
    return parser


def train_with_options(make_task: Callable[[], TrainingTask], options: argparse.Namespace) -> None:
    """Trains a task with the options of `build_parser`, printing the loss; it is made on their device."""
    torch.set_num_threads(options.threads)
    torch.set_default_device(options.device)
    torch.set_float32_matmul_precision("high")  # TF32 on GPUs that have it
    task = make_task()
    asked = {name: value for name in ("steps", "batch", "learning_rate", "seed") if (value := vars(options)[name])}
    task.recipe = replace(task.recipe, **asked)
    for step, loss in train(task, options.cache / task.name, options.weights, options.until):
        if step % 20 == 0 or step == task.recipe.steps:
            print(f"step {step}: loss {loss:.4f}", flush=True)


def train_from_command_line(known: Mapping[str, type[TrainingTask]], program: str, description: str) -> None:
    """Trains the task that the command line names."""
    parser = build_parser(program, description)
    parser.add_argument("name", choices=known)
    options = parser.parse_args()
    train_with_options(known[options.name], options)


if __name__ == "__main__":
    train_from_command_line(find_tasks(generators.mini.tasks), "python -m generators.mini.train", __doc__ or "")
