"""Run the `paper` profile's methods with the pretrained autoencoder of Stable Diffusion, in their own precision.

`stabilityai/sd-vae-ft-mse` has the architecture and the latent space of these models' autoencoders, but not their exact
weights. It is stored in the layout of each official checkpoint, next to toy networks. Each denoiser is then replaced by
an oracle that steers the sampler to the latents of a known clip. The decoded frames and the conditioning latents must
equal those of DynamiCrafter's own autoencoder code, which `tests/golden/README.md` describes.

The oracle cannot see a wrong noise schedule; `tests/parity/published` does.
"""

import io
import json
import shutil
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL
from diffusers.models.unets.unet_3d_condition import UNet3DConditionOutput
from huggingface_hub import hf_hub_download
from safetensors.torch import load_file
from torch.linalg import vector_norm

from baselines.networks import official_checkpoints
from baselines.networks.ddim import latent_scales
from baselines.opensora.continuation import load_opensora_vae
from generators.api import InitialChunk
from generators.frames import to_frames
from generators.streaming_t2v import checkpoint as streaming_checkpoint
from generators.streaming_t2v.sdedit import refiner_sigmas
from tests.conftest import golden
from tests.mock_hub import table1
from tests.mock_hub.checkpoints import to_ldm_autoencoder_names, to_legacy_attention_names
from tests.parity.published import samplers
from tests.parity.published.originals import read_original
from tests.parity.published.runs import PROMPT, build_method, constant_noise, make_request, to_pixels
from tests.support.fake_cuda import real_or_simulated_gpu

pytestmark = [pytest.mark.pretrained, pytest.mark.filterwarnings("ignore")]  # The libraries warn about toy networks.

REPOSITORY = "stabilityai/sd-vae-ft-mse"
REVISION = "31f26fdeee1355a5c34592e401dd41e45d25a493"
"""`tox.ini` downloads this revision."""

REFERENCE = load_file(golden("pretrained", "autoencoder.safetensors"))
FRAMES = REFERENCE["frames"].numpy()
DECODED = REFERENCE["decoded"].numpy()
LATENTS = REFERENCE["latents"].transpose(0, 1)
GRAY_LATENTS = REFERENCE["gray_latents"].transpose(0, 1)

SIDE = FRAMES.shape[1]
SIZE = {"height": SIDE, "width": SIDE}
BASE_SIZE = {"base_height": SIDE, "base_width": SIDE, "canvas_height": SIDE, "canvas_width": SIDE}

MIN_PSNR = {"float32": 50, "float16": 50, "bfloat16": 42}
"""In dB, against the reference's decoded frames. Neighboring frames have less than 18 dB."""

MAX_LATENT_ERROR = {"float32": 0.01, "float16": 0.01, "bfloat16": 0.03}
"""Relative to the norm of the reference's latents. Neighboring frames differ by at least 0.5."""

MODELSCOPE = "ali-vilab/text-to-video-ms-1.7b"
REFINER = "ali-vilab/MS-Vid2Vid-XL"
I2VGEN_XL = "ali-vilab/i2vgen-xl"


# -- the repositories --------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def autoencoder():
    """Return the configuration file and the state dict of the pretrained autoencoder. It must have been downloaded."""
    config, _ = (
        Path(hf_hub_download(REPOSITORY, name, revision=REVISION, local_files_only=True))
        for name in ("config.json", "diffusion_pytorch_model.safetensors")
    )
    return SimpleNamespace(config=config.read_bytes(), state=AutoencoderKL.from_pretrained(config.parent).state_dict())


def replace_in_checkpoint(content, prefix, state):
    """Return a Lightning checkpoint in which `state` replaces the tensors under `prefix`."""
    checkpoint = torch.load(io.BytesIO(content), weights_only=True)
    others = {name: tensor for name, tensor in checkpoint["state_dict"].items() if not name.startswith(prefix)}
    checkpoint["state_dict"] = others | {prefix + name: tensor for name, tensor in state.items()}
    return table1.pickle_bytes(checkpoint)


