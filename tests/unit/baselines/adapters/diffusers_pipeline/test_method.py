"""Tests of the diffusers adapter, with the real pipeline classes and tiny random models."""

import inspect
import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import diffusers
import numpy as np
import pytest
import transformers
from diffusers.models.attention_processor import AttnProcessor2_0
from safetensors.torch import load_file, save_file

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.diffusers_pipeline.pipeline_specs import PIPELINE_SPECS
from generators.api import Frames, Request, TextChange
from generators.supervision.video_context import video_context
from generators.weights import MissingWeightsError
from tests.support import tiny_modern
from tests.support.models.adapter_requests import SIZE, make_request, moving_chunk, run_adapter

pytestmark = pytest.mark.filterwarnings("ignore")  # diffusers and transformers warn about the tiny configurations.

SMALL = 32
"""The size for tests with many frames or calls."""
QUICK = {"num_inference_steps": 2, "max_sequence_length": 32}

Folder = Callable[[str], Path]


@pytest.fixture(scope="session")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Folder:
    """Return a function that saves a tiny pipeline on first use and returns its folder."""
    root, folders = tmp_path_factory.mktemp("tiny"), {}

    def get(name: str) -> Path:
        if name not in folders:
            folders[name] = tiny_modern.save(name, root / name)
        return folders[name]

    return get


def build_adapter(folder: Folder, name: str, **settings: Any) -> DiffusersVideo:
    arguments = {**QUICK, **settings.pop("arguments", {})}
    pipeline = settings.pop("pipeline", tiny_modern.load_pipeline_specs()[name]["pipeline"])
    return DiffusersVideo(pipeline=pipeline, weights=str(folder(name)), arguments=arguments, **settings)


# -- Validation before any weights load --------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"pipeline": "WanImageToVideoPipeline", "num_frames": 80}, "num_frames = 80: .* use 77 or 81"),
        ({"pipeline": "LTXConditionPipeline", "num_frames": 120}, "use 113 or 121"),
        ({"pipeline": "Cosmos2_5_PredictBasePipeline", "num_frames": 92}, "use 89 or 93"),
        ({"pipeline": "SkyReelsV2DiffusionForcingVideoToVideoPipeline", "num_frames": 17}, "the first 17 repeat"),
        ({"pipeline": "WanImageToVideoPipeline", "height": 488}, "height = 488: .* set height to 480 or 496"),
        ({"pipeline": "HeliosPyramidPipeline", "width": 80}, "set width to 64 or 128"),
        ({"pipeline": "Kandinsky5I2VPipeline", "num_frames": 13}, "num_frames must be at least 17"),
        ({"pipeline": "WanVACEPipeline", "context_frames": 16}, "ignore the newest 3: use 13 or 17"),
        ({"pipeline": "LTX2ConditionPipeline", "context_frames": 16}, "ignore the newest 7: use 9 or 17"),
        ({"pipeline": "AnyFlowFARPipeline", "context_frames": 9}, "use 1 or 13"),
        ({"pipeline": "HeliosPipeline", "context_frames": 16}, "context_frames must be at least 33"),
        ({"pipeline": "WanImageToVideoPipeline", "context_frames": 5}, "takes a single image"),
        ({"pipeline": "MochiPipeline"}, "MochiPipeline has no built-in defaults: also set takes, frame_step"),
        ({"pipeline": "MiniMaxH3ModularPipeline", "num_frames": 137}, r"17k \+ 5 frames .* use 124 or 141"),
        ({"pipeline": "MiniMaxH3ModularPipeline", "num_frames": 107}, "num_frames must be at least 124"),
        ({"pipeline": "MiniMaxH3ModularPipeline", "num_frames": 362}, "num_frames must be at most 345"),
        ({"pipeline": "WanPipeline", "drop": "all"}, "drop = 'all'"),
        ({"pipeline": "WanPipeline", "takes": "sound"}, "takes"),
        ({"pipeline": "WanPipeline", "names": {"rate": "fps"}}, r"unknown key names\.rate"),
        ({}, "pipeline is missing"),
    ],
)  # fmt: skip
def test_settings_that_a_pipeline_would_change_silently_are_rejected(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        DiffusersVideo(weights="nowhere", **settings)


@pytest.mark.parametrize("name", PIPELINE_SPECS)
def test_pipeline_that_samples_noise_on_the_gpu_gets_a_gpu_generator(
    name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    module = inspect.getmodule(getattr(diffusers, name))
    assert module is not None
    samples_on_device = re.search(r"torch\.rand\w*\([^)]*device=device, generator=generator", inspect.getsource(module))
    devices = []
    monkeypatch.setattr(
        "baselines.adapters.diffusers_pipeline.method.seeded_generator", lambda seed, device: devices.append(device)
    )
    with pytest.raises(MissingWeightsError):
        run_adapter(DiffusersVideo(pipeline=name, weights="nowhere/at/all", device="cuda:1"), make_request())
    assert devices == ["cuda:1" if samples_on_device else "cpu"]


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"arguments": {"guidence_scale": 5.0}}, "has no argument 'guidence_scale'; try one of: guidance_scale"),
        ({"arguments": {"num_frames": 17}}, "use the method's num_frames setting"),
        ({"arguments": {"height": 64}}, "use the method's height setting"),
        ({"names": {"fps": "frame_rate"}}, "names: .* has no argument 'frame_rate'"),
        ({"pipeline": "WanImageToVidPipeline", "takes": "image", "frame_step": 4, "size_multiple": 16, "drop": 1},
         "has no pipeline 'WanImageToVidPipeline'; similar names: WanImageToVideoPipeline"),
        ({"height": 72, "width": 64, "size_multiple": 8, "arguments": {"nothing": 1}}, "no argument 'nothing'"),
    ],
)  # fmt: skip
def test_arguments_are_checked_before_weights_are_resolved(settings: dict[str, Any], message: str) -> None:
    adapter = DiffusersVideo(**{"pipeline": "WanImageToVideoPipeline", "weights": "nowhere/at/all"} | settings)
    with pytest.raises(ValueError, match=message):
        run_adapter(adapter, make_request())


