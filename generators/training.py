"""Training of every network of the project: one loop on accelerate, and a task for each network.

A task says what is built, how wrong it is on fresh data, and where the finished network goes. Every network call draws
its data from a generator seeded by (task, call), so a run that was stopped goes on as if it had not been.
"""

from __future__ import annotations

import copy
import json
import math
import shutil
import zlib
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any, ClassVar, Literal

import numpy as np
import torch
from accelerate import Accelerator
from diffusers.training_utils import EMAModel
from torch import Tensor, nn

Schedule = Literal["constant", "cosine"]
"""The learning rate after the warm-up: constant, or falling to zero along half a cosine."""


@dataclass(frozen=True)
class Recipe:
    """How a network is trained.

    Attributes:
        batch: samples in one network call of one process.
        accumulate: network calls in one optimiser step.
        warmup: optimiser steps until the learning rate is reached; None for 4 % of all.
        gradient_clip: largest norm of the gradient.
        ema_decay: decay of the averaged weights, which are what is exported.
        mixed_precision: "no", "fp16" or "bf16": faster where tensors are large, slower where small.
        save_every: optimiser steps between two checkpoints.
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
    """Randomness of one network call: numpy for data, torch for noise, on the default device."""

    step: int
    scenes: np.random.Generator
    noise: torch.Generator

    @classmethod
    def of(cls, name: str, step: int, process: int = 0, seed: int = 0) -> StepRandom:
        """Returns the randomness of one call of one task; the same numbers always give the same on a kind of device."""
        numbers = (zlib.crc32(name.encode()), step, process, seed)
        noise = torch.Generator(torch.get_default_device())
        noise.manual_seed(int(np.random.SeedSequence(numbers).generate_state(1, np.uint64)[0] >> 1))
        return cls(step, np.random.default_rng(numbers), noise)


class TrainingTask(ABC):
    """One network to train. Tensors are made on torch's default device, where the network is."""

    name: str
    recipe: Recipe

    exports_checkpoints: ClassVar[bool] = False
    """Whether the network is exported with every checkpoint, and not only when it is finished."""

    @abstractmethod
    def build(self) -> nn.Module:
        """Returns the network at initialisation; what needs no gradient is not trained."""

    @abstractmethod
    def loss(self, network: Any, random: StepRandom) -> tuple[Tensor, Mapping[str, float | Tensor]]:
        """Returns the loss of one fresh batch and figures for the log, numbers or tensors of one."""

    @abstractmethod
    def export(self, network: Any, weights: Path) -> None:
        """Writes the network with its averaged weights below a folder and leaves it as it is."""

    def groups(self, network: nn.Module) -> list[dict[str, Any]]:
        """Returns what is trained, in groups for AdamW: matrices and kernels decay, biases and norms do not."""
        chosen, betas = trainable_parameters(network), (0.9, 0.99)
        return [
            {"params": [p for p in chosen if p.ndim > 1], "betas": betas},
            {"params": [p for p in chosen if p.ndim <= 1], "betas": betas, "weight_decay": 0.0},
        ]

    def sizes(self) -> dict[str, Any]:
        """Returns the sizes of a network that can have others, for JSON: a run goes on only with the same."""
        return {}


def trainable_parameters(network: nn.Module) -> list[nn.Parameter]:
    """Returns the parameters that are not frozen."""
    return [parameter for parameter in network.parameters() if parameter.requires_grad]


