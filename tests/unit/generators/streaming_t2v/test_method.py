"""Tests of the StreamingT2V method with tiny random networks: frames, seeds, resuming, refinement and errors."""

import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import fields, replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL, DDIMScheduler, UNet3DConditionModel
from torch import Tensor
from transformers import CLIPTextConfig, CLIPTextModel, CLIPTokenizer, CLIPVisionConfig, CLIPVisionModelWithProjection

from generators.api import Frames, InitialChunk, Request, TextChange
from generators.checkpoints import CheckpointError
from generators.frames import resize, to_frames, to_tensor
from generators.seeds import chunk_seed
from generators.streaming_t2v import loading, method
from generators.streaming_t2v.ablations import network_class
from generators.streaming_t2v.method import StreamingT2V, StreamingT2VNoApm, StreamingT2VRefined
from generators.streaming_t2v.network import NetworkConfig
from generators.streaming_t2v.refiner import Placement, Refiner, check_latent_size
from generators.streaming_t2v.streaming import StreamingStage, StreamState
from generators.streaming_t2v.unet import VideoUNetConfig
from generators.weights import MissingWeightsError

SIZES = NetworkConfig(
    unet=VideoUNetConfig(
        block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8
    ),
    text_tokens=12, image_tokens=2, image_width=6, anchor_hidden_width=10, merger_head_dim=4, merger_norm_groups=4,
    frame_encoder_channels=(4, 4, 4, 4),
)  # fmt: skip
VARIANTS = {
    "streaming_t2v": SIZES,
    "no_apm": replace(SIZES, long_term=False),
    "no_cam": replace(SIZES, short_term="none"),
    "concat": replace(SIZES, short_term="concat"),
    "sparse": replace(SIZES, short_term="sparse"),
}
REFINED = {"refined_height": 32, "refined_width": 32}
METHODS = {
    "streaming_t2v": method.StreamingT2V,
    "no_apm": method.StreamingT2VNoApm,
    "no_cam": method.StreamingT2VNoCam,
    "concat": method.StreamingT2VConcat,
    "sparse": method.StreamingT2VSparse,
}


def perturb_parameters(network: torch.nn.Module) -> torch.nn.Module:
    """Add noise to all parameters, so that zero-initialized layers have an effect."""
    for parameter in network.parameters():
        parameter.data.add_(0.05 * torch.randn_like(parameter))
    return network


