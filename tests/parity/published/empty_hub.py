"""Let the methods load from a model hub whose repositories have no weights.

Our own code converts, builds and connects every network, at full size. Only the steps that move weights are replaced.
A denoiser gets parameters that all view a single zero, so it takes no memory. Autoencoders, text encoders, image
encoders and pipelines become stand-ins, which keep the configuration that our code gave them.
"""

import json
from types import SimpleNamespace

import diffusers
import torch
import transformers
from accelerate import init_empty_weights
from diffusers.models.attention_processor import Attention
from diffusers.models.unets.unet_motion_model import AnimateDiffTransformer3D
from safetensors.torch import save_file
from torch import nn

from baselines.opensora.vae import OpenSoraVAE
from generators.components.derived_network import DerivedNetwork
from tests.parity.published import stand_ins
from tests.parity.published.originals import read_original

MODELSCOPE = read_original("modelscope")
OPEN_CLIP = read_original("open_clip")
OPENSORA = read_original("opensora")
OPENSORA_PLAN = read_original("opensora_plan")
SEINE = read_original("seine")

SCHEDULER_CONFIG = {
    "beta_start": MODELSCOPE.init_beta,
    "beta_end": MODELSCOPE.last_beta,
    "beta_schedule": "scaled_linear",
    "set_alpha_to_one": False,
    "steps_offset": 1,
}
"""The scheduler of every pipeline folder. The real ones are downloaded, so this is only an input."""

VIT_L_LAYERS = 12
"""The depth of Stable Diffusion's text encoder."""

T5_LAYERS = 2
"""The depth of the stand-in for T5 and mT5."""

LORA_RANK = 2

ZERO = torch.zeros(1)


def make_pipeline_files(text_width, text_layers):
    """Return the configurations in a pipeline's repository, by file name."""
    vision = OPEN_CLIP.vision_cfg
    return {
        "model_index.json": {},
        "scheduler/scheduler_config.json": SCHEDULER_CONFIG,
        "tokenizer/tokenizer_config.json": {},
        "text_encoder/config.json": {
            "hidden_size": text_width,
            "num_hidden_layers": text_layers,
            "max_position_embeddings": OPEN_CLIP.text_cfg["context_length"],
        },
        "image_encoder/config.json": {
            "hidden_size": vision["width"],
            "image_size": vision["image_size"],
            "projection_dim": OPEN_CLIP.embed_dim,
        },
        "vae/config.json": {
            "block_out_channels": [1] * 4,
            "latent_channels": 4,
            "scaling_factor": MODELSCOPE.scale_factor,
        },
    }


def make_repositories():
    """Return the content of every file, by repository and file name.

    The configurations of both OpenSoras are empty, so that the tests see our defaults. Checkpoints that may hold
    several sets of weights have a tensor named after each set.
    """
    width, layers = OPEN_CLIP.text_cfg["width"], OPEN_CLIP.text_cfg["layers"]
    stable_diffusion = make_pipeline_files(SEINE.cross_attention_dim, VIT_L_LAYERS)
    lvdm = {"model.ckpt": {"state_dict": {"model.diffusion_model.out.2.bias": ZERO}}}
    model = {"config.json": {}, "model.safetensors": {"weight": ZERO}}
    lora = {
        "module.attention.processor.to_q_lora.down.weight": torch.ones(LORA_RANK, 8),
        "module.attention.processor.to_q_lora.up.weight": torch.ones(8, LORA_RANK),
    }
    return {
        # ModelScope's copy of OpenCLIP lacks the last layer.
        "ali-vilab/text-to-video-ms-1.7b": make_pipeline_files(width, layers - 1),
        "ali-vilab/MS-Vid2Vid-XL": {read_original("refiner").checkpoint: {"out.2.bias": ZERO}},
        "PAIR/StreamingT2V": {read_original("streaming_t2v").checkpoint: {"state_dict": {"vae.weight": ZERO}}},
        "stabilityai/stable-video-diffusion-img2vid-xt": make_pipeline_files(width, layers),
        "ali-vilab/i2vgen-xl": make_pipeline_files(width, layers),
        "stable-diffusion-v1-5/stable-diffusion-v1-5": stable_diffusion,
        "guoyww/animatediff-motion-adapter-v1-5-3": {"config.json": {}},
        "guoyww/animatediff-sparsectrl-rgb": {"config.json": {}},
        "guoyww/animatediff": {read_original("animatediff").adapter_lora: {"state_dict": lora}},
        "VideoCrafter/VideoCrafter2": lvdm,
        "Doubiiu/DynamiCrafter_1024": lvdm,
        "Vchitect/SEINE": {SEINE.checkpoint: {name: {name: ZERO} for name in ("model", "ema")}},
        "CompVis/stable-diffusion-v1-4": stable_diffusion,
        OPENSORA.weights: model,
        OPENSORA.vae: model,
        OPENSORA.text_encoder: {"config.json": {"hidden_size": OPENSORA.caption_channels}},
        OPENSORA_PLAN.weights: {
            **{f"{OPENSORA_PLAN.transformer}/{name}": content for name, content in model.items()},
            "vae/config.json": {},
            "vae/checkpoint.ckpt": {name: {name: ZERO} for name in ("state_dict", "ema_state_dict")},
        },
        OPENSORA_PLAN.text_encoder_name: {"config.json": {"hidden_size": OPENSORA_PLAN.caption_channels}},
    }


