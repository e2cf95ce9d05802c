"""Keep the weights of a sequentially offloaded network editable.

accelerate's sequential offloading leaves placeholders without data in a network, and fills them from a private copy
before each layer runs. A change to a placeholder is lost without an error.
"""

from typing import Any

from accelerate.hooks import AlignDevicesHook
from accelerate.utils import named_module_tensors, set_module_tensor_to_device
from torch import Tensor, nn


class EditableWeightsHook(AlignDevicesHook):  # type: ignore[misc]
    """An offloading hook that leaves a layer's weights in the layer, on the CPU, and copies them for each call."""

    def list_weights(self, layer: nn.Module) -> dict[str, Tensor]:
        """Return the tensors of the layer that this hook offloads, by name."""
        return dict(named_module_tensors(layer, include_buffers=self.offload_buffers, remove_non_persistent=True))

    def pre_forward(self, layer: nn.Module, /, *arguments: Any, **options: Any) -> Any:
        self.weights_map = self.list_weights(layer)
        return super().pre_forward(layer, *arguments, **options)

    def post_forward(self, layer: nn.Module, output: Any) -> Any:
        output = super().post_forward(layer, output)
        for name, tensor in self.weights_map.items():
            setattr(layer, name, tensor)
        return output


def make_weights_editable(network: nn.Module) -> None:
    """Put the offloaded weights of a network back into its layers, on the CPU. Other networks are left unchanged."""
    for layer in network.modules():
        outer_hook = getattr(layer, "_hf_hook", None)
        for hook in getattr(outer_hook, "hooks", [outer_hook]):  # A layer with several hooks has a `SequentialHook`.
            if type(hook) is AlignDevicesHook and hook.offload:
                # A new hook would lack the state that accelerate recorded when it attached this one, such as the
                # original devices and the tied weights. Attaching it would record those of the placeholders.
                hook.__class__ = EditableWeightsHook
                for name in hook.list_weights(layer):
                    set_module_tensor_to_device(layer, name, "cpu", value=hook.weights_map[name])