def insert_autoencoder(name, content, autoencoder):
    """Return a file of a mock repository, with the pretrained autoencoder in place of the toy one."""
    if content == table1.UNUSED_FILE:
        return content
    if name == "vae/config.json":
        return autoencoder.config
    if name.startswith("vae/"):
        dtype = torch.float16 if ".fp16." in name else torch.float32
        state = to_legacy_attention_names(autoencoder.state)
        return table1.safetensors_bytes({key: tensor.to(dtype) for key, tensor in state.items()})
    if name == "model.ckpt":
        return replace_in_checkpoint(content, "first_stage_model.", to_ldm_autoencoder_names(autoencoder.state))
    if name == "streaming_t2v.ckpt":
        return replace_in_checkpoint(content, "vae.", autoencoder.state)
    return content


@pytest.fixture
def build(autoencoder, tmp_path, monkeypatch):
    """Return a function that writes some repositories, and builds a method of the `paper` profile on them."""
    autoencoder_config = official_checkpoints.AUTOENCODER_CONFIG
    released_modules = streaming_checkpoint.released_modules
    table1.patch_toy_sizes(monkeypatch)
    monkeypatch.setattr(official_checkpoints, "AUTOENCODER_CONFIG", autoencoder_config)
    monkeypatch.setattr(
        streaming_checkpoint, "released_modules", lambda: table1.streaming_parts() | {"vae": released_modules()["vae"]}
    )

    def build_on_repositories(name, repositories, **changes):
        for repository in repositories:
            for file, content in table1.table1_files(repository).items():
                path = tmp_path / repository / file
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_bytes(insert_autoencoder(file, content, autoencoder))
        return build_method(name, weights_dir=str(tmp_path), **changes)

    # Without noise, a posterior's sample is its mean, and samplers that stop just above timestep 0 leave no residue.
    with real_or_simulated_gpu(), constant_noise(0):
        yield build_on_repositories
    shutil.rmtree(tmp_path)


# -- the oracle and the comparisons ------------------------------------------------------------------------------------


class Oracle:
    """A denoiser that returns the exact noise or velocity that separates its input from `target` [4, F, h, w].

    Args:
        alphas: The cumulative alpha of each timestep.
        scales: The scale of the clean latents at each timestep.
    """

    def __init__(self, target, alphas, *, predicts_velocity=False, scales=None):
        self.target = target
        self.alphas = alphas.tolist()
        self.predicts_velocity = predicts_velocity
        self.scales = [1] * len(alphas) if scales is None else scales.tolist()
        self.first_input = None
        self.options = {}

    def __call__(self, clips, timesteps, *conditions):
        if self.first_input is None:
            self.first_input = clips[0].float().cpu()
        timestep = int(timesteps.flatten()[0])
        signal, noise_level = self.alphas[timestep] ** 0.5, (1 - self.alphas[timestep]) ** 0.5
        clean = self.target.to(clips.device) * self.scales[timestep]
        noise = (clips[:, :4].float() - signal * clean) / noise_level
        return (signal * noise - noise_level * clean if self.predicts_velocity else noise).to(clips.dtype)

    def answer_pipeline(self, clips, timesteps, **options):
        self.options = options
        return UNet3DConditionOutput(self(clips, timesteps))


def install_oracle(pipeline, num_frames):
    """Replace the denoiser of a pipeline of diffusers, and return the oracle."""
    scheduler = pipeline.scheduler
    predicts_velocity = scheduler.config.prediction_type == "v_prediction"
    oracle = Oracle(LATENTS[:, :num_frames], scheduler.alphas_cumprod, predicts_velocity=predicts_velocity)
    pipeline.unet.forward = oracle.answer_pipeline
    return oracle


def generate_chunk(method, num_frames=240):
    start = np.concatenate([FRAMES, FRAMES])
    return next(method.generate(make_request(num_frames, SIDE, SIDE), InitialChunk(start, start)))


def assert_same_frames(actual, expected, dtype):
    assert actual.shape == expected.shape
    errors = np.square(actual - expected.astype(float)).mean(axis=(1, 2, 3))
    psnr = 10 * np.log10(255**2 / max(errors.max(), 1e-3))
    print(f"lowest PSNR of a frame: {psnr:.1f} dB")
    assert psnr > MIN_PSNR[dtype]


