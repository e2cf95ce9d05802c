"""Check whether methods fit this machine: GPU memory, RAM and disk space.

The functions that start with `estimate_` return what a method needs. Those that start with `describe_` or `warn_` word
the findings for `doctor` and `--dry-run`.
"""

import shutil
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from bench._system.devices import describe_driver_problem, describe_unsupported_gpu
from bench.config.adapter_settings import is_pipeline
from bench.config.catalog import FIRST_CHUNK
from bench.config.profile import VideoSettings
from bench.config.profile_sections import Settings
from bench.config.settings import OFFLOAD, list_weight_locations
from bench.planning.estimates.pipeline_memory import (
    SMALLEST_VIDEO,
    PipelineMemory,
    get_value_bytes,
    name_section,
    suggest_tiles,
)
from bench.planning.grid import Grid
from generators.weights import (
    Weights,
    companion_weights,
    find_entry,
    required_weights,
)
from generators.weights.activations import read_activation_table
from generators.weights.gpu_memory import MARGIN_GB, UNFUSED_GB, GpuMemory, find_gpu_memory
from metrics.runtime.availability import is_torch_installed

GIGABYTE = 1e9

BFLOAT16_CAPABILITY = (8, 0)
"""On an older GPU, such as a T4 or a V100, PyTorch fuses attention only in float16 and float32."""


@dataclass(frozen=True)
class Machine:
    """The memory of each usable GPU and the free disk space for results, in GB (1e9 bytes).

    Attributes:
        driver_problem: Why the machine's GPUs cannot be used, or "" if they can or if it has none.
        capabilities: The compute capability of each usable GPU that the device selects.
    """

    gpu_gb: tuple[float, ...]
    free_gb: float
    driver_problem: str = ""
    capabilities: tuple[tuple[int, int], ...] = ()

    @property
    def largest_gpu_gb(self) -> float | None:
        return max(self.gpu_gb, default=None)

    @classmethod
    def detect(cls, device: str, results: Path = Path()) -> Self:
        """Measure this machine. The `results` folder need not exist. GPUs are queried only for a CUDA `device`."""
        memory: tuple[float, ...] = ()
        driver_problem = ""
        capabilities = []
        if device.startswith("cuda") and is_torch_installed():
            from torch import cuda

            driver_problem = describe_driver_problem()
            count = 0 if driver_problem else cuda.device_count()
            problems = [describe_unsupported_gpu(index) for index in range(count)]
            usable = [index for index, problem in enumerate(problems) if not problem]
            selected = [index for index in usable if device in ("cuda", f"cuda:{index}")]
            memory = tuple(cuda.get_device_properties(index).total_memory / GIGABYTE for index in selected)
            capabilities = [cuda.get_device_capability(index) for index in selected]
            if problems and not usable:
                driver_problem = problems[0]
        folder = next(path for path in (results, *results.absolute().parents) if path.is_dir())
        return cls(memory, shutil.disk_usage(folder).free / GIGABYTE, driver_problem, tuple(capabilities))


def describe_missing_hardware(name: str, grid: Grid, machine: Machine) -> Iterator[str]:
    """Yield a message if the machine lacks a GPU, GPU memory or disk space for a method."""
    yield from describe_gpu_problem(name, grid, machine)
    needed_gb = disk_gb(name, grid)
    if needed_gb > machine.free_gb:
        yield (
            f"its videos need up to {needed_gb:.1f} GB, but only {machine.free_gb:.1f} GB are free. "
            "Choose another disk with --out"
        )


def describe_gpu_problem(name: str, grid: Grid, machine: Machine) -> Iterator[str]:
    """Yield a message if the run needs a GPU, and the machine lacks one with enough memory for a method."""
    if not grid.profile.run.device.startswith("cuda"):
        return
    video, gpu_gb = grid.profile.video, machine.largest_gpu_gb
    needed_gb, requirement = _find_gpu_requirement(grid.get_base_name(name), grid.methods[name], video, gpu_gb)
    if grid.needs_first_chunk(name):
        start_gb, start_requirement = _find_gpu_requirement(FIRST_CHUNK, grid.first_chunk, video, gpu_gb)
        if start_gb > needed_gb:
            needed_gb, requirement = start_gb, f"for the first chunk, {start_requirement}"
    if machine.driver_problem:
        yield machine.driver_problem
    elif gpu_gb is None:
        problem = f'no CUDA GPU here for device = "{grid.profile.run.device}"'
        yield f"{problem}; {requirement}" if requirement else problem
    elif estimate_unfused_gb(grid.get_base_name(name), grid.methods[name]) - MARGIN_GB > gpu_gb:
        yield describe_unfused_attention(name, grid.methods[name])
    elif needed_gb > gpu_gb:
        yield requirement


