"""The presets of the `modern` profile, adapted to the pipelines of `tiny_modern`."""

from pathlib import Path
from typing import Any

from baselines.adapters.diffusers_pipeline.checks import nearest_valid_counts
from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from bench.config.plugin import strip_description
from bench.config.profile import load_profile
from bench.config.profile_sections import CLASS_KEY
from bench.config.settings import construct, resolve_settings
from tests.support import tiny_modern

PROFILE = load_profile("modern")
SECTIONS = {name: section for name, section in PROFILE.methods.items() if CLASS_KEY in section}

PROMPT = {"template": "{}", "crop_start": 0}
IMAGE_PROMPT = PROMPT | {"image_emb_len": 49, "image_emb_start": 5, "image_emb_end": 54}
SHORT = {"max_sequence_length": 32}
TINY: dict[str, tuple[str, dict[str, Any]]] = {
    "anyflow_far_1_3b": ("anyflow_far", SHORT | {"chunk_partition": [1, 3, 3]}),
    "anyflow_far_14b": ("anyflow_far", SHORT | {"chunk_partition": [1, 3, 3]}),
    "cogvideox_5b_i2v": ("cogvideox_i2v", SHORT),
    "cogvideox15_5b_i2v": ("cogvideox15_i2v", SHORT),
    "cosmos2_2b": ("cosmos2_v2w", SHORT),
    "cosmos2_14b": ("cosmos2_v2w", SHORT),
    "cosmos25_2b": ("cosmos25_base", {"max_sequence_length": 64}),
    "cosmos3_nano": ("cosmos3", {}),
    "echo": ("echo", SHORT | {"sigmas": [1.0, 0.5, 0.0]}),
    "framepack": ("framepack", {"max_sequence_length": 64, "prompt_template": PROMPT, "latent_window_size": 3}),
    "framepack_f1": ("framepack", {"max_sequence_length": 64, "prompt_template": PROMPT, "latent_window_size": 3}),
    "helios_base": ("helios", SHORT),
    # On a CPU the default gamma of the pyramid's noise, 1/3, leaves no room for rounding in a Cholesky factor.
    "helios_distilled": ("helios_pyramid", SHORT),
    "hunyuan_i2v": ("hunyuan_i2v_token_replace", {"max_sequence_length": 64, "prompt_template": IMAGE_PROMPT}),
    "hunyuan15_i2v": ("hunyuan15_i2v", {}),
    "kandinsky5_i2v_lite": ("kandinsky5_i2v", {"max_sequence_length": 1023}),
    "kandinsky5_i2v_pro": ("kandinsky5_i2v", {"max_sequence_length": 1023}),
    "ltx2_19b": ("ltx2_condition", SHORT | {"spatio_temporal_guidance_blocks": [1]}),
    "ltx_098_13b_distilled": ("ltx_condition", SHORT),
    "minimax_h3": ("minimax_h3", {}),
    "sana_video_2b": ("sana_i2v", SHORT | {"complex_human_instruction": None}),
    "skyreels_v2_df_1_3b": ("skyreels_v2_df_v2v", SHORT | {"base_num_frames": 33}),
    "skyreels_v2_df_14b": ("skyreels_v2_df_v2v", SHORT | {"base_num_frames": 33}),
    "wan21_i2v_14b": ("wan21_i2v", SHORT),
    "wan21_vace_14b": ("wan_vace", SHORT),
    "wan21_vace_1_3b": ("wan_vace", SHORT),
    "wan22_i2v_a14b": ("wan22_a14b_i2v", SHORT),
    "wan22_ti2v_5b": ("wan22_ti2v_5b", SHORT),
}
"""For each preset, the name of its tiny pipeline and the extra arguments that the tiny models need."""
NEED_64_PIXELS = ("cogvideox_5b_i2v", "echo", "helios_distilled", "ltx2_19b")


def tiny_settings(name: str, folder: Path) -> dict[str, Any]:
    """Return a preset's settings with the weights, resolution and steps replaced to fit its tiny pipeline."""
    table, extra = TINY[name]
    section = strip_description(SECTIONS[name])
    preset = resolve_settings(DiffusersVideo, section, {}, name)
    spec = construct(DiffusersVideo, preset | {"device": "cuda"}, name).facts
    tiny_modern.save(table, folder)
    steps = {"num_inference_steps": 2} if "num_inference_steps" in preset["arguments"] else {}
    min_frames = max(spec.context_frames + 12, spec.least_frames)
    frames = nearest_valid_counts(min_frames, spec.frame_step)[1] if preset["num_frames"] else 0
    side = 64 if name in NEED_64_PIXELS else 32
    return preset | {
        "weights": str(folder), "revision": "", "device": "cpu", "dtype": "float32", "offload": "none", "height": side,
        "width": side, "compile": False, "num_frames": 33 if "SkyReels" in preset["pipeline"] else frames,
        "parts": {part: str(folder / part) for part in preset["parts"]},
        "arguments": preset["arguments"] | steps | extra,
    }  # fmt: skip
