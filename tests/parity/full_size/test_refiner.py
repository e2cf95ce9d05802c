"""The refiner's U-Net matches MS-Vid2Vid-XL at full size, after conversion of its checkpoint."""

import pytest
import torch

from generators.streaming_t2v import loading
from generators.streaming_t2v.unet import decode, encode, share_text_between_frames
from tests.parity.full_size.recordings import Recording, paper_method

pytestmark = pytest.mark.by_hand


def test_unet(weights_dir):
    recording = Recording("ms_vid2vid_xl")
    io = recording.io
    torch.save({"state_dict": recording.weights()}, weights_dir / "non_ema_0035000.pth")
    method = paper_method("streaming_t2v", refiner_weights=str(weights_dir), weights_dir=str(weights_dir))
    unet = loading.load_refiner_unet(loading.refiner_folder(method.refiner_weights, method.weights_dir), method)
    share_text_between_frames(unet)
    recording.check("out", decode(unet, encode(unet, io["sample"], io["timestep"], io["text"]), io["text"]))