def _check_fused_attention(settings: Settings) -> list[bool]:
    """Return whether each GPU that a method may use fuses its attention. The list is empty if that does not matter."""
    if settings.get("dtype") != "bfloat16" or _is_toy(settings):
        return []
    machine = Machine.detect(str(settings.get("device", "cuda")))
    return [capability >= BFLOAT16_CAPABILITY for capability in machine.capabilities]


def estimate_unfused_gb(name: str, settings: Settings) -> float:
    """Return the GPU memory in GB that a method is known to need because no GPU fuses its attention, or 0."""
    is_fused = _check_fused_attention(settings)
    return UNFUSED_GB.get(name, 0.0) if is_fused and not any(is_fused) else 0.0


def describe_unfused_attention(name: str, settings: Settings) -> str:
    """Say what bfloat16 costs a method on an old GPU, and which setting to try. Return "" if that does not apply."""
    if all(_check_fused_attention(settings)):
        return ""
    need = f"needs at least {UNFUSED_GB[name]:.0f} GB" if name in UNFUSED_GB else "may need over 100 GB"
    return (
        f"below compute capability 8.0, PyTorch cannot fuse attention in bfloat16, so {name} {need} of GPU memory, "
        f"even with offloading. If that does not fit, try `--set {name_section(name)}.dtype=float16`, which is untested"
    )


def warn_of_unfused_attention(methods: Collection[str], grid: Grid) -> list[str]:
    """Return a warning for each of these methods, and their first chunk, that uses bfloat16 on an old GPU."""
    if grid.profile.run.has_remote_workers:  # A cluster's hardware is unknown here.
        return []
    models = grid.select_with_first_chunk(methods)
    return [text for name, settings in models.items() if (text := describe_unfused_attention(name, settings))]


def warn_of_tight_memory(method: str, grid: Grid, gpu_gb: float | None) -> Iterator[str]:
    """Yield a warning if a model of Table 1, or its first chunk, fits a GPU only without the margin."""
    for name, settings in grid.select_with_first_chunk([method]).items():
        memory = simulated_gpu_memory(grid.get_base_name(name), settings)
        if memory and gpu_gb and memory.offloaded_gb <= gpu_gb < memory.required_gb(offload=True):
            yield (
                f"{name} needs {memory.describe()}, including a margin of {MARGIN_GB:g} GB, "
                f"but the largest GPU has {gpu_gb:.0f} GB"
            )


def find_pipeline_memory(name: str, settings: Settings, video: VideoSettings) -> PipelineMemory | None:
    """Return the memory of a diffusers pipeline on a GPU, or None for other methods and for untraced pipelines."""
    if not is_pipeline(settings) or settings.get("device") == "cpu" or _is_toy(settings):
        return None
    entries = _list_entries(settings)
    if find_entry(settings.get("weights", "")) is None:  # A copy or a fine-tune of a preset's weights keeps their size.
        entries += required_weights(name)
    trace = read_activation_table().find_trace([entry.repository for entry in entries], settings["pipeline"])
    if trace is None:
        return None
    return PipelineMemory(name, settings, trace, _estimate_network_sizes(entries, settings), video)


def list_pipeline_memory(methods: Collection[str], grid: Grid) -> list[PipelineMemory]:
    """Return the memory of the traced pipelines among these methods and their first chunk."""
    models = grid.select_with_first_chunk(methods)
    found = (find_pipeline_memory(name, settings, grid.profile.video) for name, settings in models.items())
    return [memory for memory in found if memory]


def describe_tiling_remedy(name: str, settings: Settings, video: VideoSettings) -> str:
    """Suggest tiles for a pipeline that has run out of memory. Return "" if they are known not to help."""
    if memory := find_pipeline_memory(name, settings, video):
        tiles_help = memory.tiled_gb < memory.smallest_gb
        return f"decoding needs the most memory, so {suggest_tiles(name)}" if tiles_help else ""
    if settings.get("vae_tiling") is False and not simulated_gpu_memory(name, settings):
        return f"if decoding failed and the autoencoder supports tiles, {suggest_tiles(name)}"
    return ""


