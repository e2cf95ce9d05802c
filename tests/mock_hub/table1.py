"""The repositories of Table 1's systems as they lie on the hub, with the miniature networks in place of the large ones.

Names of files and of tensors, wrapping, shards, variants and stored solvers are the released ones. Where a released
file says no sizes, the code that opens it knows them: `small_sizes` tells it those of the miniature networks.
"""

from __future__ import annotations

import io
import json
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
from tests.mock_hub.pipelines import pieces, tokenizer_files

Files = dict[str, bytes]
Tensors = Mapping[str, Tensor]

MINI = resolve_weights("mini:text_to_video").parent
BASE = MINI / "text_to_video"
UNREAD = b"not asked for"

BETAS = {"beta_start": 0.00085, "beta_end": 0.012, "beta_schedule": "scaled_linear", "num_train_timesteps": 1000}


def table1_files(repository: str) -> Files:
    """Returns the files of a repository by name."""
    return {"README.md": UNREAD, ".gitattributes": UNREAD} | REPOSITORIES[repository]()


# -- what repositories are made of -------------------------------------------------------------------------------------


def config(folder: Path) -> dict[str, Any]:
    stored: dict[str, Any] = json.loads((folder / "config.json").read_text())
    return stored


def tensors(folder: Path) -> dict[str, Tensor]:
    (file,) = folder.glob("*.safetensors")
    return dict(load_file(file))


def safe(state: Tensors) -> bytes:
    return save({key: value.contiguous() for key, value in state.items()}, {"format": "pt"})


def pickled(content: object) -> bytes:
    written = io.BytesIO()
    torch.save(content, written)
    return written.getvalue()


def network(folder: Path, state: Tensors | None = None, variant: str = "fp16", **changes: Any) -> Files:
    """Returns a network's folder: the tensors in the variant that is read, and the others beside it."""
    stored = config(folder) | changes
    name = "diffusion_pytorch_model" if "_class_name" in stored else "model"
    held = {f"{name}{kind}": UNREAD for kind in (".safetensors", ".fp16.safetensors", ".fp16.bin", ".bin")}
    whole = {f"{name}.{variant}.safetensors".replace("..", "."): safe(state or tensors(folder))}
    return {"config.json": json.dumps(stored).encode()} | held | whole


def text_encoder(variant: str = "fp16") -> Files:
    """Returns the text encoder under the names of transformers 4, with the buffer that older files hold."""
    state = {f"text_model.{key}": value for key, value in tensors(BASE / "text_encoder").items()}
    return network(
        BASE / "text_encoder", state | {"text_model.embeddings.position_ids": torch.arange(32)[None]}, variant
    )


def autoencoder(variant: str = "fp16") -> Files:
    return network(BASE / "vae", checkpoints.older_attention(tensors(BASE / "vae")), variant)


def scheduler(name: str, **stored: Any) -> Files:
    return {"scheduler_config.json": json.dumps({"_class_name": name, **BETAS, **stored}).encode()}


def folders(parts: Mapping[str, Files]) -> Files:
    return {f"{part}/{name}": content for part, files in parts.items() for name, content in files.items()}


def pipeline(saved_as: str, parts: Mapping[str, tuple[str, Files]]) -> Files:
    """Returns a pipeline's folder of parts, each with the class that model_index.json names for it."""
    index = {part: known.split(".") for part, (known, _) in parts.items()}
    described = {"_class_name": saved_as, "_diffusers_version": "0.15.0", **index}
    return {"model_index.json": json.dumps(described).encode()} | folders({p: files for p, (_, files) in parts.items()})


TEXT = {
    "tokenizer": ("transformers.CLIPTokenizer", tokenizer_files(BASE / "tokenizer", slow=True)),
    "text_encoder": ("transformers.CLIPTextModel", text_encoder()),
}
IMAGE = {
    "feature_extractor": (
        "transformers.CLIPImageProcessor",
        {"preprocessor_config.json": (MINI / "svd/feature_extractor/preprocessor_config.json").read_bytes()},
    ),
    "image_encoder": ("transformers.CLIPVisionModelWithProjection", network(MINI / "svd/image_encoder")),
}


# -- pipelines ---------------------------------------------------------------------------------------------------------


