"""Released weights that metrics choose by name: finds them in the folder `--weights-dir`, and fetches others.

The libraries behind these metrics look in caches of their own, which may be empty; settings that choose weights by name
are replaced by the path of the file. A metric that compares pictures with texts also takes any such model of the hub.
"""

from __future__ import annotations

import shlex
from pathlib import Path, PurePosixPath
from typing import Any

import msgspec

from bench.config.profile import Settings
from bench.errors import ConfigError
from generators.weights import (
    MissingWeightsError,
    Weights,
    fetch_command,
    find_in_weights_dir,
    required_weights,
    resolve_weights,
)
from metrics.features.hub_models import HUB, needed_files, refusal

CLIP_SETTINGS = ("", "clip_")
"""Prefixes of the settings `model`, `pretrained` and `weights` of CLIP networks."""

SEE_MODEL_CARD = "licence: see its model card"


def find_weight_files(metric: str, settings: Settings, weights_dir: str) -> dict[str, str]:
    """Returns the settings to replace, so that a metric reads its weights from a folder of released weights."""
    if not weights_dir:
        return {}
    found = {}
    for setting, entry in list_named_weights(metric, settings):
        place = find_in_weights_dir(entry, weights_dir)
        if place is not None:
            found[setting] = str(place if place.is_file() else place / _network(entry))
    return found


def list_named_weights(metric: str, settings: Settings) -> list[tuple[str, Weights]]:
    """Returns the released weights that a metric's settings choose by name, each with the setting that takes a file."""
    names = {}
    if settings.get("flow_weights") == "":
        names["flow_weights"] = str(settings.get("flow"))
    for start in CLIP_SETTINGS:
        if settings.get(f"{start}weights") == "" and settings.get(f"{start}model"):
            names[f"{start}pretrained"] = f"{settings[f'{start}model']}/{settings.get(f'{start}pretrained')}"
    return [
        (setting, entry)
        for setting, name in names.items()
        for entry in required_weights(metric)
        if entry.known_as == name
    ]


def list_hub_models(settings: Settings) -> dict[str, str]:
    """Returns the models of the hub that compare pictures with texts for a metric, by setting."""
    named = {f"{start}model": settings.get(f"{start}model") for start in CLIP_SETTINGS}
    return {name: value for name, value in named.items() if isinstance(value, str) and value.startswith(HUB)}


def resolve_weights_path(metric: str, settings: Settings, setting: str, weights_dir: str) -> str:
    """Returns the path of the weights that a metric's setting names by location."""
    location = str(settings[setting])
    try:
        return str(resolve_weights(location, weights_dir))
    except MissingWeightsError as missing:
        if setting not in list_hub_models(settings) or "://" in location:  # fetching a URL would fail in the same way
            raise
        if missing.entry in required_weights(metric):  # the plain `fetch METRIC` downloads it
            raise
        chosen = shlex.quote(f"metrics.{metric}.{setting}={location}")
        fetch = f"{fetch_command([metric], weights_dir)} --set {chosen}"
        raise MissingWeightsError(f"no {location.removeprefix(HUB)} on this machine: run `{fetch}`") from missing


def fetch_model(location: str, metric: str, weights_dir: str) -> Path:
    """Downloads a model that compares pictures with texts, "hub:OWNER/NAME[@REVISION]", which a metric reads.

    Its configuration comes first: where that says that it is none, nothing else is downloaded.
    """
    from generators.weights.download import fetch_weights, repository_info

    repository, _, revision = location.removeprefix(HUB).partition("@")

    def entry(*files: str) -> Weights:
        return Weights(
            repository=repository,
            revision=revision or "main",
            system="image-text model",
            methods=(metric,),
            files=files,
            licence=SEE_MODEL_CARD,
            commercial="unclear",
            size_gb=0,
        )

    described = fetch_weights(entry("config.json"), weights_dir)
    config_file = described / "config.json"
    try:
        config = msgspec.json.decode(config_file.read_bytes(), type=dict[str, Any])
    except msgspec.DecodeError as error:
        raise ConfigError(
            f"{config_file} is not a model configuration ({error}). Check the repository name. If a proxy answered "
            "instead of the hub, delete the file and fetch it again"
        ) from error
    if problem := refusal(config):
        raise ConfigError(f"{repository} {problem}")
    held = [file.rfilename for file in repository_info(entry()).siblings or ()]
    if not (files := needed_files(held)):
        raise ConfigError(f"{repository} has no weights in safetensors, which alone are read: name another repository")
    return fetch_weights(entry(*files), weights_dir)


def _network(entry: Weights) -> str:
    """Returns the one file of an entry that holds a network."""
    (name,) = (name for name in entry.files if PurePosixPath(name).suffix == ".safetensors")
    return name
