"""Recorded outputs of the original implementations at full size, and the `paper` profile's methods on a CPU."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from safetensors.torch import save_file
from torch import Tensor

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from tests.parity.full_size.seeded_checkpoints import pooled_weight
from tests.parity.goldens import SeededGolden, relative_error
from tests.parity.seeded import subsample


class Recording(SeededGolden):
    """The outputs of one original at full size. Its `config.json` names the repository, commit and configuration."""

    parent_folder = "full_size"

    def weights(self) -> dict[str, Tensor]:
        """Return the original's state dict with its own key names, so that loading it tests our conversion."""
        shapes = json.loads((self.folder / "keys.json").read_text())
        computed = {name.removeprefix("weights."): self.io[name] for name in self.io if name.startswith("weights.")}
        return self.create_weights(shapes) | computed

    def create_weights(self, shapes: Mapping[str, Sequence[int]]) -> dict[str, Tensor]:
        return {key: pooled_weight(key, shape, self.config["gains"]) for key, shape in shapes.items()}

    def write_model_folder(self, folder: Path, file_name: str) -> Path:
        """Write the original's configuration and its seeded weights, as a Hub repository stores them."""
        self.write_config(folder)
        save_file(self.weights(), folder / file_name)
        return folder

    def write_config(self, folder: Path) -> None:
        folder.mkdir(parents=True)
        (folder / "config.json").write_text(json.dumps(self.constructor))

    def check(self, name: str, ours: Tensor) -> None:
        """Compare an output with the recorded one, and print the error for `pytest -s`."""
        super().check(name, ours)
        compared = subsample(ours) if name in self.config["subsampled"] else ours
        print(f"\n{self.folder.name}, {name}: relative error {relative_error(compared, self.io[name]):.1e}")


def paper_method(name: str, **overrides: str) -> Any:
    """Build a method with the `paper` profile's settings, on the CPU and in float32 unless `overrides` has a dtype."""
    profile = load_profile("paper")
    method_class = find_plugins().methods[name].cls
    section = {**profile.methods[name], "device": "cpu", "dtype": "float32", **overrides}
    return construct(method_class, resolve_settings(method_class, section, shared_settings(profile.run), name), name)