def modelscope() -> Files:
    solver = scheduler("DDIMScheduler", clip_sample=False, set_alpha_to_one=False, steps_offset=1)
    return pipeline("TextToVideoSDPipeline", TEXT | {
        "scheduler": ("diffusers.DDIMScheduler", solver),
        "unet": ("diffusers.UNet3DConditionModel", network(BASE / "unet")),
        "vae": ("diffusers.AutoencoderKL", autoencoder()),
    })  # fmt: skip


def stable_video() -> Files:
    solver = scheduler(
        "EulerDiscreteScheduler", prediction_type="v_prediction", sigma_max=700.0, sigma_min=0.002, steps_offset=1,
        timestep_spacing="leading", timestep_type="continuous", use_karras_sigmas=True,
    )  # fmt: skip
    torch.manual_seed(0)
    vae = AutoencoderKLTemporalDecoder(
        block_out_channels=(32,) * 4, down_block_types=("DownEncoderBlock2D",) * 4, layers_per_block=1
    )
    vae_files = {
        "config.json": vae.to_json_string().encode(),
        "diffusion_pytorch_model.fp16.safetensors": safe(vae.half().state_dict()),
    }
    return {"svd_xt.safetensors": UNREAD} | pipeline("StableVideoDiffusionPipeline", IMAGE | {
        "scheduler": ("diffusers.EulerDiscreteScheduler", solver),
        "unet": ("diffusers.UNetSpatioTemporalConditionModel", network(MINI / "svd/unet")),
        "vae": ("diffusers.AutoencoderKLTemporalDecoder", vae_files),
    })  # fmt: skip


def i2vgen() -> Files:
    solver = scheduler(
        "DDIMScheduler", beta_schedule="squaredcos_cap_v2", clip_sample=False, prediction_type="v_prediction",
        rescale_betas_zero_snr=True, set_alpha_to_one=True, steps_offset=1, timestep_spacing="leading",
    )  # fmt: skip
    return pipeline("I2VGenXLPipeline", TEXT | IMAGE | {
        "scheduler": ("diffusers.DDIMScheduler", solver),
        "unet": ("diffusers.I2VGenXLUNet", network(MINI / "i2vgen_xl/unet")),
        "vae": ("diffusers.AutoencoderKL", network(BASE / "vae")),
    })  # fmt: skip


def stable_diffusion() -> Files:
    solver = scheduler("PNDMScheduler", set_alpha_to_one=False, skip_prk_steps=True, steps_offset=1, clip_sample=False)
    return {"v1-5-pruned.safetensors": UNREAD} | pipeline("StableDiffusionPipeline", TEXT | {
        "feature_extractor": ("transformers.CLIPImageProcessor", {"preprocessor_config.json": UNREAD}),
        "safety_checker": ("stable_diffusion.StableDiffusionSafetyChecker", {"model.fp16.safetensors": UNREAD}),
        "scheduler": ("diffusers.PNDMScheduler", solver),
        "unet": ("diffusers.UNet2DConditionModel", network(MINI / "text_to_image/unet")),
        "vae": ("diffusers.AutoencoderKL", autoencoder()),
    })  # fmt: skip


def stable_diffusion_14() -> Files:
    parts = {"tokenizer": TEXT["tokenizer"][1], "text_encoder": text_encoder(""), "vae": autoencoder("")}
    return {"sd-v1-4.ckpt": UNREAD} | folders(parts)


# -- single networks ---------------------------------------------------------------------------------------------------


def motion_adapter() -> Files:
    """Returns AnimateDiff v3's motion modules, which have none in the middle of the network."""
    state = {name: value for name, value in tensors(MINI / "motion_adapter").items() if not name.startswith("mid")}
    return network(MINI / "motion_adapter", state, use_motion_mid_block=False)


def adapter_lora() -> Files:
    """Returns the LoRA of all attention layers, of rank 2, as its trainer stored it."""
    halves = {}
    for name, weight in tensors(MINI / "text_to_image/unet").items():
        block, _, layer = name.removesuffix(".weight").removesuffix(".0").rpartition(".")
        if block.endswith(("attn1", "attn2")) and layer.startswith("to_") and name.endswith("weight"):
            kept = f"module.{block}.processor.{layer}_lora"
            halves[f"{kept}.down.weight"] = torch.full((2, weight.shape[1]), 0.01)
            halves[f"{kept}.up.weight"] = torch.full((weight.shape[0], 2), 0.01)
    return {
        "v3_sd15_adapter.ckpt": pickled({"epoch": 1, "global_step": 7, "state_dict": halves}),
        "v3_sd15_mm.ckpt": UNREAD,
    }


