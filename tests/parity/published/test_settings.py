"""The settings with which the `paper` and `table1` profiles build each method and metric are those of the originals.

Most settings are checked again where they take effect, in the other files. Those use small frames, so the resolutions
are checked only here.
"""

from dataclasses import asdict

import numpy as np
import pytest
from PIL import Image
from torchvision.models import get_weight

from baselines.padding import letterbox
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.protocol import packaged_protocols
from bench.config.settings import construct, resolve_settings, shared_settings
from generators.frames import resize
from generators.weights.entries import weights_table
from tests.parity.published.originals import read_original
from tests.parity.published.runs import PAPER, START_FRAMES, build_method

TABLE_1 = load_profile("table1")

animatediff = read_original("animatediff")
dynamicrafter = read_original("dynamicrafter")
freenoise = read_original("freenoise")
i2vgen_xl = read_original("i2vgen_xl")
mawe = read_original("mawe")
modelscope = read_original("modelscope")
opensora = read_original("opensora")
opensora_plan = read_original("opensora_plan")
refiner = read_original("refiner")
seine = read_original("seine")
streaming_t2v = read_original("streaming_t2v")
svd = read_original("svd")
vbench = read_original("vbench")

MOVED_REPOSITORIES = {
    "damo-vilab/text-to-video-ms-1.7b": "ali-vilab/text-to-video-ms-1.7b",
    "damo-vilab/i2vgen-xl": "ali-vilab/i2vgen-xl",
    "runwayml/stable-diffusion-v1-5": "stable-diffusion-v1-5/stable-diffusion-v1-5",
    "xinyuanc91/SEINE": "Vchitect/SEINE",
}


def on_hub(repository):
    return f"hub:{MOVED_REPOSITORIES.get(repository, repository)}"


REFINER = {
    "canvas_width": refiner.upscale_size[0],
    "canvas_height": refiner.upscale_size[1],
    "refiner_start": refiner.total_noise_levels - 1,
    "refiner_steps": refiner.steps,
    "refiner_guidance_scale": refiner.guide_scale,
}
FIRST_CHUNK = REFINER | {
    "weights": on_hub(modelscope.weights),
    "variant": modelscope.variant,
    "dtype": modelscope.torch_dtype,
    "scheduler": modelscope.scheduler,
    "num_inference_steps": modelscope.num_inference_steps,
    "num_frames": streaming_t2v.video_length,
    "base_height": modelscope.height,
    "base_width": modelscope.width,
}
STREAMING_T2V = REFINER | {
    "weights": on_hub(streaming_t2v.weights),
    "base_weights": on_hub(streaming_t2v.pipeline_repo),
    "variant": modelscope.variant,
    "base_height": streaming_t2v.height,
    "base_width": streaming_t2v.width,
    "num_inference_steps": streaming_t2v.num_inference_steps,
    "eta": streaming_t2v.eta,
    "guidance_scale": streaming_t2v.guidance_scale,
    "negative_prompt": streaming_t2v.negative_prompt,
    "dtype": streaming_t2v.dtype,
    "refiner_dtype": refiner.unet_dtype,
    "refiner_chunk": refiner.chunk,
    "refiner_overlap": refiner.overlap,
    "blending": "released",
}
ANIMATEDIFF = {
    "weights": on_hub(animatediff.pretrained_model_path),
    "height": animatediff.H,
    "width": animatediff.W,
    "num_inference_steps": animatediff.steps,
}
OPENSORA = {
    "weights": on_hub(opensora.weights),
    "vae": on_hub(opensora.vae),
    "text_encoder": on_hub(opensora.text_encoder),
    "dtype": opensora.dtype,
    "text_dtype": opensora.text_dtype,
    "num_frames": opensora.num_frames,
    "conditioning_frames": opensora.condition_frame_length // opensora.latents_per_segment * opensora.micro_frame_size,
    "num_inference_steps": opensora.num_sampling_steps,
    "guidance_scale": opensora.cfg_scale,
    "fps": opensora.fps,
    "prompt_suffix": opensora.score_format.format(prompt="", aes=opensora.aes),
}
PUBLISHED_SETTINGS = {
    "first_chunk": FIRST_CHUNK,
    "naive": FIRST_CHUNK,
    "streaming_t2v": STREAMING_T2V,
    "streaming_t2v_refined": STREAMING_T2V
    | {
        "refined_height": refiner.upscale_size[1],
        "refined_width": refiner.upscale_size[0] - 2 * refiner.cropped_columns,
    },
    "svd": {
        "weights": on_hub(svd.weights),
        "num_frames": svd.num_frames,
        "height": svd.size[0],
        "width": svd.size[1],
    },
    "i2vgen_xl": {
        "weights": on_hub(i2vgen_xl.weights),
        "num_frames": i2vgen_xl.max_frames,
        "width": i2vgen_xl.resolution[0],
        "height": i2vgen_xl.resolution[1],
    },
    "dynamicrafter_xl": {
        "weights": on_hub(dynamicrafter.weights),
        "num_frames": dynamicrafter.video_length,
        "height": dynamicrafter.height,
        "width": dynamicrafter.width,
    },
    "seine": {
        "weights": on_hub(seine.weights),
        "base": on_hub(seine.base),
        "dtype": seine.dtype,
        "num_frames": seine.num_frames,
        "height": seine.square_size[0],
        "width": seine.square_size[1],
        "sampler": seine.sample_method,
    },
    "sparsectrl": ANIMATEDIFF | {"num_frames": animatediff.L},
    "freenoise": {
        "weights": on_hub(freenoise.weights),
        "height": freenoise.height,
        "width": freenoise.width,
        "context_length": freenoise.window_size,
        "context_stride": freenoise.window_stride,
    },
    "freenoise_animatediff": ANIMATEDIFF | {"guidance_scale": animatediff.default_guidance_scale},
    "opensora": OPENSORA,
    "streaming_opensora": OPENSORA,
    "opensora_plan": {
        "weights": on_hub(opensora_plan.weights),
        "transformer": opensora_plan.transformer,
        "text_encoder": on_hub(opensora_plan.text_encoder_name),
        "dtype": opensora_plan.weight_dtype,
        "text_dtype": opensora_plan.weight_dtype,
        "num_frames": opensora_plan.num_frames,
        "height": opensora_plan.height,
        "width": opensora_plan.width,
        "vae_tiling": opensora_plan.enable_tiling,
    },
}