def train(task: TrainingTask, folder: Path, weights: Path, until: int | None = None) -> Iterator[tuple[int, float]]:
    """Yields (step, loss) of each optimiser step, and exports the network after the last one.

    Args:
        folder: keeps the checkpoint, from which a stopped run goes on, and the log.
        weights: where the network is exported to.
        until: stop after so many steps in all, with a checkpoint.
    """
    recipe, device = task.recipe, torch.get_default_device()
    accelerator = Accelerator(
        mixed_precision=recipe.mixed_precision,
        gradient_accumulation_steps=recipe.accumulate,
        cpu=device.type == "cpu",
    )
    torch.manual_seed(zlib.crc32(task.name.encode()) + recipe.seed)
    network = task.build().to(device)
    chosen = trainable_parameters(network)
    average, progress = Ema(chosen, recipe.ema_decay, foreach=True), Progress()
    accelerator.register_for_checkpointing(average, progress)
    optimiser = torch.optim.AdamW(task.groups(network), recipe.learning_rate, weight_decay=recipe.weight_decay)
    module, optimiser = accelerator.prepare(network, optimiser)
    training_mode(module)
    if accelerator.is_main_process:
        _check_run_settings(folder, task)
    if checkpoint := latest_checkpoint(folder):
        accelerator.load_state(str(checkpoint))
        average.to(device)
        if accelerator.is_main_process:
            _truncate_log(folder, progress.step)
    elif (file := folder.with_name(f"{folder.name}.ckpt")).is_file():
        progress.step = _load_legacy_checkpoint(file, network, average, optimiser)

    def export() -> None:
        if accelerator.is_main_process:
            average.store(chosen)
            average.copy_to(chosen)
            network.eval()
            task.export(network, weights)
            training_mode(network)
            average.restore(chosen)

    last = recipe.steps if until is None else min(until, recipe.steps)
    while progress.step < last:
        loss, figures = _optimizer_step(accelerator, module, optimiser, task, progress.step)
        average.step(chosen)
        progress.step += 1
        if progress.step % recipe.save_every == 0 or progress.step == last:
            _save_checkpoint(accelerator, folder)
            if task.exports_checkpoints and progress.step < recipe.steps:
                export()
        if accelerator.is_main_process:
            _append_log(folder, {"step": progress.step, "loss": round(loss, 6), **figures})
        yield progress.step, loss
    if progress.step == recipe.steps:
        export()


class Ema(EMAModel):  # type: ignore[misc]
    """The moving average of the trained parameters."""

    def load_state_dict(self, state: dict[str, Any]) -> None:
        """Reads the names of release 0.2.0, too: diffusers would pass them over, and keep the untrained weights."""
        if "averages" in state:
            state = {"optimization_step": state["steps"], "shadow_params": state["averages"]}
        super().load_state_dict(state)


@dataclass
class Progress:
    """How many optimiser steps a run has made."""

    step: int = 0

    def state_dict(self) -> dict[str, int]:
        return {"step": self.step}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.step = state["step"]


def training_mode(network: nn.Module) -> None:
    """Puts the trainable parts of a network into training mode; frozen ones stay in evaluation mode."""
    network.train()
    for module in network.modules():
        parameters = list(module.parameters())
        if parameters and not any(parameter.requires_grad for parameter in parameters):
            module.eval()


def learning_rate(recipe: Recipe, step: int) -> float:
    """Returns the learning rate of an optimiser step, counted from 0."""
    warmup = recipe.steps // 25 if recipe.warmup is None else recipe.warmup
    warm = min(1.0, (step + 1) / max(warmup, 1))
    fall = 0.5 * (1 + math.cos(math.pi * step / recipe.steps)) if recipe.schedule == "cosine" else 1.0
    return recipe.learning_rate * warm * fall


def save_half_precision(network: Any, folder: Path) -> None:
    """Writes a network of diffusers or transformers in half precision; it stays as it is."""
    copy.deepcopy(network).half().save_pretrained(folder)


def _optimizer_step(
    accelerator: Accelerator, module: nn.Module, optimiser: torch.optim.Optimizer, task: TrainingTask, step: int
) -> tuple[float, dict[str, float]]:
    """Makes an optimiser step and returns the mean loss of this process and the figures of its last network call."""
    recipe, total = task.recipe, 0.0
    for group in optimiser.param_groups:
        group["lr"] = learning_rate(recipe, step)
    for call in range(step * recipe.accumulate, (step + 1) * recipe.accumulate):
        random = StepRandom.of(task.name, call, accelerator.process_index, recipe.seed)
        with accelerator.accumulate(module):
            with accelerator.autocast():
                loss, figures = task.loss(module, random)
            accelerator.backward(loss)
            if accelerator.sync_gradients:
                accelerator.clip_grad_norm_(module.parameters(), recipe.gradient_clip)
            optimiser.step()
            optimiser.zero_grad()
        total += loss.item()
    return total / recipe.accumulate, {name: float(figure) for name, figure in figures.items()}


