"""Estimate the GPU memory of a diffusers pipeline for each level of offloading, and compare it with a GPU.

The estimates are lower bounds on the weights and activations, plus `MARGIN_GB`. They never stop a run.

A pipeline "does not fit" only if its weights and activations alone exceed the GPU. If they leave too little room, it
"may run out of memory". The plan leaves a pipeline that does not fit out of its totals and its `fetch` command, but
`run` still tries it if the weights are present. Offloading does not reduce the activations. `vae_tiling` reduces those
of decoding, but is only suggested, because tiles change the frames slightly.

The estimates have these gaps:

- The text encoders' activations are not counted. Neither are the denoiser's activations of LTX, FramePack, Helios,
  AnyFlow, Cosmos 3, MiniMax-H3 and Echo.
- FramePack and Helios keep their finished frames on the GPU, so long videos need more memory than estimated.
- If a preset's `weights` are changed, the networks are assumed to keep their size. Quantization is ignored.
- For a pipeline with weights that no preset uses, the estimate omits the weights and the denoiser. It covers decoding
  if `generators/weights/activations.toml` lists the pipeline's class.
"""

from collections.abc import Mapping
from dataclasses import dataclass, replace

from baselines.adapters.diffusers_pipeline.modular import list_supported_offloads
from bench.config.catalog import FIRST_CHUNK
from bench.config.profile import VideoSettings
from bench.config.profile_sections import Settings
from bench.config.settings import OFFLOAD
from generators.weights.activations import PipelineTrace, read_activation_table
from generators.weights.gpu_memory import MARGIN_GB

BYTES_PER_PARAMETER = {"float32": 4, "float16": 2, "bfloat16": 2}
"""The size of one parameter, by dtype."""

SMALLEST_VIDEO = VideoSettings(num_frames=1, height=1, width=1, fps=1.0)
"""The default video format if the real one is unknown. It keeps an estimate a lower bound."""

MIN_SPARE_GB = 1.0
"""If less memory than this is left with the strongest offloading, the estimate cannot tell whether a pipeline fits."""


