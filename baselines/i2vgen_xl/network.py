"""A correction that makes diffusers' I2VGen-XL UNet match the official implementation.

diffusers' `I2VGenXLUNet` adds the encoded image latents to its input once. VGen adds them twice, and the pretrained
weights were trained that way.
"""

from diffusers import I2VGenXLUNet
from torch.utils.hooks import RemovableHandle


def double_image_latents(unet: I2VGenXLUNet) -> RemovableHandle:
    """Double the encoded image latents with a forward hook. Call `remove()` on the returned handle to undo it.

    Source: VGen tools/modules/unet/unet_i2vgen.py lines 294-295 (the sum is taken twice).
    """
    handle: RemovableHandle = unet.image_latents_temporal_encoder.register_forward_hook(
        lambda module, inputs, output: 2 * output
    )
    return handle