def test_unsupported_requested_resolution_is_rejected() -> None:
    adapter = DiffusersVideo(pipeline="WanImageToVideoPipeline", weights="nowhere")
    with pytest.raises(ValueError, match=r"height = 72: .* set height to 64 or 80"):
        run_adapter(adapter, Request("a ball", 0, 40, 72, 64, 10.0))


# -- Conditioning frames and new frames --------------------------------------------------------------------------------


class Spy:
    """A wrapper around a pipeline that records the arguments and the output of every call."""

    def __init__(self, adapter: DiffusersVideo) -> None:
        self.calls: list[dict[str, Any]] = []
        self.outputs: list[np.ndarray] = []
        self._pipeline = adapter._pipeline
        adapter.__dict__["_pipeline"] = self

    def __call__(self, **arguments: Any) -> Any:
        self.calls.append(arguments)
        output = self._pipeline(**arguments)
        self.outputs.append(output.frames[0])
        return output


def to_uint8(output: np.ndarray) -> Frames:
    return np.rint(output * 255).astype(np.uint8)


@pytest.mark.slow
def test_image_pipeline_gets_the_newest_frame_and_its_first_output_frame_is_dropped(folder: Folder) -> None:
    adapter = build_adapter(folder, "wan22_a14b_i2v", num_frames=17)
    spy = Spy(adapter)
    video = run_adapter(adapter, make_request(size=SMALL))
    assert [len(output) for output in spy.outputs] == [17, 17]
    np.testing.assert_array_equal(np.asarray(spy.calls[0]["image"]), moving_chunk(size=SMALL).frames[-1])
    np.testing.assert_array_equal(np.asarray(spy.calls[1]["image"]), video[15])
    np.testing.assert_array_equal(video[:16], to_uint8(spy.outputs[0])[1:])
    np.testing.assert_array_equal(video[16:], to_uint8(spy.outputs[1])[1:9])


@pytest.mark.slow
def test_video_pipeline_gets_the_newest_frames_and_their_repeats_are_dropped(folder: Folder) -> None:
    adapter = build_adapter(folder, "skyreels_v2_df_v2v", num_frames=33, arguments={"base_num_frames": 33})
    spy = Spy(adapter)
    video = run_adapter(adapter, make_request(56, size=SMALL))
    sent = [np.stack([np.asarray(image) for image in call["video"]]) for call in spy.calls]
    assert [(len(frames), call["overlap_history"]) for frames, call in zip(sent, spy.calls, strict=True)] == [
        (13, 13), (17, 17), (17, 17)
    ]  # fmt: skip
    np.testing.assert_array_equal(sent[0], moving_chunk(size=SMALL).frames[3:])
    np.testing.assert_array_equal(sent[1], video[3:20])
    assert [len(output) for output in spy.outputs] == [46, 50, 50]  # The context, then 33 frames that repeat it first.
    np.testing.assert_array_equal(video[:20], to_uint8(spy.outputs[0])[26:])


