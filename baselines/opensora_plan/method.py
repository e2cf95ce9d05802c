"""OpenSoraPlan 1.2 image-to-video: every chunk inpaints 92 frames after the last frame of the previous one.

The only pretrained image-to-video checkpoint generates 93 frames at 480x640; other lengths give noise. Frames are
scaled and padded to that resolution (see `baselines.padding`).

Source: Open-Sora-Plan eb1311b, opensora/sample/sample_inpaint.py (settings, prompts), pipeline_inpaint.py.
"""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Any, ClassVar

from baselines.autoregressive import ChunkExtender
from baselines.video_transformer import VideoTransformer
from generators.api import Frames, method
from generators.load_times import timed_imports
from generators.pipelines import cpu_generator, torch_dtype
from generators.weights import resolve_weights

if TYPE_CHECKING:
    from baselines.networks.text_embeddings import TextEmbedding

NEGATIVE_PROMPT = (
    "nsfw, lowres, bad anatomy, bad hands, text, error, missing fingers, extra digit, fewer digits, cropped, "
    "worst quality, low quality, normal quality, jpeg artifacts, signature, watermark, username, blurry."
)
"""The official negative prompt, before cleaning. Source: Open-Sora-Plan@eb1311b, opensora/sample/sample_inpaint.py,
verbatim.
"""


@method(
    name="opensora_plan",
    title="OpenSoraPlan",
    paper="arXiv:2412.00131",
    licence="MIT",
    continues_start=True,
    follows_prompts=True,
)
@dataclass
class OpenSoraPlan(VideoTransformer):
    """OpenSoraPlan 1.2 image-to-video, run chunk by chunk.

    Attributes:
        weights: Location of a folder that contains the transformer's folder and `vae/`.
        transformer: Name of the transformer's folder. The default is the only pretrained image-to-video model.
        num_frames: Frames per chunk, including the re-rendered first frame: 4 k + 1, and 93 for the pretrained weights.
        num_inference_steps: Number of PNDM steps, at least 4. The warm-up adds nine model calls.
        prompt_template: Template in which the prompt replaces "{}". The result and `negative_prompt` are cleaned as in
            the official code (see `baselines.networks.prompt_cleaning`), which replaces the parentheses with spaces.
        negative_prompt: Prompt of the unconditional guidance branch.
        max_text_tokens: Number of tokens to which prompts are padded or truncated.
        vae_tiling: Run the autoencoder on overlapping tiles if a video exceeds 29 frames or 512 pixels, as the official
            script does. This limits memory use and changes the frames slightly.
    """

    size_multiple: ClassVar[int] = 16

    conditioning_frames = 1  # Not a setting: the official recipe conditions on the first frame only.

    weights: str = "hub:LanguageBind/Open-Sora-Plan-v1.2.0"
    transformer: str = "93x480p_i2v"
    text_encoder: str = "hub:google/mt5-xxl"
    num_frames: int = 93
    height: int = 480
    width: int = 640
    num_inference_steps: int = 100
    guidance_scale: float = 7.5
    prompt_template: str = "(masterpiece), (best quality), (ultra-detailed), {}."
    negative_prompt: str = NEGATIVE_PROMPT
    max_text_tokens: int = 512
    vae_tiling: bool = True

    def __post_init__(self) -> None:
        super().__post_init__()
        if self.num_frames % 4 != 1 or self.num_frames < 5:
            raise ValueError(f"num_frames = {self.num_frames} must be a multiple of 4 plus 1, at least 5")
        if self.num_inference_steps < 4:
            raise ValueError(f"num_inference_steps = {self.num_inference_steps}: PNDM needs at least 4")
        if "{}" not in self.prompt_template:
            raise ValueError(f'prompt_template = "{self.prompt_template}" must contain "{{}}", where the prompt goes')

    def prepare_texts(self, prompt: str) -> list[str]:
        with timed_imports():
            from baselines.networks.prompt_cleaning import clean_prompt

        texts = [self.negative_prompt, self.prompt_template.replace("{}", prompt)]
        return [clean_prompt(text, keep_chinese=True) for text in texts]

    def begin(self, prompt: str) -> ChunkExtender:
        negative, positive = self.embed(*self.prepare_texts(prompt))
        return partial(self._extend, (negative, positive))

    def _extend(self, texts: tuple[TextEmbedding, TextEmbedding], conditioning: Frames, seed: int) -> Frames:
        from baselines.opensora_plan.continuation import continue_frame
        from baselines.opensora_plan.vae import Tiling

        tiling = Tiling() if self.vae_tiling else None
        return continue_frame(*self.networks, texts, conditioning, self, tiling, cpu_generator(seed))

    @property
    def text_tokens(self) -> int:
        return self.max_text_tokens

    def load(self) -> tuple[Any, Any]:
        from baselines.opensora_plan.continuation import load_causal_vae, load_inpaint_transformer

        folder = resolve_weights(self.weights, self.weights_dir)
        dtype = torch_dtype(self.dtype)
        transformer = load_inpaint_transformer(folder / self.transformer, self.device, dtype)
        return transformer, load_causal_vae(folder / "vae", self.device, dtype)
