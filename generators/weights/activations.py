"""The size of the activations of diffusers pipelines, as a function of a clip's resolution and length.

`activations.toml` holds the figures, and says how they were measured.
"""

from collections.abc import Sequence
from functools import cache
from importlib.resources import files as package_files

import msgspec


class ValueCount(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The number of values that a network holds at its peak. A voxel is one pixel in one frame of the clip."""

    constant: float = 0
    per_frame: float = 0
    per_pixel: float = 0
    per_voxel: float = 0

    def evaluate(self, frames: int, pixels: int) -> float:
        """Return the number of values for a clip with `pixels` pixels in each frame."""
        return self.constant + self.per_frame * frames + self.per_pixel * pixels + self.per_voxel * frames * pixels


class Autoencoder(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The activations of a decoder, without and with `vae_tiling`."""

    whole: ValueCount
    tiled: ValueCount


class PipelineTrace(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The traced activation sizes of one pipeline.

    Attributes:
        autoencoder: a key of `ActivationTable.autoencoders`.
        denoiser: values per voxel during a denoising step; 0 if the denoiser has not been traced.
        encoder_share: the activations for encoding the conditioning frames, relative to those for decoding. It is 0 if
            model offloading has already removed the text encoder at that point.
        max_frames: the most frames that the pipeline processes at once; 0 for no limit.
        fixed_pixels: the pixels per frame, if the pipeline ignores `height` and `width`.
    """

    autoencoder: str
    denoiser: float = 0
    encoder_share: float = 0
    max_frames: int = 0
    fixed_pixels: int = 0


class ActivationTable(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The content of `activations.toml`."""

    autoencoders: dict[str, Autoencoder]
    repositories: dict[str, PipelineTrace]
    classes: dict[str, PipelineTrace]

    def find_trace(self, repositories: Sequence[str], class_name: str) -> PipelineTrace | None:
        """Return the trace of one of these repositories, or else the default trace of the pipeline's class."""
        traces = (self.repositories[name] for name in repositories if name in self.repositories)
        return next(traces, self.classes.get(class_name))


@cache
def read_activation_table() -> ActivationTable:
    """Return the content of `activations.toml`."""
    text = package_files(__package__).joinpath("activations.toml").read_bytes()
    return msgspec.toml.decode(text, type=ActivationTable)