@dataclass(frozen=True)
class PipelineMemory:
    """The GPU memory of one method.

    Attributes:
        weights_gb: The size of each network whose parameters have been counted.
        video: The profile's format, which applies where the settings give no resolution or clip length.
    """

    name: str
    settings: Settings
    trace: PipelineTrace
    weights_gb: Mapping[str, float]
    video: VideoSettings

    @property
    def offloads(self) -> tuple[str, ...]:
        """The configured `offload` option, followed by those that retries can reach."""
        supported = list_supported_offloads(self.settings["pipeline"])
        configured = self.settings.get(OFFLOAD, "none")
        return supported[supported.index(configured) :] if configured in supported else supported[-1:]

    @property
    def configured_gb(self) -> float:
        return self.estimate_gb(self.offloads[0])

    @property
    def smallest_gb(self) -> float:
        return self.estimate_gb(self.offloads[-1])

    @property
    def tensors_gb(self) -> float:
        """The value of `smallest_gb` without the margin. Only a GPU below this size is known to be too small."""
        return self.smallest_gb - MARGIN_GB

    @property
    def tiled_gb(self) -> float:
        """The value of `smallest_gb` with `vae_tiling`."""
        return replace(self, settings={**self.settings, "vae_tiling": True}).smallest_gb

    def estimate_gb(self, offload: str) -> float:
        """Return the size in GB of the GPU that the pipeline needs with an `offload` option."""
        denoising, decoding = self._estimate_activations_gb()
        weights = self.weights_gb
        peak = max(denoising, decoding)
        if offload == "none":
            peak += sum(weights.values())
        elif offload == "model":  # The autoencoder stays after encoding, and the text encoder until denoising starts.
            while_encoding = weights.get("text_encoder", 0) + self.trace.encoder_share * decoding
            while_denoising = weights.get("transformer", 0) + denoising
            peak = weights.get("vae", 0) + max(while_encoding, while_denoising, decoding)
        return peak + MARGIN_GB

    def is_at_risk(self, gpu_gb: float | None) -> bool:
        """Return whether the pipeline may run out of memory on a GPU despite all retries."""
        return gpu_gb is not None and self.smallest_gb + MIN_SPARE_GB > gpu_gb

    def describe(self, gpu_gb: float | None) -> str:
        """Say what the pipeline needs, and what will happen on a GPU of this size if one is known."""
        needs = [f'{self.estimate_gb(option):.1f} GB with {OFFLOAD} = "{option}"' for option in self.offloads]
        text = f"on a GPU, {self.name} needs at least {', or '.join(needs)}"
        if "transformer" not in self.weights_gb:
            text += ", not counting its denoiser and text encoder"
        elif not self.trace.denoiser:
            text += ", not counting the denoiser's activations"
        if self.settings.get(OFFLOAD, "none") not in self.offloads:
            text += f'; the pipeline refuses {OFFLOAD} = "{self.settings[OFFLOAD]}", so change that setting'
        if gpu_gb is not None and (outcome := self._describe_outcome(gpu_gb)):
            text += f"; the largest GPU has {gpu_gb:.1f} GB, so {outcome}"
        return text

    def format_for_plan(self, gpu_gb: float | None) -> str:
        """Return the description as a labelled line."""
        return f"{'warning' if self.is_at_risk(gpu_gb) else 'note'}: {self.describe(gpu_gb)}"

    def _describe_outcome(self, gpu_gb: float) -> str:
        if not self.is_at_risk(gpu_gb):
            option = next(option for option in self.offloads if self.estimate_gb(option) <= gpu_gb)
            if option == self.offloads[0]:
                return ""
            return f'the run switches to "{option}" automatically if needed, which is slower'
        outcome = f"it may run out of memory (the estimate includes a margin of {MARGIN_GB:g} GB)"
        if self.tensors_gb > gpu_gb:
            outcome = "it does not fit"
        if self.tiled_gb < min(self.smallest_gb, gpu_gb + MARGIN_GB):
            return f"{outcome}. Tiled decoding lowers that need to {self.tiled_gb:.1f} GB: {suggest_tiles(self.name)}"
        if "sequential" in self.offloads:
            sizes = "`num_frames`" if self.trace.fixed_pixels else "`num_frames` or its resolution"
            return f"{outcome}. Lower its {sizes}, or use a larger GPU"
        return f"{outcome}. The pipeline supports no stronger offloading, so use a larger GPU"

    def _estimate_activations_gb(self) -> tuple[float, float]:
        """Return the size of the activations while denoising and while decoding."""
        settings, trace = self.settings, self.trace
        height = settings.get("height") or self.video.height
        width = settings.get("width") or self.video.width
        pixels = trace.fixed_pixels or height * width
        requested_frames = settings.get("start_frames", 0) if self.name == FIRST_CHUNK else self.video.num_frames
        frames = settings.get("num_frames") or requested_frames
        frames = min(frames, trace.max_frames or frames)

        autoencoder = read_activation_table().autoencoders[trace.autoencoder]
        decoder_values = autoencoder.whole.evaluate(frames, pixels)
        if settings.get("vae_tiling"):  # A frame can be smaller than a tile.
            decoder_values = min(decoder_values, autoencoder.tiled.evaluate(frames, pixels))
        denoiser_bytes = trace.denoiser * frames * pixels * get_value_bytes(settings, "transformer")
        return denoiser_bytes / 1e9, decoder_values * get_value_bytes(settings, "vae") / 1e9


def get_value_bytes(settings: Settings, part: str) -> int:
    """Return the size of one parameter or activation of a pipeline's component. Unlisted dtypes count as 16 bits."""
    dtype = settings.get("part_dtypes", {}).get(part, settings.get("dtype", "float32"))
    return BYTES_PER_PARAMETER.get(dtype, BYTES_PER_PARAMETER["float16"])


def suggest_tiles(name: str) -> str:
    """Name the option for tiled decoding. A run never sets it by itself, because it changes the videos."""
    return f"try `--set {name_section(name)}.vae_tiling=true`, which changes the frames slightly"


def name_section(name: str) -> str:
    """Return the profile's section for a method or for `FIRST_CHUNK`."""
    return name if name == FIRST_CHUNK else f"methods.{name}"
