"""The table of pretrained weights, read from `paper.toml` and `modern.toml` with type checking."""

from collections.abc import Iterable, Mapping
from fnmatch import fnmatch
from functools import cache
from importlib.resources import files as package_files
from typing import Literal

import msgspec

from generators.weights.integrity import PICKLE_EXTENSIONS

PIPELINE_FILES = ("model_index.json", "tokenizer*/*", "*/*.json", "*/*.safetensors")
"""File patterns of a diffusers pipeline: configurations, weights and tokenizers, whose vocabulary may be plain text."""

READER_VERSIONS = {"cosmos_guardrail": (0, 3, 2)}
"""For each package in `Weights.read_by`, the first version that loads the table's repositories from the Hub cache.

Later patches work too, but another minor version loads other repositories. Before 0.3.2, cosmos_guardrail gave NLTK the
cache's symbolic links, which NLTK 3.10.3 rejects.
"""


class Weights(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """One repository of pretrained weights.

    Attributes:
        repository: "owner/name" on the Hub or on GitHub, or torchvision's name of the weights if `source` is
            "torchvision".
        system: name of the model or component, as in its paper.
        methods: the methods and metrics that need these weights.
        files: required file names or patterns, relative to the repository. A single file satisfies a pattern, so
            essential files are also listed by name.
        components: the components of a diffusers pipeline. If there are any, `files` selects nothing in other folders.
        commercial: whether the license allows commercial use.
        gpu_gb: peak GPU memory in GB according to the model's authors, or an estimate for a metric. It is 0 if unknown,
            included in another entry, or measured in `generators.weights.gpu_memory`.
        parameters: billions of parameters by pipeline component; empty if they have not been counted.
        revision: branch, tag or commit.
        sha256: SHA-256, or a prefix of it, by file name, where known.
        source: where the weights are downloaded from. An entry on "torchvision" or "github" has exactly one file. With
            "archive", the files are members of `archive`.
        archive: the name of a ZIP file in the GitHub release whose tag is `revision`.
        original_sha256: SHA-256 of the authors' own file, if the repository has its tensors in another format.
        gated: True if the license must be accepted on the model page first.
        renamed_from: the repository's former name. Folders that were downloaded earlier still have it.
        read_by: third-party Python package that loads these weights by itself, in addition to a method's own weights.
            It reads only the Hub cache.
        known_as: the name that selects these weights in metric settings.
        on_request: True if the weights are an alternative that `fetch` downloads only if `--set` selects it.
        converted_gb: approximate size of the copy that `checkpoint_conversion` writes; 0 if there is none.
    """

    repository: str
    system: str
    methods: tuple[str, ...]
    files: tuple[str, ...] = PIPELINE_FILES
    components: tuple[str, ...] = ()
    licence: str
    commercial: Literal["yes", "no", "unclear"]
    size_gb: float
    gpu_gb: float = 0
    parameters: Mapping[str, float] = {}
    revision: str = "main"
    sha256: Mapping[str, str] = {}
    source: Literal["hub", "torchvision", "github", "archive"] = "hub"
    gated: bool = False
    renamed_from: str = ""
    read_by: str = ""
    known_as: str = ""
    on_request: bool = False
    converted_gb: float = 0
    archive: str = ""
    original_sha256: str = ""

    @property
    def names(self) -> tuple[str, ...]:
        """The current repository name and, if there is one, the former name."""
        return tuple(filter(None, (self.repository, self.renamed_from)))

    def select_files(self, names: Iterable[str]) -> list[str]:
        """Return the files of the repository that the model loads, without spare networks and nested copies.

        Example:
            >>> entry = next(entry for entry in weights_table() if "helios_base" in entry.methods)
            >>> entry.select_files(["vae/config.json", "vae/vae/config.json", "transformer_init/config.json"])
            ['vae/config.json']
        """
        selected = [name for name in names if self._matches(name)]
        # A text encoder may be stored for both transformers and diffusers. Pipelines load it with transformers.
        folders = {name.partition("/")[0] for name in selected if fnmatch(name, "*/model*.safetensors*")}
        copies = tuple(f"{folder}/diffusion_pytorch_model" for folder in folders if folder.startswith("text_encoder"))
        return [name for name in selected if not name.startswith(copies)]

    def _matches(self, name: str) -> bool:
        """Return whether a pattern selects a file. Only a third-party package may need the files of deeper folders."""
        folder = name.rpartition("/")[0]
        if self.components and folder and (folder not in self.components or name.endswith(PICKLE_EXTENSIONS)):
            return False
        patterns = [pattern for pattern in self.files if self.read_by or pattern.count("/") == name.count("/")]
        return any(fnmatch(name, pattern) for pattern in patterns)


def read_table(name: str) -> tuple[Weights, ...]:
    """Return the entries of one TOML file in this package."""
    text = package_files(__package__).joinpath(name).read_bytes()
    return msgspec.toml.decode(text, type=dict[str, tuple[Weights, ...]])["weights"]


@cache
def weights_table() -> tuple[Weights, ...]:
    """Return all entries: first those of `paper.toml`, then those of `modern.toml`."""
    return (*read_table("paper.toml"), *read_table("modern.toml"))
