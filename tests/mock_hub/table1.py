"""Mock Hub repositories of the models in Table 1, with the toy networks in place of the full-size ones.

The toy weights get the released names. Wrappers and shared storages follow tests/golden/checkpoints, which
test_released_files.py loads at full size. Some files do not specify the architecture, so `patch_toy_sizes` patches the
sizes in their loaders.
"""

import io
import json
from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import torch
from diffusers import AutoencoderKL, AutoencoderKLTemporalDecoder, UNet3DConditionModel
from safetensors.torch import load_file, save
from torch import Tensor
from transformers import (
    CLIPTextConfig,
    CLIPTextModel,
    CLIPVisionConfig,
    CLIPVisionModelWithProjection,
    MT5Config,
    MT5ForConditionalGeneration,
)

from baselines.dynamicrafter_xl.network import DynamiCrafterUNet
from baselines.dynamicrafter_xl.resampler import Resampler
from baselines.networks.videocrafter import VideoCrafterUNet
from baselines.opensora.continuation import load_opensora_vae
from baselines.seine.network import SeineUNet
from generators.pipelines import PipelineSettings
from generators.streaming_t2v.loading import load_streaming_network, streaming_config
from generators.streaming_t2v.network import StreamingNetwork
from generators.weights import resolve_weights
from tests.mock_hub import checkpoints
from tests.mock_hub.pipelines import sentencepiece_model, tokenizer_files
from tests.support.sparse_checkpoints import read_inventory, wrap_state

Files = dict[str, bytes]
Tensors = Mapping[str, Tensor]

TOY_WEIGHTS = resolve_weights("mini:text_to_video").parent
BASE = TOY_WEIGHTS / "text_to_video"
UNUSED_FILE = b"not asked for"

BETAS = {"beta_start": 0.00085, "beta_end": 0.012, "beta_schedule": "scaled_linear", "num_train_timesteps": 1000}


def table1_files(repository: str) -> Files:
    """Return a repository's files by name."""
    return {"README.md": UNUSED_FILE, ".gitattributes": UNUSED_FILE} | REPOSITORIES[repository]()


# -- building blocks ---------------------------------------------------------------------------------------------------


def read_config(folder: Path) -> dict[str, Any]:
    stored: dict[str, Any] = json.loads((folder / "config.json").read_text())
    return stored


def read_state(folder: Path) -> dict[str, Tensor]:
    (file,) = folder.glob("*.safetensors")
    return dict(load_file(file))


def safetensors_bytes(state: Tensors) -> bytes:
    return save({key: value.contiguous() for key, value in state.items()}, {"format": "pt"})


def pickle_bytes(content: object) -> bytes:
    written = io.BytesIO()
    torch.save(content, written)
    return written.getvalue()


def pickle_like(inventory_name: str, state: Tensors, **trainer: object) -> bytes:
    """Return a checkpoint with the wrapper of a released file, in which the same kinds of tensors share a storage."""
    inventory = read_inventory(inventory_name)
    groups = defaultdict(list)
    for tensor in inventory["tensors"]:
        groups[tensor.get("shard"), tensor["storage"]].append(tensor["name"])
    state = dict(state)
    for names in (names for names in groups.values() if len(names) > 1):
        endings = tuple(".".join(name.split(".")[-2:]) for name in names)
        shared = [name for name in state if name.endswith(endings)]
        state |= {name: state[shared[0]].detach() for name in shared}
    return pickle_bytes(wrap_state(inventory, state) | trainer)


def model_files(folder: Path, state: Tensors | None = None, variant: str = "fp16", **changes: Any) -> Files:
    """Return a model's folder: real weights in the given variant, and placeholder files for the other variants."""
    stored = read_config(folder) | changes
    name = "diffusion_pytorch_model" if "_class_name" in stored else "model"
    unused = {f"{name}{kind}": UNUSED_FILE for kind in (".safetensors", ".fp16.safetensors", ".fp16.bin", ".bin")}
    weights = {f"{name}.{variant}.safetensors".replace("..", "."): safetensors_bytes(state or read_state(folder))}
    return {"config.json": json.dumps(stored).encode()} | unused | weights


def text_encoder_files(variant: str = "fp16") -> Files:
    """Return the text encoder with the names of transformers 4, including the buffer that older files contain."""
    state = {f"text_model.{key}": value for key, value in read_state(BASE / "text_encoder").items()}
    return model_files(
        BASE / "text_encoder", state | {"text_model.embeddings.position_ids": torch.arange(32)[None]}, variant
    )