PROFILE_ONLY = {"device", "dtype", "variant", "refiner", "refiner_dtype", "per_frame_norm", "batch"}
"""Settings whose defaults suit a CPU or the toy models."""


PAPER_MODELS = [name for name, section in PAPER.methods.items() if not section.is_preset]


def build_metric(name, profile=PAPER):
    metric_class = find_plugins().metrics[name].cls
    settings = resolve_settings(metric_class, profile.metrics[name], shared_settings(profile.run), name)
    return construct(metric_class, settings, name)


def test_every_section_of_the_profile_is_checked():
    assert set(PUBLISHED_SETTINGS) == {"first_chunk", *PAPER_MODELS}


@pytest.mark.parametrize("name", PUBLISHED_SETTINGS)
def test_method_has_the_published_settings(name):
    method = build_method(name)
    assert {setting: getattr(method, setting) for setting in PUBLISHED_SETTINGS[name]} == PUBLISHED_SETTINGS[name]
    assert build_method(name, TABLE_1) == method


@pytest.mark.parametrize("name", sorted(PUBLISHED_SETTINGS.keys() - {"streaming_opensora"}))
def test_the_class_defaults_to_the_settings_of_the_profile(name):
    method = build_method(name)
    default = type(method)(**{setting: getattr(method, setting) for setting in PROFILE_ONLY & vars(method).keys()})
    if name == "seine":  # Its default depends on the sampler.
        default.num_inference_steps = default.steps
    assert default == method


@pytest.mark.parametrize(
    ("variant", "name"),
    [("naive", "first_chunk"), ("streaming_t2v_refined", "streaming_t2v"), ("streaming_opensora", "opensora")],
)
def test_a_variant_has_the_settings_of_its_model(variant, name):
    settings = asdict(build_method(name))
    assert {setting: getattr(build_method(variant), setting) for setting in settings} == settings


def test_padding_is_cropped_away_as_streaming_t2v_crops_it():
    assert all(getattr(build_method(name), "unpad", True) for name in PAPER_MODELS)


def test_frames_are_resized_with_pillows_default_filter_as_streaming_t2v_resizes_them():
    assert np.array_equal(resize(START_FRAMES[:1], 24, 40)[0], Image.fromarray(START_FRAMES[0]).resize((40, 24)))


@pytest.mark.parametrize("profile", [PAPER, TABLE_1], ids=["paper", "table1"])
def test_videos_have_the_size_that_remains_of_the_refiners_canvas(profile):
    width, height = refiner.upscale_size
    assert (profile.video.height, profile.video.width) == (height, width - 2 * refiner.cropped_columns)


def test_table_1_asks_for_the_videos_that_the_profile_generates():
    asked = packaged_protocols()["table1"].asked
    assert (*asked.frames, *asked.size) == (TABLE_1.video.num_frames, TABLE_1.video.height, TABLE_1.video.width)


def test_a_square_frame_is_padded_as_streaming_t2v_pads_it_for_svd():
    method = build_method("svd")
    white = np.full((1, PAPER.video.height, PAPER.video.width, 3), 255, np.uint8)
    height, _ = svd.size
    margin = [0] * modelscope.svd_margin
    assert (letterbox(white, method.height, method.width)[0, :, :, 0] == [*margin, *[255] * height, *margin]).all()


@pytest.mark.parametrize("profile", [PAPER, TABLE_1], ids=["paper", "table1"])
def test_mawe_has_the_settings_of_the_official_script(profile):
    metric = build_metric("mawe", profile)
    assert (metric.coeff, metric.size) == (mawe.coeff, mawe.size)
    assert (metric.flow, metric.flow_weights, metric.flow_precision) == (mawe.flow, "", mawe.dtype)
    (weights,) = [entry for entry in weights_table() if "mawe" in entry.methods]
    assert get_weight(weights.repository) is get_weight(mawe.flow_weights)


def test_clip_has_the_activation_that_openais_weights_need():
    metric = build_metric("clip")
    assert metric.pretrained == "openai"
    assert metric.model.endswith("-quickgelu") == read_original("open_clip").openai_quick_gelu


def test_table_1_converts_colors_like_the_official_script():
    assert TABLE_1.run.color_conversion == "fast"


@pytest.mark.parametrize("name", ["imaging_quality", "motion_smoothness", "overall_consistency"])
def test_metric_loads_the_checkpoint_of_vbench(name):
    assert build_metric(name).weights.endswith(getattr(vbench, name).replace("/resolve/main", ""))


def test_subject_consistency_loads_timms_copies_of_the_models_of_vbench():
    copies = {
        "dino_vitb16": "hub:timm/vit_base_patch16_224.dino",
        "dinov2_vitb14": "hub:timm/vit_base_patch14_dinov2.lvd142m",
    }
    long_metric = build_metric("subject_consistency_long")
    assert build_metric("subject_consistency").weights == long_metric.weights == copies[vbench.subject_model]
    assert long_metric.long_weights == copies[vbench.long_subject_model]
