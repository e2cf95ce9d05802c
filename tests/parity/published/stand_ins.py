"""Cheap replacements for the networks around a sampler. They record their inputs, and have predictable outputs."""

import inspect
from dataclasses import dataclass
from types import SimpleNamespace

import torch
from torch import nn
from torch.nn.functional import avg_pool2d
from transformers import BatchEncoding

NOISE = 0.5
"""The value of all random noise during a run."""

POSTERIOR_STD = 0.25

DECODED_COLOR = (-0.6, 0.2, 1.0)
DECODED_PIXEL = [51, 153, 255]
"""The color of every decoded frame, in -1..1 and as bytes."""

TOKENIZER_PADDING = 1
"""The tokenizer's own padding token. It differs from open_clip's."""

NULL_PROMPT = "<null>"
"""The text that is read from an embedding of zeros."""


@dataclass(frozen=True)
class EncodedText:
    """What an embedding was computed from.

    Attributes:
        tokens: The length to which the text was padded.
        padding: The token that it was padded with.
        layers: The number of the encoder's layers that it passed through, before the final layer norm.
    """

    text: str
    tokens: int
    padding: int
    layers: int


class Tokenizer:
    """A tokenizer that turns a whole text into one token."""

    vocab_size = 0  # It is not CLIP's vocabulary, so open_clip does not replace it.

    def __init__(self):
        self.texts = [NULL_PROMPT, "<padding>"]

    def __call__(self, texts, *, max_length, padding, truncation, return_tensors):
        assert (padding, truncation, return_tensors) == ("max_length", True, "pt")
        batch = [texts] if isinstance(texts, str) else texts
        ids = torch.full((len(batch), max_length), TOKENIZER_PADDING)
        ids[:, 0] = len(self.texts) + torch.arange(len(batch))
        self.texts += batch
        return BatchEncoding({"input_ids": ids, "attention_mask": (ids != TOKENIZER_PADDING).long()})

    def read_embedding(self, embedding):
        """Return the `EncodedText` of a `TextEncoder`'s output [..., L, D] for one text."""
        states = embedding.reshape(embedding.shape[-2:])
        token, layers, is_normalized = states[0, :3].tolist()
        assert is_normalized or not token, "the final layer norm is missing"
        return EncodedText(self.texts[int(token)], len(states), int(states[-1, 0]), int(layers))


class StandIn(nn.Module):
    """A model with the configuration of the real one, and without weights."""

    device = torch.device("cpu")
    dtype = torch.float32

    def __init__(self, config):
        super().__init__()
        self.config = config


class TextEncoder(StandIn):
    """A text encoder whose channels hold the token, the number of layers applied, and whether the final norm ran."""

    def forward(self, input_ids, attention_mask=None, output_hidden_states=False):
        states = torch.zeros(self.config.num_hidden_layers + 1, *input_ids.shape, self.config.hidden_size)
        states[..., 0] = input_ids
        states[..., 1] = torch.arange(len(states))[:, None, None]
        return SimpleNamespace(hidden_states=states, last_hidden_state=self.final_layer_norm(states[-1]))

    def final_layer_norm(self, states):
        return states.index_fill(-1, torch.tensor(2), 1)


class ImageEncoder(StandIn):
    """An image encoder whose channels all hold the image's mean."""

    def forward(self, pixels):
        self.pixels = pixels
        means = pixels.mean(dim=(1, 2, 3))[:, None]
        return SimpleNamespace(
            image_embeds=means.expand(-1, self.config.projection_dim),
            last_hidden_state=means[:, None].expand(-1, 1, self.config.hidden_size),
        )


def pool_pixels(pixels):
    """Return the mean [N, 4, H / 8, W / 8] of the stand-in's posterior: frames [N, 3, H, W] averaged over blocks."""
    return avg_pool2d(pixels, 8)[:, [0, 1, 2, 0]]


class Autoencoder(StandIn):
    """An image autoencoder that encodes with `pool_pixels`, and decodes everything to `DECODED_COLOR`."""

    def __init__(self, config):
        super().__init__(config)
        self.encoded = []
        self.decoded = []

    def encode(self, pixels):
        self.encoded.append(pixels)
        mean = pool_pixels(pixels)
        std = torch.full_like(mean, POSTERIOR_STD)
        return SimpleNamespace(latent_dist=SimpleNamespace(mean=mean, std=std, logvar=2 * std.log()))

    def decode(self, latents):
        self.decoded.append(latents)
        count, _, height, width = latents.shape
        return SimpleNamespace(
            sample=torch.tensor(DECODED_COLOR)[:, None, None].expand(count, 3, 8 * height, 8 * width)
        )

    @property
    def decoded_clip(self):
        """All latents that were decoded, as a clip [C, F, h, w]."""
        return torch.cat(self.decoded).transpose(0, 1)


def predict_pattern(shape, timestep, text):
    """Return the stand-in denoiser's prediction. Its phase and its standard deviation depend on the text."""
    phases = 0.37 * torch.arange(shape.numel(), dtype=torch.float64) + timestep / 170 + len(text)
    return (0.2 + len(text) / 200) * phases.sin().reshape(shape)


@dataclass(frozen=True)
class DenoiserCall:
    """The inputs of one call. `clip` is [C, F, h, w], and the others have one entry per guidance branch."""

    clip: torch.Tensor
    timestep: float
    texts: tuple[EncodedText, ...]
    conditions: tuple


class Denoiser:
    """A denoiser that returns `predict_pattern` in four latent channels, whatever its input is."""

    def __init__(self, tokenizer):
        self.tokenizer = tokenizer
        self.calls = []

    def __call__(self, clips, timesteps, embeddings, *conditions):
        assert (clips == clips[:1]).all()
        (timestep,) = set(timesteps.flatten().tolist())
        texts = tuple(map(self.tokenizer.read_embedding, embeddings))
        self.calls.append(DenoiserCall(clips[0], timestep, texts, conditions))
        shape = clips[0, :4].shape
        return torch.stack([predict_pattern(shape, timestep, encoded.text) for encoded in texts]).float()


class Pipeline:
    """A pipeline of diffusers that records the arguments of its call, including the real pipeline's defaults."""

    def __init__(self, real_class, components):
        self.real_class = real_class
        self.components = {}
        vars(self).update(components)

    def __call__(self, *positional, **named):
        bound = inspect.signature(self.real_class.__call__).bind(self, *positional, **named)
        bound.apply_defaults()
        self.arguments = SimpleNamespace(**bound.arguments)
        shape = (1, named["num_frames"], 3, named["height"], named["width"])
        frames = (torch.tensor(DECODED_PIXEL) / 255)[:, None, None].expand(shape)
        return SimpleNamespace(frames=frames.movedim(2, -1).numpy() if named["output_type"] == "np" else frames)

    def encode_prompt(self, prompt, device, num_images_per_prompt, do_classifier_free_guidance, negative_prompt):
        assert do_classifier_free_guidance
        length = self.text_encoder.config.max_position_embeddings
        options = {"max_length": length, "padding": "max_length", "truncation": True, "return_tensors": "pt"}
        ids = self.tokenizer([prompt, negative_prompt], **options).input_ids
        return self.text_encoder(ids).last_hidden_state.chunk(2)

    def enable_free_noise(self, **options):
        self.free_noise = options

    def set_progress_bar_config(self, **options):
        pass

    def to(self, device):
        pass
