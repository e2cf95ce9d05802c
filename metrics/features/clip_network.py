"""Networks that compare pictures with texts: any model of open_clip or transformers, with its own preprocessing.

Towers may run in half precision; features are normalised, multiplied and averaged in float32, because half precision
alone would move a score by as much as the published curves differ.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from dataclasses import replace
from typing import Any

import numpy as np
import torch
from PIL import Image
from torch import Tensor
from torchvision.transforms.functional import InterpolationMode, center_crop, resize

from metrics.api import Frames, PromptSchedule, StyledPrompt
from metrics.errors import WeightsError
from metrics.features.base import Arrays, FramePass
from metrics.features.hub_models import explain_unsupported, find_model_folder, get_display_name, needs_lowercase
from metrics.features.preprocessing import frames_to_tensor, normalize_pixels, to_device
from metrics.runtime.library_logging import mute_logging, quiet_transformers
from metrics.runtime.weights import load_pretrained

FRAMES_PER_BATCH = 16
"""Frames that go through the image tower together, always: batches of one size make scores independent of chunking."""


class ClipNetwork(ABC):
    """A loaded model with its tokenizer and preprocessing.

    Attributes:
        activation: name of the activation in the image tower's blocks: OpenAI's weights need QuickGELU.
        scale: factor by which the model scales cosines.
        bias: what is added before a sigmoid gives a probability; None for models without one.
        max_tokens: Number of tokens after which a prompt is truncated.
    """

    activation: str
    scale: float
    bias: float | None
    max_tokens: int

    def __init__(self) -> None:
        self._texts: dict[str, tuple[Tensor, bool]] = {}

    def begin(self, prompt: str) -> ClipFeaturesPass:
        return ClipFeaturesPass(self, prompt)

    def text(self, prompt: str) -> tuple[Tensor, bool]:
        """Returns the raw text features float32 [D], and whether the prompt was too long and its end cut off."""
        if prompt not in self._texts:
            self._texts[prompt] = self._encoded(prompt)
        return self._texts[prompt]

    def images(self, frames: Frames) -> Tensor:
        """Returns the raw features float32 [T, D] of frames [T, H, W, 3]; not normalised."""
        return self.encode(self.prepare(frames))

    @abstractmethod
    def prepare(self, frames: Frames) -> Any:
        """Returns what `encode` takes for frames; called in any thread."""

    @abstractmethod
    def encode(self, prepared: Any) -> Tensor:
        """Returns the features of prepared frames."""

    @abstractmethod
    def _encoded(self, prompt: str) -> tuple[Tensor, bool]: ...


class OpenClip(ClipNetwork):
    """A model of open_clip; the arguments are the settings of `metrics.features.clip.ClipFeatures`.

    `resize_mode` is open_clip's name of their preprocessing; None for VBench's, which it does not know.
    """

    def __init__(
        self, model: str, pretrained: str, weights: str, dtype: str, device: str, resize_mode: str | None
    ) -> None:
        import open_clip

        super().__init__()
        self._as_vbench, self._dtype, self._device = resize_mode is None, dtype, device
        name = f"local-dir:{weights}" if weights else model
        try:
            with mute_logging():
                self._model = open_clip.create_model(
                    name,
                    pretrained=None if weights else pretrained,
                    precision={"float32": "fp32", "float16": "fp16", "bfloat16": "bf16"}[self._dtype],
                    device=self._device,
                    require_pretrained=True,
                ).eval()
        except (RuntimeError, ValueError, OSError) as error:
            reason = "is not on this machine" if _is_cache_miss(error) else f"cannot be loaded: {error}"
            raise WeightsError(f"CLIP {name} {pretrained} {reason}. {_suggest_fix(weights)}") from error
        self._tokenizer = open_clip.get_tokenizer(name)
        self.max_tokens = self._tokenizer([""]).shape[1]
        own = open_clip.transform.PreprocessCfg(**self._model.visual.preprocess_cfg)
        self._own = replace(own, resize_mode=resize_mode or own.resize_mode)
        self._fitted = open_clip.transform.image_transform_v2(self._own, is_train=False)
        self._side = _get_input_side(self._model.visual.image_size)
        named = (type(module).__name__ for module in self._model.visual.modules())
        self.activation = next((name for name in named if "GELU" in name), "other")
        self.scale = float(self._model.logit_scale.detach().float().exp())
        self.bias = None if self._model.logit_bias is None else float(self._model.logit_bias.detach())

    def prepare(self, frames: Frames) -> Frames | Tensor:
        """Returns pictures normalised as the model wants them; for "vbench" the frames, which its device resizes."""
        if self._as_vbench:
            return frames
        pictures = torch.stack([self._fitted(Image.fromarray(frame)) for frame in frames])
        return pictures.contiguous(memory_format=torch.channels_last)  # in another, convolutions round otherwise

    def pixels(self, prepared: Frames | Tensor) -> Tensor:
        """Returns prepared frames as the image tower takes them, normalised float32 [T, 3, side, side]."""
        if not isinstance(prepared, np.ndarray):
            return to_device(prepared, self._device)
        whole = frames_to_tensor(prepared, self._device).float()
        scaled = resize(whole, [self._side], InterpolationMode(self._own.interpolation), antialias=False)
        return normalize_pixels(center_crop(scaled, [self._side]), self._own.mean, self._own.std)

    def encode(self, prepared: Frames | Tensor) -> Tensor:
        with torch.inference_mode():
            features: Tensor = self._model.encode_image(self.pixels(prepared).to(getattr(torch, self._dtype)))
        return features.float()

    def _encoded(self, prompt: str) -> tuple[Tensor, bool]:
        tokens = self._tokenizer([prompt])
        with torch.inference_mode():
            features = self._model.encode_text(tokens.to(self._device))[0].float()
        # Whether room for one token more shows more of the prompt; padding may share the id of the end.
        longer, empty = self._tokenizer([prompt, ""], context_length=tokens.shape[1] + 1)
        return features, _strip_padding(tokens[0], empty[-1]) != _strip_padding(longer, empty[-1])


class PretrainedClip(ClipNetwork):
    """A model of transformers, such as SigLIP: "hub:OWNER/NAME", which the hub's cache holds, or a folder."""

    def __init__(self, model: str, dtype: str, device: str) -> None:
        super().__init__()
        folder, name = find_model_folder(model), get_display_name(model)
        fetch = f"run `python -m bench fetch clip --set metrics.clip.model=hub:{name}`"
        if folder is None:
            raise WeightsError(f"{name} is not on this machine: {fetch}")
        from transformers import AutoConfig, AutoModel, AutoProcessor

        try:
            with quiet_transformers():
                config = AutoConfig.from_pretrained(folder, local_files_only=True)
                if problem := explain_unsupported(config.to_dict()):
                    raise WeightsError(f"{name} {problem}")
                self._processor = AutoProcessor.from_pretrained(folder, local_files_only=True)
            network = load_pretrained(AutoModel, folder, use_safetensors=True, dtype=dtype)
        except (OSError, ValueError, RuntimeError, ImportError) as error:
            raise WeightsError(f"{name} cannot be loaded: {error}. If files are missing, {fetch}") from error
        self._network, self._device, self._dtype = network.to(device), device, getattr(torch, dtype)
        self._lowercase = needs_lowercase(folder)
        self.max_tokens = min(self._processor.tokenizer.model_max_length, config.text_config.max_position_embeddings)
        self.activation = str(config.vision_config.hidden_act)
        self.scale = float(network.logit_scale.detach().float().exp())
        added = dict(network.named_parameters()).get("logit_bias")
        self.bias = None if added is None else float(added.detach())

    def prepare(self, frames: Frames) -> dict[str, Tensor]:
        pixels = torch.from_numpy(frames).permute(0, 3, 1, 2)
        return dict(self._processor(images=pixels, input_data_format="channels_first", return_tensors="pt"))

    def encode(self, prepared: dict[str, Tensor]) -> Tensor:
        placed = {name: to_device(values, self._device) for name, values in prepared.items()}
        placed["pixel_values"] = placed["pixel_values"].to(self._dtype)
        with torch.inference_mode():
            features: Tensor = self._network.get_image_features(**placed).pooler_output.float()
        return features

    def _encoded(self, prompt: str) -> tuple[Tensor, bool]:
        if self._lowercase:
            prompt = prompt.lower()
        settings: dict[str, Any] = {"padding": "max_length", "max_length": self.max_tokens, "return_tensors": "pt"}
        tokens = self._processor(text=[prompt], truncation=True, **settings).to(self._device)
        with torch.inference_mode():
            features = self._network.get_text_features(**tokens).pooler_output[0].float()
        # These tokens are only counted. Without `verbose=False`, transformers warns that they would overflow the model.
        all_tokens = self._processor.tokenizer(prompt, verbose=False)["input_ids"]
        return features, len(all_tokens) > self.max_tokens


