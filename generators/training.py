"""The training loop shared by all models in this project, built on accelerate.

A `TrainingTask` defines the model, its loss on a new batch, and how the trained model is exported. Every forward pass
samples its data from generators seeded by the task name and the index of the pass. A resumed run therefore continues
exactly as an uninterrupted one would.
"""

import copy
import json
import math
import os
import shutil
import zlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
import torch
from accelerate import Accelerator
from torch import Tensor, nn

from generators.checkpoint_migration import Ema, load_single_file_checkpoint
from generators.paths import is_dir, is_file

Schedule = Literal["constant", "cosine"]
"""Learning rate schedule after the warm-up: constant, or cosine decay to zero."""


@dataclass(frozen=True)
class Recipe:
    """Training hyperparameters.

    Attributes:
        batch: samples per forward pass and process.
        accumulate: forward passes per optimizer step (gradient accumulation).
        warmup: number of warm-up steps; None for 4% of `steps`.
        gradient_clip: maximum gradient norm.
        ema_decay: decay of the exponential moving average (EMA) of the weights. The EMA weights are exported.
        mixed_precision: "no", "fp16" or "bf16". Mixed precision is faster for large tensors and slower for small ones.
        save_every: optimizer steps between checkpoints.
    """

    steps: int
    batch: int
    learning_rate: float
    accumulate: int = 1
    warmup: int | None = None
    weight_decay: float = 0.01
    gradient_clip: float = 1.0
    ema_decay: float = 0.999
    schedule: Schedule = "cosine"
    mixed_precision: str = "no"
    seed: int = 0
    save_every: int = 200


@dataclass(frozen=True)
class StepRandom:
    """Random generators of one forward pass: `scenes` samples data, and `noise` samples noise on the default device."""

    step: int
    scenes: np.random.Generator
    noise: torch.Generator

    @classmethod
    def of(cls, name: str, step: int, process: int = 0, seed: int = 0) -> StepRandom:
        """Create the generators for one step of the task `name`. They are deterministic on each type of device."""
        entropy = (zlib.crc32(name.encode()), step, process, seed)
        noise = torch.Generator(torch.get_default_device())
        noise.manual_seed(int(np.random.SeedSequence(entropy).generate_state(1, np.uint64)[0] >> 1))
        return cls(step, np.random.default_rng(entropy), noise)


class TrainingTask(ABC):
    """A model to train, with its loss. The model and all tensors are on torch's default device."""

    name: str
    recipe: Recipe

    exports_checkpoints: ClassVar[bool] = False
    """If True, the model is exported with every checkpoint instead of only at the end."""

    @abstractmethod
    def build(self) -> nn.Module:
        """Return the initialized model. Only parameters that require gradients are trained."""

    @abstractmethod
    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, Mapping[str, float | Tensor]]:
        """Return the loss on a new batch, and additional scalars to log."""

    @abstractmethod
    def export(self, network: Any, weights: Path) -> None:
        """Save the model, which currently has its EMA weights, under `weights`. Do not modify the model."""

    def evaluate(self, network: Any) -> dict[str, float]:
        """Return scalars to log before the first step and with each checkpoint. The model has its EMA weights."""
        return {}

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """Return AdamW's parameter groups. Matrices and kernels get weight decay; biases and norms do not.

        A group may have the key `lr_factor`, which scales its learning rate.
        """
        parameters = trainable_parameters(network)
        betas = (0.9, 0.99)
        return [
            {"params": [p for p in parameters if p.ndim > 1], "betas": betas},
            {"params": [p for p in parameters if p.ndim <= 1], "betas": betas, "weight_decay": 0.0},
        ]

    def sizes(self) -> dict[str, Any]:
        """Return the model's architecture settings as JSON-compatible values. Resuming requires the same ones."""
        return {}


def use_training_device(device: str) -> None:
    """Create and load all models on this device from now on.

    If transformers 5.27 loads a model on a GPU, it downloads compiled kernels from the Hub and runs them. This is
    turned off, unless the user has set `USE_HUB_KERNELS`.
    """
    os.environ.setdefault("USE_HUB_KERNELS", "NO")
    torch.set_default_device(device)


def trainable_parameters(network: nn.Module) -> list[nn.Parameter]:
    """Return the parameters that require gradients."""
    return [parameter for parameter in network.parameters() if parameter.requires_grad]


