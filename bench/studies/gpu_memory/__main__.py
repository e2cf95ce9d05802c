"""Run the models of the `paper` profile at full size without their weights, and print their GPU memory and time.

On a GPU, the methods run with random weights. Their peak memory is measured with and without `offload = "model"`. With
offloading, PyTorch gets only the memory of a 20 GB card, and the study fails if that is not enough. The time per video
is extrapolated from a few calls of each network.

Without a GPU, the memory is simulated, also in the precision that the profile does not use, either half or full.

Example:
    python -m bench.studies.gpu_memory
    CUDA_VISIBLE_DEVICES= python -m bench.studies.gpu_memory > generators/weights/gpu_memory.toml
    python -m bench.studies.gpu_memory freenoise --set video.num_frames=120
"""

import argparse
from collections.abc import Iterator, Sequence

import torch

from bench.config.profile import load_profile
from bench.planning.estimates.pipeline_memory import name_section
from bench.studies.gpu_memory.measurement import measure_full_speed, measure_offloaded_gb
from bench.studies.gpu_memory.meta_gpu import DEVICE
from bench.studies.gpu_memory.simulation import simulate_peak_gb
from bench.studies.gpu_memory.workload import METHODS, build_method

CARD_GB = 20.0
"""The GPU memory that the manual promises to be enough with offloading."""

CONTEXT_GB = 1.0
"""The part of a card that is left to the CUDA context, outside PyTorch's allocator."""

MEASURED_HEADER = """\
# Peak GPU memory in GB and minutes per video with the settings of the `paper` profile, and with random weights.
# The memory is measured. The minutes, without offloading, are extrapolated from a few timed calls of each network.
# Written by `python -m bench.studies.gpu_memory` on a GPU, with PyTorch {version}.

gpu = "{gpu}"

[methods]"""

SIMULATED_HEADER = """\
# Peak GPU memory in GB with the settings of the `paper` profile: lower bounds from a simulation.
# Written by `python -m bench.studies.gpu_memory` without a GPU.
"""


def measure_table(methods: Sequence[str], overrides: Sequence[str]) -> Iterator[str]:
    """Yield the measurements as the lines of a TOML file."""
    profile = load_profile("paper", overrides)
    torch.set_num_threads(profile.run.threads)
    yield MEASURED_HEADER.format(version=torch.__version__, gpu=torch.cuda.get_device_name())
    for name in methods:
        default, minutes = measure_full_speed(name, profile)
        offloaded = measure_offloaded_gb(name, profile, CARD_GB - CONTEXT_GB)
        yield f"{name} = {{ default_gb = {default:.1f}, offloaded_gb = {offloaded:.1f}, minutes = {minutes:.2f} }}"


def simulate_table(methods: Sequence[str], overrides: Sequence[str]) -> Iterator[str]:
    """Yield the lines of `generators/weights/gpu_memory.toml`."""
    profile = load_profile("paper", overrides)
    yield SIMULATED_HEADER
    for name in methods:
        other_dtype = "float16" if build_method(name, profile, DEVICE, "none").dtype == "float32" else "float32"
        other_profile = load_profile("paper", [*overrides, f"{name_section(name)}.dtype={other_dtype}"])
        for key, settings in ((name, profile), (f'"{name} in {other_dtype}"', other_profile)):
            default, offloaded = (simulate_peak_gb(name, settings, offload) for offload in ("none", "model"))
            yield f"{key} = {{ default_gb = {default:.1f}, offloaded_gb = {offloaded:.1f} }}"


def main() -> None:
    """Print the measurements, or the simulation if there is no GPU."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("methods", nargs="*", default=METHODS, metavar="METHOD", help="Default: all.")
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="Change the profile.")
    arguments = parser.parse_args()
    create_table = measure_table if torch.cuda.is_available() else simulate_table
    for line in create_table(arguments.methods, arguments.set):
        print(line, flush=True)


if __name__ == "__main__":
    main()