@pytest.fixture(scope="module")
def weights(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder of tiny weights with the same layout as the pretrained ones."""
    root = tmp_path_factory.mktemp("weights")
    torch.manual_seed(0)
    for name, config in VARIANTS.items():
        network = network_class(config)(config)
        perturb_parameters(network)
        network.save_pretrained(root / name / "network")
    base = root / "base"
    AutoencoderKL(
        block_out_channels=(8,) * 4, down_block_types=("DownEncoderBlock2D",) * 4,
        up_block_types=("UpDecoderBlock2D",) * 4, norm_num_groups=4, latent_channels=4, layers_per_block=1,
    ).save_pretrained(base / "vae")  # fmt: skip
    alphabet = [*"abcdefghijklmnopqrstuvwxyz", *(letter + "</w>" for letter in "abcdefghijklmnopqrstuvwxyz,")]
    vocabulary = {token: index for index, token in enumerate([*alphabet, "<|startoftext|>", "<|endoftext|>"])}
    CLIPTokenizer(vocab=vocabulary, merges=[]).save_pretrained(base / "tokenizer")
    text = CLIPTextConfig(
        vocab_size=len(vocabulary), hidden_size=8, intermediate_size=16, num_hidden_layers=1, num_attention_heads=2,
        max_position_embeddings=12, bos_token_id=vocabulary["<|startoftext|>"],
        eos_token_id=vocabulary["<|endoftext|>"], pad_token_id=vocabulary["<|endoftext|>"],
    )  # fmt: skip
    perturb_parameters(CLIPTextModel(text)).save_pretrained(base / "text_encoder")  # type: ignore[operator]
    DDIMScheduler(
        beta_schedule="squaredcos_cap_v2", prediction_type="v_prediction", timestep_spacing="trailing",
        clip_sample=False,
    ).save_pretrained(base / "scheduler")  # fmt: skip
    vision = CLIPVisionConfig(
        hidden_size=8, intermediate_size=16, num_hidden_layers=1, num_attention_heads=2, image_size=32, patch_size=16,
        projection_dim=6,
    )  # fmt: skip
    perturb_parameters(CLIPVisionModelWithProjection(vision)).save_pretrained(root / "image_tower" / "image_encoder")  # type: ignore[operator]
    refiner = UNet3DConditionModel(
        down_block_types=("CrossAttnDownBlock3D", "DownBlock3D"), up_block_types=("UpBlock3D", "CrossAttnUpBlock3D"),
        block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8,
    )  # fmt: skip
    perturb_parameters(refiner).save_pretrained(root / "refiner" / "unet")  # type: ignore[operator]
    return root


@pytest.fixture(scope="module", autouse=True)
def _shared_networks() -> Iterator[None]:
    """Load each streaming network once per precision. tests/contract checks that new instances give the same video."""
    load, networks = loading.load_streaming_network, {}

    def load_once(folder: Path, settings: StreamingT2V, folders: list[Path]) -> Any:
        if (folder, settings.dtype) not in networks:
            networks[folder, settings.dtype] = load(folder, settings, folders)
        return networks[folder, settings.dtype]

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(loading, "load_streaming_network", load_once)
        yield


def build(weights: Path, name: str = "streaming_t2v", **settings: Any) -> StreamingT2V:
    values: dict[str, Any] = {
        "weights": str(weights / name), "base_weights": str(weights / "base"),
        "image_weights": str(weights / "image_tower"),
        "refiner_weights": str(weights / "refiner"), "base_height": 16, "base_width": 16, "num_inference_steps": 2,
        "refiner_steps": 2, "refiner_chunk": 10, "refiner_overlap": 4, "canvas_height": 32, "canvas_width": 32,
    }  # fmt: skip
    return METHODS[name](**(values | settings))


def request(num_frames: int = 29, prompt: str = "a red ball", seed: int = 3, size: int = 16) -> Request:
    return Request(prompt, seed, num_frames, size, size, 8.0)


def start(size: int = 16, frames: int = 16) -> InitialChunk:
    base = np.random.default_rng(0).integers(0, 256, (frames, 16, 16, 3), dtype=np.uint8)
    return InitialChunk(np.repeat(np.repeat(base, size // 16, 1), size // 16, 2), base)


@pytest.mark.slow
@pytest.mark.parametrize("name", METHODS)
def test_frames_are_determined_by_seed_and_prompt(weights: Path, name: str) -> None:
    runner = build(weights, name)
    chunks = list(runner.generate(request(), start()))
    assert [chunk.shape for chunk in chunks] == [(8, 16, 16, 3), (5, 16, 16, 3)]
    assert all(chunk.dtype == np.uint8 for chunk in chunks)
    frames = np.concatenate(chunks)
    assert np.array_equal(frames, np.concatenate(list(build(weights, name).generate(request(), start()))))
    for other in (request(seed=4), request(prompt="blue sky")):
        assert not np.array_equal(chunks[0], next(runner.generate(other, start())))


@pytest.mark.slow
def test_only_the_memories_read_the_first_chunk(weights: Path) -> None:
    """APM reads frame 0 and CAM reads the last eight frames. Neither reads frame 3."""
    first = start()
    runners = {name: build(weights, name) for name in ("streaming_t2v", "no_apm", "no_cam")}
    plain = {name: next(runner.generate(request(), first)) for name, runner in runners.items()}
    for frame, readers in ((0, {"streaming_t2v", "no_cam"}), (15, {"streaming_t2v", "no_apm"}), (3, set())):
        changed = first.base.copy()
        changed[frame] = 255 - changed[frame]
        for name, runner in runners.items():
            other = next(runner.generate(request(), InitialChunk(changed, changed)))
            assert np.array_equal(plain[name], other) == (name not in readers), (frame, name)


def test_no_new_frames(weights: Path) -> None:
    assert list(build(weights).generate(request(16), start())) == []


@pytest.mark.slow
def test_stream_resumes_from_a_saved_state(weights: Path) -> None:
    stage = build(weights)._stage
    initial_state = stage.begin(to_tensor(start().base), seed=7)
    windows = list(stage.stream("a red ball", initial_state, 24))
    stored = windows[0].state
    restored = StreamState(stored.frames.clone(), stored.anchor.clone(), stored.generator.clone())
    rest = list(stage.stream("a red ball", restored, 16))
    assert len(windows) == 3
    assert torch.equal(torch.cat([w.frames for w in rest]), torch.cat([w.frames for w in windows[1:]]))


@pytest.mark.slow
def test_nothing_is_computed_twice(weights: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stage = build(weights, num_inference_steps=3)._stage
    calls: dict[str, list[int]] = {}

    def count(owner: object, name: str) -> None:
        original = getattr(owner, name)

        def counted(*arguments: Any) -> Any:
            calls.setdefault(name, []).append(len(arguments[0]) if len(arguments) else 0)
            return original(*arguments)

        monkeypatch.setattr(owner, name, counted)

    vae = stage.codec.vae
    network = stage.network
    assert stage.encode_image is not None
    for owner, name in ((vae, "encode"), (vae, "decode"), (network, "forward"), (network.cam, "embed")):
        count(owner, name)
    count(network.cam, "forward")
    monkeypatch.setattr(
        stage.encode_text.model, "forward", _count_calls(stage.encode_text.model.forward, calls, "text")
    )
    monkeypatch.setattr(
        stage.encode_image.model, "forward", _count_calls(stage.encode_image.model.forward, calls, "image")
    )
    list(stage.stream("a ball", stage.begin(to_tensor(start().base), 0), 16))
    assert "encode" not in calls
    assert calls["decode"] == [8, 8]  # new frames only
    assert calls["embed"] == [1, 1]
    assert calls["text"] == [1]
    assert calls["image"] == [1]
    assert len(calls["forward"]) == 2 * 3 * 2  # windows x steps x (network, CAM); guidance in one batch


@pytest.mark.slow
def test_without_guidance_there_is_one_branch(weights: Path) -> None:
    """A scale of 1 runs only the conditional branch. A scale just above 1 runs both, with almost the same result."""
    plain, near = (build(weights, guidance_scale=scale)._stage for scale in (1.0, 1.000001))
    initial_state = plain.begin(to_tensor(start().base), 0)
    sizes: list[int] = []
    with plain.network.register_forward_hook(lambda module, inputs, output: sizes.append(len(output))):
        one = next(plain.stream("a ball", initial_state, 8)).frames
    two = next(near.stream("a ball", initial_state, 8)).frames
    assert set(sizes) == {1}
    assert torch.allclose(one, two, atol=1e-3)


def _count_calls(original: Any, calls: dict[str, list[int]], name: str) -> Any:
    def counted(*arguments: Any, **settings: Any) -> Any:
        calls.setdefault(name, []).append(1)
        return original(*arguments, **settings)

    return counted


@pytest.mark.slow
@pytest.mark.parametrize("blending", ["released", "paper", "shared_noise", "independent"])
def test_larger_videos_are_refined_without_losing_a_frame(weights: Path, blending: str) -> None:
    width = 48 if blending == "released" else 32
    runner = build(weights, blending=blending, canvas_width=width, num_inference_steps=1, refiner_steps=1)
    chunks = list(runner.generate(request(29, size=32), start(32)))
    assert sum(len(chunk) for chunk in chunks) == 13
    assert {chunk.shape[1:] for chunk in chunks} == {(32, 32, 3)}


def random_frames(count: int, size: int, seed: int) -> Frames:
    return np.random.default_rng(seed).integers(0, 256, (count, size, size, 3), dtype=np.uint8)


def to_gray_levels(frames: Tensor) -> Any:
    """Convert frames [T, 3, H, W] in -1..1 to an array [T, H, W, 3] in 0..255, without rounding."""
    return ((frames.permute(0, 2, 3, 1) + 1) * 127.5).numpy()


def test_each_stage_hands_its_video_to_the_next(weights: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first chunk's two resolutions have different content, so that a stage cannot use the wrong one."""
    first_chunk = InitialChunk(frames=random_frames(16, 32, seed=1), base=random_frames(16, 16, seed=2))
    decoded, refined = random_frames(16, 16, seed=3), random_frames(29, 32, seed=4)
    video_request = replace(request(29, size=32), changes=(TextChange(24, "a storm"),))
    seed = chunk_seed(video_request.seed, video_request.prompt, 1)
    streams, refinements = [], []
    stream = StreamingStage.stream

    def record_stream(stage: StreamingStage, prompt: str, state: StreamState, new_frames: int) -> Any:
        streams.append((prompt, state))
        return stream(stage, prompt, state, new_frames)

    def refine(refiner: Refiner, frames: Iterator[Tensor], *arguments: Any) -> Iterator[Tensor]:
        refinements.append((torch.stack(list(frames)), *arguments))
        yield from (torch.tensor(refined).permute(0, 3, 1, 2) / 255).split(6)

    runner = build(weights, num_inference_steps=1)
    windows = iter(to_tensor(decoded).split(8))
    monkeypatch.setattr(type(runner._stage.codec), "decode", lambda codec, latents: next(windows))
    monkeypatch.setattr(StreamingStage, "stream", record_stream)
    monkeypatch.setattr(Refiner, "refine", refine)
    video = np.concatenate(list(runner.generate(video_request, first_chunk)))

    (first_prompt, first_state), (second_prompt, second_state) = streams
    assert (first_prompt, second_prompt) == ("a red ball", "a storm")
    assert torch.equal(first_state.generator, torch.Generator().manual_seed(seed).get_state())
    np.testing.assert_allclose(to_gray_levels(first_state.frames), first_chunk.base[8:], atol=1e-3)
    np.testing.assert_allclose(to_gray_levels(second_state.frames), decoded[:8], atol=1e-3)
    np.testing.assert_allclose(to_gray_levels(second_state.anchor), first_chunk.base[:1], atol=1e-3)

    ((frames, prompts, height, width, refiner_seed, known),) = refinements
    np.testing.assert_allclose(to_gray_levels(frames), np.concatenate([first_chunk.base, decoded[:13]]), atol=1e-3)
    np.testing.assert_allclose(to_gray_levels(known), first_chunk.frames, atol=1e-3)
    assert (prompts, height, width, refiner_seed) == ([(0, "a red ball"), (24, "a storm")], 32, 32, seed)
    np.testing.assert_array_equal(video, refined[16:])


def test_the_refiner_upscales_what_it_receives(weights: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With a denoiser and an autoencoder that change nothing, each flat frame keeps its color and its position."""
    refiner = build(weights, canvas_width=48)._refiner
    monkeypatch.setattr(type(refiner.codec), "encode", lambda codec, frames, *arguments, **options: frames)
    monkeypatch.setattr(type(refiner.codec), "decode", lambda codec, latents: latents)
    monkeypatch.setattr(Refiner, "denoise", lambda refiner, latents, *arguments: [torch.stack(list(latents))])
    colors = random_frames(3, 1, seed=0)
    (video,) = refiner.refine(to_tensor(resize(colors, 16, 16)), "a ball", 32, 32, seed=0)
    np.testing.assert_array_equal(to_frames(video), np.broadcast_to(colors, (3, 32, 32, 3)))


def generate_large(runner: StreamingT2V, seed: int = 3) -> Frames:
    """Return five new frames at the refiner's resolution."""
    return np.concatenate(list(runner.generate(request(21, seed=seed, size=32), start(32))))


@pytest.fixture(scope="module")
def refined_video(weights: Path) -> Frames:
    return generate_large(build(weights))


@pytest.mark.slow
def test_refinement_is_determined_by_the_seed(weights: Path, refined_video: Frames) -> None:
    runner = build(weights)
    assert np.array_equal(refined_video, generate_large(runner))
    assert not np.array_equal(refined_video, generate_large(runner, seed=9))


def build_refined(weights: Path, **settings: Any) -> StreamingT2VRefined:
    plain = build(weights)
    shared = {field.name: getattr(plain, field.name) for field in fields(plain)}
    return StreamingT2VRefined(**(shared | REFINED | settings))


@pytest.mark.slow
def test_the_enhanced_method_refines_a_video_of_any_size(weights: Path, refined_video: Frames) -> None:
    """At the refiner's resolution it equals the plain method. At other resolutions its output is resized."""
    runner = build_refined(weights)
    assert np.array_equal(generate_large(runner), refined_video)
    small = np.concatenate(list(runner.generate(request(21), start())))
    assert small.shape == (5, 16, 16, 3)
    known = InitialChunk(resize(start().frames, 32, 32), start().base)
    large = np.concatenate(list(runner.generate(request(21, size=32), known)))
    assert np.array_equal(small, resize(large, 16, 16))
    assert not np.array_equal(small, np.concatenate(list(build(weights).generate(request(21), start()))))


@pytest.mark.slow
def test_larger_video_is_resized_without_a_refiner(weights: Path) -> None:
    plain = np.concatenate(list(build(weights).generate(request(), start())))
    large = np.concatenate(list(build(weights, refiner_weights="").generate(request(size=32), start(32))))
    assert np.array_equal(large, resize(plain, 32, 32))


@pytest.mark.slow
@pytest.mark.parametrize("components", [(), ("vae",), ("text_encoder", "tokenizer")])
def test_refiner_falls_back_on_base_model_components(
    weights: Path, tmp_path: Path, components: tuple[str, ...]
) -> None:
    folder = shutil.copytree(weights / "refiner", tmp_path / "refiner")
    for name in components:
        shutil.copytree(weights / "base" / name, folder / name)
    runner = build(weights, refiner_weights=str(folder))
    refiner = runner._refiner
    stage = runner._stage
    assert (refiner.codec.vae is stage.codec.vae) == ("vae" not in components)
    assert (refiner.encode_text is stage.encode_text) == ("text_encoder" not in components)


@pytest.mark.slow
@pytest.mark.parametrize("change", [{"refiner_start": 300}, {"refiner_guidance_scale": 1.0}])
def test_refiner_settings_affect_the_output(weights: Path, refined_video: Frames, change: dict[str, Any]) -> None:
    assert not np.array_equal(refined_video, generate_large(build(weights, **change)))


@pytest.mark.slow
def test_refiner_guidance_scale_of_one_disables_guidance(weights: Path) -> None:
    """Both scales give the conditional prediction, but a scale of exactly 1 needs only one branch."""
    refiner = build(weights)._refiner
    small = to_tensor(start().base)
    off, minimal = (
        torch.cat(list(replace(refiner, guidance_scale=scale).refine(small, "a ball", 32, 32, seed=0)))
        for scale in (1.0, 1.0 + 1e-6)
    )
    assert torch.allclose(off, minimal, atol=1e-3)


@pytest.mark.slow
def test_refining_a_single_clip(weights: Path) -> None:
    refiner = build(weights, canvas_width=48)._refiner
    small = to_tensor(start().base)
    pieces = list(refiner.refine(small, "a ball", 32, 48, seed=0))
    assert torch.cat(pieces).shape == (16, 3, 32, 48)
    known = to_tensor(np.repeat(np.repeat(start().base, 2, 1), 3, 2))
    pinned = torch.cat(list(refiner.refine(small, "a ball", 32, 48, seed=0, known=known)))
    decoded = (refiner.codec.decode(refiner.codec.encode(known)) + 1) / 2
    assert torch.allclose(pinned, decoded, atol=1e-4)


@pytest.mark.slow
def test_refiner_follows_prompt_changes(weights: Path) -> None:
    refiner = build(weights, canvas_height=16, canvas_width=16)._refiner
    small = to_tensor(np.concatenate([start().base] * 2))  # chunks of 10 begin at 0, 6, 12 ...

    def refined(prompt: str | list[tuple[int, str]]) -> Tensor:
        return torch.cat(list(refiner.refine(small, prompt, 16, 16, seed=0)))

    plain = refined("a ball")
    assert torch.equal(plain, refined([(0, "a ball")]))
    changed = refined([(0, "a ball"), (28, "a storm")])
    assert torch.equal(plain[:12], changed[:12])
    assert not torch.equal(plain[28:], changed[28:])
    video_request = request(32, prompt="a ball", size=32)
    runner = build(weights, num_inference_steps=1, refiner_steps=1)
    videos = [
        np.concatenate(list(runner.generate(replace(video_request, changes=changes), start(32))))
        for changes in ((), (TextChange(24, "a storm"),))
    ]
    assert not np.array_equal(videos[0][-8:], videos[1][-8:])


def test_only_a_larger_video_is_refined(weights: Path) -> None:
    runner = build(weights)
    assert [runner._refined_size(request(size=size)) for size in (8, 16, 32)] == [None, None, (32, 32)]


def test_placement_round_trip() -> None:
    placement = Placement(720, 720, 720, 1280)
    assert placement.top_left == (0, 280)
    frames = torch.rand(1, 3, 720, 720) * 2 - 1
    canvas = placement.enlarge(frames)
    assert canvas.shape == (1, 3, 720, 1280)
    assert torch.equal(placement.crop(canvas), frames)
    assert bool((canvas[..., :280] == -1).all())
    enlarged = placement.crop(placement.enlarge(torch.rand(1, 3, 256, 256) * 2 - 1))
    assert enlarged.shape == (1, 3, 720, 720)
    assert float(enlarged.abs().max()) <= 1


def test_unsupported_refiner_sizes_are_rejected(weights: Path) -> None:
    check_latent_size(90, 160, 4)
    with pytest.raises(ValueError, match="even at every level"):
        check_latent_size(92, 160, 4)  # 92 -> 47
    with pytest.raises(ValueError, match="do not fit"):
        list(build(weights, canvas_height=16).generate(request(29, size=32), start(32)))


@pytest.mark.parametrize(
    ("video_request", "first", "message"),
    [
        (request(12), start(), "num_frames = 12 is less than the 16 frames"),
        (request(), start(frames=12), "has 12 frames but a window has 16"),
        (
            request(),
            InitialChunk(start().frames, start().base[:, :8]),
            "is 16x8 pixels but this model continues 16x16",
        ),
        (request(), InitialChunk(start().frames, start().base[:15]), "15 frames at the base resolution but 16"),
    ],
)
def test_invalid_first_chunks_are_rejected(
    weights: Path, video_request: Request, first: InitialChunk, message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        list(build(weights).generate(video_request, first))


def test_unsupported_frame_size_is_rejected(weights: Path) -> None:
    base = np.zeros((16, 24, 16, 3), np.uint8)
    with pytest.raises(ValueError, match="multiples of 16"):
        list(build(weights, base_height=24).generate(request(), InitialChunk(base, base)))


def test_wrong_or_missing_weights(weights: Path) -> None:
    with pytest.raises(CheckpointError, match="StreamingT2VNoApm needs 'cam', False"):
        next(StreamingT2VNoApm(weights=str(weights / "streaming_t2v")).generate(
            Request("a", 0, 29, 256, 256, 8.0), InitialChunk(*(np.zeros((16, 256, 256, 3), np.uint8),) * 2)
        ))  # fmt: skip
    with pytest.raises(MissingWeightsError, match=r"neither network/config.json nor streaming_t2v\.ckpt"):
        next(replace(build(weights), weights=str(weights / "image_tower")).generate(request(), start()))
    with pytest.raises(MissingWeightsError, match="image_encoder"):
        next(build(weights, image_weights="").generate(request(), start()))


@pytest.mark.slow
def test_the_refiner_can_run_in_another_precision(weights: Path, refined_video: Frames) -> None:
    """As in the official code, everything except the refiner's U-Net runs in float32."""
    mixed = build(weights, refiner_dtype="bfloat16")
    refiner = mixed._refiner
    stage = mixed._stage
    assert {refiner.unet.dtype} == {torch.bfloat16}
    assert {next(stage.network.parameters()).dtype, refiner.codec.vae.dtype, refiner.encode_text.model.dtype} == {
        torch.float32
    }
    assert 0 < np.abs(refined_video.astype(float) - generate_large(mixed)).mean() < 5
    assert build(weights, dtype="bfloat16")._refiner.unet.dtype == torch.bfloat16
    with pytest.raises(ValueError, match="refiner_dtype"):
        build(weights, refiner_dtype="int8")


@pytest.mark.slow
def test_half_precision_stays_close(weights: Path) -> None:
    frames = np.random.default_rng(0).integers(0, 256, (16, 32, 32, 3), dtype=np.uint8)
    runners = (build(weights, dtype=dtype, base_height=32, base_width=32) for dtype in ("float32", "bfloat16"))
    exact, half = (next(r.generate(request(size=32), InitialChunk(frames, frames))).astype(float) for r in runners)
    assert 0 < np.abs(exact - half).mean() < 5  # 3.1 measured; without guidance it is 9


@pytest.mark.slow
def test_importing_the_method_does_not_import_torch() -> None:
    code = "import sys; import generators.streaming_t2v.method; sys.exit('torch' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_frames_round_trip_through_tensors() -> None:
    frames = start().base
    assert np.array_equal(to_frames((to_tensor(frames) + 1) / 2), frames)


def test_the_pretrained_refiner_pads_prompts_with_zero(weights: Path) -> None:
    refiner = build(weights)._refiner
    encoder = refiner.encode_text
    assert encoder.tokenizer.pad_token_id != 0
    last_tokens = []
    with encoder.model.register_forward_pre_hook(lambda _, inputs: last_tokens.extend(inputs[0][:, -1].tolist())):
        refiner._context("")
    assert set(last_tokens) == {0}