@pytest.mark.slow
def test_conditions_hold_exactly_the_nine_newest_frames(folder: Folder) -> None:
    for name in ("ltx_condition", "ltx2_condition"):
        extra = {"spatio_temporal_guidance_blocks": [1]} if name == "ltx2_condition" else {}
        adapter = build_adapter(folder, name, num_frames=17, arguments=extra)
        spy = Spy(adapter)
        start = moving_chunk()
        run_adapter(adapter, make_request(24), start)
        (condition,) = spy.calls[0]["conditions"]
        frames = condition.frames if name == "ltx2_condition" else condition.video
        np.testing.assert_array_equal(np.stack([np.asarray(frame) for frame in frames]), start.frames[7:])


@pytest.mark.slow
def test_mask_is_black_for_conditioning_frames_and_white_for_new_frames(folder: Folder) -> None:
    adapter = build_adapter(folder, "wan_vace", num_frames=17)
    spy = Spy(adapter)
    run_adapter(adapter, make_request(20))
    call = spy.calls[0]
    assert len(call["video"]) == len(call["mask"]) == call["num_frames"] == 17
    assert [int(np.asarray(mask).max()) for mask in call["mask"]] == [0] * 13 + [255] * 4
    np.testing.assert_array_equal(np.asarray(call["video"][12]), moving_chunk().frames[-1])
    assert {int(np.asarray(frame).min()) for frame in call["video"][13:]} == {128}


@pytest.mark.slow
def test_short_context_is_padded_with_its_first_frame(folder: Folder) -> None:
    adapter = build_adapter(folder, "helios")
    spy = Spy(adapter)
    video = run_adapter(adapter, make_request(40, size=SMALL))
    sent = np.stack([np.asarray(image) for image in spy.calls[0]["video"]])
    assert len(sent) == 33
    np.testing.assert_array_equal(sent[17:], moving_chunk(size=SMALL).frames)
    assert (sent[:17] == moving_chunk(size=SMALL).frames[0]).all()
    np.testing.assert_array_equal(video, to_uint8(spy.outputs[0])[:24])


@pytest.mark.slow
def test_every_conditioning_frame_affects_the_video(folder: Folder) -> None:
    """A pipeline could silently ignore frames. Each frame that it receives must change the video, and no other."""
    for name, num_read, num_frames in (("skyreels_v2_df_v2v", 13, 21), ("ltx_condition", 9, 17)):
        extra = {"base_num_frames": 21} if name == "skyreels_v2_df_v2v" else {}
        adapter = build_adapter(folder, name, num_frames=num_frames, arguments=extra)
        request = make_request(17)
        reference = run_adapter(adapter, request)
        for offset in (1, num_read, num_read + 1):
            start = moving_chunk()
            start.frames[-offset] = 255 - start.frames[-offset]
            assert (run_adapter(adapter, request, start) != reference).any() == (offset <= num_read), (name, offset)


@pytest.mark.slow
def test_tensor_pipeline_gets_floats_in_unit_range(folder: Folder) -> None:
    adapter = build_adapter(folder, "anyflow_far", num_frames=25, arguments={"chunk_partition": [1, 3, 3]})
    spy = Spy(adapter)
    run_adapter(adapter, make_request(28))
    video = spy.calls[0]["video"]
    assert tuple(video.shape) == (1, 13, 3, SIZE, SIZE)
    assert video.is_floating_point()
    assert float(video.max()) <= 1.0
    np.testing.assert_array_equal(to_uint8(video[0].permute(0, 2, 3, 1).numpy()), moving_chunk().frames[3:])


# -- Generation loop and loading ---------------------------------------------------------------------------------------


