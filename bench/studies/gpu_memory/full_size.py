"""Make the methods load networks of the pretrained size, whatever folder they are given.

tests/unit/baselines/test_full_size.py and tests/mock_hub/test_released_files.py check these sizes.
"""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any
from unittest import mock

import diffusers
import torch
import transformers

from baselines.opensora.stdit3 import STDiT3, STDiT3Config
from baselines.opensora.vae import OpenSoraVAE
from baselines.opensora_plan.transformer import InpaintTransformer
from baselines.opensora_plan.vae import CausalVAE, CausalVAEConfig
from generators.pipelines import PipelineSettings, torch_dtype
from generators.streaming_t2v.checkpoint import AUTOENCODER_CONFIG
from generators.streaming_t2v.network import NetworkConfig, StreamingNetwork

_VIDEO_UNET = {"cross_attention_dim": 1024, "attention_head_dim": 64}
_CLIP_IMAGE = {
    "hidden_size": 1280, "intermediate_size": 5120, "num_hidden_layers": 32, "num_attention_heads": 16,
    "patch_size": 14, "projection_dim": 1024,
}  # fmt: skip
_T5 = {"d_model": 4096, "d_ff": 10240, "num_layers": 24, "num_heads": 64, "feed_forward_proj": "gated-gelu"}

SIZES: dict[str, dict[str, Any]] = {
    "AutoencoderKL": AUTOENCODER_CONFIG,
    "AutoencoderKLTemporalDecoder": {k: v for k, v in AUTOENCODER_CONFIG.items() if k != "up_block_types"},
    "CLIPVisionModel": _CLIP_IMAGE,
    "CLIPVisionModelWithProjection": _CLIP_IMAGE,
    "I2VGenXLUNet": _VIDEO_UNET,
    "MotionAdapter": {"use_motion_mid_block": False},
    "MT5EncoderModel": _T5,
    "SparseControlNetModel": {"cross_attention_dim": 768},
    "T5EncoderModel": _T5,
    "UNet2DConditionModel": {"cross_attention_dim": 768},
    "UNet3DConditionModel": _VIDEO_UNET,
    "UNetSpatioTemporalConditionModel": {},
}
"""The configuration of each class. The defaults of this project's own classes are those of the pretrained models."""

OPEN_CLIP_TEXT = {"hidden_size": 1024, "intermediate_size": 4096, "num_hidden_layers": 24, "num_attention_heads": 16}
STABLE_DIFFUSION_TEXT = {"hidden_size": 768, "intermediate_size": 3072, "num_attention_heads": 12}
STABLE_DIFFUSION_METHODS = ("seine", "sparsectrl", "freenoise_animatediff")

CLIP_TOKENS = 77
MT5_VOCABULARY = 250_112

NetworkBuilder = Callable[[Callable[[], Any], torch.dtype], Any]
"""(constructor, dtype) -> the network on the CPU, with substitutes for its weights."""


@contextmanager
def full_size_networks(method: str, build: NetworkBuilder) -> Iterator[None]:
    """Replace every function that loads a network with one that builds it at the size that `method` uses."""
    sizes = SIZES | {"CLIPTextModel": STABLE_DIFFUSION_TEXT if method in STABLE_DIFFUSION_METHODS else OPEN_CLIP_TEXT}
    if method == "opensora_plan":  # The toy has a T5 in place of the mT5.
        sizes["T5EncoderModel"] = _T5 | {"vocab_size": MT5_VOCABULARY}
    add_motion_modules = diffusers.UNetMotionModel.from_unet2d

    def load_library_model(cls: Any, /, *folder: Path, **options: Any) -> Any:
        if method == "svd" and cls is diffusers.AutoencoderKL:  # The toy has no temporal decoder.
            cls = diffusers.AutoencoderKLTemporalDecoder
        dtype = options.get("dtype") or options["torch_dtype"]
        config = sizes.get(cls.__name__, {})
        if issubclass(cls, transformers.PreTrainedModel):
            return build(lambda: cls(cls.config_class(**config)), dtype)
        return build(lambda: cls(**config), dtype)

    def load_motion_unet(unet: Any, adapter: Any) -> Any:
        return build(lambda: add_motion_modules(unet, adapter, load_weights=False), unet.dtype)

    def load_streaming_network(folder: Path, settings: PipelineSettings, base: object) -> Any:
        return build(lambda: StreamingNetwork(NetworkConfig()), torch_dtype(settings.dtype)).to(settings.device)

    def load_own_model(create: Callable[[], Any], folder: Path, device: str, dtype: torch.dtype, *more: object) -> Any:
        return build(create, dtype).to(device).requires_grad_(False)

    replacements = {
        "diffusers.ModelMixin.from_pretrained": classmethod(load_library_model),
        "transformers.PreTrainedModel.from_pretrained": classmethod(load_library_model),
        "diffusers.UNetMotionModel.from_unet2d": staticmethod(load_motion_unet),
        "transformers.image_processing_base.ImageProcessingMixin.from_pretrained": classmethod(
            lambda cls, *folder, **options: cls()
        ),
        "transformers.CLIPTokenizer.from_pretrained": partial(
            transformers.CLIPTokenizer.from_pretrained, model_max_length=CLIP_TOKENS
        ),
        # Unlike the toy, the pretrained refiner has no VAE of its own.
        "generators.streaming_t2v.loading.is_file": lambda path: False,
        "generators.streaming_t2v.loading.load_streaming_network": load_streaming_network,
        "baselines.opensora.method.OpenSora.text_tokens": STDiT3Config().model_max_length,
        "baselines.opensora.continuation.load_stdit3": partial(load_own_model, lambda: STDiT3(STDiT3Config())),
        "baselines.opensora.continuation.load_opensora_vae": partial(load_own_model, lambda: OpenSoraVAE.from_json({})),
        "baselines.opensora_plan.continuation.load_inpaint_transformer": partial(load_own_model, InpaintTransformer),
        "baselines.opensora_plan.continuation.load_causal_vae": partial(
            load_own_model, lambda: CausalVAE(CausalVAEConfig())
        ),
    }
    with ExitStack() as patches:
        for target, replacement in replacements.items():
            patches.enter_context(mock.patch(target, replacement))
        yield
