"""End-to-end tests of the baselines on tiny random models, stored in the layout of the pretrained checkpoints."""

import shutil
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from baselines.freenoise.animatediff import FreeNoiseAnimateDiff
from baselines.freenoise.method import FreeNoise
from baselines.i2vgen_xl.method import I2vgenXl
from baselines.naive import Naive
from baselines.padding import letterbox, unletterbox, zero_padding
from baselines.seine.method import Seine
from baselines.sparsectrl.method import SparseCtrl
from baselines.svd import Svd
from generators.api import InitialChunk, Request
from generators.first_chunk import FirstChunk
from generators.frames import to_frames
from generators.seeds import chunk_seed
from generators.streaming_t2v.method import StreamingT2V
from generators.weights import MissingWeightsError
from tests.support.models.tiny_networks import autoencoder, pretrained_tokenizer, text_encoder, tokenizer

SIZE = 16

# diffusers 0.42 hands torch tensors to numpy in its schedulers
pytestmark = [
    pytest.mark.filterwarnings("ignore:__array__ implementation doesn't accept a copy:DeprecationWarning"),
]


def image_encoder() -> Any:
    from transformers import CLIPVisionConfig, CLIPVisionModelWithProjection

    return CLIPVisionModelWithProjection(
        CLIPVisionConfig(
            hidden_size=32, intermediate_size=64, num_attention_heads=4, num_hidden_layers=2, image_size=224,
            patch_size=32, projection_dim=32,
        )
    )  # fmt: skip