def write_file(path, content):
    path.parent.mkdir(parents=True, exist_ok=True)
    if path.suffix == ".json":
        path.write_text(json.dumps(content))
    elif path.suffix == ".safetensors":
        save_file(content, path)
    else:
        torch.save(content, path)


def read_config(folder):
    return SimpleNamespace(**json.loads((folder / "config.json").read_text()))


def fill_with_zeros(network):
    """Replace the tensors on the meta device by views of a single zero on the CPU."""
    for module in network.modules():
        for tensors in (module._parameters, module._buffers):
            for name, tensor in tensors.items():
                if tensor is not None and tensor.is_meta:
                    tensors[name] = nn.Parameter(torch.zeros(()).expand(tensor.shape), requires_grad=False)


def make_motion_network():
    """Return a stand-in for a network of AnimateDiff, with the layers that our code modifies."""
    animatediff = read_original("animatediff")
    groups = animatediff.motion_norm_groups
    motion_module = AnimateDiffTransformer3D(1, groups, in_channels=groups, norm_num_groups=groups)
    network = nn.ModuleDict({"motion_module": motion_module, "attention": Attention(8, heads=1, dim_head=8)})
    nn.init.zeros_(network.attention.to_q.weight)
    return network


class EmptyHub:
    """The repositories of Table 1 in `folder`. They are available until `patch` is undone.

    Every model that is loaded gets the attribute `loaded_dtype`, and stays in float32. The attribute `loaded_keys` has
    the names of the tensors that a network would have received.
    """

    def __init__(self, folder, patch):
        self.folder = folder
        self.tokenizer = stand_ins.Tokenizer()
        self.saved_networks = []
        for repository, files in make_repositories().items():
            for name, content in files.items():
                write_file(folder / repository / name, content)
        patch.setattr("generators.weights.locations._resolve_hub", lambda name, *_: folder / name)
        self._skip_weights(patch)
        self._replace_loaders(patch)

    def _skip_weights(self, patch):
        def load_state_dict(network, state, **options):
            fill_with_zeros(network)
            network.loaded_keys = set(state)

        def record_dtype(network, *arguments, **options):
            for argument in arguments:
                if isinstance(argument, torch.dtype):
                    network.loaded_dtype = argument
            return network

        patch.setattr("generators.checkpoints.check_state_dict", lambda *_: None)
        patch.setattr("baselines.networks.official_checkpoints.convert_ldm_vae_checkpoint", lambda *_: {})
        patch.setattr(DerivedNetwork, "state_dict", lambda network: {"weight": ZERO})
        patch.setattr(nn.Module, "load_state_dict", load_state_dict)
        patch.setattr(nn.Module, "to", record_dtype)
        for layer_class in (nn.Linear, nn.Conv2d, nn.Conv3d):  # Random initialization is slow on the meta device too.
            patch.setattr(layer_class, "reset_parameters", lambda layer: None)
        patch.setattr(OpenSoraVAE, "from_json", init_empty_weights()(OpenSoraVAE.from_json))

    def _replace_loaders(self, patch):
        def save_network(network, folder):
            write_file(folder / "config.json", {"saved_network": len(self.saved_networks)})
            self.saved_networks.append(network)

        def load_t5(folder, dtype):
            self.t5 = stand_ins.TextEncoder(SimpleNamespace(**vars(read_config(folder)), num_hidden_layers=T5_LAYERS))
            self.t5.loaded_dtype = getattr(torch, dtype)
            return self.t5

        for base in (diffusers.ModelMixin, transformers.PreTrainedModel):
            patch.setattr(base, "save_pretrained", save_network)
            patch.setattr(base, "from_pretrained", classmethod(self._load_network))
        patch.setattr(diffusers.DiffusionPipeline, "from_pretrained", classmethod(self._load_pipeline))
        patch.setattr("baselines.networks.text_embeddings.load_encoder", load_t5)
        for tokenizer_class in (transformers.CLIPTokenizer, transformers.AutoTokenizer):
            patch.setattr(tokenizer_class, "from_pretrained", lambda *_, **__: self.tokenizer)

    def _load_network(self, network_class, folder, dtype, **options):
        config = read_config(folder)
        saved = self.saved_networks[config.saved_network] if hasattr(config, "saved_network") else None
        stand_in_class = {
            "AutoencoderKL": stand_ins.Autoencoder,
            "CLIPTextModel": stand_ins.TextEncoder,
            "CLIPVisionModel": stand_ins.ImageEncoder,
            "CLIPVisionModelWithProjection": stand_ins.ImageEncoder,
        }.get(network_class.__name__)
        if stand_in_class:
            network = stand_in_class(config if saved is None else saved.config)
        else:
            network = make_motion_network() if saved is None else saved
        network.loaded_dtype = dtype
        return network

    def _load_pipeline(self, pipeline_class, folder, dtype, variant, use_safetensors, local_files_only, **components):
        unet = make_motion_network()
        unet.image_latents_temporal_encoder = nn.Identity()
        loaded = {
            "unet": unet,
            "vae": stand_ins.Autoencoder(read_config(folder / "vae")),
            "tokenizer": self.tokenizer,
            "text_encoder": stand_ins.TextEncoder(read_config(folder / "text_encoder")),
            "scheduler": diffusers.DDIMScheduler(**SCHEDULER_CONFIG),
            "loaded_dtype": dtype,
        }
        return stand_ins.Pipeline(pipeline_class, loaded | components)
