"""Tests of StreamingT2V's training: samples, the loss, trainable parameters and resuming."""

import json
import shutil
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch
from diffusers import DDIMScheduler, UNet3DConditionModel
from torch import Tensor

from generators.api import Frames
from generators.streaming_t2v.apm_warm_up import warm_up_apm
from generators.streaming_t2v.denoising import (
    Rehearsal,
    StreamingTask,
    WindowPredictor,
    denoising_loss,
    is_apm_parameter,
    parameter_table,
    set_trainable,
    warm_up_frame_encoder,
)
from generators.streaming_t2v.loading import LEGACY_UNET_SETTINGS, new_network, read_network
from generators.streaming_t2v.network import NetworkConfig, ShortTerm, StreamingNetwork
from generators.streaming_t2v.train import apply_config_options, build_parser, load_function
from generators.streaming_t2v.training_samples import EncodedClips, Sample
from generators.streaming_t2v.unet import VideoUNetConfig
from generators.training import Recipe, StepRandom, learning_rate, trainable_parameters, training_mode
from tests.conftest import REPOSITORY
from tests.support.training import run_training

SIZES = NetworkConfig(
    unet=VideoUNetConfig(
        block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8
    ),
    text_tokens=5, image_tokens=2, image_width=3, anchor_hidden_width=10, merger_head_dim=4, merger_norm_groups=4,
    frame_encoder_channels=(4, 4, 4, 4),
)  # fmt: skip


class GrayClips:
    """Clips in which frame t of clip i has the gray level 40 i + t, so that a sample reveals where it was cut."""

    def __init__(self, length: int = 20) -> None:
        self.length = length

    def __len__(self) -> int:
        return 3

    def __getitem__(self, index: int) -> tuple[Frames, str]:
        levels = (40 * index + np.arange(self.length)).astype(np.uint8)
        return np.broadcast_to(levels[:, None, None, None], (self.length, 32, 32, 3)).copy(), f"clip {index}"


class FakeCodec:
    """A stand-in for the VAE, whose latents are mean colors."""

    calls = 0

    def encode(self, frames: Tensor, noise: Tensor | None = None) -> Tensor:
        self.calls += 1
        small = torch.nn.functional.avg_pool2d(frames, 8)
        return torch.cat([small, small[:, :1]], dim=1)


def encode_text(prompts: list[str]) -> Tensor:
    return torch.full((len(prompts), 5, 8), float(len(prompts[0])))


def encode_image(frames: Tensor) -> Tensor:
    return frames.mean(dim=(2, 3))


def make_samples(
    length: int = 20, dropout: float = 0.0, keep: bool = False, config: NetworkConfig = SIZES
) -> EncodedClips:
    return EncodedClips(
        GrayClips(length), FakeCodec(), encode_text, encode_image, config, dropout, keep  # type: ignore[arg-type]
    )  # fmt: skip


def make_base_model() -> UNet3DConditionModel:
    torch.manual_seed(0)
    return UNet3DConditionModel(
        down_block_types=("CrossAttnDownBlock3D", "DownBlock3D"), up_block_types=("UpBlock3D", "CrossAttnUpBlock3D"),
        block_out_channels=(8, 16), layers_per_block=1, norm_num_groups=4, attention_head_dim=4, cross_attention_dim=8,
    )  # fmt: skip


def scheduler() -> DDIMScheduler:
    return DDIMScheduler(beta_schedule="squaredcos_cap_v2", prediction_type="v_prediction")


def to_gray_levels(values: Tensor) -> Tensor:
    return ((values + 1) * 127.5).round()


def test_samples_match_the_layout_at_inference() -> None:
    data = make_samples()
    for seed in range(20):
        sample = data.sample(np.random.default_rng(seed))
        window = to_gray_levels(sample.latents[0, :, 0, 0])
        assert torch.equal(window, window[0] + torch.arange(16.0))
        assert torch.equal(to_gray_levels(sample.frames[:, 0, 0, 0]), window[:8])
        clip = int(window[0]) // 40
        anchor = float(to_gray_levels(sample.anchor)[0])
        assert 40 * clip <= anchor < float(window[0])  # the anchor lies before the window