def networks_gb(settings: Settings) -> float | None:
    """Return the size in GB of the weights that are on the GPU at one time, or None if the size is unknown.

    Without offloading, all networks count. With `offload = "model"` only the largest counts, and with "sequential" none
    does. Frames and latents are not included, so the result is a lower bound on the memory needed.
    """
    sizes = _estimate_network_sizes(_list_entries(settings), settings).values()
    if not sizes:
        return None
    return {"none": sum(sizes), "model": max(sizes), "sequential": 0.0}[settings.get(OFFLOAD, "none")]


def estimate_ram_gb(name: str, settings: Settings) -> float:
    """Return the RAM in GB that the weights of a method take, or 0 if their size is unknown.

    All networks count, on any device: they load on the CPU first, and offloading keeps them there. A checkpoint whose
    parameters have not been counted is assumed to take as much RAM as disk space.
    """
    entries = required_weights(name) if simulated_gpu_memory(name, settings) else _list_entries(settings)
    uncounted = {entry.repository: entry.converted_gb or entry.size_gb for entry in entries if not entry.parameters}
    return sum(_estimate_network_sizes(entries, settings).values()) + sum(uncounted.values())


def _list_entries(settings: Settings) -> list[Weights]:
    """Return the entries of the weights table that some settings name, and their companions."""
    return [
        entry
        for location in list_weight_locations({"": settings}).values()
        for entry in (find_entry(location), *companion_weights(location))
        if entry is not None
    ]


def _estimate_network_sizes(entries: Sequence[Weights], settings: Settings) -> dict[str, float]:
    """Return the size in GB of each network whose parameters have been counted."""
    parameters = {part: billions for entry in entries for part, billions in entry.parameters.items()}
    return {part: billions * get_value_bytes(settings, part) for part, billions in parameters.items()}


def simulated_gpu_memory(name: str, settings: Settings) -> GpuMemory | None:
    """Return the simulated GPU memory of a model of Table 1, or None for other methods and for toy weights."""
    is_replaced = name == FIRST_CHUNK and not settings.get("refiner")  # The refiner needs most of its memory.
    return None if _is_toy(settings) or is_replaced else find_gpu_memory(name, settings.get("dtype", ""))


def _is_toy(settings: Settings) -> bool:
    return str(settings.get("weights", "")).startswith("mini:")


def _find_gpu_requirement(
    name: str, settings: Settings, video: VideoSettings, gpu_gb: float | None
) -> tuple[float, str]:
    """Return the GB that a method needs without the margin, and what to say if the GPU is missing or too small."""
    if pipeline := find_pipeline_memory(name, settings, video):
        needed_gb = pipeline.configured_gb - MARGIN_GB if gpu_gb is None else pipeline.tensors_gb
        return needed_gb, pipeline.describe(gpu_gb)
    needed_gb, requirement = _look_up_gpu_requirement(name, settings)
    if gpu_gb is not None:
        requirement += (
            f", but the largest GPU has {gpu_gb:.0f} GB. If the method has an `{OFFLOAD}` setting, the run enables it "
            "automatically, but that may not be enough"
        )
    return needed_gb, requirement


def _look_up_gpu_requirement(name: str, settings: Settings) -> tuple[float, str]:
    """Return the GPU memory in GB that a method is known to need and a description, or (0, "") if it is unknown."""
    if simulated := simulated_gpu_memory(name, settings):  # A run that lacks memory enables offloading by itself.
        return simulated.offloaded_gb, f"it needs {simulated.describe()}"
    networks = networks_gb(settings)
    if networks is not None:
        return networks, f"its weights need {networks:.1f} GB of GPU memory" if networks else ""
    stated = max((entry.gpu_gb for entry in required_weights(name)), default=0.0)
    return stated, f"it needs about {stated:g} GB of GPU memory" if stated else ""


def estimate_gpu_gb(name: str, settings: Settings, video: VideoSettings = SMALLEST_VIDEO, *, offload: bool) -> float:
    """Return the GPU memory in GB that a method is known to need, or 0. Only simulated figures depend on `offload`."""
    if simulated := simulated_gpu_memory(name, settings):
        return simulated.required_gb(offload=offload)
    if pipeline := find_pipeline_memory(name, settings, video):
        return pipeline.configured_gb
    size, _ = _look_up_gpu_requirement(name, settings)
    return size


def video_gb(grid: Grid) -> float:
    """Return an upper bound on the disk space in GB for one video: its uncompressed size."""
    video = grid.profile.video
    return video.num_frames * video.height * video.width * 3 / GIGABYTE


def disk_gb(name: str, grid: Grid) -> float:
    """Return an upper bound on the disk space in GB for a method's videos."""
    return sum(cell.method == name for cell in grid.cells) * video_gb(grid)
