"""Zero padding of frames to a model's native resolution, and its removal.

The StreamingT2V paper (section 5.2) pads the initial frames with zeros if a model's resolution differs from that of the
shared first chunk. The authors' code scales each frame to fit, centers it and fills the rest with black. The output is
cropped to the same box and scaled back.

Source: Picsart-AI-Research/StreamingT2V, t2v_enhanced/inference_utils.py (`resize_to_fit`, `pad_to_fit`) and
model_func.py (the final crop).
"""

import numpy as np

from generators.api import Frames
from generators.frames import fit, resize
from generators.native_format import content_box

PAD_MODES = ("once", "every_chunk")
"""Modes for setting the padding to black: on the initial frames only, or on every chunk's conditioning frames."""


def letterbox(frames: Frames, native_height: int, native_width: int) -> Frames:
    """Scale frames to fit the native resolution and center them on black: [T, native_height, native_width, 3]."""
    height, width = frames.shape[1:3]
    top, left, inner_height, inner_width = content_box(height, width, native_height, native_width)
    if (inner_height, inner_width) == (native_height, native_width):
        return resize(frames, native_height, native_width)
    canvas = np.zeros((len(frames), native_height, native_width, 3), dtype=np.uint8)
    canvas[:, top : top + inner_height, left : left + inner_width] = resize(frames, inner_height, inner_width)
    return canvas


def unletterbox(frames: Frames, height: int, width: int, *, crop: bool = True) -> Frames:
    """Convert frames from the native resolution back to [T, height, width, 3].

    Args:
        crop: Remove the padding before resizing. If false, the whole frame is resized, including the padding.
    """
    return fit(frames, height, width) if crop else resize(frames, height, width)


def zero_padding(frames: Frames, height: int, width: int) -> Frames:
    """Set the padding of native frames to black. `height` and `width` are the size of the unpadded video."""
    top, left, inner_height, inner_width = content_box(height, width, *frames.shape[1:3])
    canvas = np.zeros_like(frames)
    box = np.s_[:, top : top + inner_height, left : left + inner_width]
    canvas[box] = frames[box]
    return canvas
