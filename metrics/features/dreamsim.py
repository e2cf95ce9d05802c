"""Settings and files of DreamSim's features. This module does not import torch."""

import hashlib
import os
from dataclasses import dataclass
from pathlib import Path
from types import MappingProxyType

from metrics.errors import WeightsError
from metrics.features.base import LoadedFeature
from metrics.features.checkpoints import DINO
from metrics.runtime.availability import find_torch_checkpoints
from metrics.runtime.weights import fingerprint_files, resolve_weights_file

REPOSITORY = "ssundaram21/dreamsim"

ADAPTER_FILE = "ensemble_lora/adapter_model.safetensors"

PUBLISHED_SHA256 = MappingProxyType(
    {
        ADAPTER_FILE: "a33ba2cbfc52a96f1fa220d7d036fd17e00d5fc9b467be2f97a5482e8a2b09c1",
        "ensemble_lora/adapter_config.json": "188f2c0640295f91a4375efd0a1594e5985bb38c90a9040cec8c5f4b9f8f0e20",
        "clip_vitb16_pretrain.pth.tar": "21bb58dddc9747d635638eaef19a50404fa71ef62b837c4181c92568a5d78779",
        "open_clip_vitb16_pretrain.pth.tar": "963c665c8ba6edd6ef7a7549f3f72fe20586494223300030f5b2efbe36f04319",
    }
)
"""The files that are used from the authors' archive. The hashes have a single source, and are unverified."""

CLIP_ALTERNATIVE = (
    'To compare clips without DreamSim, set `between = "clip"` (--set metrics.background_consistency_long.between=clip)'
)


@dataclass(frozen=True)
class DreamSimFeatures:
    """Per-frame unit vectors of DreamSim's ensemble: `image`, float32 [T, 1792].

    Attributes:
        weights: The path of `ADAPTER_FILE` in the unpacked archive. If empty, the files that `fetch` downloads.
        dino_weights: The weights of DINO ViT-B/16, which the archive lacks. If empty, those that `fetch` downloads.
    """

    weights: str = ""
    dino_weights: str = ""
    device: str = "cpu"

    def identity(self, prompt: str) -> str:
        return f"dreamsim 1 {fingerprint_files(*self._list_files(), self._locate_dino())}"

    def load(self) -> LoadedFeature:
        """Load the ensemble. Raises `WeightsError` if a file is missing or does not fit."""
        dino = self._locate_dino()
        if missing := [file for file in self._list_files() if not file.is_file()]:
            raise WeightsError(
                f'no DreamSim weights at "{missing[0]}": run `python -m bench fetch dreamsim`, or set `long_weights` '
                f"to the path of {ADAPTER_FILE} in DreamSim's unpacked archive. {CLIP_ALTERNATIVE}"
            )
        if not dino.is_file():
            raise WeightsError(
                f'no DINO weights for DreamSim at "{self.dino_weights}": run `python -m bench fetch dreamsim`, or set '
                f"`dino_weights` to the path of dino_vitbase16_pretrain.pth. {CLIP_ALTERNATIVE}"
            )
        from metrics.features import dreamsim_network

        try:
            return dreamsim_network.load(*self._list_files(), dino, self.device)
        except WeightsError as error:
            raise WeightsError(f"{str(error).rstrip('.')}. {CLIP_ALTERNATIVE}") from error

    def hash_custom_weights(self) -> str:
        """Return one hash of the files at `weights` if they exist and are not the published ones, and otherwise ""."""
        if not self.weights or not all(file.is_file() for file in self._list_files()):
            return ""
        hashes = fingerprint_files(*self._list_files())
        return "" if hashes.split() == list(PUBLISHED_SHA256.values()) else hashlib.sha256(hashes.encode()).hexdigest()

    def _list_files(self) -> tuple[Path, Path, Path, Path]:
        """Return the paths of the files of `PUBLISHED_SHA256`, in that order."""
        weights = self.weights or find_torch_checkpoints() / REPOSITORY / ADAPTER_FILE
        adapter = Path(os.path.expanduser(weights)).absolute()  # noqa: PTH111 - Path.expanduser raises without a home
        _, config, clip, open_clip = (Path(name).name for name in PUBLISHED_SHA256)
        root = adapter.parent.parent
        return adapter, adapter.parent / config, root / clip, root / open_clip

    def _locate_dino(self) -> Path:
        return resolve_weights_file(DINO.locate(self.dino_weights))
