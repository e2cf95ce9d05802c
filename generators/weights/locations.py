"""Turns the location of weights into a folder on this machine, or says how to get them; never uses the network."""

from __future__ import annotations

import hashlib
import importlib.resources
import os
import re
import shlex
import sys
from collections.abc import Sequence
from fnmatch import fnmatch
from pathlib import Path, PurePosixPath

from generators.weights.table import Weights, weights_table


class MissingWeightsError(Exception):
    """Weights are not on this machine; the text says which and how to get them.

    Attributes:
        entry: the entry of the table that `python -m bench fetch` would bring; None for weights that are not in it.
    """

    def __init__(self, text: str, entry: Weights | None = None) -> None:
        super().__init__(text)
        self.entry = entry


def required_weights(method: str) -> tuple[Weights, ...]:
    """Returns the entries a method or metric reads, or an empty tuple if it reads none of the released weights."""
    return tuple(entry for entry in weights_table() if method in entry.methods)


def companion_weights(location: str) -> tuple[Weights, ...]:
    """Returns what a package reads by itself whenever the weights at a "hub:" location are used: a safety checker's."""
    read = find_entry(location)
    users = frozenset(read.methods if read else ())
    return tuple(entry for entry in weights_table() if entry.read_by and users & set(entry.methods))


def find_entry(location: str) -> Weights | None:
    """Returns the entry of the table that a "hub:" location is in, or None."""
    repository = "/".join(location.removeprefix("hub:").split("@")[0].split("/")[:2])
    return next((entry for entry in weights_table() if repository in entry.names), None)


def resolve_weights(location: str, weights_dir: str = "", revision: str = "") -> Path:
    """Returns the folder or file at a location, without touching the network.

    Args:
        location: "mini:NAME", "hub:OWNER/NAME[@REVISION][/PATH]", "unreleased:WHAT" or a path.
        weights_dir: where "hub:" repositories lie as folders owner/name; looked at before the hub cache.
        revision: branch, tag or commit of a "hub:" location, for those with a slash in their name; empty for that of
            the location or of the table.

    Raises:
        MissingWeightsError: nothing complete is there; says what is missing and how to get it.
    """
    kind, _, name = location.partition(":")
    if kind == "mini":
        return _resolve_toy(name)
    if kind == "hub":
        return _resolve_hub(name, weights_dir, revision)
    if kind == "unreleased":
        raise MissingWeightsError(f"nobody has released {name}")
    path = Path(os.path.expanduser(location))  # noqa: PTH111 - Path.expanduser raises for a user without a home
    if not location or not path.exists():
        raise MissingWeightsError(f'no weights at "{location}": give an existing path, "mini:NAME" or "hub:OWNER/NAME"')
    return path


def find_weights(entry: Weights, weights_dir: str = "") -> Path | None:
    """Returns the path of an entry's weights on this machine; None if they are missing or incomplete."""
    found = find_in_weights_dir(entry, weights_dir) if weights_dir and not entry.read_by else None
    if entry.source == "torchvision":
        return found or _first_complete(entry, [torch_checkpoints()])
    return found or _first_complete(entry, [hub_snapshot(name, entry.revision) for name in entry.names])


def find_in_weights_dir(entry: Weights, weights_dir: str) -> Path | None:
    """Returns the path of an entry's weights below `weights_dir`; None if they are missing or incomplete."""
    names = ("torchvision",) if entry.source == "torchvision" else entry.names
    return _first_complete(entry, [Path(weights_dir) / name for name in names])


def _first_complete(entry: Weights, folders: Sequence[Path]) -> Path | None:
    """Returns the first folder that holds all files of an entry, or its file if that is of torchvision."""
    folder = next((folder for folder in folders if not missing_patterns(folder, entry.files)), None)
    return folder / entry.files[0] if folder and entry.source == "torchvision" else folder


def missing_patterns(folder: Path, patterns: tuple[str, ...]) -> tuple[str, ...]:
    """Returns the patterns that match no file below the folder; the hub's metadata in `.cache` is ignored.

    One file is enough for a pattern with a wildcard, so these are reported as missing while a download is unfinished.
    """
    files = [file.relative_to(folder).as_posix() for file in folder.rglob("*") if file.is_file()]
    weights = [file for file in files if not file.startswith(".cache/")]
    certain = not incomplete_marker(folder).exists()
    met = {pattern for pattern in patterns if any(fnmatch(file, pattern) for file in weights)}
    return tuple(pattern for pattern in patterns if pattern not in met or ("*" in pattern and not certain))


def incomplete_marker(folder: Path) -> Path:
    """Returns the marker file that exists while a folder's download is incomplete."""
    if folder.parent.name == "snapshots":
        return folder.parents[1] / f"{folder.name}.unfinished"
    return folder / ".cache" / "unfinished"