def assert_same_latents(actual, expected, dtype):
    assert actual.shape == expected.shape
    errors = vector_norm(actual.float().cpu() - expected, dim=(0, 2, 3)) / vector_norm(expected, dim=(0, 2, 3))
    print(f"largest error of a frame's latents: {errors.max():.2%}")
    assert errors.max() < MAX_LATENT_ERROR[dtype]


def assert_refines(refiner, monkeypatch):
    """Check a refiner on the first two frames, which it must turn into the next two."""
    levels = refiner_sigmas().double()
    oracle = Oracle(LATENTS[:, 2:4], 1 - levels**2, predicts_velocity=True)
    monkeypatch.setattr("generators.streaming_t2v.refiner.encode", lambda unet, *inputs: oracle(*inputs))
    monkeypatch.setattr("generators.streaming_t2v.refiner.decode", lambda unet, prediction, text: prediction)
    [refined] = refiner.refine(to_pixels(FRAMES[:2]), PROMPT, SIDE, SIDE, seed=0)
    assert_same_frames(to_frames(refined), DECODED[2:4], "float16")
    level = float(levels[refiner.start])  # The first input is scaled by the signal's level and by the noise's.
    assert_same_latents(oracle.first_input / level / (1 - level**2) ** 0.5, LATENTS[:, :2], "float16")


# -- the methods -------------------------------------------------------------------------------------------------------


def test_first_chunk_and_its_refiner(build, monkeypatch):
    method = build("first_chunk", [MODELSCOPE, REFINER], num_frames=4, **BASE_SIZE)
    install_oracle(method._pipeline, 4)
    [frames] = next(method.clips(make_request(), [0], batch=1))
    assert_same_frames(frames, DECODED[:4], method.dtype)
    assert_refines(method._refiner, monkeypatch)


def test_streaming_t2v_and_its_refiner(build, monkeypatch):
    method = build("streaming_t2v", ["PAIR/StreamingT2V", MODELSCOPE, REFINER], **BASE_SIZE)
    oracle = Oracle(torch.cat([LATENTS.flip(1), LATENTS], dim=1), method._stage.scheduler.alphas_cumprod)
    method._stage.network.forward = lambda *inputs: oracle(*inputs).repeat(2, 1, 1, 1, 1)
    assert_same_frames(generate_chunk(method), DECODED, method.dtype)
    assert_refines(method._refiner, monkeypatch)


def test_i2vgen_xl(build):
    method = build("i2vgen_xl", [I2VGEN_XL], num_frames=4, **SIZE)
    oracle = install_oracle(method._pipeline, 4)
    assert_same_frames(generate_chunk(method), DECODED[1:4], method.dtype)
    assert_same_latents(oracle.options["image_latents"][0, :, :1], LATENTS[:, -1:], method.dtype)


def test_sparsectrl(build):
    repositories = [
        "stable-diffusion-v1-5/stable-diffusion-v1-5",
        "guoyww/animatediff-motion-adapter-v1-5-3",
        "guoyww/animatediff-sparsectrl-rgb",
        "guoyww/animatediff",
    ]
    method = build("sparsectrl", repositories, num_frames=6, **SIZE)
    install_oracle(method._pipeline, 6)
    conditions = {}

    def record_conditions(*inputs, **options):
        conditions.update(options)
        return None, None

    method._pipeline.controlnet.forward = record_conditions
    assert_same_frames(generate_chunk(method), DECODED[4:6], method.dtype)
    assert_same_latents(conditions["controlnet_cond"][0, :, :4], LATENTS[:, -4:], method.dtype)


def test_seine(build):
    original = read_original("seine")
    method = build("seine", ["Vchitect/SEINE", original.base], num_frames=4, **SIZE)
    betas = samplers.linspace(original.beta_start, original.beta_end, original.diffusion_steps)
    method.parts.unet.forward = oracle = Oracle(LATENTS[:, :4], torch.cumprod(1 - betas, dim=0))
    method.parts.unet.register_to_config(prediction_type="epsilon")  # The toy network predicts the velocity.
    assert_same_frames(generate_chunk(method), DECODED[1:4], method.dtype)
    assert_same_latents(oracle.first_input[5:], torch.cat([LATENTS[:, -1:], *[GRAY_LATENTS] * 3], dim=1), method.dtype)