def test_dropout_removes_caption_and_anchor_together() -> None:
    data = make_samples(dropout=0.5)
    samples = [data.sample(np.random.default_rng(seed)) for seed in range(60)]
    dropped = [bool((sample.text == 0).all()) for sample in samples]
    assert 15 < sum(dropped) < 45
    assert all(bool((s.anchor == 0).all()) == empty for s, empty in zip(samples, dropped, strict=True))


def test_encoded_clips_are_cached_only_on_request() -> None:
    for keep, calls in ((False, 12), (True, 3)):
        data = make_samples(keep=keep)
        for seed in range(12):
            data.sample(np.random.default_rng(seed))
        assert isinstance(data.codec, FakeCodec)
        assert data.codec.calls == calls


@pytest.mark.parametrize(("size", "expected"), [(0, (56, 96)), (32, (32, 32))])
def test_clips_are_resized_or_cropped_to_a_size_that_the_network_accepts(size: int, expected: tuple[int, int]) -> None:
    data = replace(make_samples(), clips=[(np.zeros((17, 60, 100, 3), np.uint8), "")], size=size)
    assert data.sample(np.random.default_rng(0)).frames.shape[-2:] == expected


def test_cached_and_uncached_clips_give_the_same_samples() -> None:
    cached, uncached = (make_samples(keep=keep).sample(np.random.default_rng(0)) for keep in (True, False))
    assert all(torch.equal(getattr(cached, part), getattr(uncached, part)) for part in ("latents", "frames", "anchor"))


def test_shortened_captions_come_with_the_complete_ones() -> None:
    sample = replace(make_samples(), shortened=1.0).sample(np.random.default_rng(0))
    assert sample.text.max() < sample.with_full_text().text.max() == len("clip 0")


def test_too_short_clip_is_rejected() -> None:
    with pytest.raises(ValueError, match="has 16 frames; training needs at least 17"):
        make_samples(length=16).sample(np.random.default_rng(0))