def autoencoder_files(variant: str = "fp16") -> Files:
    return model_files(BASE / "vae", checkpoints.to_legacy_attention_names(read_state(BASE / "vae")), variant)


def scheduler_files(name: str, **stored: Any) -> Files:
    return {"scheduler_config.json": json.dumps({"_class_name": name, **BETAS, **stored}).encode()}


def flatten_folders(parts: Mapping[str, Files]) -> Files:
    return {f"{part}/{name}": content for part, files in parts.items() for name, content in files.items()}


def build_pipeline_files(saved_as: str, parts: Mapping[str, tuple[str, Files]]) -> Files:
    """Return a pipeline folder. `parts` maps each component to its class in model_index.json and its files."""
    index = {part: class_name.split(".") for part, (class_name, _) in parts.items()}
    model_index = {"_class_name": saved_as, "_diffusers_version": "0.15.0", **index}
    return {"model_index.json": json.dumps(model_index).encode()} | flatten_folders(
        {p: files for p, (_, files) in parts.items()}
    )


TEXT_COMPONENTS = {
    "tokenizer": ("transformers.CLIPTokenizer", tokenizer_files(BASE / "tokenizer", slow=True)),
    "text_encoder": ("transformers.CLIPTextModel", text_encoder_files()),
}
IMAGE_COMPONENTS = {
    "feature_extractor": (
        "transformers.CLIPImageProcessor",
        {"preprocessor_config.json": (TOY_WEIGHTS / "svd/feature_extractor/preprocessor_config.json").read_bytes()},
    ),
    "image_encoder": ("transformers.CLIPVisionModelWithProjection", model_files(TOY_WEIGHTS / "svd/image_encoder")),
}


# -- pipelines ---------------------------------------------------------------------------------------------------------


def modelscope() -> Files:
    scheduler = scheduler_files("DDIMScheduler", clip_sample=False, set_alpha_to_one=False, steps_offset=1)
    return build_pipeline_files(
        "TextToVideoSDPipeline",
        TEXT_COMPONENTS
        | {
            "scheduler": ("diffusers.DDIMScheduler", scheduler),
            "unet": ("diffusers.UNet3DConditionModel", model_files(BASE / "unet")),
            "vae": ("diffusers.AutoencoderKL", autoencoder_files()),
        },
    )


def stable_video() -> Files:
    scheduler = scheduler_files(
        "EulerDiscreteScheduler", prediction_type="v_prediction", sigma_max=700.0, sigma_min=0.002, steps_offset=1,
        timestep_spacing="leading", timestep_type="continuous", use_karras_sigmas=True,
    )  # fmt: skip
    torch.manual_seed(0)
    vae = AutoencoderKLTemporalDecoder(
        block_out_channels=(32,) * 4, down_block_types=("DownEncoderBlock2D",) * 4, layers_per_block=1
    )
    vae_files = {
        "config.json": vae.to_json_string().encode(),
        "diffusion_pytorch_model.fp16.safetensors": safetensors_bytes(vae.half().state_dict()),
    }
    return {"svd_xt.safetensors": UNUSED_FILE} | build_pipeline_files(
        "StableVideoDiffusionPipeline",
        IMAGE_COMPONENTS
        | {
            "scheduler": ("diffusers.EulerDiscreteScheduler", scheduler),
            "unet": ("diffusers.UNetSpatioTemporalConditionModel", model_files(TOY_WEIGHTS / "svd/unet")),
            "vae": ("diffusers.AutoencoderKLTemporalDecoder", vae_files),
        },
    )


def i2vgen() -> Files:
    scheduler = scheduler_files(
        "DDIMScheduler", beta_schedule="squaredcos_cap_v2", clip_sample=False, prediction_type="v_prediction",
        rescale_betas_zero_snr=True, set_alpha_to_one=True, steps_offset=1, timestep_spacing="leading",
    )  # fmt: skip
    return build_pipeline_files(
        "I2VGenXLPipeline",
        TEXT_COMPONENTS
        | IMAGE_COMPONENTS
        | {
            "scheduler": ("diffusers.DDIMScheduler", scheduler),
            "unet": ("diffusers.I2VGenXLUNet", model_files(TOY_WEIGHTS / "i2vgen_xl/unet")),
            "vae": ("diffusers.AutoencoderKL", model_files(BASE / "vae")),
        },
    )


