"""Recreate the seeded networks behind the golden quality scores, as `networks.json` describes them."""

import importlib.util
import json

import torch

from tests.conftest import golden

NETWORKS = json.loads(golden("quality", "networks.json", travels=False).read_text(encoding="utf-8"))


def load_fill_module():
    """Import the module that generates the seeded weights."""
    spec = importlib.util.spec_from_file_location("fill_quality", golden("quality", "fill_quality.py", travels=False))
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
