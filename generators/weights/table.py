"""The table of released weights: reads `paper.toml` and `modern.toml` and checks their types."""

from __future__ import annotations

from collections.abc import Mapping
from functools import cache
from importlib.resources import files as package_files
from typing import Literal

import msgspec

PIPELINE_FILES = ("model_index.json", "tokenizer*/*", "*/*.json", "*/*.safetensors")
"""Files of a diffusers pipeline: configurations, networks, and tokenizers, whose vocabulary may be a text file."""


class Weights(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One repository of weights.

    Attributes:
        repository: hub repository "owner/name", or the library's own name of the weights for `source` "torchvision".
        system: name of the system, or of its part, as in the paper.
        methods: methods and metrics that read it.
        files: file names or patterns, relative to the repository; all of them are needed. A pattern is complete when
            one file matches, so the files that a folder cannot lack are also named beside it.
        commercial: whether the licence allows commercial use.
        gpu_gb: peak GPU memory in GB that the method's authors state; 0 where unknown or part of another figure.
        parameters: 1e9 parameters of each network, by its name in the pipeline; empty where nobody has counted them.
        revision: branch, tag or commit.
        sha256: SHA-256, or its first digits, by file, where known.
        source: where it is downloaded from.
        gated: the licence must be accepted on the model page first.
        renamed_from: name of the repository before its owner renamed it; folders that were fetched keep it.
        read_by: Python package that opens it by itself, beside a method's own weights, and from the hub's cache alone.
        known_as: name by which the settings of metrics choose these weights, see `bench.config.pretrained_weights`.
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
    source: Literal["hub", "torchvision"] = "hub"
    gated: bool = False
    renamed_from: str = ""
    read_by: str = ""
    known_as: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """Names of its folders: that of today and the earlier one."""
        return tuple(filter(None, (self.repository, self.renamed_from)))


def read_table(name: str) -> tuple[Weights, ...]:
    """Returns the entries of one TOML file of this folder."""
    text = package_files(__package__).joinpath(name).read_bytes()
    return msgspec.toml.decode(text, type=dict[str, tuple[Weights, ...]])["weights"]


@cache
def weights_table() -> tuple[Weights, ...]:
    """Returns every released repository: systems of Table 1 and metrics first, then today's systems."""
    return (*read_table("paper.toml"), *read_table("modern.toml"))