def test_dynamicrafter(build):
    original = read_original("dynamicrafter")
    method = build("dynamicrafter_xl", [original.weights, I2VGEN_XL], num_frames=4, **SIZE)
    alphas = samplers.scaled_linear_alphas(original.linear_start, original.linear_end, original.timesteps)
    scales = latent_scales(original.base_scale)
    last_timestep = original.timesteps // original.ddim_steps - 1  # The sampler keeps that timestep's scale.
    method.parts.unet.forward = oracle = Oracle(
        LATENTS[:, :4],
        samplers.with_zero_terminal_snr(alphas),
        predicts_velocity=True,
        scales=scales / scales[last_timestep],
    )
    assert_same_frames(generate_chunk(method), DECODED[1:4], method.dtype)
    assert_same_latents(oracle.first_input[4:], LATENTS[:, [-1] * 4], method.dtype)


def test_freenoise(build):
    original = read_original("freenoise")
    method = build("freenoise", [original.weights, I2VGEN_XL], **SIZE)
    alphas = samplers.scaled_linear_alphas(original.linear_start, original.linear_end, original.timesteps)
    method.parts.unet.forward = Oracle(LATENTS.repeat(1, 2, 1, 1), alphas, scales=latent_scales(original.scale_b))
    assert_same_frames(generate_chunk(method, num_frames=4), DECODED[:4], method.dtype)


@pytest.mark.parametrize("bar", [0, SIDE // 4], ids=["square", "letterboxed"])
def test_freenoise_continues_the_first_chunk(build, bar):
    original = read_original("freenoise")
    method = build("freenoise", [original.weights, I2VGEN_XL], shared_start="continue", **SIZE)
    alphas = samplers.scaled_linear_alphas(original.linear_start, original.linear_end, original.timesteps)
    oracle = Oracle(LATENTS.repeat(1, 2, 1, 1), alphas, scales=latent_scales(original.scale_b))
    method.parts.unet.forward = oracle
    picture = slice(bar, SIDE - bar)
    start = FRAMES[:2, :, picture]
    [frames] = method.generate(make_request(4, *start.shape[1:3]), InitialChunk(start, start))
    assert_same_frames(frames, DECODED[2:4, :, picture], method.dtype)

    known = LATENTS[:, :2]
    if bar:
        padded = np.pad(start, [(0, 0), (0, 0), (bar, bar), (0, 0)])
        known = method.codec.encode(to_pixels(padded)).transpose(0, 1).float().cpu()
    first_timestep = original.timesteps - original.timesteps // original.ddim_steps + 1
    level = float(alphas[first_timestep]) ** 0.5 * original.scale_b
    assert_same_latents(oracle.first_input / level, known[:, [0, *[1] * 15]], method.dtype)


def test_the_image_stage_of_opensoras_autoencoder(autoencoder, tmp_path):
    """The official weights are those of Stable Diffusion XL, which has the same architecture."""
    toy = table1.TOY_WEIGHTS / "opensora" / "vae"
    state = table1.read_state(toy) | {f"spatial_vae.module.{name}": value for name, value in autoencoder.state.items()}
    (tmp_path / "config.json").write_text(json.dumps(table1.read_config(toy)))
    (tmp_path / "model.safetensors").write_bytes(table1.safetensors_bytes(state))
    with real_or_simulated_gpu():
        vae = load_opensora_vae(tmp_path, "cuda", torch.bfloat16).spatial_vae
        latents = vae.encode(to_pixels(FRAMES[:2]).transpose(0, 1)[None].to("cuda", torch.bfloat16), None)
        video = vae.decode(LATENTS[None, :, :2].to("cuda", torch.bfloat16))
        assert_same_latents(latents[0], LATENTS[:, :2], "bfloat16")
        assert_same_frames(to_frames(video[0].transpose(0, 1).float() / 2 + 0.5), DECODED[:2], "bfloat16")
    shutil.rmtree(tmp_path)
