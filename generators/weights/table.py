"""The table of pretrained weights, read from `paper.toml` and `modern.toml` with type checking."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib.resources import files as package_files
from typing import Literal

import msgspec

PIPELINE_FILES = ("model_index.json", "tokenizer*/*", "*/*.json", "*/*.safetensors")
"""File patterns of a diffusers pipeline: configurations, weights and tokenizers, whose vocabulary may be plain text."""


class Weights(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One repository of pretrained weights.

    Attributes:
        repository: "owner/name" on the Hub or on GitHub, or torchvision's name of the weights if `source` is
            "torchvision".
        system: name of the model or component, as in its paper.
        methods: the methods and metrics that need these weights.
        files: required file names or patterns, relative to the repository. A single file satisfies a pattern, so
            essential files are also listed by name.
        commercial: whether the license allows commercial use.
        gpu_gb: peak GPU memory in GB according to the model's authors, or an estimate for a metric. It is 0 if unknown,
            included in another entry, or measured in `generators.weights.gpu_memory`.
        parameters: billions of parameters by pipeline component; empty if they have not been counted.
        revision: branch, tag or commit.
        sha256: SHA-256, or a prefix of it, by file name, where known.
        source: where the weights are downloaded from. Entries that are not on the Hub have exactly one file.
        gated: True if the license must be accepted on the model page first.
        renamed_from: the repository's former name. Folders that were downloaded earlier still have it.
        read_by: third-party Python package that loads these weights by itself, in addition to a method's own weights.
            It reads only the Hub cache.
        known_as: the name that selects these weights in metric settings.
        on_request: True if the weights are an alternative that `fetch` downloads only if `--set` selects it.
        converted_gb: approximate size of the copy that `generators.weights.conversion` writes; 0 if there is none.
    """

    repository: str
    system: str
    methods: tuple[str, ...]
    files: tuple[str, ...] = PIPELINE_FILES
    licence: str
    commercial: Literal["yes", "no", "unclear"]
    size_gb: float
    gpu_gb: float = 0
    parameters: Mapping[str, float] = {}
    revision: str = "main"
    sha256: Mapping[str, str] = {}
    source: Literal["hub", "torchvision", "github"] = "hub"
    gated: bool = False
    renamed_from: str = ""
    read_by: str = ""
    known_as: str = ""
    on_request: bool = False
    converted_gb: float = 0

    @property
    def names(self) -> tuple[str, ...]:
        """The current repository name and, if there is one, the former name."""
        return tuple(filter(None, (self.repository, self.renamed_from)))


def read_table(name: str) -> tuple[Weights, ...]:
    """Return the entries of one TOML file in this package."""
    text = package_files(__package__).joinpath(name).read_bytes()
    return msgspec.toml.decode(text, type=dict[str, tuple[Weights, ...]])["weights"]


@cache
def weights_table() -> tuple[Weights, ...]:
    """Return all entries: first those of `paper.toml`, then those of `modern.toml`."""
    return (*read_table("paper.toml"), *read_table("modern.toml"))
