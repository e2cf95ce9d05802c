"""Recreate the seeded networks behind the golden quality scores, as `networks.json` describes them."""

import importlib.util
import json

import open_clip
import torch
from safetensors.torch import save_file

from tests.conftest import golden

NETWORKS = json.loads(golden("quality", "networks.json", bundled=False).read_text(encoding="utf-8"))


def load_fill_module():
    """Import the module that generates the seeded weights."""
    spec = importlib.util.spec_from_file_location("fill_quality", golden("quality", "fill_quality.py", bundled=False))
    rule = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(rule)
    return rule


def fill_golden_weights(module, name, prefix=""):
    """Fill a module with a golden network's weights. `prefix` is prepended to the parameter names for seeding."""
    rule = load_fill_module()
    network = NETWORKS[name]
    holder = torch.nn.Module()
    target = holder
    for part in [p for p in prefix.split(".") if p][:-1]:
        target.add_module(part, torch.nn.Module())
        target = getattr(target, part)
    if prefix:
        target.add_module(prefix.rsplit(".", 1)[-1], module)
    rule.fill(
        holder if prefix else module,
        network["seed"],
        network["gains"],
        one=network.get("one", 1.0),
        table=network.get("table", 0.5),
    )
    added = network.get("added_to_bias", network.get("added_to_head_bias"))
    if added is not None:
        head = module.head if hasattr(module, "head") else module
        with torch.no_grad():
            head.bias += added
    return module, rule.fingerprint(module), network


def write_clip_model(folder, name):
    """Return an open_clip model folder with a golden image encoder."""
    net = NETWORKS[name]["net"]
    vision = {
        "image_size": net["image_resolution"],
        "layers": net["vision_layers"],
        "width": net["vision_width"],
        "patch_size": net["vision_patch_size"],
        "head_width": 64,
    }
    text = {"context_length": 77, "vocab_size": 49408, "width": 32, "heads": 2, "layers": 1}
    config = {"embed_dim": net["embed_dim"], "vision_cfg": vision, "text_cfg": text, "quick_gelu": True}
    torch.manual_seed(0)
    model = open_clip.CLIP(**config)
    fill_golden_weights(model.visual, name, prefix="visual")
    (folder / "open_clip_config.json").write_text(json.dumps({"model_cfg": config, "preprocess_cfg": {}}))
    save_file(
        {k: v.contiguous() for k, v in model.state_dict().items() if k != "attn_mask"},
        folder / "open_clip_model.safetensors",
    )
    return str(folder)