class ClipFeaturesPass(FramePass):
    """Features of one video.

    Arrays:
        image: float32 [T, D], raw image features.
        text: float32 [D], raw text features of the prompt; [K, D] of each of K texts where it changes.
        truncated: bool [1], whether the prompt was cut off.
        max_tokens: int [1], the length it was cut to; only if it was.
        activation, scale, bias: [1], those of `ClipNetwork`; `bias` of a sigmoid model alone.
        style: float32 [D], of a `StyledPrompt` alone: raw text features of the name of the style.
    """

    def __init__(self, network: ClipNetwork, prompt: str) -> None:
        super().__init__("image", network.encode, FRAMES_PER_BATCH, prepared=network.prepare)
        self._network, self._prompt = network, prompt

    def arrays(self) -> Arrays:
        prompt, network = self._prompt, self._network
        texts = prompt.texts if isinstance(prompt, PromptSchedule) else (prompt,)
        encoded, cut = zip(*map(network.text, texts), strict=True)
        text = torch.stack(encoded) if isinstance(prompt, PromptSchedule) else encoded[0]
        self._empty = (0, text.shape[-1])
        arrays = {
            **super().arrays(),
            "text": text.cpu().numpy(),
            "truncated": np.array([any(cut)]),
            "activation": np.array([network.activation]),
            "scale": np.array([network.scale], np.float32),
        }
        if any(cut):
            arrays["max_tokens"] = np.array([network.max_tokens])
        if network.bias is not None:
            arrays["bias"] = np.array([network.bias], np.float32)
        if isinstance(prompt, StyledPrompt):
            arrays["style"] = network.text(prompt.style)[0].cpu().numpy()
        return arrays