@pytest.mark.slow
def test_video_is_deterministic_even_if_the_pipeline_uses_the_global_random_state(folder: Folder) -> None:
    import torch

    noisy = {"base_num_frames": 33, "addnoise_condition": 20}
    adapter = build_adapter(folder, "skyreels_v2_df_v2v", num_frames=33, arguments=noisy)
    request = make_request(36, size=SMALL)
    first = run_adapter(adapter, request)
    torch.manual_seed(99)
    expected = torch.rand(2)
    torch.manual_seed(99)
    np.testing.assert_array_equal(first, run_adapter(adapter, request))
    assert torch.equal(torch.rand(2), expected)
    assert (first != run_adapter(adapter, make_request(36, size=SMALL, seed=1))).any()


@pytest.mark.slow
def test_frame_rate_comes_from_the_setting_or_the_request(folder: Folder) -> None:
    for fps, expected_fps in ((24.0, 24), (0.0, 10)):
        adapter = build_adapter(folder, "ltx_condition", num_frames=17, fps=fps)
        spy = Spy(adapter)
        run_adapter(adapter, make_request(18))
        assert spy.calls[0]["frame_rate"] == expected_fps


@pytest.mark.slow
def test_frames_are_padded_to_the_native_resolution(folder: Folder) -> None:
    adapter = build_adapter(folder, "wan22_a14b_i2v", num_frames=17, height=64, width=96)
    spy = Spy(adapter)
    video = run_adapter(adapter, make_request(20))
    assert video.shape == (4, SIZE, SIZE, 3)
    assert np.asarray(spy.calls[0]["image"]).shape == (64, 96, 3)
    assert np.asarray(spy.calls[0]["image"])[:, :16].max() == 0  # padded with black


@pytest.mark.slow
def test_silently_changed_output_resolution_is_detected(folder: Folder) -> None:
    adapter = build_adapter(folder, "wan22_ti2v_5b", num_frames=17, height=80, width=80)
    with pytest.raises(ValueError, match="changed the resolution, set size_multiple"):
        run_adapter(adapter, make_request(20))


def test_all_missing_frames_in_one_call(folder: Folder) -> None:
    adapter = build_adapter(folder, "ltx_i2v_long", arguments={
        "temporal_tile_size": 24, "temporal_overlap": 8, "decode_horizontal_tiles": 1, "decode_vertical_tiles": 1,
    })  # fmt: skip
    spy = Spy(adapter)
    assert len(run_adapter(adapter, make_request(56))) == 40
    assert [call["num_frames"] for call in spy.calls] == [41]
    assert spy.calls[0]["seed"] != 0  # The pipeline's default seed would give every chunk the same noise.


@pytest.mark.slow
def test_prompt_change_ends_a_chunk(folder: Folder) -> None:
    adapter = build_adapter(folder, "wan22_a14b_i2v", num_frames=17)
    spy = Spy(adapter)
    request = make_request(40, size=SMALL, changes=(TextChange(20, "a blue ball"), TextChange(30, "night")))
    chunks = list(adapter.generate(request, moving_chunk(size=SMALL)))
    assert [len(chunk) for chunk in chunks] == [4, 10, 10]
    assert [call["prompt"] for call in spy.calls] == ["a red ball", "a blue ball", "night"]


def text_to_video(folder: Folder, **settings: Any) -> DiffusersVideo:
    """Return Wan 2.2 5B as a text-to-video pipeline, although its folder names the image-to-video class."""
    sizes = {"num_frames": 17, "size_multiple": 32} | settings
    return build_adapter(folder, "wan22_ti2v_5b", pipeline="WanPipeline", **sizes)


@pytest.mark.slow
def test_text_to_video_pipeline_generates_a_first_chunk(folder: Folder) -> None:
    adapter = text_to_video(folder, height=64, width=96)
    start = adapter.draw(make_request())
    assert start.frames.shape == (16, SIZE, SIZE, 3)
    assert start.base.shape == (16, 64, 64, 3)
    np.testing.assert_array_equal(start.frames, adapter.draw(make_request(99)).frames)
    assert (start.frames != adapter.draw(make_request(seed=1)).frames).any()
    with pytest.raises(ValueError, match="cannot generate a first chunk"):
        build_adapter(folder, "wan22_a14b_i2v").draw(make_request())
    with pytest.raises(ValueError, match="increase num_frames"):
        text_to_video(folder, num_frames=9).draw(make_request())


@pytest.mark.slow
def test_text_to_video_pipeline_generates_every_frame(folder: Folder) -> None:
    adapter = text_to_video(folder)
    assert len(run_adapter(adapter, make_request(20))) == 20