@pytest.mark.parametrize("prediction", ["epsilon", "v_prediction"])
def test_the_loss_is_the_error_of_the_prediction(prediction: str) -> None:
    """If the network predicts zero, the loss is the mean square of the target."""

    class Zero(torch.nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.unused = torch.nn.Parameter(torch.zeros(1))

        def forward(self, noisy: Tensor, *_: object) -> Tensor:
            return torch.zeros_like(noisy)

    schedule = DDIMScheduler(prediction_type=prediction)
    samples = [make_samples().sample(np.random.default_rng(seed)) for seed in range(2)]
    loss = denoising_loss(Zero(), samples, schedule, torch.Generator().manual_seed(0))
    random = torch.Generator().manual_seed(0)
    latents = torch.stack([sample.latents for sample in samples])
    noise = torch.randn(latents.shape, generator=random)
    times = torch.randint(1000, (2,), generator=random)
    target = noise if prediction == "epsilon" else schedule.get_velocity(latents, noise, times)
    assert float(loss) == pytest.approx(float(target.square().mean()))


class TextLevel(torch.nn.Module):
    """A stand-in for the network, which predicts the mean of its text everywhere, plus a trainable offset."""

    def __init__(self, offset: float) -> None:
        super().__init__()
        self.offset = torch.nn.Parameter(torch.tensor(offset))

    def forward(self, noisy: Tensor, timesteps: Tensor, text: Tensor, *conditioning: Tensor) -> Tensor:
        return torch.zeros_like(noisy) + text.mean(dim=(1, 2)).view(-1, 1, 1, 1, 1) + self.offset


def test_rehearsal_replaces_the_target_of_complete_captions_only() -> None:
    network, frozen = TextLevel(0.0), TextLevel(3.0)
    complete = replace(make_samples().sample(np.random.default_rng(0)), text=torch.zeros(5, 8))
    shortened = replace(complete, full_text=torch.ones(5, 8))

    def loss(samples: list[Sample], weight: float | None) -> float:
        rehearsal = None if weight is None else Rehearsal(frozen, weight)
        value = denoising_loss(network, samples, scheduler(), torch.Generator().manual_seed(0), rehearsal=rehearsal)
        value.backward()
        return value.item()

    assert loss([shortened], 5) == pytest.approx(loss([complete], None))
    assert loss([complete], 5) == pytest.approx(5 * 3**2)
    assert loss([shortened, complete], 5) - loss([shortened, complete], 0) == pytest.approx(5 * 3**2 / 2)
    assert frozen.offset.grad is None


def test_more_noise_draws_give_later_timesteps() -> None:
    class TimestepRecorder(torch.nn.Module):
        def __init__(self) -> None:
            super().__init__()
            self.unused = torch.nn.Parameter(torch.zeros(1))
            self.times: list[float] = []

        def forward(self, noisy: Tensor, timesteps: Tensor, *_: object) -> Tensor:
            self.times += timesteps.tolist()
            return torch.zeros_like(noisy)

    means = []
    for draws_of_noise in (1, 3):
        network = TimestepRecorder()
        random = torch.Generator().manual_seed(0)
        samples = [make_samples().sample(np.random.default_rng(0))] * 200
        denoising_loss(network, samples, scheduler(), random, draws_of_noise)
        means.append(np.mean(network.times))
    assert means == [pytest.approx(500, abs=60), pytest.approx(750, abs=50)]


@pytest.mark.parametrize("short_term", ["cam", "sparse", "none"])
def test_warm_up_trains_only_the_frame_encoder(short_term: ShortTerm) -> None:
    network = new_network(replace(SIZES, short_term=short_term), make_base_model().state_dict())
    before = {name: parameter.clone() for name, parameter in network.named_parameters()}
    errors = list(warm_up_frame_encoder(network, make_samples(), steps=30, batch=2, seed=0))
    moved = {name for name, parameter in network.named_parameters() if not torch.equal(parameter, before[name])}
    if short_term == "none":
        assert not errors
        assert not moved
    else:
        assert errors[-1] < 0.5 * errors[0]
        assert all(".controlnet_cond_embedding." in name for name in moved)


class ShortenedCaptions:
    """Samples whose caption is always the same. Only the anchor tells which of two complete captions applies."""

    def __init__(self) -> None:
        self.window = make_samples().sample(np.random.default_rng(0))
        self.texts = torch.randn(3, 5, 8, generator=torch.Generator().manual_seed(0))

    def sample(self, rng: np.random.Generator) -> Sample:
        index = int(rng.integers(2))
        return replace(self.window, text=self.texts[2], anchor=3 * torch.eye(3)[index], full_text=self.texts[index])


@pytest.mark.slow
def test_warm_up_of_apm_opens_the_gates_and_trains_nothing_else(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("generators.streaming_t2v.apm_warm_up.RECORDED_PASSES", 2)
    network = new_network(SIZES, make_base_model().state_dict())
    before = {name: parameter.clone() for name, parameter in network.named_parameters()}
    errors = list(warm_up_apm(network, ShortenedCaptions(), scheduler(), steps=60, seed=0))
    moved = {name for name, parameter in network.named_parameters() if not torch.equal(parameter, before[name])}
    assert errors[-1] < 0.5 * errors[0]
    assert moved == set(filter(is_apm_parameter, before))
    assert all(parameter > 0.3 for name, parameter in network.named_parameters() if name.endswith(".alpha"))
    assert all(parameter.grad is None for parameter in network.parameters())


def test_warm_up_of_apm_skips_a_network_without_apm() -> None:
    base = make_base_model().state_dict()
    without_apm = new_network(replace(SIZES, long_term=False), base)
    assert not list(warm_up_apm(without_apm, ShortenedCaptions(), scheduler(), steps=1, seed=0))


def test_trainable_parameter_sets() -> None:
    network = new_network(SIZES, make_base_model().state_dict())
    set_trainable(network, "memories")
    for row in parameter_table(network):
        assert row.trained == (0 if row.part.startswith("base model") else row.parameters), row.part
    set_trainable(network, "released")
    rows = {row.part: row for row in parameter_table(network)}
    assert rows["base model: temporal layers"].trained == 0
    assert rows["base model: spatial layers"].trained == rows["base model: spatial layers"].parameters
    assert sum(parameter.numel() for parameter in trainable_parameters(network)) == sum(
        row.trained for row in rows.values()
    )
    concat = new_network(replace(SIZES, short_term="concat"), make_base_model().state_dict())
    set_trainable(concat, "memories")
    assert concat.unet.conv_in.weight.requires_grad
    assert not concat.unet.conv_out.weight.requires_grad


@pytest.mark.slow
def test_gradients_reach_every_memory() -> None:
    """Zero-initialized projections change first. The layers before them get a gradient in the next step."""
    network = new_network(SIZES, make_base_model().state_dict())
    set_trainable(network, "memories")
    task = WindowPredictor(network)
    optimizer = torch.optim.SGD(trainable_parameters(network), lr=0.5)
    data = make_samples()
    for call in range(3):
        random = StepRandom.of("test", call)
        optimizer.zero_grad()
        loss = denoising_loss(task, [data.sample(random.scenes)], scheduler(), random.noise)
        loss.backward()  # type: ignore[no-untyped-call]
        optimizer.step()
    for name in ("cam.controlnet_cond_embedding.conv_in", "cam.encoder.conv_in", "anchor_tokens.context_embedding.0"):
        gradient = network.get_submodule(name).weight.grad
        assert isinstance(gradient, Tensor)
        assert float(gradient.abs().max()) > 0, name


def run(out: Path, stop_after: int | None = None, **settings: object) -> StreamingNetwork:
    network = new_network(SIZES, make_base_model().state_dict())
    recipe = replace(Recipe(4, batch=1, accumulate=2, learning_rate=1e-2), **settings)  # type: ignore[arg-type]
    run_training(
        StreamingTask(network, make_samples(dropout=0.2), scheduler(), recipe, "memories"), out, out, stop_after
    )
    return network


def assert_same_network(one: Path, other: Path) -> None:
    whole, parts = (read_network(folder / "network").state_dict() for folder in (one, other))
    assert all(torch.equal(whole[key], parts[key]) for key in whole)


@pytest.fixture(scope="module")
def runs(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a folder with a finished run, `whole`, and the same run after two of its steps, `stopped`."""
    folder = tmp_path_factory.mktemp("runs")
    run(folder / "whole")
    run(folder / "stopped", stop_after=2)
    return folder


@pytest.mark.slow
def test_resumed_run_equals_an_uninterrupted_one(tmp_path: Path, runs: Path) -> None:
    shutil.copytree(runs / "stopped", tmp_path / "parts")
    run(tmp_path / "parts")
    assert_same_network(runs / "whole", tmp_path / "parts")
    logs = [
        [json.loads(line) for line in (folder / "log.jsonl").read_text().splitlines()]
        for folder in (runs / "whole", tmp_path / "parts")
    ]
    assert logs[0] == logs[1]
    assert [entry["step"] for entry in logs[0]] == [1, 2, 3, 4]


@pytest.mark.core
@pytest.mark.slow
@pytest.mark.parametrize("killed", ["while writing", "between the moves"])
def test_interruption_while_saving_loses_nothing(
    tmp_path: Path, runs: Path, killed: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copytree(runs / "stopped", tmp_path / "parts")

    def interrupt(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    real = Path.rename

    def rename(path: Path, target: Path) -> Path:
        return interrupt() if path.name == "checkpoint.new" else real(path, target)  # type: ignore[func-returns-value]

    with monkeypatch.context() as patched:
        if killed == "while writing":
            patched.setattr("accelerate.accelerator.save_custom_state", interrupt)
        else:
            patched.setattr(Path, "rename", rename)
        with pytest.raises(KeyboardInterrupt):
            run(tmp_path / "parts", stop_after=3)
    run(tmp_path / "parts")
    assert_same_network(runs / "whole", tmp_path / "parts")
    steps = [json.loads(line)["step"] for line in (tmp_path / "parts" / "log.jsonl").read_text().splitlines()]
    assert steps == [1, 2, 3, 4]


def test_the_run_file_of_a_results_folder_is_not_overwritten(tmp_path: Path) -> None:
    (tmp_path / "run.json").write_text('{"schema": 1}')
    with pytest.raises(ValueError, match="belongs to another command"):
        run(tmp_path)
    assert (tmp_path / "run.json").read_text() == '{"schema": 1}'


@pytest.mark.slow
def test_resuming_with_different_settings_is_rejected(tmp_path: Path, runs: Path) -> None:
    shutil.copytree(runs / "stopped", tmp_path, dirs_exist_ok=True)
    with pytest.raises(ValueError, match="different settings \\(learning_rate, seed"):
        run(tmp_path, seed=1, learning_rate=1e-3)
    run(tmp_path, steps=5, stop_after=3)  # the number of steps may change


@pytest.mark.slow
@pytest.mark.parametrize("state", ["stopped", "whole"])
def test_run_of_release_0_2_0_resumes(tmp_path: Path, runs: Path, state: str) -> None:
    old = shutil.copytree(runs / state, tmp_path / "old")
    settings = json.loads((old / "run.json").read_text())
    del settings["weight_decay"]
    settings["sizes"]["unet"] |= LEGACY_UNET_SETTINGS
    (old / "run.json").write_text(json.dumps(settings))
    file = old / "checkpoint" / "custom_checkpoint_0.pkl"
    average = torch.load(file)
    torch.save({"steps": average["optimization_step"], "averages": average["shadow_params"]}, file)
    run(old)
    assert_same_network(runs / "whole", old)
    settings["sizes"]["unet"]["attention_head_dim"] += 1
    (old / "run.json").write_text(json.dumps(settings))
    with pytest.raises(ValueError, match="different settings \\(attention_head_dim"):
        run(old)


@pytest.mark.slow
def test_exported_weights_are_the_ema(tmp_path: Path) -> None:
    network = run(tmp_path, steps=2)
    saved = read_network(tmp_path / "network").state_dict()
    current = network.state_dict()
    start = new_network(SIZES, make_base_model().state_dict()).state_dict()
    name = "injector.middle.proj_out.bias"
    assert not torch.equal(saved[name], current[name])
    assert float((saved[name] - start[name]).norm()) < float((current[name] - start[name]).norm())
    assert torch.equal(saved["unet.conv_in.weight"], start["unet.conv_in.weight"])


@pytest.mark.slow
def test_mixed_precision(tmp_path: Path) -> None:
    network = run(tmp_path, steps=1, mixed_precision="bf16")
    assert all(parameter.dtype == torch.float32 for parameter in network.parameters())


def test_load_function_resolves_or_rejects_a_name() -> None:
    assert load_function("json:loads", "--data") is json.loads
    for name in ("no.such.module:clips", "json:no_such_function", "json"):
        with pytest.raises(ValueError, match=r"--samples .*expected module:function"):
            load_function(name, "--samples")


@pytest.mark.slow
def test_trainable_parameters_of_the_toy_setting() -> None:
    """Only CAM's input convolution is trained in a copied encoder, and only some temporal layers in the base model."""
    trained = {}
    for short_term in ("cam", "sparse", "concat", "none"):
        network = new_network(replace(SIZES, short_term=short_term), make_base_model().state_dict())
        set_trainable(network, "miniature")
        trained[short_term] = {name for name, p in network.named_parameters() if p.requires_grad}
    copied = {name for names in trained.values() for name in names if ".encoder." in name}
    assert copied == {"cam.encoder.conv_in.weight", "cam.encoder.conv_in.bias"}
    layer = "temp_convs.0.conv1.0.weight"
    assert all(f"unet.up_blocks.0.{layer}" in names for names in trained.values())
    assert [kind for kind, names in trained.items() if f"unet.down_blocks.0.{layer}" in names] == ["concat"]
    assert not any("transformer_in" in name or "resnets" in name for names in trained.values() for name in names)
    assert all("anchor_tokens.context_embedding.0.weight" in names for names in trained.values())
    assert [kind for kind, names in trained.items() if "unet.conv_in.weight" in names] == ["concat"]


@pytest.mark.parametrize(
    ("short_term", "encoder"),
    [("cam", "cam.encoder."), ("sparse", "sparse.encoder."), ("concat", "unet."), ("none", "no encoder")],
)
def test_short_term_setting_adds_the_encoder_half_and_freezes_apm(short_term: ShortTerm, encoder: str) -> None:
    network = new_network(replace(SIZES, short_term=short_term), make_base_model().state_dict())
    parameters = dict(network.named_parameters())
    trained = {}
    for setting in ("miniature", "short-term"):
        StreamingTask(network, None, DDIMScheduler(), Recipe(1, 1, 1.0), trained=setting).build()
        trained[setting] = {name for name, parameter in parameters.items() if parameter.requires_grad}
        has_dropout = any(module.p for module in network.modules() if isinstance(module, torch.nn.Dropout))
        assert has_dropout == (setting == "miniature")
    layers = ("conv_in", "time_embedding", "transformer_in", "down_blocks", "mid_block")
    encoder_half = {name for name in parameters if name.startswith(tuple(encoder + layer for layer in layers))}
    apm = set(filter(is_apm_parameter, parameters))
    assert trained["short-term"] == (trained["miniature"] | encoder_half) - apm


@pytest.mark.slow
def test_frozen_modules_stay_in_evaluation_mode() -> None:
    network = new_network(SIZES, make_base_model().state_dict())
    set_trainable(network, "memories")
    training_mode(network)
    assert network.cam.encoder.down_blocks[0].temp_convs[0].conv2[2].training  # dropout
    assert not network.unet.down_blocks[0].temp_convs[0].conv2[2].training


def test_learning_rates() -> None:
    recipe = Recipe(100, 1, learning_rate=2.0, warmup=10, schedule="constant")
    assert [learning_rate(recipe, step) for step in (0, 4, 9, 99)] == [0.2, 1.0, 2.0, 2.0]
    falling = replace(recipe, schedule="cosine")
    assert learning_rate(falling, 50) == pytest.approx(1.0)
    assert learning_rate(falling, 99) < 0.001


def test_settings_from_a_file(tmp_path: Path) -> None:
    """The toy model's settings are stored as an argument file, and the parser accepts all of them."""
    stored = REPOSITORY / "generators" / "mini" / "streaming_t2v.args"
    options = build_parser().parse_args([f"@{stored}", "--out", str(tmp_path), "--short-term", "concat"])
    assert (options.short_term, options.trained, options.batch) == ("concat", "miniature", 8)


def test_omitted_options_keep_the_configuration_values() -> None:
    config = replace(SIZES, short_term="concat", long_term=False, cam_positions=True)
    assert (
        apply_config_options(
            config, build_parser().parse_args(["--base", "b", "--data", "d", "--out", "o", "--steps", "1"])
        )
        == config
    )
    arguments = ["--base", "b", "--data", "d", "--out", "o", "--steps", "1", "--short-term", "none", "--no-long-term"]
    changed = apply_config_options(SIZES, build_parser().parse_args(arguments))
    assert (changed.short_term, changed.long_term, changed.cam_positions) == ("none", False, False)


def test_frozen_encoders_run_without_autocast(monkeypatch: pytest.MonkeyPatch) -> None:
    seen = []
    encode = FakeCodec.encode

    def recording_encode(codec: FakeCodec, frames: Tensor, noise: Tensor | None = None) -> Tensor:
        seen.append(torch.is_autocast_enabled("cpu"))
        return encode(codec, frames, noise)

    monkeypatch.setattr(FakeCodec, "encode", recording_encode)
    data = make_samples()
    with torch.autocast("cpu", torch.bfloat16):
        data.sample(np.random.default_rng(0))
    assert seen == [False]