def train[T](task: TrainingTask, folder: Path, weights: Path, until: int | None = None) -> Iterator[tuple[int, float]]:
    """Train a task's model, yield (step, loss) after each optimizer step, and export the model after the last one.

    Args:
        folder: folder for the log and the checkpoint. If it has a checkpoint, training resumes from it.
        weights: folder to export the model to.
        until: save a checkpoint and stop when this step is reached.

    Raises:
        FloatingPointError: the weights are no longer finite. They never replace a checkpoint.
    """
    recipe = task.recipe
    device = torch.get_default_device()
    accelerator = Accelerator(
        mixed_precision=recipe.mixed_precision,
        gradient_accumulation_steps=recipe.accumulate,
        cpu=device.type == "cpu",
    )
    torch.manual_seed(zlib.crc32(task.name.encode()) + recipe.seed)
    network = task.build().to(device)
    parameters = trainable_parameters(network)
    ema = Ema(parameters, recipe.ema_decay, foreach=True)
    progress = Progress()
    accelerator.register_for_checkpointing(ema, progress)
    optimizer = torch.optim.AdamW(task.groups(network), recipe.learning_rate, weight_decay=recipe.weight_decay)
    module, optimizer = accelerator.prepare(network, optimizer)
    training_mode(module)
    if accelerator.is_main_process:
        check_run_settings(folder, recipe, task.sizes())
    checkpoint = latest_checkpoint(folder)
    legacy_checkpoint = folder.with_name(f"{folder.name}.ckpt")
    if checkpoint:
        accelerator.load_state(str(checkpoint))
        ema.to(device)
        if accelerator.is_main_process:
            _truncate_log(folder, progress.step)
    elif is_file(legacy_checkpoint):
        progress.step = load_single_file_checkpoint(legacy_checkpoint, network, ema, optimizer)
    elif accelerator.is_main_process:
        _truncate_log(folder, -1)  # An earlier attempt may have ended before its first checkpoint.

    def with_ema_weights(function: Callable[[], T]) -> T | None:
        """Call a function in the main process, while the model has its EMA weights and is in evaluation mode."""
        if not accelerator.is_main_process:
            return None
        ema.store(parameters)
        ema.copy_to(parameters)
        network.eval()
        result = function()
        training_mode(network)
        ema.restore(parameters)
        return result

    export = partial(with_ema_weights, lambda: task.export(network, weights))
    evaluate = partial(with_ema_weights, lambda: task.evaluate(network))
    if progress.step == 0 and (initial_values := evaluate()):
        _append_log(folder, {"step": 0, **initial_values})
    last = recipe.steps if until is None else min(until, recipe.steps)
    while progress.step < last:
        loss, logged_values = _optimizer_step(accelerator, module, optimizer, task, progress.step)
        ema.step(parameters)
        progress.step += 1
        is_checkpoint = progress.step % recipe.save_every == 0 or progress.step == last
        # The loss alone proves nothing, because mixed precision skips a step that overflows.
        if (is_checkpoint or not math.isfinite(loss)) and not all(weight.isfinite().all() for weight in parameters):
            raise FloatingPointError(
                f"training diverged by step {progress.step}: the weights are not finite, and were not saved. "
                f"Lower the learning rate, and choose a new folder"
            )
        if accelerator.is_main_process:  # The log comes first, so that it never lacks a step of the checkpoint.
            evaluated = evaluate() if is_checkpoint else None
            _append_log(folder, {"step": progress.step, "loss": round(loss, 6), **logged_values, **(evaluated or {})})
        if is_checkpoint:
            _save_checkpoint(accelerator, folder)
            if task.exports_checkpoints and progress.step < recipe.steps:
                export()
        yield progress.step, loss
    if progress.step == recipe.steps:
        export()


@dataclass
class Progress:
    """The number of completed optimizer steps, saved with each checkpoint."""

    step: int = 0

    def state_dict(self) -> dict[str, int]:
        return {"step": self.step}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.step = state["step"]


def training_mode(network: nn.Module) -> None:
    """Put the trainable modules of a model in training mode, and the frozen ones in evaluation mode."""
    network.train()
    for module in network.modules():
        parameters = list(module.parameters())
        if parameters and not any(parameter.requires_grad for parameter in parameters):
            module.eval()


def learning_rate(recipe: Recipe, step: int) -> float:
    """Return the learning rate at an optimizer step, counted from 0."""
    warmup = recipe.steps // 25 if recipe.warmup is None else recipe.warmup
    warmup_factor = min(1.0, (step + 1) / max(warmup, 1))
    decay_factor = 0.5 * (1 + math.cos(math.pi * step / recipe.steps)) if recipe.schedule == "cosine" else 1.0
    return recipe.learning_rate * warmup_factor * decay_factor


def save_half_precision(network: Any, folder: Path) -> None:
    """Save a half-precision copy of a diffusers or transformers model."""
    copy.deepcopy(network).half().save_pretrained(folder)