@pytest.fixture(scope="module")
def text_to_video(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A `TextToVideoSDPipeline` folder, the layout of the first-chunk model."""
    import torch
    from diffusers import DDIMScheduler, TextToVideoSDPipeline, UNet3DConditionModel

    torch.manual_seed(0)
    unet = UNet3DConditionModel(
        sample_size=8, down_block_types=["CrossAttnDownBlock3D", "DownBlock3D"],
        up_block_types=["UpBlock3D", "CrossAttnUpBlock3D"], block_out_channels=[8, 16], layers_per_block=1,
        norm_num_groups=4, cross_attention_dim=32, attention_head_dim=4,
    )  # fmt: skip
    folder = tmp_path_factory.mktemp("weights") / "text_to_video"
    scheduler = DDIMScheduler(beta_schedule="squaredcos_cap_v2", prediction_type="v_prediction", clip_sample=False)
    TextToVideoSDPipeline(autoencoder(), text_encoder(), tokenizer(), unet, scheduler).save_pretrained(folder)
    return folder


@pytest.fixture(scope="module")
def stable_video(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A `StableVideoDiffusionPipeline` folder."""
    import torch
    from diffusers import (
        AutoencoderKLTemporalDecoder,
        EulerDiscreteScheduler,
        StableVideoDiffusionPipeline,
        UNetSpatioTemporalConditionModel,
    )
    from transformers import CLIPImageProcessor

    torch.manual_seed(0)
    unet = UNetSpatioTemporalConditionModel(
        sample_size=8, num_frames=5, down_block_types=["CrossAttnDownBlockSpatioTemporal", "DownBlockSpatioTemporal"],
        up_block_types=["UpBlockSpatioTemporal", "CrossAttnUpBlockSpatioTemporal"], block_out_channels=[32, 64],
        num_attention_heads=[2, 4], cross_attention_dim=32, layers_per_block=1, addition_time_embed_dim=32,
        projection_class_embeddings_input_dim=96,
    )  # fmt: skip
    vae = AutoencoderKLTemporalDecoder(
        block_out_channels=[32, 32, 32, 32], down_block_types=["DownEncoderBlock2D"] * 4, layers_per_block=1,
        sample_size=64,
    )  # fmt: skip
    scheduler = EulerDiscreteScheduler(
        beta_start=0.00085, beta_end=0.012, beta_schedule="scaled_linear", prediction_type="v_prediction",
        sigma_max=700.0, sigma_min=0.002, steps_offset=1, timestep_spacing="leading", timestep_type="continuous",
        use_karras_sigmas=True,
    )  # fmt: skip
    folder = tmp_path_factory.mktemp("weights") / "svd"
    StableVideoDiffusionPipeline(vae, image_encoder(), unet, scheduler, CLIPImageProcessor()).save_pretrained(folder)
    return folder


@pytest.fixture(scope="module")
def i2vgen(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """An `I2VGenXLPipeline` folder."""
    import torch
    from diffusers import DDIMScheduler, I2VGenXLPipeline, I2VGenXLUNet
    from transformers import CLIPImageProcessor

    torch.manual_seed(0)
    unet = I2VGenXLUNet(
        sample_size=4, down_block_types=["CrossAttnDownBlock3D", "DownBlock3D"],
        up_block_types=["UpBlock3D", "CrossAttnUpBlock3D"], block_out_channels=[8, 16], layers_per_block=1,
        norm_num_groups=4, cross_attention_dim=32, attention_head_dim=4,
    )  # fmt: skip
    scheduler = DDIMScheduler(
        beta_schedule="squaredcos_cap_v2", rescale_betas_zero_snr=True, prediction_type="v_prediction",
        clip_sample=False, timestep_spacing="leading", steps_offset=1,
    )  # fmt: skip
    folder = tmp_path_factory.mktemp("weights") / "i2vgen_xl"
    parts = (autoencoder(), text_encoder(), tokenizer(), image_encoder(), CLIPImageProcessor(), unet, scheduler)
    I2VGenXLPipeline(*parts).save_pretrained(folder)
    return folder


@pytest.fixture(scope="module")
def animatediff(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Folders of a Stable Diffusion pipeline (`base`), a motion adapter and a sparse encoder."""
    import torch
    from diffusers import (
        MotionAdapter,
        PNDMScheduler,
        SparseControlNetModel,
        StableDiffusionPipeline,
        UNet2DConditionModel,
    )

    torch.manual_seed(0)
    channels: dict[str, Any] = {"block_out_channels": [8, 16], "layers_per_block": 1, "norm_num_groups": 4}
    attention = {"cross_attention_dim": 32, "attention_head_dim": 4}
    unet = UNet2DConditionModel(
        **channels, **attention, sample_size=4, down_block_types=["CrossAttnDownBlock2D", "DownBlock2D"],
        up_block_types=["UpBlock2D", "CrossAttnUpBlock2D"],
    )  # fmt: skip
    adapter = MotionAdapter(
        block_out_channels=[8, 16], motion_layers_per_block=1, motion_norm_num_groups=4, motion_num_attention_heads=4,
        use_motion_mid_block=False,
    )  # fmt: skip
    control = SparseControlNetModel(
        **channels, **attention, down_block_types=["CrossAttnDownBlockMotion", "DownBlockMotion"],
        motion_num_attention_heads=4, concat_conditioning_mask=True, use_simplified_condition_embedding=True,
    )  # fmt: skip
    for network in (adapter, control):  # Zero-initialized output layers would hide their effect.
        for name, parameter in network.named_parameters():
            if "proj_out" in name or "controlnet_" in name:
                torch.nn.init.normal_(parameter, std=0.1)
    folder = tmp_path_factory.mktemp("weights")
    scheduler = PNDMScheduler(beta_schedule="scaled_linear", beta_start=0.00085, beta_end=0.012, steps_offset=1)
    parts = (autoencoder(), text_encoder(), tokenizer(), unet, scheduler, None, None)
    StableDiffusionPipeline(*parts, requires_safety_checker=False).save_pretrained(folder / "base")
    adapter.save_pretrained(folder / "motion_adapter")
    control.save_pretrained(folder / "controlnet")
    return folder


@pytest.fixture(scope="module")
def videocrafter(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """A folder with VideoCrafter2's UNet, autoencoder and text encoder."""
    import torch

    from baselines.networks.videocrafter import VideoCrafterUNet

    torch.manual_seed(0)
    folder = tmp_path_factory.mktemp("weights") / "videocrafter"
    VideoCrafterUNet(
        block_out_channels=(8, 16), attention_levels=(True, False), layers_per_block=1, cross_attention_dim=32,
        head_channels=4, norm_num_groups=4,
    ).save_pretrained(folder / "unet")  # fmt: skip
    autoencoder().save_pretrained(folder / "vae")
    text_encoder().save_pretrained(folder / "text_encoder")
    tokenizer().save_pretrained(folder / "tokenizer")
    return folder


def first_chunk(height: int = SIZE, width: int = SIZE, frames: int = 16) -> InitialChunk:
    noise = np.random.default_rng(0).integers(0, 256, (frames, 4, 4, 3)).astype(np.uint8)
    video = noise.repeat(height // 4, axis=1).repeat(width // 4, axis=2)
    return InitialChunk(video, video)


def make_request(prompt: str = "a red circle", seed: int = 0, num_frames: int = 26, size: int = SIZE) -> Request:
    return Request(prompt, seed, num_frames, size, size, 8.0)


def run(method: Any, request: Request, start_chunk: InitialChunk) -> np.ndarray:
    chunks = list(method.generate(request, start_chunk))
    for chunk in chunks:
        assert chunk.dtype == np.uint8
        assert chunk.shape[1:] == (request.height, request.width, 3)
        assert len(chunk) >= 1
    return np.concatenate(chunks)


def assert_contract(
    method: Any, second: Any, start_chunk: InitialChunk, *, reads_prompt: bool, reads_start: bool
) -> None:
    """Check frame counts, determinism and which inputs affect the video. `second` has the same settings as `method`."""
    request = make_request(num_frames=22)  # Two chunks for most methods; the second is truncated.
    video = run(method, request, start_chunk)
    assert len(video) == request.num_frames - len(start_chunk.frames) * method.info.continues_start
    assert video.std() > 0
    np.testing.assert_array_equal(video, run(second, request, start_chunk))
    np.testing.assert_array_equal(video, run(method, request, start_chunk))
    assert (video != run(method, replace(request, seed=1), start_chunk)).any()
    other = InitialChunk(255 - start_chunk.frames, 255 - start_chunk.base)
    assert (video != run(method, request, other)).any() == reads_start
    with pytest.MonkeyPatch.context() as patch:  # Make the noise independent of the prompt.
        for module in ("autoregressive", "freenoise.method", "freenoise.animatediff"):
            patch.setattr(f"baselines.{module}.chunk_seed", lambda seed, prompt, chunk: chunk)
        patch.setattr("generators.first_chunk.chunk_seed", lambda seed, prompt, chunk: chunk)
        same_noise = [
            run(method, replace(request, prompt=prompt), start_chunk) for prompt in ("a red circle", "a blue square")
        ]
    assert (same_noise[0] != same_noise[1]).any() == reads_prompt


def naive(folder: Path, **settings: Any) -> Naive:
    return Naive(
        weights=str(folder), base_height=SIZE, base_width=SIZE, num_frames=4, num_inference_steps=2, **settings
    )


@pytest.mark.slow
def test_first_chunk_is_determined_by_prompt_and_seed(text_to_video: Path) -> None:
    model = FirstChunk(
        weights=str(text_to_video), base_height=SIZE, base_width=SIZE, num_frames=4, num_inference_steps=2
    )
    chunk = model.draw(make_request(size=48))
    assert chunk.base.shape == (4, SIZE, SIZE, 3)
    assert chunk.frames.shape == (4, 48, 48, 3)
    assert chunk.base.dtype == chunk.frames.dtype == np.uint8
    np.testing.assert_array_equal(chunk.base, model.draw(make_request(num_frames=99)).base)
    assert (chunk.base != model.draw(make_request(seed=1)).base).any()
    assert (chunk.base != model.draw(make_request("a blue square")).base).any()


@pytest.mark.slow
def test_first_chunk_depends_on_the_scheduler(text_to_video: Path) -> None:
    settings = {"weights": str(text_to_video), "base_height": SIZE, "base_width": SIZE, "num_frames": 4}
    schedulers = ["", "DDIMScheduler", "DPMSolverMultistepScheduler"]
    bases = [FirstChunk(**settings, scheduler=s, num_inference_steps=3).draw(make_request()).base for s in schedulers]
    np.testing.assert_array_equal(bases[0], bases[1])  # The folder's scheduler is DDIM.
    assert (bases[0] != bases[2]).any()
    with pytest.raises(ValueError, match="scheduler"):
        FirstChunk(**settings, scheduler="Nobody").draw(make_request())


@pytest.mark.slow
def test_first_chunk_reports_missing_weights(text_to_video: Path, tmp_path: Path) -> None:
    with pytest.raises(MissingWeightsError, match="mini:nobody"):
        FirstChunk(weights="mini:nobody").draw(make_request())
    with pytest.raises(MissingWeightsError, match=r"model_index\.json"):
        FirstChunk(weights=str(tmp_path)).draw(make_request())
    refined = FirstChunk(
        weights=str(text_to_video), base_height=SIZE, base_width=SIZE, num_frames=4, refiner="mini:none"
    )
    with pytest.raises(MissingWeightsError, match="mini:none"):
        refined.draw(make_request())


@pytest.mark.slow
def test_first_chunk_is_refined_if_a_refiner_is_set(text_to_video: Path, tmp_path: Path) -> None:
    import torch
    from diffusers import UNet3DConditionModel

    torch.manual_seed(1)
    UNet3DConditionModel(
        sample_size=8, down_block_types=["CrossAttnDownBlock3D", "DownBlock3D"],
        up_block_types=["UpBlock3D", "CrossAttnUpBlock3D"], block_out_channels=[8, 16], layers_per_block=1,
        norm_num_groups=4, cross_attention_dim=32, attention_head_dim=4,
    ).save_pretrained(tmp_path / "unet")  # fmt: skip
    small: dict[str, Any] = {"base_height": 16, "base_width": 16, "num_frames": 4, "num_inference_steps": 2}
    refiner = {"refiner": str(tmp_path), "refiner_steps": 3, "canvas_height": 32, "canvas_width": 48}
    reference, refined, second = (
        FirstChunk(weights=str(text_to_video), **small, **settings).draw(make_request())
        for settings in ({}, refiner, refiner)
    )
    np.testing.assert_array_equal(reference.base, refined.base)
    assert refined.frames.shape == (4, SIZE, SIZE, 3)
    assert (refined.frames != reference.frames).any()
    np.testing.assert_array_equal(refined.frames, second.frames)


@pytest.mark.slow
def test_naive(text_to_video: Path) -> None:
    assert_contract(naive(text_to_video), naive(text_to_video), first_chunk(), reads_prompt=True, reads_start=False)


@pytest.mark.slow
def test_naive_batch_size_only_affects_rounding(text_to_video: Path) -> None:
    one = run(naive(text_to_video), make_request(), first_chunk())
    three = run(naive(text_to_video, batch=3), make_request(), first_chunk())
    assert len(one) == len(three) == 10
    assert np.abs(one.astype(int) - three.astype(int)).max() <= 1


def svd(folder: Path, **settings: Any) -> Svd:
    """Return SVD with two steps. Keywords that are not adapter settings become pipeline arguments."""
    arguments = {
        name: settings.pop(name)
        for name in ("motion_bucket_id", "noise_aug_strength", "max_guidance_scale")
        if name in settings
    }
    sizes = {"weights": str(folder), "num_frames": 5, "height": SIZE, "width": SIZE}
    return Svd(**sizes | settings, arguments={**Svd().arguments, "num_inference_steps": 2, **arguments})


@pytest.mark.slow
def test_svd(stable_video: Path) -> None:
    assert_contract(svd(stable_video), svd(stable_video), first_chunk(), reads_prompt=False, reads_start=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    "settings", [{}, {"width": 2 * SIZE, "pad": "every_chunk"}, {"width": 2 * SIZE, "unpad": False}]
)
def test_svd_matches_its_pipeline_called_chunk_by_chunk(stable_video: Path, settings: dict[str, Any]) -> None:
    import torch
    from diffusers import StableVideoDiffusionPipeline
    from PIL import Image

    pipeline = StableVideoDiffusionPipeline.from_pretrained(stable_video)
    pipeline.set_progress_bar_config(disable=True)
    width, crop = settings.get("width", SIZE), settings.get("unpad", True)
    last, expected = letterbox(first_chunk().frames[-1:], SIZE, width), []
    for chunk in (1, 2, 3):
        video = pipeline(
            Image.fromarray(last[0]), height=SIZE, width=width, num_frames=5, num_inference_steps=2, fps=7,
            min_guidance_scale=1.5, max_guidance_scale=3.0, motion_bucket_id=127, noise_aug_strength=0.02,
            decode_chunk_size=8, generator=torch.Generator().manual_seed(chunk_seed(0, "a red circle", chunk)),
            output_type="pt",
        ).frames[0]  # fmt: skip
        new = to_frames(video)[1:]
        last = zero_padding(new[-1:], SIZE, SIZE) if settings.get("pad") == "every_chunk" else new[-1:]
        expected.append(unletterbox(new, SIZE, SIZE, crop=crop))
    np.testing.assert_array_equal(
        run(svd(stable_video, **settings), make_request(), first_chunk()), np.concatenate(expected)[:10]
    )


@pytest.mark.slow
def test_svd_settings_change_the_video(stable_video: Path) -> None:
    reference = run(svd(stable_video), make_request(), first_chunk())
    for change in [{"motion_bucket_id": 20}, {"fps": 25.0}, {"noise_aug_strength": 0.5}, {"max_guidance_scale": 9.0}]:
        assert (reference != run(svd(stable_video, **change), make_request(), first_chunk())).any(), change


def test_invalid_settings_are_rejected() -> None:
    with pytest.raises(ValueError, match="dtype"):
        Svd(dtype="int8")
    with pytest.raises(ValueError, match="offload"):
        Svd(offload="disk")
    with pytest.raises(ValueError, match="cuda"):
        Svd(offload="model")
    for steps in (0, 30, 1000):
        with pytest.raises(ValueError, match=f"num_inference_steps = {steps}"):
            FreeNoise(num_inference_steps=steps)
    with pytest.raises(ValueError, match="blending"):
        StreamingT2V(blending="papr")
    with pytest.raises(ValueError, match="68 x 68 pixels: set a height and width that are multiples of 8"):
        next(Seine(height=68, width=68).generate(make_request(), first_chunk()))


@pytest.mark.slow
def test_half_precision_runs(text_to_video: Path) -> None:
    assert (
        run(
            naive(text_to_video, dtype="bfloat16", vae_slicing=True, vae_tiling=True), make_request(), first_chunk()
        ).std()
        > 0
    )


def i2vgen_xl(folder: Path, **settings: Any) -> I2vgenXl:
    return I2vgenXl(weights=str(folder), num_frames=4, height=SIZE, width=SIZE, num_inference_steps=2, **settings)


@pytest.mark.slow
def test_i2vgen_xl(i2vgen: Path) -> None:
    assert_contract(i2vgen_xl(i2vgen), i2vgen_xl(i2vgen), first_chunk(), reads_prompt=True, reads_start=True)


@pytest.mark.slow
def test_i2vgen_xl_doubles_the_image_latents(i2vgen: Path) -> None:
    twice = run(i2vgen_xl(i2vgen), make_request(), first_chunk())
    once = run(i2vgen_xl(i2vgen, double_image_latents=False), make_request(), first_chunk())
    assert (twice != once).any()


@pytest.mark.slow
def test_prompt_padding_token_changes_the_video(i2vgen: Path, videocrafter: Path) -> None:
    for build, folder in ((i2vgen_xl, i2vgen), (freenoise_videocrafter, videocrafter)):
        zero, tokenizer_fill = (
            run(build(folder, **fill), make_request(), first_chunk()) for fill in ({}, {"text_fill": "tokenizer"})
        )
        assert (zero != tokenizer_fill).any()
        with pytest.raises(ValueError, match="text_fill"):
            build(folder, text_fill="end")


@pytest.mark.slow
def test_i2vgen_xl_preserves_the_global_random_state(i2vgen: Path) -> None:
    import torch

    torch.manual_seed(5)
    expected = torch.rand(3)
    torch.manual_seed(5)
    run(i2vgen_xl(i2vgen), make_request(), first_chunk())
    assert torch.equal(torch.rand(3), expected)


def sparsectrl(folder: Path, **settings: Any) -> SparseCtrl:
    locations = {"weights": "base", "motion_adapter": "motion_adapter", "controlnet": "controlnet"}
    sizes: dict[str, Any] = {"num_frames": 6, "height": SIZE, "width": SIZE, "num_inference_steps": 2}
    settings = {"adapter_lora": "", **sizes, **settings}
    return SparseCtrl(**{name: str(folder / location) for name, location in locations.items()}, **settings)


@pytest.mark.slow
def test_sparsectrl(animatediff: Path) -> None:
    methods = [sparsectrl(animatediff) for _ in range(2)]
    assert_contract(methods[0], methods[1], first_chunk(), reads_prompt=True, reads_start=True)


@pytest.mark.slow
@pytest.mark.parametrize("num_conditioning", [1, 4])
def test_sparsectrl_yields_only_new_frames(animatediff: Path, num_conditioning: int) -> None:
    chunks = list(
        sparsectrl(animatediff, conditioning_frames=num_conditioning).generate(
            make_request(num_frames=25), first_chunk()
        )
    )
    assert [len(chunk) for chunk in chunks] == ([5, 4] if num_conditioning == 1 else [2, 2, 2, 2, 1])


@pytest.mark.slow
def test_sparsectrl_reads_every_conditioning_frame(animatediff: Path) -> None:
    start_chunk = first_chunk()
    reference = run(sparsectrl(animatediff), make_request(num_frames=18), start_chunk)
    for offset in (1, 4, 5):
        frames = start_chunk.frames.copy()
        frames[-offset] = 255 - frames[-offset]
        changed = run(sparsectrl(animatediff), make_request(num_frames=18), InitialChunk(frames, frames))
        assert (reference != changed).any() == (offset <= 4), offset


@pytest.mark.slow
def test_sparsectrl_adapter_lora(animatediff: Path, tmp_path: Path) -> None:
    import torch

    block = "down_blocks.0.attentions.0.transformer_blocks.0.attn1.processor"
    matrices = {"down": torch.ones(2, 8), "up": torch.ones(8, 2)}
    tensors = {
        f"module.{block}.{layer}_lora.{direction}.weight": t
        for layer in ("to_v", "to_out")
        for direction, t in matrices.items()
    }
    torch.save({"state_dict": tensors, "global_step": 7}, tmp_path / "adapter.ckpt")
    videos = [
        run(sparsectrl(animatediff, adapter_lora=lora, adapter_lora_scale=scale), make_request(), first_chunk())
        for lora, scale in [("", 1.0), (str(tmp_path / "adapter.ckpt"), 0.0), (str(tmp_path / "adapter.ckpt"), 1.0)]
    ]
    np.testing.assert_array_equal(videos[0], videos[1])
    assert (videos[0] != videos[2]).any()
    with pytest.raises(MissingWeightsError, match="not a file"):
        run(sparsectrl(animatediff, adapter_lora=str(tmp_path)), make_request(), first_chunk())


def freenoise_animatediff(folder: Path, **settings: Any) -> FreeNoiseAnimateDiff:
    settings = {"context_length": 8, "context_stride": 2, "num_inference_steps": 2, **settings}
    locations = {"weights": str(folder / "base"), "motion_adapter": str(folder / "motion_adapter")}
    return FreeNoiseAnimateDiff(**locations, height=SIZE, width=SIZE, **settings)


def freenoise_videocrafter(folder: Path, **settings: Any) -> FreeNoise:
    settings = {"context_length": 8, "context_stride": 2, "num_inference_steps": 2, **settings}
    locations = {"weights": str(folder), "encoders": str(folder), "variant": ""}
    return FreeNoise(**locations, height=SIZE, width=SIZE, **settings)


@pytest.mark.slow
@pytest.mark.parametrize("shared_start", ["none", "noised"])
def test_freenoise_animatediff(animatediff: Path, shared_start: str) -> None:
    methods = [freenoise_animatediff(animatediff, shared_start=shared_start) for _ in range(2)]
    assert_contract(methods[0], methods[1], first_chunk(), reads_prompt=True, reads_start=shared_start == "noised")


@pytest.mark.slow
@pytest.mark.parametrize("shared_start", ["none", "noised", "continue"])
def test_freenoise(videocrafter: Path, shared_start: str) -> None:
    methods = [freenoise_videocrafter(videocrafter, shared_start=shared_start) for _ in range(2)]
    assert_contract(methods[0], methods[1], first_chunk(), reads_prompt=True, reads_start=shared_start != "none")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("num_shared", "num_frames", "lengths"), [(1, 2, [1]), (3, 11, [8]), (11, 13, [2]), (8, 8, [])]
)
def test_freenoise_continues_a_first_chunk_of_any_length(
    videocrafter: Path, num_shared: int, num_frames: int, lengths: list[int]
) -> None:
    method = freenoise_videocrafter(videocrafter, shared_start="continue")
    chunks = method.generate(make_request(num_frames=num_frames), first_chunk(frames=num_shared))
    assert [len(chunk) for chunk in chunks] == lengths


def test_freenoise_animatediff_cannot_continue(animatediff: Path) -> None:
    with pytest.raises(ValueError, match="shared_start"):
        freenoise_animatediff(animatediff, shared_start="continue")


@pytest.mark.slow
def test_freenoise_generates_any_length_as_one_chunk(videocrafter: Path, animatediff: Path) -> None:
    for method in (freenoise_videocrafter(videocrafter), freenoise_animatediff(animatediff)):
        for num_frames in (5, 8, 11):
            chunks = list(method.generate(make_request(num_frames=num_frames), first_chunk()))
            assert [len(chunk) for chunk in chunks] == [num_frames]


def test_freenoise_noise_comes_from_one_window() -> None:
    import torch

    from baselines.freenoise.noise_and_windows import extend_noise

    first = torch.randn(1, 4, 8, 2, 2)
    noise = extend_noise(first, 14, 2, torch.Generator().manual_seed(0))
    assert torch.equal(noise[:, :, :8], first)
    for t in range(8, 14):
        assert any(torch.equal(noise[:, :, t], first[:, :, k]) for k in range(8))


def test_freenoise_rejects_a_short_first_chunk_and_invalid_options(videocrafter: Path) -> None:
    with pytest.raises(ValueError, match="shared_start"):
        run(freenoise_videocrafter(videocrafter, shared_start="noised"), make_request(), first_chunk(frames=4))
    for invalid in ({"shared_start": "maybe"}, {"schedule": "any"}):
        with pytest.raises(ValueError, match=next(iter(invalid))):
            freenoise_videocrafter(videocrafter, **invalid)


@pytest.mark.slow
def test_freenoise_depends_on_the_schedule(videocrafter: Path) -> None:
    uniform, trailing = (
        run(freenoise_videocrafter(videocrafter, schedule=schedule), make_request(), first_chunk())
        for schedule in ("uniform", "trailing")
    )
    assert (uniform != trailing).any()


@pytest.mark.slow
def test_freenoise_decodes_in_chunks(animatediff: Path, videocrafter: Path) -> None:
    for make, folder in ((freenoise_animatediff, animatediff), (freenoise_videocrafter, videocrafter)):
        unchunked = run(make(folder), make_request(), first_chunk())
        chunked = run(make(folder, decode_chunk_size=3), make_request(), first_chunk())
        assert np.abs(unchunked.astype(int) - chunked.astype(int)).max() <= 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("build", "weights", "exclamation_mark"),
    [
        (naive, "text_to_video", 0),
        (sparsectrl, "animatediff", 0),
        (freenoise_animatediff, "animatediff", 0),
        (i2vgen_xl, "i2vgen", 256),
        (freenoise_videocrafter, "videocrafter", 256),
    ],
)
def test_both_prompts_reach_a_pretrained_text_encoder_as_in_the_original(
    build: Any, weights: str, exclamation_mark: int, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    from torch.nn.modules.module import register_module_forward_pre_hook

    folder = shutil.copytree(request.getfixturevalue(weights), tmp_path / "weights")
    (tokenizer_folder,) = folder.rglob("tokenizer")
    pretrained_tokenizer(pad_token="!").save_pretrained(tokenizer_folder)
    text_encoder(vocab_size=49408).save_pretrained(tokenizer_folder.with_name("text_encoder"))
    seen: set[tuple[int, ...]] = set()

    def record(layer: Any, inputs: Any) -> None:
        if getattr(layer, "num_embeddings", 0) == 49408:
            seen.update(tuple(ids[1 : ids.index(49407)]) for ids in inputs[0].tolist())

    with register_module_forward_pre_hook(record):
        method = build(folder, negative_prompt="A \ufb01eld")
        run(method, make_request("A child\u2019s kite!", num_frames=17), first_chunk())
    seen.discard(())  # FreeNoise in diffusers also encodes an empty prompt, which it does not use.
    assert seen == {(320, 2913, 568, 19867, exclamation_mark), (320, 1570)}
