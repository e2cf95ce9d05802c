"""The base of video transformers that read text through a large T5."""

from __future__ import annotations

from abc import abstractmethod
from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING, Any

from baselines.autoregressive import ChunkModel
from generators.load_times import loading_weights
from generators.pipelines import DTYPES, check_option, check_sides, quiet_libraries
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from baselines.networks.text_embeddings import TextEmbedding


@dataclass(kw_only=True)
class VideoTransformer(ChunkModel):
    """A transformer of latent clips with an autoencoder of its own.

    Attributes:
        text_encoder: location of the T5's folder, tokenizer included.
        num_inference_steps: solver steps.
        guidance_scale: weight of classifier-free guidance.
        device: "cpu", "cuda" or "cuda:N".
        dtype: precision of transformer and autoencoder; released with "bfloat16".
        text_dtype: precision of the text encoder, which is freed after use.
        weights_dir: folder that holds "hub:" weights on machines without a hub cache; empty for the cache.
    """

    text_encoder: str
    num_inference_steps: int
    guidance_scale: float
    device: str = "cpu"
    dtype: str = "bfloat16"
    text_dtype: str = "bfloat16"
    weights_dir: str = ""

    def __post_init__(self) -> None:
        check_option("dtype", self.dtype, DTYPES)
        check_option("text_dtype", self.text_dtype, DTYPES)
        check_sides((self.height, self.width), self.size_multiple)

    @property
    @abstractmethod
    def text_tokens(self) -> int:
        """Length to which texts are padded or cut."""

    @abstractmethod
    def load(self) -> tuple[Any, Any]:
        """Returns transformer and autoencoder, on the device."""

    @cached_property
    @loading_weights()
    def networks(self) -> tuple[Any, Any]:
        """Transformer and autoencoder."""
        with quiet_libraries():
            return self.load()

    def embed(self, *texts: str) -> list[TextEmbedding]:
        """Returns the embedding of each text; the encoder is loaded only if one is not known."""
        from baselines.networks.text_embeddings import encode_texts

        if missing := [text for text in dict.fromkeys(texts) if text not in self._embedding_cache]:
            length = self.text_tokens  # known from the system's own weights, which are missed first
            folder = resolve_weights(self.text_encoder, self.weights_dir)
            encoded = encode_texts(folder, missing, length, self.text_dtype, self.device)
            self._embedding_cache.update(zip(missing, encoded, strict=True))
        return [self._embedding_cache[text] for text in texts]

    @cached_property
    def _embedding_cache(self) -> dict[str, TextEmbedding]:
        return {}