def verify_checksums(path: Path, entry: Weights) -> None:
    """Raises MissingWeightsError unless every file with a known SHA-256 below `path` (or `path` itself) has it."""
    for name, expected in entry.sha256.items():
        file = (path if path.is_file() else path / name).resolve()  # files in the hub cache are links
        with file.open("rb") as stream:
            digest = hashlib.file_digest(stream, "sha256").hexdigest()
        if not digest.startswith(expected):
            raise MissingWeightsError(
                f"{file} has SHA-256 {digest}, not {expected}: it is damaged or another file: delete it, fetch again",
                entry,
            )


def download_instructions(entry: Weights, weights_dir: str = "", *, gated: bool = False) -> str:
    """Returns instructions for downloading an entry; the licence of a gated one must be accepted first."""
    command = f"`{fetch_command(entry.methods[:1], weights_dir)}` ({entry.size_gb:g} GB; {entry.licence})"
    if not (gated or entry.gated):
        return f"run {command}"
    return (
        f'open the model page "{entry.repository}" on the Hugging Face hub, accept its licence, log in with '
        f"`hf auth login`, then run {command}"
    )


def hub_snapshot(repository: str, revision: str) -> Path:
    """Returns the folder of a repository's revision in the hub's cache, whether it exists or not.

    The hub's client cannot be asked, since it rejects a snapshot that lacks any file of the repository, needed or not.

    Source: huggingface_hub, guide "Understand caching": `models--OWNER--NAME/refs/REVISION` holds the commit, and
    `snapshots/COMMIT` the files.
    """
    from huggingface_hub import constants

    place = Path(constants.HF_HUB_CACHE) / f"models--{repository.replace('/', '--')}"
    reference = place / "refs" / revision
    commit = reference.read_text(encoding="utf-8").strip() if reference.is_file() else revision
    return place / "snapshots" / commit


def torch_checkpoints() -> Path:
    """Returns the directory in which torch stores downloaded checkpoints, without importing torch."""
    if "torch" in sys.modules:  # the program may have called `torch.hub.set_dir`
        return Path(sys.modules["torch"].hub.get_dir()) / "checkpoints"
    home = os.environ.get("TORCH_HOME", Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")) / "torch")
    return Path(os.path.expanduser(home)) / "hub" / "checkpoints"  # noqa: PTH111 - Path.expanduser raises without a home


def fetch_command(names: Sequence[str], weights_dir: str = "") -> str:
    """Returns the command that fetches what methods or metrics read."""
    into = ["--weights-dir", weights_dir] if weights_dir else []
    return shlex.join(["python", "-m", "bench", "fetch", *names, *into])


def check_repository_name(repository: str) -> None:
    """Raise MissingWeightsError unless `repository` is a valid OWNER/NAME on the Hugging Face Hub."""
    from huggingface_hub.utils import HFValidationError, validate_repo_id

    try:
        validate_repo_id(repository)
    except HFValidationError as error:
        url = re.match(r"(?:\w+://[^/]+|huggingface\.co|hf\.co)/([\w.-]+/[\w.-]+)", repository)
        example = url[1] if url else "OWNER/NAME"
        raise MissingWeightsError(
            f"{repository!r} is not the name of a repository on the Hugging Face Hub. Write it as hub:{example}"
        ) from error


def _resolve_toy(name: str) -> Path:
    folder = Path(str(importlib.resources.files("generators.mini"))) / "weights" / name
    if not name or ".." in PurePosixPath(name).parts or not folder.exists():
        raise MissingWeightsError(
            f'no miniature weights "mini:{name}": reinstall the package, or train them as docs/mini.md says'
        )
    return folder


def _resolve_hub(name: str, weights_dir: str, told: str) -> Path:
    if "://" in name:
        check_repository_name(name)
    owner, _, rest = name.partition("/")
    project, _, inside = rest.partition("/")
    project, _, revision = project.partition("@")
    repository = f"{owner}/{project}"
    entry = find_entry(repository)
    wanted = (inside,) if inside else entry.files if entry else ()
    revision = told or revision or (entry.revision if entry else "main")
    gap: tuple[str, ...] = ()
    for folder in _existing_folders(entry.names if entry else (repository,), revision, weights_dir):
        gap = () if inside and (folder / inside).exists() else missing_patterns(folder, wanted)
        if not gap:
            return folder / inside
    what = f"{repository} without {', '.join(gap)}" if gap else f"no {repository}"
    into = f" --local-dir {shlex.quote(f'{weights_dir}/{repository}')}" if weights_dir else ""
    remedy = (
        download_instructions(entry, weights_dir)
        if entry
        else f"run `hf download {repository} --revision {revision}{into}`"
    )
    raise MissingWeightsError(f"{what} (revision {revision}) on this machine: {remedy}", entry)


def _existing_folders(repositories: Sequence[str], revision: str, weights_dir: str) -> list[Path]:
    """Returns the folders of repositories that exist, below `weights_dir` first, then in the hub's cache."""
    below = [Path(weights_dir) / name for name in repositories] if weights_dir else []
    cached = [hub_snapshot(name, revision) for name in repositories]
    return [folder for folder in (*below, *cached) if folder.is_dir()]
