"""VideoCrafter2's network: ModelScope's video UNet with an additional frame rate embedding.

FreeNoise runs on it. The network is diffusers' `UNet3DConditionModel`; what is added is one small network that turns
the frame rate into a vector, which joins the embedding of the timestep.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import ClassVar

from diffusers import ConfigMixin, ModelMixin, UNet3DConditionModel
from diffusers.configuration_utils import register_to_config
from diffusers.models.embeddings import TimestepEmbedding
from torch import Tensor, nn

from generators.components.lvdm_keys import convert_lvdm_keys


class TimeAndFpsEmbedding(nn.Module):
    """Sum of the timestep embedding and the frame rate embedding, each with its own MLP."""

    def __init__(self, features: int, width: int) -> None:
        super().__init__()
        self.time = TimestepEmbedding(features, width)
        self.fps = TimestepEmbedding(features, width)

    def forward(self, time: Tensor, fps: Tensor) -> Tensor:
        """Returns [B, width]; `time` and `fps` are sinusoidal features [B, features]."""
        embedding: Tensor = self.time(time) + self.fps(fps)
        return embedding


class VideoCrafterUNet(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """Predicts the noise of a clip from its text and frame rate.

    The defaults are the released network (1413.3M parameters).

    Args:
        block_out_channels: channels per resolution, finest first.
        attention_levels: which resolutions have transformer blocks, finest first.
        layers_per_block: residual blocks per resolution on the way down (one more on the way up).

    Source: VideoCrafter2's lvdm/modules/networks/openaimodel3d.py as shipped with AILab-CVC/FreeNoise 404b68b.
    """

    in_channels: ClassVar[int] = 4

    @register_to_config  # type: ignore[untyped-decorator]
    def __init__(
        self,
        block_out_channels: tuple[int, ...] = (320, 640, 1280, 1280),
        attention_levels: tuple[bool, ...] = (True, True, True, False),
        layers_per_block: int = 2,
        cross_attention_dim: int = 1024,
        head_channels: int = 64,
        norm_num_groups: int = 32,
    ) -> None:
        super().__init__()
        self.unet = UNet3DConditionModel(
            in_channels=self.in_channels,
            out_channels=4,
            down_block_types=tuple("CrossAttnDownBlock3D" if level else "DownBlock3D" for level in attention_levels),
            up_block_types=tuple("CrossAttnUpBlock3D" if level else "UpBlock3D" for level in attention_levels[::-1]),
            block_out_channels=tuple(block_out_channels),
            layers_per_block=layers_per_block,
            cross_attention_dim=cross_attention_dim,
            attention_head_dim=head_channels,
            norm_num_groups=norm_num_groups,
        )
        self.unet.time_embedding = TimeAndFpsEmbedding(block_out_channels[0], 4 * block_out_channels[0])

    def forward(self, sample: Tensor, timestep: Tensor, text: Tensor, fps: Tensor) -> Tensor:
        """Returns the predicted noise [B, 4, F, h, w].

        Args:
            text: [B, 77, cross_attention_dim] penultimate hidden states of OpenCLIP-H's text encoder.
            fps: [B] frames per second.
        """
        rates = self.unet.time_proj(fps).to(self.unet.dtype)  # as those of the timestep
        noise: Tensor = self.unet(sample, timestep, text, timestep_cond=rates, return_dict=False)[0]
        return noise


def convert_videocrafter_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """All tensors of a released network under the names of `VideoCrafterUNet` or `DynamiCrafterUNet`."""
    return {_rename_key(key): tensor for key, tensor in convert_lvdm_keys(state_dict).items()}


def _rename_key(key: str) -> str:
    key = key.replace("time_embedding.", "time_embedding.time.").replace("fps_embedding.", "time_embedding.fps.")
    for image_projection in ("to_k_ip", "to_v_ip"):
        key = key.replace(f"attn2.{image_projection}.", f"attn2.processor.{image_projection}.")
    return f"unet.{key}"