def _optimizer_step(
    accelerator: Accelerator, module: nn.Module, optimizer: torch.optim.Optimizer, task: TrainingTask, step: int
) -> tuple[float, dict[str, float]]:
    """Run one optimizer step. Return this process's mean loss and the values to log from the last forward pass."""
    recipe = task.recipe
    total = 0.0
    for group in optimizer.param_groups:
        group["lr"] = learning_rate(recipe, step) * group.get("lr_factor", 1.0)
    for call in range(step * recipe.accumulate, (step + 1) * recipe.accumulate):
        random = StepRandom.of(task.name, call, accelerator.process_index, recipe.seed)
        with accelerator.accumulate(module):
            with accelerator.autocast():
                loss, logged_values = task.loss(module, random)
            accelerator.backward(loss)
            if accelerator.sync_gradients:
                accelerator.clip_grad_norm_(module.parameters(), recipe.gradient_clip)
            optimizer.step()
            optimizer.zero_grad()
        total += loss.item()
    return total / recipe.accumulate, {name: float(value) for name, value in logged_values.items()}


def latest_checkpoint(folder: Path) -> Path | None:
    """Return the newest complete checkpoint in `folder`, or None."""
    return next((folder / name for name in ("checkpoint", "checkpoint.old") if is_dir(folder / name)), None)


def _save_checkpoint(accelerator: Accelerator, folder: Path) -> None:
    """Write a new checkpoint and then replace the old one, so that a complete checkpoint exists at all times."""
    new, current, old = (folder / name for name in ("checkpoint.new", "checkpoint", "checkpoint.old"))
    if accelerator.is_main_process:
        shutil.rmtree(new, ignore_errors=True)
    accelerator.wait_for_everyone()
    accelerator.save_state(str(new))
    accelerator.wait_for_everyone()
    if accelerator.is_main_process:
        if is_dir(current):  # otherwise a crash between the two renames left `old` as the only checkpoint
            shutil.rmtree(old, ignore_errors=True)
            current.rename(old)
        new.rename(current)
        shutil.rmtree(old, ignore_errors=True)


def check_run_settings(
    folder: Path, recipe: Recipe, sizes: Mapping[str, Any], *, earlier_sizes: Mapping[str, Any] | None = None
) -> None:
    """Store the settings of a new run, or check that a resumed run has the same ones.

    Args:
        earlier_sizes: the values that applied in the releases that did not store them yet.

    Raises:
        ValueError: the folder's run.json belongs to another command, or a setting other than `steps` and `save_every`
            differs from the stored one.
    """
    folder.mkdir(parents=True, exist_ok=True)
    requested = {name: value for name, value in asdict(recipe).items() if name not in ("steps", "save_every")}
    requested |= {"sizes": sizes}
    file = folder / "run.json"
    if is_file(file) and b'"sizes"' not in file.read_bytes():
        raise ValueError(f"{file} belongs to another command, and would be overwritten. Choose another folder")
    if latest_checkpoint(folder) is not None and is_file(file):
        stored = json.loads(file.read_text(encoding="utf-8"))
        stored["sizes"] = {**(earlier_sizes or {}), **stored.get("sizes", {})}
        if differing := _differing_settings(stored, json.loads(json.dumps(requested))):
            raise ValueError(
                f"{folder} contains a run with different settings ({', '.join(differing)}). Resume it with its "
                f"original settings, which are in {file.name}, or choose another folder"
            )
    file.write_text(json.dumps(requested, indent=1) + "\n", encoding="utf-8")


def _differing_settings(stored: Mapping[str, Any], requested: Mapping[str, Any]) -> list[str]:
    """Return the names of the settings, at any depth, whose values differ.

    Settings that exist on only one side are ignored, because releases add and remove settings.
    """
    differing = []
    for name in sorted(stored.keys() & requested.keys()):
        if isinstance(stored[name], dict) and isinstance(requested[name], dict):
            differing += _differing_settings(stored[name], requested[name])
        elif stored[name] != requested[name]:
            differing.append(name)
    return differing


def _truncate_log(folder: Path, step: int) -> None:
    """Remove an incomplete last line from the log, and the steps after the checkpoint, which will be repeated."""
    log = folder / "log.jsonl"
    if is_file(log):
        complete_lines = [
            line for line in log.read_text(encoding="utf-8").splitlines(keepends=True) if line.endswith("\n")
        ]
        temporary = log.with_suffix(".new")
        temporary.write_text(
            "".join(line for line in complete_lines if json.loads(line)["step"] <= step), encoding="utf-8"
        )
        temporary.replace(log)


def _append_log(folder: Path, entry: Mapping[str, float]) -> None:
    with (folder / "log.jsonl").open("a", encoding="utf-8") as log:
        log.write(json.dumps(entry) + "\n")