def _strip_padding(tokens: Tensor, padding: Tensor) -> list[int]:
    """Returns the tokens from the first to the last that is none of padding.

    Example: the end (9) pads, too.
        >>> _without_padding(torch.tensor([8, 4, 9, 5, 9, 9]), torch.tensor(9))
        [8, 4, 9, 5]
    """
    places = (tokens != padding).nonzero().flatten().tolist()
    kept: list[int] = tokens[places[0] : places[-1] + 1].tolist() if places else []
    return kept


def _get_input_side(image_size: Any) -> int:
    height, width = image_size if isinstance(image_size, tuple | list) else (image_size, image_size)
    if height != width:
        raise WeightsError(f"CLIP models with square input are supported, not {height} x {width}")
    return int(height)


def _is_cache_miss(error: BaseException | None) -> bool:
    """Returns whether an error came of a file that the hub's cache does not have."""
    from huggingface_hub.errors import LocalEntryNotFoundError

    while error is not None and not isinstance(error, LocalEntryNotFoundError):
        error = error.__cause__ or error.__context__
    return error is not None


def _suggest_fix(weights: str) -> str:
    if weights:
        return f"{weights} must hold open_clip_config.json and open_clip_model.safetensors"
    return (
        "Run `python -m bench fetch clip`, or name a folder with open_clip_config.json and open_clip_model.safetensors "
        "as `weights`"
    )
