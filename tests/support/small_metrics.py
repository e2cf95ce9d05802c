"""Instances of the built-in metrics that use toy or randomly initialized networks."""

import json
from collections.abc import Mapping
from pathlib import Path

import torch
from safetensors.torch import save_file

from generators.weights import resolve_weights
from metrics import BUILT_IN, GROUPS
from metrics.alignment.clip import ClipScore
from metrics.api import Metric
from metrics.appearance.exposure import Exposure
from metrics.continuity.repetition import Repetition, SinkCollapse
from metrics.continuity.scuts import SceneCuts
from metrics.continuity.seams import Seams
from metrics.continuity.tcuts import TransNetCuts
from metrics.features.musiq import Musiq
from metrics.features.networks import transnet_version
from metrics.features.viclip import ViClip, ViClipConfig
from metrics.motion.mawe import Mawe, MaweScript
from metrics.motion.stillness import Stillness
from metrics.stability.degradation import Degradation
from metrics.stability.stable_time import StableTime
from metrics.vbench.consistency import BackgroundConsistency, SubjectConsistency
from metrics.vbench.dynamic_degree import DynamicDegree
from metrics.vbench.flickering import Flickering
from metrics.vbench.long import BackgroundConsistencyLong, SubjectConsistencyLong
from metrics.vbench.quality import AestheticQuality, ImagingQuality
from metrics.vbench.text import AppearanceStyle, OverallConsistency

CLIP, ENCODER, RAFT = (str(resolve_weights(f"mini:{name}")) for name in ("clip_score", "svd/image_encoder", "raft"))

TESTED_SEPARATELY = {
    "subject_drift",
    "motion_smoothness",
    "motion_drift",
    "motion_amplitude",
    "chunk_discontinuity",
    "color_drift",
    "mawe_fast",
    "stagnation",
    *GROUPS["fidelity"],
}
"""Metrics with tests of their own: they need larger frames, longer videos, given motion or a second video."""


def small_metrics(folder: Path) -> Mapping[str, Metric]:
    """Return the metrics by name. Random weights for MUSIQ, ViCLIP and the aesthetic head are saved in `folder`.

    TransNetV2 is included only if its extra is installed. The metrics in `TESTED_SEPARATELY` are omitted.
    """
    torch.manual_seed(0)
    sizes = {"width": 24, "mlp": 32, "heads": 2, "depth": 1}
    save_file(Musiq(**sizes).state_dict(), folder / "model.safetensors")
    (folder / "config.json").write_text(json.dumps(sizes))
    torch.save(torch.nn.Linear(96, 1).state_dict(), folder / "head.pth")
    small = {"width": 28, "layers": 1, "heads": 2, "text_width": 8, "text_layers": 1, "text_heads": 2, "features": 12}
    (folder / "viclip").mkdir()
    torch.save(
        {"model": randomize_weights(ViClip(ViClipConfig(**small))).state_dict()}, folder / "viclip" / "model.pth"
    )
    (folder / "viclip" / "config.json").write_text(json.dumps(small))
    instances = [
        Mawe(flow="dis", size=0),
        MaweScript(flow="dis", size=0),
        SceneCuts(),
        ClipScore(weights=CLIP),
        Seams(flow="dis", size=0, clip_weights=CLIP),
        Stillness(flow="dis", size=0),
        Exposure(),
        Degradation(),
        StableTime(),
        Flickering(),
        SinkCollapse(),
        Repetition(),
        *([TransNetCuts()] if transnet_version() != "missing" else []),
        SubjectConsistency(weights=ENCODER),
        SubjectConsistencyLong(weights=ENCODER, long_weights=ENCODER),
        BackgroundConsistency(weights=CLIP),
        BackgroundConsistencyLong(weights=CLIP),
        DynamicDegree(flow="mini", flow_weights=RAFT),
        AestheticQuality(weights=CLIP, head=str(folder / "head.pth")),
        ImagingQuality(weights=str(folder / "model.safetensors")),
        OverallConsistency(weights=str(folder / "viclip" / "model.pth")),
        AppearanceStyle(weights=CLIP),
    ]
    by_name = {metric.info.name: metric for metric in instances}
    assert set(BUILT_IN) - set(by_name) <= {"tcuts", *TESTED_SEPARATELY}
    return by_name


def randomize_weights(network: torch.nn.Module) -> torch.nn.Module:
    """Randomize all parameters in place, because some are initialized to zero, and return the network."""
    for parameter in network.parameters():
        torch.nn.init.normal_(parameter, std=0.2)
    return network