def refiner() -> Files:
    state = {checkpoints.lvdm_name(key): value for key, value in tensors(BASE / "unet").items()}
    return {"non_ema_0035000.pth": pickled(state), "configuration.json": b'{"framework": "pytorch"}'}


def lvdm(unet: Path, **more: Tensors) -> dict[str, Tensor]:
    """Returns the tensors of a checkpoint of lvdm: networks by prefix, towers that are not read, tables of noise."""
    parts = {
        "model.diffusion_model": checkpoints.videocrafter(tensors(unet)),
        "first_stage_model": checkpoints.ldm_autoencoder(tensors(BASE / "vae")),
        "cond_stage_model": {"model.logit_scale": torch.zeros(())},
        **more,
    }
    state = {f"{prefix}.{name}": value for prefix, part in parts.items() for name, value in part.items()}
    return {"betas": torch.zeros(1000), "scale_arr": torch.ones(1000), **state}


def videocrafter() -> Files:
    return {"model.ckpt": pickled({"state_dict": lvdm(MINI / "freenoise/unet")})}


def dynamicrafter() -> Files:
    projection = checkpoints.resampler(tensors(MINI / "dynamicrafter_xl/image_projection"))
    more = {"image_proj_model": projection, "embedder": {"model.logit_scale": torch.zeros(())}}
    return {"model.ckpt": pickled({"state_dict": lvdm(MINI / "dynamicrafter_xl/unet", **more)})}


def seine() -> Files:
    state = {key.removeprefix("unet."): value for key, value in tensors(MINI / "seine/unet").items()}
    return {"seine.pt": pickled({"ema": state})}


def streaming_parts() -> dict[str, torch.nn.Module]:
    """Returns the networks of StreamingT2V's checkpoint, without their weights."""
    with torch.device("meta"):
        return {
            "network": StreamingNetwork(streaming_config(MINI / "streaming_t2v")),
            "vae": AutoencoderKL.from_config(config(BASE / "vae")),
            "text_encoder": CLIPTextModel(CLIPTextConfig.from_pretrained(BASE / "text_encoder")),
            "image_encoder": CLIPVisionModelWithProjection(
                CLIPVisionConfig.from_pretrained(MINI / "svd/image_encoder")
            ),
        }


def streaming_t2v() -> Files:
    whole = load_streaming_network(MINI / "streaming_t2v", PipelineSettings(), [BASE])
    parts = {
        "vae": checkpoints.older_attention(tensors(BASE / "vae")),
        "text_encoder.text_model": tensors(BASE / "text_encoder"),
        "image_encoder.model.visual": checkpoints.open_clip(tensors(MINI / "svd/image_encoder")),
        "image_encoder": {"mean": torch.zeros(3), "std": torch.ones(3), "model.logit_scale": torch.zeros(())},
    }
    state = {f"{prefix}.{name}": value for prefix, part in parts.items() for name, value in part.items()}
    state |= checkpoints.streaming_network(whole.state_dict())
    trainer = {"epoch": 3, "optimizer_states": [{"state": {0: {"exp_avg": torch.zeros(2)}}}], "lr_schedulers": []}
    return {"streaming_t2v.ckpt": pickled({"state_dict": state, **trainer})}


# -- OpenSora and OpenSoraPlan -----------------------------------------------------------------------------------------


def stdit3() -> Files:
    trained = {"model_type": "STDiT3", "class_dropout_prob": 0.1, "enable_flash_attn": True, "patch_size": [1, 2, 2]}
    stored = trained | config(MINI / "opensora/transformer")
    return {
        "config.json": json.dumps(stored).encode(),
        "model.safetensors": safe(tensors(MINI / "opensora/transformer")),
    }


def opensora_vae() -> Files:
    """Returns both halves of the autoencoder in one file, as released."""
    frame = config(BASE / "vae")
    whole = load_opensora_vae(MINI / "opensora/vae", "cpu", torch.float32, BASE / "vae")
    halves = config(MINI / "opensora/vae") | {"vae_2d": {**frame, "type": "VideoAutoencoderKL", "micro_batch_size": 4}}
    return {"config.json": json.dumps(halves).encode(), "model.safetensors": safe(whole.state_dict())}


