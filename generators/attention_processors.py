"""Notice when a subclass replaces attention processors that are part of its model.

FreeNoise's windows, DynamiCrafter's image attention, APM and the rotary positions of many transformers are implemented
as processors. Without them, the denoiser is another model. A processor counts as kept while its layer still refers to
an instance of its class, for example through a wrapper. A reference does not prove that the processor runs, so the
warning can be missing. A deeper search would not change that.
"""

from __future__ import annotations

import gc
from collections import deque
from collections.abc import Iterable
from logging import Logger
from types import FrameType, FunctionType, ModuleType
from typing import TYPE_CHECKING

from generators.supervision.video_context import get_video_context

if TYPE_CHECKING:
    from torch import nn


PLAIN_PROCESSORS = ("AttnProcessor", "AttnProcessor2_0")
"""diffusers' default processors, which compute nothing but attention."""

SHARED_TYPES = (type, ModuleType, FrameType, Logger)
"""The search for a processor stops at these, because they lead to most objects of the process."""


def watch_processors[Network: nn.Module](denoiser: Network) -> Network:
    """Return the denoiser, and have the current video report any of its processors that the caller replaces."""
    attributes = vars(denoiser)
    if "_processor_watch" not in attributes:
        attributes["_processor_watch"] = ProcessorWatch(denoiser)
    get_video_context().diagnostics.add(attributes["_processor_watch"].describe)
    return denoiser


def is_watch_hook(hook: object) -> bool:
    """Return whether a denoiser's hook is the one that `watch_processors` has registered."""
    return isinstance(getattr(hook, "__self__", None), ProcessorWatch)


class ProcessorWatch:
    """Compares a denoiser's processors with its original ones before each call, because a change may be temporary."""

    def __init__(self, denoiser: nn.Module) -> None:
        self._denoiser = denoiser
        # Layers are known by name, so that one that a subclass removes can be freed.
        layers = self._find_layers()
        self._last_checked = {name: layer.processor for name, layer in layers.items() if hasattr(layer, "processor")}
        classes = {name: type(processor) for name, processor in self._last_checked.items()}
        self._own_classes = {name: cls for name, cls in classes.items() if cls.__name__ not in PLAIN_PROCESSORS}
        self._replaced: set[type] = set()
        if self._own_classes:
            denoiser.register_forward_pre_hook(self._before_call)

    def describe(self) -> str:
        """Return a warning that names the replaced processors, or "" if there are none."""
        self._check_layers()
        if not self._replaced:
            return ""
        names = ", ".join(sorted(cls.__name__ for cls in self._replaced))
        return (
            f"attention processors that are part of the model were replaced ({names}). To keep what they compute, "
            "wrap each layer's existing processor; see docs/guides/add-a-method.md#wrap-attention-processors"
        )

    def _before_call(self, denoiser: nn.Module, inputs: object) -> None:
        import torch

        if not torch.compiler.is_compiling():  # The check would break the graph. It still runs after the video.
            self._check_layers()
            get_video_context().diagnostics.add(self.describe)

    def _find_layers(self) -> dict[str, nn.Module]:
        return {name: module for name, module in self._denoiser.named_modules() if "processor" not in name.split(".")}

    def _check_layers(self) -> None:
        layers = self._find_layers()
        for name, cls in self._own_classes.items():
            processor = getattr(layers.get(name), "processor", None)
            if cls in self._replaced or processor is None or processor is self._last_checked[name]:
                continue
            self._last_checked[name] = processor
            if not _refers_to_instance(layers[name], cls, excluded=[self, *layers.values()]):
                self._replaced.add(cls)


def _refers_to_instance(root: object, cls: type, excluded: Iterable[object]) -> bool:
    """Return whether a chain of references that avoids the `excluded` objects leads from `root` to an instance."""
    seen = set(map(id, excluded))
    queue = deque([root])
    while queue:
        for referent in _list_referents(queue.popleft()):
            if issubclass(type(referent), cls):
                return True
            if id(referent) not in seen:
                seen.add(id(referent))
                queue.append(referent)
    return False


def _list_referents(value: object) -> list[object]:
    """Return the places in which a wrapper can keep a processor: attributes, items, closures and globals."""
    if issubclass(type(value), SHARED_TYPES):  # Unlike `isinstance`, this runs no code of a proxy or a lazy module.
        return []
    if type(value) is FunctionType:
        names = value.__code__.co_names
        used_globals = [value.__globals__.get(name) for name in names]
        used_classes = [used for used in used_globals if issubclass(type(used), type)]
        used_attributes = [vars(cls).get(name) for cls in used_classes for name in names]
        return [value.__closure__, value.__defaults__, value.__kwdefaults__, *used_globals, *used_attributes]
    class_attributes = vars(type(value)).values() if callable(value) else ()
    return [*gc.get_referents(value), *class_attributes]