def stable_diffusion() -> Files:
    scheduler = scheduler_files(
        "PNDMScheduler", set_alpha_to_one=False, skip_prk_steps=True, steps_offset=1, clip_sample=False
    )
    return {"v1-5-pruned.safetensors": UNUSED_FILE} | build_pipeline_files(
        "StableDiffusionPipeline",
        TEXT_COMPONENTS
        | {
            "feature_extractor": ("transformers.CLIPImageProcessor", {"preprocessor_config.json": UNUSED_FILE}),
            "safety_checker": (
                "stable_diffusion.StableDiffusionSafetyChecker",
                {"model.fp16.safetensors": UNUSED_FILE},
            ),
            "scheduler": ("diffusers.PNDMScheduler", scheduler),
            "unet": ("diffusers.UNet2DConditionModel", model_files(TOY_WEIGHTS / "text_to_image/unet")),
            "vae": ("diffusers.AutoencoderKL", autoencoder_files()),
        },
    )


def stable_diffusion_14() -> Files:
    parts = {
        "tokenizer": TEXT_COMPONENTS["tokenizer"][1],
        "text_encoder": text_encoder_files(""),
        "vae": autoencoder_files(""),
    }
    return {"sd-v1-4.ckpt": UNUSED_FILE} | flatten_folders(parts)


# -- single networks ---------------------------------------------------------------------------------------------------


def motion_adapter() -> Files:
    """Return AnimateDiff v3's motion modules, which do not include a mid block."""
    state = {
        name: value for name, value in read_state(TOY_WEIGHTS / "motion_adapter").items() if not name.startswith("mid")
    }
    return model_files(TOY_WEIGHTS / "motion_adapter", state, use_motion_mid_block=False)


def adapter_lora() -> Files:
    """Return a rank-2 LoRA for all attention layers, in the format of its training code."""
    factors = {}
    for name, weight in read_state(TOY_WEIGHTS / "text_to_image/unet").items():
        block, _, layer = name.removesuffix(".weight").removesuffix(".0").rpartition(".")
        if block.endswith(("attn1", "attn2")) and layer.startswith("to_") and name.endswith("weight"):
            prefix = f"{block}.processor.{layer}_lora"
            factors[f"{prefix}.down.weight"] = torch.full((2, weight.shape[1]), 0.01)
            factors[f"{prefix}.up.weight"] = torch.full((weight.shape[0], 2), 0.01)
    return {
        "v3_sd15_adapter.ckpt": pickle_like("animatediff_adapter", factors),
        "v3_sd15_mm.ckpt": UNUSED_FILE,
    }


def refiner() -> Files:
    state = {checkpoints.lvdm_name(key): value for key, value in read_state(BASE / "unet").items()}
    return {
        "non_ema_0035000.pth": pickle_like("ms_vid2vid_xl", state),
        "configuration.json": b'{"framework": "pytorch"}',
    }


def lvdm_state(unet: Path, **extra_models: Tensors) -> dict[str, Tensor]:
    """Return an lvdm checkpoint's state dict: models by prefix, unused CLIP towers, and noise schedule buffers."""
    parts = {
        "model.diffusion_model": checkpoints.to_videocrafter_names(read_state(unet)),
        "first_stage_model": checkpoints.to_ldm_autoencoder_names(read_state(BASE / "vae")),
        "cond_stage_model": {"model.logit_scale": torch.zeros(())},
        **extra_models,
    }
    state = {f"{prefix}.{name}": value for prefix, part in parts.items() for name, value in part.items()}
    return {"betas": torch.zeros(1000), "scale_arr": torch.ones(1000), **state}


def videocrafter() -> Files:
    return {"model.ckpt": pickle_like("videocrafter2", lvdm_state(TOY_WEIGHTS / "freenoise/unet"))}


def dynamicrafter() -> Files:
    projection = checkpoints.to_resampler_names(read_state(TOY_WEIGHTS / "dynamicrafter_xl/image_projection"))
    extra_models = {"image_proj_model": projection, "embedder": {"model.logit_scale": torch.zeros(())}}
    state = lvdm_state(TOY_WEIGHTS / "dynamicrafter_xl/unet", **extra_models)
    return {"model.ckpt": pickle_like("dynamicrafter_1024", state)}


def seine() -> Files:
    state = {key.removeprefix("unet."): value for key, value in read_state(TOY_WEIGHTS / "seine/unet").items()}
    return {"seine.pt": pickle_like("seine", state)}


