"""A container that gives models without a diffusers pipeline the same device placement and CPU offloading."""

from diffusers import DiffusionPipeline
from torch import nn


class VideoParts(DiffusionPipeline):  # type: ignore[misc]
    """The components of a latent video model, each available as an attribute."""

    model_cpu_offload_seq = "image_encoder->image_projection->unet->vae"
    _optional_components = ("image_encoder", "image_projection")

    def __init__(
        self,
        unet: nn.Module,
        vae: nn.Module,
        image_encoder: nn.Module | None = None,
        image_projection: nn.Module | None = None,
    ) -> None:
        super().__init__()
        self.register_modules(unet=unet, vae=vae, image_encoder=image_encoder, image_projection=image_projection)
