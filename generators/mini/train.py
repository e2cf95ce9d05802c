"""Train one of the toy models and export its weights.

`raft` and `scorer` are independent. Train the others in this order: `autoencoder`, `narrow_autoencoder` (which replaces
it), `light_autoencoder`, `image_encoder`, `text_to_image`, `text_to_video`, the rest, and `refiner_decoder`.

Try a command first with `--steps 20 --batch 2 --cache /tmp/try --weights /tmp/try`. The training data (5.5 GB) is
rendered once, into `generators/mini/cache/`. Repeat a command to resume it. You can raise `--steps`, but not change the
batch size or seed. `python -m bench.studies.mini_figures` plots the losses and draws sample videos.
"""

import argparse
from collections.abc import Callable, Mapping
from dataclasses import replace
from importlib import import_module
from pathlib import Path
from pkgutil import walk_packages
from types import ModuleType

import torch

import generators.mini.tasks
from generators.supervision.lost_readers import ignore_lost_readers
from generators.training import TrainingTask, train, use_training_device

PACKAGE_DIR = Path(__file__).parent


def find_tasks(package: ModuleType, ending: str = "") -> dict[str, type[TrainingTask]]:
    """Return the training tasks by name that are defined in the modules of `package` whose names end with `ending`."""
    tasks = {}
    for module in walk_packages(package.__path__, f"{package.__name__}."):
        if module.name.endswith(ending):
            for value in vars(import_module(module.name)).values():
                is_defined_here = isinstance(value, type) and value.__module__ == module.name
                if is_defined_here and issubclass(value, TrainingTask) and "name" in vars(value):
                    tasks[value.name] = value
    return tasks


def build_parser(program: str, description: str) -> argparse.ArgumentParser:
    """Build a parser with the options that all toy training commands share."""
    parser = argparse.ArgumentParser(prog=program, description=description)
    add = parser.add_argument
    add("--steps", type=int, help="number of optimizer steps (default: set by the task)")
    add("--batch", type=int, help="samples per step (default: set by the task)")
    add("--learning-rate", type=float, help="peak learning rate (default: set by the task)")
    add("--seed", type=int, default=0, help="random seed")
    add("--device", default="cpu", help="device to train on, such as cpu or cuda")
    add("--threads", type=int, default=torch.get_num_threads(), help="number of CPU threads")
    add("--until", type=int, help="save a checkpoint and stop at this step")
    add("--cache", type=Path, default=PACKAGE_DIR / "cache", help="folder for checkpoints and logs")
    add("--weights", type=Path, default=PACKAGE_DIR / "weights", help="folder to export the trained model to")
    return parser


def train_with_options(make_task: Callable[[], TrainingTask], options: argparse.Namespace) -> None:
    """Create a task on the selected device and train it with the options of `build_parser`, printing the loss."""
    ignore_lost_readers()
    torch.set_num_threads(options.threads)
    use_training_device(options.device)
    torch.set_float32_matmul_precision("high")  # use TF32 on GPUs that support it
    task = make_task()
    values = vars(options)
    overrides = {name: values[name] for name in ("steps", "batch", "learning_rate", "seed") if values[name]}
    task.recipe = replace(task.recipe, **overrides)
    for step, loss in train(task, options.cache / task.name, options.weights, options.until):
        if step % 20 == 0 or step == task.recipe.steps:
            print(f"step {step}: loss {loss:.4f}", flush=True)


def train_from_command_line(tasks: Mapping[str, type[TrainingTask]], program: str, description: str) -> None:
    """Train the task that is named on the command line."""
    parser = build_parser(program, description)
    parser.add_argument("name", choices=tasks, help="the model to train")
    options = parser.parse_args()
    train_with_options(tasks[options.name], options)


if __name__ == "__main__":
    train_from_command_line(find_tasks(generators.mini.tasks), "python -m generators.mini.train", __doc__ or "")
