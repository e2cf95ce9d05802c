"""The GPU memory that the models of Table 1 need, from the simulation in `bench.studies.gpu_memory`.

Example:
    >>> find_gpu_memory("freenoise").describe()
    'about 33 GB of GPU memory, or 20 GB with offloading (simulated)'
"""

from importlib.resources import files as package_files

import msgspec

MARGIN_GB = 4.0
"""An allowance for what the simulation omits: the CUDA context, workspaces, fragmentation and the metrics' networks."""

SAME_NETWORKS = {"streaming_t2v_refined": "streaming_t2v"}
"""Methods that run the networks of a measured method at the same size."""

UNFUSED_GB = {
    "i2vgen_xl": 127.0,  # One attention matrix in float32: 160 x 14,080 x 14,080.
    "opensora_plan": 159.0,  # Likewise: 48 x 28,800 x 28,800.
    "opensora": 25.0,  # Its matrix takes only 8 GB. This is the simulation without `FusedAttention`, plus the margin.
}
"""Lower bounds for the models in bfloat16 on a GPU that cannot fuse their attention, even with offloading."""


class GpuMemory(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The peak size of a method's weights and activations in GB, with the settings of the `paper` profile.

    Attributes:
        default_gb: without offloading.
        offloaded_gb: with `offload = "model"`.
    """

    default_gb: float
    offloaded_gb: float

    def required_gb(self, *, offload: bool) -> float:
        """Return the size of the GPU that the method needs, including `MARGIN_GB`."""
        return (self.offloaded_gb if offload else self.default_gb) + MARGIN_GB

    def describe(self) -> str:
        """Return both requirements as a phrase."""
        default, offloaded = self.required_gb(offload=False), self.required_gb(offload=True)
        return f"about {default:.0f} GB of GPU memory, or {offloaded:.0f} GB with offloading (simulated)"


def find_gpu_memory(method: str, dtype: str = "") -> GpuMemory | None:
    """Return the memory of a method or of "first_chunk", or None if it has not been measured.

    Args:
        dtype: the method's precision; empty for its precision in the `paper` profile.
    """
    text = package_files("generators.weights").joinpath("gpu_memory.toml").read_bytes()
    table = msgspec.toml.decode(text, type=dict[str, GpuMemory])
    name = SAME_NETWORKS.get(method, method)
    same_size_dtype = "float16" if dtype == "bfloat16" else dtype
    return table.get(f"{name} in {same_size_dtype}", table.get(name))