def streaming_parts() -> dict[str, torch.nn.Module]:
    """Return the models in StreamingT2V's checkpoint, without weights."""
    with torch.device("meta"):
        return {
            "network": StreamingNetwork(streaming_config(TOY_WEIGHTS / "streaming_t2v")),
            "vae": AutoencoderKL.from_config(read_config(BASE / "vae")),
            "text_encoder": CLIPTextModel(CLIPTextConfig.from_pretrained(BASE / "text_encoder")),
            "image_encoder": CLIPVisionModelWithProjection(
                CLIPVisionConfig.from_pretrained(TOY_WEIGHTS / "svd/image_encoder")
            ),
        }


def streaming_t2v() -> Files:
    model = load_streaming_network(TOY_WEIGHTS / "streaming_t2v", PipelineSettings(), [BASE])
    parts = {
        "vae": checkpoints.to_legacy_attention_names(read_state(BASE / "vae")),
        "text_encoder.text_model": read_state(BASE / "text_encoder"),
        "image_encoder.model.visual": checkpoints.to_open_clip_names(read_state(TOY_WEIGHTS / "svd/image_encoder")),
        "image_encoder": {"mean": torch.zeros(3), "std": torch.ones(3), "model.logit_scale": torch.zeros(())},
    }
    state = {f"{prefix}.{name}": value for prefix, part in parts.items() for name, value in part.items()}
    state |= checkpoints.to_streaming_t2v_names(model.state_dict())
    trainer = {"epoch": 3, "optimizer_states": [{"state": {0: {"exp_avg": torch.zeros(2)}}}], "lr_schedulers": []}
    return {"streaming_t2v.ckpt": pickle_like("streaming_t2v", state, **trainer)}


# -- OpenSora and OpenSoraPlan -----------------------------------------------------------------------------------------


def stdit3() -> Files:
    trained = {"model_type": "STDiT3", "class_dropout_prob": 0.1, "enable_flash_attn": True, "patch_size": [1, 2, 2]}
    stored = trained | read_config(TOY_WEIGHTS / "opensora/transformer")
    return {
        "config.json": json.dumps(stored).encode(),
        "model.safetensors": safetensors_bytes(read_state(TOY_WEIGHTS / "opensora/transformer")),
    }


def opensora_vae() -> Files:
    """Return the spatial and the temporal autoencoder in one file, as in the official repository."""
    frame = read_config(BASE / "vae")
    model = load_opensora_vae(TOY_WEIGHTS / "opensora/vae", "cpu", torch.float32, BASE / "vae")
    vae_config = read_config(TOY_WEIGHTS / "opensora/vae") | {
        "vae_2d": {**frame, "type": "VideoAutoencoderKL", "micro_batch_size": 4}
    }
    return {"config.json": json.dumps(vae_config).encode(), "model.safetensors": safetensors_bytes(model.state_dict())}


