"""Find and download the pretrained weights that metrics use.

Some metrics select weights by name, and their libraries then search their own caches. To honor `--weights-dir`, such
names are replaced with file paths. Image-text metrics also accept any compatible model from the Hugging Face Hub.
"""

from pathlib import Path, PurePosixPath
from typing import Any

import msgspec

from bench._system.portability import quote_argument
from bench.config.profile_sections import Settings
from bench.errors import ConfigError
from generators.weights import (
    MissingWeightsError,
    Weights,
    fetch_command,
    find_in_weights_dir,
    required_weights,
    resolve_weights,
)
from generators.weights.locations import check_repository_name
from metrics.features.hub_models import HUB_PREFIX, PINNED_REVISIONS, explain_unsupported, select_model_files

CLIP_PREFIXES = ("", "clip_")
"""The prefixes that a metric may put before its CLIP settings `model`, `pretrained` and `weights`."""

DREAMSIM = "dreamsim"
"""The value of `between` that selects DreamSim, and the argument of `fetch` that downloads its weights."""

DREAMSIM_WEIGHTS = {"long_weights": "DreamSim", "dino_weights": "DreamSim's DINO"}
"""The names of these weights in the table, by the setting that accepts their path."""

SEE_MODEL_CARD = "licence: see its model card"


def find_weight_files(metric: str, settings: Settings, weights_dir: str) -> dict[str, str]:
    """Return the paths, by setting, of the weights that a metric selects by name and that exist in `weights_dir`."""
    if not weights_dir:
        return {}
    paths = {}
    for setting, entry in list_named_weights(metric, settings):
        path = find_in_weights_dir(entry, weights_dir)
        if path is not None:
            paths[setting] = str(path if path.is_file() else path / _find_checkpoint_name(entry))
    return paths


def list_named_weights(metric: str, settings: Settings) -> list[tuple[str, Weights]]:
    """Return the weights that a metric's settings select by name, each with the setting that accepts its path."""
    names = {}
    if settings.get("flow_weights") == "":
        names["flow_weights"] = str(settings.get("flow"))
    if settings.get("head") == "":
        names["head"] = "aesthetic head"
    if settings.get("weights") == "":
        names["weights"] = "alexnet"
    entries = required_weights(metric)
    if settings.get("between") == DREAMSIM:
        entries += required_weights(DREAMSIM)
        names |= {setting: name for setting, name in DREAMSIM_WEIGHTS.items() if settings.get(setting) == ""}
    for prefix in CLIP_PREFIXES:
        if settings.get(f"{prefix}weights") == "" and settings.get(f"{prefix}model"):
            names[f"{prefix}pretrained"] = f"{settings[f'{prefix}model']}/{settings.get(f'{prefix}pretrained')}"
    return [(setting, entry) for setting, name in names.items() for entry in entries if entry.known_as == name]


def list_hub_models(settings: Settings) -> dict[str, str]:
    """Return the image-text models from the Hugging Face Hub that a metric's settings name, by setting."""
    models = {f"{prefix}model": settings.get(f"{prefix}model") for prefix in CLIP_PREFIXES}
    return {name: value for name, value in models.items() if isinstance(value, str) and value.startswith(HUB_PREFIX)}


def resolve_weights_path(metric: str, settings: Settings, setting: str, weights_dir: str) -> str:
    """Return the local path of the weights that a setting names with a location such as "hub:OWNER/NAME".

    Raises:
        MissingWeightsError: The weights have not been downloaded. The message gives the command that does so.
    """
    location = str(settings[setting])
    try:
        return str(resolve_weights(location, weights_dir))
    except MissingWeightsError as missing:
        if setting not in list_hub_models(settings):
            raise
        check_repository_name(location.removeprefix(HUB_PREFIX).partition("@")[0])  # `fetch` would reject it, too
        if missing.entry in required_weights(metric):  # the plain `fetch METRIC` downloads it
            raise
        override = quote_argument(f"metrics.{metric}.{setting}={location}")
        fetch = f"{fetch_command([metric], weights_dir)} --set {override}"
        raise MissingWeightsError(f"no {location.removeprefix(HUB_PREFIX)} on this machine: run `{fetch}`") from missing


def fetch_model(location: str, metric: str, weights_dir: str) -> Path:
    """Download an image-text model, given as "hub:OWNER/NAME[@REVISION]", and return its directory.

    The configuration is downloaded and checked first, so that an unsuitable model costs no large download.
    """
    from generators.weights.download import fetch_weights, repository_info

    repository, _, revision = location.removeprefix(HUB_PREFIX).partition("@")

    def describe_files(*files: str) -> Weights:
        return Weights(
            repository=repository,
            revision=revision or PINNED_REVISIONS.get(repository, "main"),
            system="image-text model",
            methods=(metric,),
            files=files,
            licence=SEE_MODEL_CARD,
            commercial="unclear",
            size_gb=0,
        )

    config_dir = fetch_weights(describe_files("config.json"), weights_dir)
    config_file = config_dir / "config.json"
    try:
        config = msgspec.json.decode(config_file.read_bytes(), type=dict[str, Any])
    except msgspec.DecodeError as error:
        raise ConfigError(
            f"{config_file} is not a model configuration ({error}). Check the repository name. If a proxy answered "
            "instead of the hub, delete the file and fetch it again"
        ) from error
    if problem := explain_unsupported(config):
        raise ConfigError(f"{repository} {problem}")
    available = [file.rfilename for file in repository_info(describe_files()).siblings or ()]
    if not (files := select_model_files(available)):
        raise ConfigError(
            f"{repository} has no weights in safetensors, the only supported format. Choose another model."
        )
    return fetch_weights(describe_files(*files), weights_dir)


def _find_checkpoint_name(entry: Weights) -> str:
    """Return the name of the only .safetensors file of a weights entry."""
    (name,) = (name for name in entry.files if PurePosixPath(name).suffix == ".safetensors")
    return name