def latest_checkpoint(folder: Path) -> Path | None:
    """Returns the newest complete checkpoint, or None."""
    return next((folder / name for name in ("checkpoint", "checkpoint.old") if (folder / name).is_dir()), None)


def _load_legacy_checkpoint(file: Path, network: nn.Module, average: Ema, optimiser: torch.optim.Optimizer) -> int:
    """Loads the checkpoint of a miniature network as release 0.2.0 and those before wrote it, and returns its step."""
    state = torch.load(file, map_location=torch.get_default_device(), weights_only=True)
    try:
        network.load_state_dict(state["average"])
        average.load_state_dict(
            {"steps": state["step"], "averages": [p.detach().clone() for p in trainable_parameters(network)]}
        )
        network.load_state_dict(state["network"])
        optimiser.load_state_dict(state["optimiser"])
    except RuntimeError as cause:
        raise ValueError(
            f"{file} is not of this network: finish it with the release that began it, or remove it"
        ) from cause
    return int(state["step"])


def _save_checkpoint(accelerator: Accelerator, folder: Path) -> None:
    """Writes a new checkpoint and then replaces the old one, so that a complete one exists at any moment."""
    fresh, kept, old = (folder / name for name in ("checkpoint.new", "checkpoint", "checkpoint.old"))
    if accelerator.is_main_process:
        shutil.rmtree(fresh, ignore_errors=True)
    accelerator.wait_for_everyone()
    accelerator.save_state(str(fresh))
    accelerator.wait_for_everyone()
    if accelerator.is_main_process:
        if kept.is_dir():  # else the old one is all there is, left by a kill between these two moves
            shutil.rmtree(old, ignore_errors=True)
            kept.rename(old)
        fresh.rename(kept)
        shutil.rmtree(old, ignore_errors=True)


def _check_run_settings(folder: Path, task: TrainingTask) -> None:
    """Stores the settings of a new run, or checks them when it is resumed.

    Raises:
        ValueError: the folder holds a run of other settings or sizes; only its length may change.
    """
    folder.mkdir(parents=True, exist_ok=True)
    asked = {name: value for name, value in asdict(task.recipe).items() if name not in ("steps", "save_every")}
    asked |= {"sizes": task.sizes()}
    file = folder / "run.json"
    if latest_checkpoint(folder) is not None and file.is_file():
        known = json.loads(file.read_text(encoding="utf-8"))
        if other := _differing_settings(known, json.loads(json.dumps(asked))):
            raise ValueError(
                f"{folder} holds a run with other {', '.join(other)}: continue it as it began, or name another"
            )
    file.write_text(json.dumps(asked, indent=1) + "\n", encoding="utf-8")


def _differing_settings(known: Mapping[str, Any], asked: Mapping[str, Any]) -> list[str]:
    """Returns the names, at any depth, of which both have a value and not the same: releases add and drop settings."""
    other = []
    for name in sorted(known.keys() & asked.keys()):
        if isinstance(known[name], dict) and isinstance(asked[name], dict):
            other += _differing_settings(known[name], asked[name])
        elif known[name] != asked[name]:
            other.append(name)
    return other


def _truncate_log(folder: Path, step: int) -> None:
    """Removes the steps after the checkpoint and an incomplete last line from the log; they will be repeated."""
    log = folder / "log.jsonl"
    if log.is_file():
        whole = [line for line in log.read_text(encoding="utf-8").splitlines(keepends=True) if line.endswith("\n")]
        kept = log.with_suffix(".new")
        kept.write_text("".join(line for line in whole if json.loads(line)["step"] <= step), encoding="utf-8")
        kept.replace(log)


def _append_log(folder: Path, entry: Mapping[str, float]) -> None:
    with (folder / "log.jsonl").open("a", encoding="utf-8") as log:
        log.write(json.dumps(entry) + "\n")