def t5() -> Files:
    """Return the encoder as two pickled shards with an index, and a SentencePiece-only tokenizer."""
    state = read_state(TOY_WEIGHTS / "opensora/text_encoder")
    state = {"shared.weight": state["shared.weight"], "encoder.embed_tokens.weight": state["shared.weight"]} | state
    names = [f"pytorch_model-0000{shard}-of-00002.bin" for shard in (1, 2)]
    weight_map = {key: names[2 * number // len(state)] for number, key in enumerate(state)}
    shards = {
        name: pickle_like("t5_xxl", {key: state[key] for key, shard_name in weight_map.items() if shard_name == name})
        for name in names
    }
    index = json.dumps({"metadata": {"total_size": 1}, "weight_map": weight_map}).encode()
    return t5_tokenizer_files() | shards | {
        "config.json": json.dumps(read_config(TOY_WEIGHTS / "opensora/text_encoder")).encode(),
        "pytorch_model.bin.index.json": index,
    }  # fmt: skip


def mt5() -> Files:
    """Return the encoder and an unused decoder in one pickle."""
    toy_config = read_config(TOY_WEIGHTS / "opensora_plan/text_encoder")
    torch.manual_seed(0)
    sizes = {name: toy_config[name] for name in ("d_model", "d_kv", "d_ff", "num_layers", "num_heads", "vocab_size")}
    model = MT5ForConditionalGeneration(MT5Config(**sizes, tie_word_embeddings=False))
    stored = model.config.to_dict() | {
        "architectures": ["MT5ForConditionalGeneration"],
        "tokenizer_class": "T5Tokenizer",
    }
    return t5_tokenizer_files() | {
        "config.json": json.dumps(stored).encode(),
        "pytorch_model.bin": pickle_like("mt5_xxl", model.state_dict()),
    }


def t5_tokenizer_files() -> Files:
    special_tokens = {"eos_token": "</s>", "unk_token": "<unk>", "pad_token": "<pad>"}
    return {
        "spiece.model": sentencepiece_model(),
        "special_tokens_map.json": json.dumps(special_tokens).encode(),
        "tokenizer_config.json": json.dumps(
            {**special_tokens, "extra_ids": 0, "tokenizer_class": "T5Tokenizer"}
        ).encode(),
    }


def opensora_plan() -> Files:
    sized = {"_class_name": "OpenSoraInpaint", "use_rope": True, "norm_type": "ada_norm_single"}
    averaged = {f"module.{name}": value for name, value in read_state(TOY_WEIGHTS / "opensora_plan/vae").items()}
    averaged["module.loss.logvar"] = torch.zeros(())
    return flatten_folders(
        {
            "93x480p_i2v": {
                "config.json": json.dumps(read_config(TOY_WEIGHTS / "opensora_plan/transformer") | sized).encode(),
                "diffusion_pytorch_model.safetensors": safetensors_bytes(
                    read_state(TOY_WEIGHTS / "opensora_plan/transformer")
                ),
            },
            "29x480p": {"config.json": UNUSED_FILE, "diffusion_pytorch_model.safetensors": UNUSED_FILE},
            "vae": {
                "config.json": json.dumps(read_config(TOY_WEIGHTS / "opensora_plan/vae")).encode(),
                "checkpoint.ckpt": pickle_like("opensora_plan_vae", averaged),
            },
        }
    )


REPOSITORIES: Mapping[str, Callable[[], Files]] = {
    "ali-vilab/text-to-video-ms-1.7b": modelscope,
    "ali-vilab/MS-Vid2Vid-XL": refiner,
    "PAIR/StreamingT2V": streaming_t2v,
    "stabilityai/stable-video-diffusion-img2vid-xt": stable_video,
    "ali-vilab/i2vgen-xl": i2vgen,
    "stable-diffusion-v1-5/stable-diffusion-v1-5": stable_diffusion,
    "guoyww/animatediff-motion-adapter-v1-5-3": motion_adapter,
    "guoyww/animatediff-sparsectrl-rgb": lambda: model_files(TOY_WEIGHTS / "sparsectrl"),
    "guoyww/animatediff": adapter_lora,
    "VideoCrafter/VideoCrafter2": videocrafter,
    "Vchitect/SEINE": seine,
    "CompVis/stable-diffusion-v1-4": stable_diffusion_14,
    "Doubiiu/DynamiCrafter_1024": dynamicrafter,
    "hpcai-tech/OpenSora-STDiT-v3": stdit3,
    "hpcai-tech/OpenSora-VAE-v1.2": opensora_vae,
    "DeepFloyd/t5-v1_1-xxl": t5,
    "LanguageBind/Open-Sora-Plan-v1.2.0": opensora_plan,
    "google/mt5-xxl": mt5,
}


def patch_toy_sizes(patch: pytest.MonkeyPatch) -> None:
    """Make the loaders of checkpoints that have no configuration use the sizes of the toy networks."""

    def sized(model_class: Callable[..., object], folder: str) -> Callable[..., object]:
        stored = read_config(TOY_WEIGHTS / folder)
        return partial(model_class, **{name: value for name, value in stored.items() if not name.startswith("_")})

    patch.setattr("baselines.networks.official_checkpoints.SeineUNet", sized(SeineUNet, "seine/unet"))
    patch.setattr("baselines.networks.official_checkpoints.VideoCrafterUNet", sized(VideoCrafterUNet, "freenoise/unet"))
    patch.setattr("baselines.networks.official_checkpoints.AUTOENCODER_CONFIG", read_config(BASE / "vae"))
    module = "baselines.networks.official_checkpoints"
    patch.setattr(f"{module}.DynamiCrafterUNet", sized(DynamiCrafterUNet, "dynamicrafter_xl/unet"))
    patch.setattr(f"{module}.Resampler", sized(Resampler, "dynamicrafter_xl/image_projection"))
    streaming = "generators.streaming_t2v.checkpoint"
    patch.setattr(f"{streaming}.released_modules", streaming_parts)
    patch.setattr(f"{streaming}.refiner_module", lambda: UNet3DConditionModel.from_config(read_config(BASE / "unet")))
