"""Base class for video diffusion transformers with a large T5 text encoder."""

from __future__ import annotations

from abc import abstractmethod
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import ChunkModel
from generators.attention_processors import watch_processors
from generators.load_times import loading_weights
from generators.pipelines import DTYPES, check_offload, check_option, check_sides, quiet_libraries
from generators.supervision.video_context import get_video_context
from generators.weights import resolve_weights

if TYPE_CHECKING:
    import torch

    from baselines.networks.text_embeddings import TextEmbedding

PROMPTS_PER_LOAD = 64
"""The number of upcoming prompts that are embedded while the text encoder is loaded. Each takes about 5 MB of RAM."""


@dataclass(kw_only=True)
class VideoTransformer(ChunkModel):
    """A latent video diffusion transformer with its own autoencoder.

    Attributes:
        text_encoder: Location of the folder with the T5 encoder and its tokenizer.
        num_inference_steps: Number of denoising steps.
        guidance_scale: Classifier-free guidance scale.
        device: "cpu", "cuda" or "cuda:N".
        dtype: Precision of the transformer and the autoencoder. The official code uses "bfloat16".
        text_dtype: Precision of the text encoder, which is unloaded after use.
        weights_dir: Folder that holds the "hub:" weights; empty for the Hugging Face cache.
        offload: With "model" or "sequential", the text encoder is on the GPU one block at a time. OpenSoraPlan also
            moves its transformer to the CPU while its autoencoder runs.
    """

    text_encoder: str
    num_inference_steps: int
    guidance_scale: float
    device: str = "cpu"
    dtype: str = "bfloat16"
    text_dtype: str = "bfloat16"
    weights_dir: str = ""
    offload: str = field(default="none", metadata={"added": "0.5.0"})

    def __post_init__(self) -> None:
        check_option("dtype", self.dtype, DTYPES)
        check_option("text_dtype", self.text_dtype, DTYPES)
        check_offload(self.offload, self.device)
        check_sides((self.height, self.width), self.size_multiple)

    @property
    @abstractmethod
    def text_tokens(self) -> int:
        """Number of tokens to which prompts are padded or truncated."""

    @abstractmethod
    def load(self) -> tuple[Any, Any]:
        """Load the transformer and the autoencoder onto the device."""

    @cached_property
    @loading_weights()
    def networks(self) -> tuple[Any, Any]:
        """The transformer and the autoencoder, loaded on first access."""
        with quiet_libraries():
            return self.load()

    def get_denoiser(self) -> torch.nn.Module:
        """Return the denoising transformer, loading it if necessary."""
        transformer: torch.nn.Module = self.networks[0]
        return watch_processors(transformer)

    def prepare_texts(self, prompt: str) -> list[str]:
        """Return the texts that the model embeds for a prompt."""
        return [prompt]

    def embed(self, *texts: str) -> list[TextEmbedding]:
        """Return the embedding of each text. If one is not cached, the run's next prompts are embedded with them."""
        if any(text not in self._embedding_cache for text in texts):
            prompts = get_video_context().upcoming_prompts[:PROMPTS_PER_LOAD]
            upcoming = [text for prompt in prompts for text in self.prepare_texts(prompt)]
            self._replace_cache(list(dict.fromkeys([*texts, *upcoming])))
        return [self._embedding_cache[text] for text in texts]

    @loading_weights()
    def _replace_cache(self, texts: list[str]) -> None:
        from baselines.networks.text_embeddings import encode_texts

        length = self.text_tokens  # Read first, so that missing transformer weights are reported before the T5's.
        folder = resolve_weights(self.text_encoder, self.weights_dir)
        encoded = encode_texts(folder, texts, length, self.text_dtype, self.device, offload=self.offload != "none")
        self._embedding_cache.clear()
        self._embedding_cache.update(zip(texts, encoded, strict=True))

    @cached_property
    def _embedding_cache(self) -> dict[str, TextEmbedding]:
        return {}