def test_replacing_the_transformers_own_processors_gets_a_warning(folder: Folder) -> None:
    with video_context("variant", None, {}) as context:
        denoiser = build_adapter(folder, "wan22_a14b_i2v", num_frames=17).get_denoiser()
    assert context.list_warnings() == []
    denoiser.set_attn_processor(AttnProcessor2_0())
    (warning,) = context.list_warnings()
    assert "were replaced (WanAttnProcessor)" in warning


def test_components_scheduler_and_precision_are_applied(folder: Folder) -> None:
    import torch

    weights = folder("wan22_a14b_i2v")
    adapter = build_adapter(folder, "wan22_a14b_i2v", num_frames=17, dtype="bfloat16", part_dtypes={"vae": "float32"},
                  parts={"transformer_2": str(weights / "transformer")}, scheduler="UniPCMultistepScheduler",
                  scheduler_settings={"flow_shift": 3.0})  # fmt: skip
    pipeline = adapter._pipeline
    assert pipeline.vae.dtype == torch.float32
    assert pipeline.text_encoder.dtype == torch.bfloat16
    assert pipeline.scheduler.config.flow_shift == 3.0
    for a, b in zip(pipeline.transformer.parameters(), pipeline.transformer_2.parameters(), strict=True):
        assert torch.equal(a, b)


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        ({"scheduler": "FlowMatchEulerDiscreteScheduler", "scheduler_settings": {"flow_shift": 3.0}}, "'flow_shift'"),
        ({"parts": {"unet": "transformer"}}, r"parts\.unet"),
    ],
)
def test_settings_that_a_pipeline_would_ignore_are_rejected(
    folder: Folder, settings: dict[str, Any], message: str
) -> None:
    weights = folder("wan22_a14b_i2v")
    parts = {name: str(weights / subfolder) for name, subfolder in settings.pop("parts", {}).items()}
    with pytest.raises(ValueError, match=message):
        run_adapter(build_adapter(folder, "wan22_a14b_i2v", num_frames=17, parts=parts, **settings), make_request())


@pytest.mark.parametrize("part", ["transformer", "text_encoder"])
def test_checkpoint_with_missing_tensors_is_rejected(folder: Folder, tmp_path: Path, part: str) -> None:
    weights = shutil.copytree(folder("wan22_a14b_i2v"), tmp_path / "own")
    (file,) = (weights / part).glob("*.safetensors")
    tensors = load_file(file)
    removed_key = next(name for name in tensors if name.endswith("norm.weight") or ".norm_q." in name)
    save_file({name: tensor for name, tensor in tensors.items() if name != removed_key}, file, {"format": "pt"})
    adapter = DiffusersVideo(pipeline="WanImageToVideoPipeline", weights=str(weights), num_frames=17)
    with pytest.raises(MissingWeightsError, match=rf"is missing tensors \({re.escape(removed_key)}\)"):
        run_adapter(adapter, make_request())


def test_tokenizer_without_its_vocabulary_is_rejected(folder: Folder, tmp_path: Path) -> None:
    """If the SentencePiece file is missing, transformers loads a tokenizer that maps every word to <unk>."""
    empty_tokenizer = transformers.T5Tokenizer(
        vocab=[("<pad>", 0.0), ("</s>", 0.0), ("<unk>", 0.0), ("▁", -1.0)], extra_ids=0
    )
    empty_tokenizer.save_pretrained(tmp_path)
    adapter = build_adapter(folder, "wan22_a14b_i2v", num_frames=17, parts={"tokenizer": str(tmp_path)})
    with pytest.raises(MissingWeightsError, match=r"tokenizer in .* maps all prompts to the same tokens"):
        run_adapter(adapter, make_request())


@pytest.mark.slow
def test_the_guider_is_set(folder: Folder) -> None:
    adapter = DiffusersVideo(
        pipeline="HunyuanVideo15ImageToVideoPipeline", weights=str(folder("hunyuan15_i2v")), num_frames=17,
        guider={"guidance_scale": 2.5}, arguments={"num_inference_steps": 2},
    )  # fmt: skip
    assert adapter._pipeline.guider.guidance_scale == 2.5
    assert "height" not in inspect.signature(type(adapter._pipeline).__call__).parameters
    # The frames are resized from the pipeline's own resolution.
    assert run_adapter(adapter, make_request(20)).shape == (4, SIZE, SIZE, 3)