def t5() -> Files:
    """Returns the encoder in two pickles with an index, and a tokenizer of SentencePiece alone."""
    state = tensors(MINI / "opensora/text_encoder")
    names = [f"pytorch_model-0000{shard}-of-00002.bin" for shard in (1, 2)]
    places = {key: names[number % 2] for number, key in enumerate(state)}
    shards = {name: pickled({key: state[key] for key, at in places.items() if at == name}) for name in names}
    index = json.dumps({"metadata": {"total_size": 1}, "weight_map": places}).encode()
    return letters() | shards | {
        "config.json": json.dumps(config(MINI / "opensora/text_encoder")).encode(),
        "pytorch_model.bin.index.json": index,
    }  # fmt: skip


def mt5() -> Files:
    """Returns the encoder in one pickle with a decoder that nobody reads."""
    like = config(MINI / "opensora_plan/text_encoder")
    torch.manual_seed(0)
    sizes = {name: like[name] for name in ("d_model", "d_kv", "d_ff", "num_layers", "num_heads", "vocab_size")}
    whole = MT5ForConditionalGeneration(MT5Config(**sizes, tie_word_embeddings=False))
    stored = whole.config.to_dict() | {
        "architectures": ["MT5ForConditionalGeneration"],
        "tokenizer_class": "T5Tokenizer",
    }
    return letters() | {"config.json": json.dumps(stored).encode(), "pytorch_model.bin": pickled(whole.state_dict())}


def letters() -> Files:
    marks = {"eos_token": "</s>", "unk_token": "<unk>", "pad_token": "<pad>"}
    return {
        "spiece.model": pieces(),
        "special_tokens_map.json": json.dumps(marks).encode(),
        "tokenizer_config.json": json.dumps({**marks, "extra_ids": 0, "tokenizer_class": "T5Tokenizer"}).encode(),
    }


def opensora_plan() -> Files:
    sized = {"_class_name": "OpenSoraInpaint", "use_rope": True, "norm_type": "ada_norm_single"}
    averaged = {f"module.{name}": value for name, value in tensors(MINI / "opensora_plan/vae").items()}
    return folders({
        "93x480p_i2v": {
            "config.json": json.dumps(config(MINI / "opensora_plan/transformer") | sized).encode(),
            "diffusion_pytorch_model.safetensors": safe(tensors(MINI / "opensora_plan/transformer")),
        },
        "29x480p": {"config.json": UNREAD, "diffusion_pytorch_model.safetensors": UNREAD},
        "vae": {
            "config.json": json.dumps(config(MINI / "opensora_plan/vae")).encode(),
            "checkpoint.ckpt": pickled({"ema_state_dict": averaged}),
        },
    })  # fmt: skip


REPOSITORIES: Mapping[str, Callable[[], Files]] = {
    "ali-vilab/text-to-video-ms-1.7b": modelscope,
    "ali-vilab/MS-Vid2Vid-XL": refiner,
    "PAIR/StreamingT2V": streaming_t2v,
    "stabilityai/stable-video-diffusion-img2vid-xt": stable_video,
    "ali-vilab/i2vgen-xl": i2vgen,
    "stable-diffusion-v1-5/stable-diffusion-v1-5": stable_diffusion,
    "guoyww/animatediff-motion-adapter-v1-5-3": motion_adapter,
    "guoyww/animatediff-sparsectrl-rgb": lambda: network(MINI / "sparsectrl"),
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


def small_sizes(patch: pytest.MonkeyPatch) -> None:
    """Tells the code that opens checkpoints without a configuration the sizes of the miniature networks."""

    def sized(known: Callable[..., object], folder: str) -> Callable[..., object]:
        stored = config(MINI / folder)
        return partial(known, **{name: value for name, value in stored.items() if not name.startswith("_")})

    patch.setattr("baselines.networks.checkpoints.SeineUNet", sized(SeineUNet, "seine/unet"))
    patch.setattr("baselines.networks.checkpoints.VideoCrafterUNet", sized(VideoCrafterUNet, "freenoise/unet"))
    patch.setattr("baselines.networks.checkpoints.AUTOENCODER_CONFIG", config(BASE / "vae"))
    xl = "baselines.networks.checkpoints"
    patch.setattr(f"{xl}.DynamiCrafterUNet", sized(DynamiCrafterUNet, "dynamicrafter_xl/unet"))
    patch.setattr(f"{xl}.Resampler", sized(Resampler, "dynamicrafter_xl/image_projection"))
    streaming = "generators.streaming_t2v.checkpoint"
    patch.setattr(f"{streaming}.released_modules", streaming_parts)
    patch.setattr(f"{streaming}.refiner_module", lambda: UNet3DConditionModel.from_config(config(BASE / "unet")))
