"""VideoCrafter2's UNet, the base model of FreeNoise: ModelScope's video UNet with a frame rate embedding.

The model is diffusers' `UNet3DConditionModel` plus a small MLP that embeds the frame rate. That embedding is added to
the timestep embedding.
"""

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
        """Embed the sinusoidal features `time` and `fps`, both [B, features], to [B, width]."""
        embedding: Tensor = self.time(time) + self.fps(fps)
        return embedding


class VideoCrafterUNet(ModelMixin, ConfigMixin):  # type: ignore[misc]
    """UNet that predicts the noise in a clip from its prompt and frame rate.

    The defaults match the pretrained model (1413.3M parameters).

    Args:
        block_out_channels: Channels per resolution level, starting at the highest resolution.
        attention_levels: For each level, whether it has transformer blocks.
        layers_per_block: Residual blocks per level in the down path. The up path has one more.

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
        """Predict the noise [B, 4, F, h, w].

        Args:
            text: Penultimate hidden states of OpenCLIP-H's text encoder, [B, 77, cross_attention_dim].
            fps: Frame rates [B].
        """
        fps_features = self.unet.time_proj(fps).to(self.unet.dtype)  # The same sinusoidal features as for the timestep.
        noise: Tensor = self.unet(sample, timestep, text, timestep_cond=fps_features, return_dict=False)[0]
        return noise


def convert_videocrafter_keys(state_dict: Mapping[str, Tensor]) -> dict[str, Tensor]:
    """Rename all tensors of an official UNet to the keys of `VideoCrafterUNet` or `DynamiCrafterUNet`."""
    return {_rename_key(key): tensor for key, tensor in convert_lvdm_keys(state_dict).items()}


def _rename_key(key: str) -> str:
    key = key.replace("time_embedding.", "time_embedding.time.").replace("fps_embedding.", "time_embedding.fps.")
    for image_projection in ("to_k_ip", "to_v_ip"):
        key = key.replace(f"attn2.{image_projection}.", f"attn2.processor.{image_projection}.")
    return f"unet.{key}"
