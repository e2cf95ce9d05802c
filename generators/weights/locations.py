"""Resolve a weights location to a local path, or explain how to download the weights. Never uses the network."""

import glob
import hashlib
import importlib.resources
import json
import os
import re
import shlex
import subprocess
import sys
import warnings
from collections.abc import Collection, Iterator, Mapping, Sequence
from fnmatch import fnmatch
from pathlib import Path, PurePosixPath

from generators.weights.completeness import list_missing_files
from generators.weights.entries import Weights, weights_table
from generators.weights.integrity import WEIGHT_EXTENSIONS, find_damaged_files

MODEL_CARD_FILE = re.compile(
    r"(?i)\.(md|gif|jpe?g|mp4|pdf|png|svg|web[mp]|gitattributes)$|(^|/)(licen[cs]e|notice)[^/]*$"
)
"""Matches the files in a repository that no model loads."""


class MissingWeightsError(Exception):
    """Raised when weights are not available locally. The message names them and explains how to get them.

    Attributes:
        entry: the table entry that `python -m bench fetch` would download; None if the weights are not in the table.
    """

    def __init__(self, text: str, entry: Weights | None = None) -> None:
        super().__init__(text)
        self.entry = entry


def required_weights(method: str) -> tuple[Weights, ...]:
    """Return the table entries that a method or metric needs; empty if it needs no pretrained weights."""
    return tuple(entry for entry in weights_table() if method in entry.methods and not entry.on_request)


def companion_weights(location: str) -> tuple[Weights, ...]:
    """Return the entries, such as a safety checker, that third-party packages load along with a "hub:" location."""
    main_entry = find_entry(location)
    methods = frozenset(main_entry.methods if main_entry else ())
    return tuple(entry for entry in weights_table() if entry.read_by and methods & set(entry.methods))


def find_entry(location: str) -> Weights | None:
    """Return the table entry of the repository in a "hub:" location, or None."""
    repository = "/".join(location.removeprefix("hub:").split("@")[0].split("/")[:2])
    return next((entry for entry in weights_table() if repository in entry.names), None)


def resolve_weights(
    location: str, weights_dir: str = "", revision: str = "", *, replaced: Collection[str] | None = None
) -> Path:
    """Return the local folder or file for a weights location, without using the network.

    A pipeline's copy that lacks a component is returned if no copy is complete, because the caller may not need it.

    Args:
        location: "mini:NAME", "hub:OWNER/NAME[@REVISION][/PATH]", "unreleased:WHAT" or a path.
        weights_dir: folder that contains "hub:" repositories as owner/name. It is searched before the Hub cache.
        revision: branch, tag or commit of a "hub:" location, needed if its name contains a slash. If empty, the
            revision in the location or in the table is used.
        replaced: the components that the caller loads from elsewhere. A copy is complete without them. If they are
            unknown, the Hub cache never outranks a partial copy in `weights_dir`, which may be a fine-tune.

    Raises:
        MissingWeightsError: the weights are missing or incomplete. The message explains how to get them.
    """
    kind, _, name = location.partition(":")
    if kind == "mini":
        return _resolve_toy(name)
    if kind == "hub":
        return _resolve_hub(name, weights_dir, revision, replaced)
    if kind == "unreleased":
        raise MissingWeightsError(f"nobody has released {name}")
    path = Path(os.path.expanduser(location))  # noqa: PTH111 - Path.expanduser raises for a user without a home
    if not location or not path.exists():
        raise MissingWeightsError(f'no weights at "{location}": give an existing path, "mini:NAME" or "hub:OWNER/NAME"')
    return path


def find_weights(entry: Weights, weights_dir: str = "") -> Path | None:
    """Return the local path of an entry's weights, or None if they are missing or incomplete."""
    local = find_in_weights_dir(entry, weights_dir) if weights_dir and not entry.read_by else None
    if entry.source != "hub":
        return local or _first_complete(entry, [default_folder(entry)])
    return local or _first_complete(entry, _list_snapshots(entry))


def default_folder(entry: Weights) -> Path:
    """Return the folder of weights that are not on the Hub, unless the user chooses another."""
    return torch_checkpoints() / entry.repository if entry.archive else torch_checkpoints()


def _list_snapshots(entry: Weights) -> list[Path]:
    """Return the folders of the Hub cache that may hold an entry's weights.

    After the entry's revision comes a download of the main branch, if that has the same tensors. Releases that did not
    pin the revision made such downloads. The cache names a large file by its SHA-256, so nothing has to be read.
    """
    if entry.read_by:  # A third-party package follows the branch itself.
        snapshots = [hub_snapshot(name, entry.revision) for name in entry.names]
    else:
        snapshots = [folder for name in entry.names for folder in _list_branch_snapshots(name, entry.revision)]
    main = hub_snapshot(entry.repository, "main")
    hashes = {name: digest for name, digest in entry.sha256.items() if name.endswith(".safetensors")}
    if hashes and all(_read_blob_name(main / name) == digest for name, digest in hashes.items()):
        snapshots.append(main)
    return snapshots


def _list_branch_snapshots(repository: str, revision: str) -> list[Path]:
    """Return a revision's folder in the Hub cache, and then the earlier downloads that have its weights.

    Any program that downloads one file of a new commit moves the branch to a nearly empty snapshot. The client's list
    of that commit shows whether an earlier snapshot has the same weights. Without the list, an earlier snapshot stands
    in only if it belongs to no other branch, and if the cache holds no other version of its weights.
    """
    current = hub_snapshot(repository, revision)
    if current.name == revision or incomplete_marker(current).exists():
        return [current]
    earlier = [folder for folder in current.parent.glob("*/") if folder != current]
    earlier.sort(key=lambda folder: folder.stat().st_mtime, reverse=True)
    earlier = [folder for folder in earlier if _list_weight_files(current) <= _list_weight_files(folder)]
    if listing := _read_commit_listing(current):
        return [current, *(folder for folder in earlier if _agrees_with_listing(folder, listing))]
    references = [file for file in (current.parents[1] / "refs").rglob("*") if file.is_file()]
    named = {file.read_text(encoding="utf-8", errors="replace").strip() for file in references}
    earlier = [folder for folder in earlier if folder.name not in named]
    weights = {file for folder in earlier for file in _list_weight_files(folder)}
    return [current, *earlier] if len(weights) == len(dict(weights)) else [current]


def _read_commit_listing(snapshot: Path) -> dict[str, str]:
    """Return the name of each file's blob in a commit, or nothing if the client has not stored a valid list.

    Source: huggingface_hub, `_tree_cache.py`.
    """
    try:
        files = json.loads((snapshot.parents[1] / "trees" / f"{snapshot.name}.json").read_bytes())["files"]
        return {name: file.get("lfs_sha256") or file["blob_id"] for name, file in files.items()}
    except FileNotFoundError, ValueError, KeyError:  # The client ignores such a list too.
        return {}


def _agrees_with_listing(snapshot: Path, listing: Mapping[str, str]) -> bool:
    """Return whether the files in a snapshot, apart from its model card, are those of another commit."""
    own = _read_commit_listing(snapshot)  # Without links, as on Windows, a file does not show its blob.
    names = [name for name in list_repository_files(snapshot) if not MODEL_CARD_FILE.search(name)]
    # A file that the user has added has no blob, and is in no listing.
    return all((own.get(name) or _read_blob_name(snapshot / name)) == listing.get(name, "") for name in names)


def _is_unfinished(snapshot: Path, subpath: str) -> bool:
    """Return whether a folder of a snapshot lacks its commit's weights, although weights are or were being fetched."""
    names = [name for name in _read_commit_listing(snapshot) if PurePosixPath(name).is_relative_to(subpath)]
    weights = [name for name in names if name.endswith(WEIGHT_EXTENSIONS)]
    if not weights or any((snapshot / name).exists() for name in weights):
        return False
    is_downloading = any((snapshot.parents[1] / "blobs").glob("*.incomplete"))
    return is_downloading or any(_list_weight_files(other / subpath) for other in snapshot.parent.glob("*/"))


def _list_weight_files(folder: Path) -> set[tuple[str, Path]]:
    """Return the name and the blob of each file of weights in a folder of the Hub cache."""
    names = [name for name in list_repository_files(folder) if name.endswith(WEIGHT_EXTENSIONS)]
    return {(name, (folder / name).resolve()) for name in names}


def _read_blob_name(file: Path) -> str:
    """Return the name of a cached file's blob. With Xet, the blob is itself a link, to a file with another name."""
    return file.readlink().name if file.is_symlink() else ""


def find_in_weights_dir(entry: Weights, weights_dir: str) -> Path | None:
    """Return the path of an entry's weights in `weights_dir`, or None if they are missing or incomplete."""
    names = ("torchvision",) if entry.source == "torchvision" else entry.names
    return _first_complete(entry, [Path(weights_dir) / name for name in names])


def _first_complete(entry: Weights, folders: Sequence[Path]) -> Path | None:
    """Return the first folder that has all of an entry's files. For a single download, return the file itself."""
    for folder in folders:
        if not missing_patterns(folder, entry.files) and not list_missing_files(folder, entry):
            return folder if entry.source in ("hub", "archive") else folder / entry.files[0]
    return None


def missing_patterns(folder: Path, patterns: tuple[str, ...]) -> tuple[str, ...]:
    """Return the patterns that match no file in `folder`, ignoring the Hub's metadata in `.cache`.

    A single file satisfies a wildcard pattern. Such patterns therefore count as missing while a download is unfinished.
    """
    weights = list_repository_files(folder)
    finished = not incomplete_marker(folder).exists()
    matched = {pattern for pattern in patterns if any(fnmatch(file, pattern) for file in weights)}
    return tuple(pattern for pattern in patterns if pattern not in matched or ("*" in pattern and not finished))


def list_repository_files(folder: Path) -> list[str]:
    """Return the names of the files in a repository's folder, without the Hub's metadata."""
    files = [file.relative_to(folder).as_posix() for file in folder.rglob("*") if file.is_file()]
    return [file for file in files if not file.startswith(".cache/")]


def find_damaged_weights(path: Path, entry: Weights) -> Iterator[tuple[Path, str]]:
    """Yield each damaged file of an entry with its problem. Files that the model does not load are ignored."""
    names = entry.select_files(list_repository_files(path))
    return find_damaged_files(path, [glob.escape(name) for name in names])


def incomplete_marker(folder: Path) -> Path:
    """Return the path of the marker file that exists while a folder's download is incomplete."""
    if folder.parent.name == "snapshots":
        return folder.parents[1] / f"{folder.name}.unfinished"
    return folder / ".cache" / "unfinished"


def verify_checksums(path: Path, entry: Weights) -> None:
    """Raise MissingWeightsError if a file in `path`, or `path` itself, does not have its expected SHA-256."""
    for name, expected in entry.sha256.items():
        file = (path if path.is_file() else path / name).resolve()  # files in the Hub cache are symbolic links
        if mismatch := describe_checksum_mismatch(file, expected):
            advice = "It is corrupt or a different file. To get the original, move this file away and fetch again"
            raise MissingWeightsError(f"{file} {mismatch}. {advice}", entry)


def describe_checksum_mismatch(file: Path, expected: str) -> str:
    """Return "has SHA-256 X, not Y", or "" if the file's SHA-256 starts with `expected`."""
    with file.open("rb") as stream:
        digest = hashlib.file_digest(stream, "sha256").hexdigest()
    return "" if digest.startswith(expected) else f"has SHA-256 {digest}, not {expected}"


def download_instructions(entry: Weights, weights_dir: str = "", *, gated: bool = False) -> str:
    """Return instructions for downloading an entry, including how to accept the license of a gated repository."""
    selection = f" --set metrics.{entry.methods[0]}.model=hub:{entry.repository}" if entry.on_request else ""
    command = f"`{fetch_command(entry.methods[:1], weights_dir)}{selection}` ({entry.size_gb:g} GB; {entry.licence})"
    if not (gated or entry.gated):
        return f"run {command}"
    return (
        f'open the model page "{entry.repository}" on the Hugging Face Hub, accept its license, log in with '
        f"`hf auth login`, then run {command}"
    )


def hub_snapshot(repository: str, revision: str) -> Path:
    """Return the folder of a repository's revision in the Hub cache, whether or not it exists.

    The Hub client cannot be used for this, because it rejects a snapshot that lacks any file of the repository, even
    one that is not needed.

    Source: huggingface_hub, guide "Understand caching": `models--OWNER--NAME/refs/REVISION` holds the commit, and
    `snapshots/COMMIT` the files.
    """
    from huggingface_hub import constants

    repository_cache = Path(constants.HF_HUB_CACHE) / f"models--{repository.replace('/', '--')}"
    reference = repository_cache / "refs" / revision
    commit = reference.read_text(encoding="utf-8").strip() if reference.is_file() else revision
    return repository_cache / "snapshots" / commit


def torch_checkpoints() -> Path:
    """Return the directory in which torch stores downloaded checkpoints, without importing torch."""
    if "torch" in sys.modules:  # the program may have called `torch.hub.set_dir`
        return Path(sys.modules["torch"].hub.get_dir()) / "checkpoints"
    home = os.environ.get("TORCH_HOME", Path(os.environ.get("XDG_CACHE_HOME", "~/.cache")) / "torch")
    return Path(os.path.expanduser(home)) / "hub" / "checkpoints"  # noqa: PTH111 - Path.expanduser raises without a home


def fetch_command(names: Sequence[str], weights_dir: str = "") -> str:
    """Return the shell command that downloads the weights of the given methods or metrics."""
    dir_option = f" --weights-dir {_quote_folder(weights_dir)}" if weights_dir else ""
    return shlex.join(["python", "-m", "bench", "fetch", *names]) + dir_option


def _quote_folder(folder: str) -> str:
    """Quote a folder for the user's shell. cmd has no single quotes. This package cannot use the quoting of `bench`."""
    return f'"{Path(folder)}"' if os.name == "nt" else shlex.quote(folder)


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
    """Return the folder of the toy weights "mini:NAME"."""
    folder = Path(str(importlib.resources.files("generators.mini"))) / "weights" / name
    if not name or ".." in PurePosixPath(name).parts or not folder.exists():
        raise MissingWeightsError(
            f'no toy weights "mini:{name}": check the name, reinstall the package, or train them '
            "(see docs/studies/toy-benchmark.md)"
        )
    return folder


def _resolve_hub(name: str, weights_dir: str, explicit_revision: str, replaced: Collection[str] | None) -> Path:
    """Return the local path of a "hub:" location; `name` is OWNER/NAME[@REVISION][/PATH]."""
    if "://" in name:
        check_repository_name(name)
    owner, _, rest = name.partition("/")
    project, _, subpath = rest.partition("/")
    project, _, revision = project.partition("@")
    repository = f"{owner}/{project}"
    entry = find_entry(repository)
    patterns = entry.files if entry else ()
    if subpath:
        patterns = (subpath,)
    revision = explicit_revision or revision or (entry.revision if entry else "main")
    missing: tuple[str, ...] = ()
    partial_copies: list[Path] = []
    own_copies = {Path(weights_dir, known) for known in entry.names} if entry and weights_dir else set()
    for folder in _existing_folders(repository, entry, revision, weights_dir, subpath):
        missing = () if subpath and (folder / subpath).exists() else missing_patterns(folder, patterns)
        if missing:
            continue
        would_outrank_own_copy = folder not in own_copies and not own_copies.isdisjoint(partial_copies)
        if would_outrank_own_copy and replaced is None:
            break
        if entry is None or not list_missing_files(folder, entry, replaced or (), subpath):
            _warn_of_stand_in(folder, repository, revision)
            return folder / subpath
        partial_copies.append(folder)
    if partial_copies:
        return partial_copies[0] / subpath
    problem = f"{repository} without {', '.join(missing)}" if missing else f"no {repository}"
    if entry and subpath and not _is_fetched(subpath, entry):
        entry = None  # `fetch` would download the repository's model instead.
    if entry:
        remedy = download_instructions(entry, weights_dir)
    else:
        remedy = f"run `{_hf_download_command(repository, subpath, revision, weights_dir)}`"
    raise MissingWeightsError(f"{problem} (revision {revision}) on this machine: {remedy}", entry)


def _warn_of_stand_in(folder: Path, repository: str, revision: str) -> None:
    """Name the commit of a snapshot that stands in for a branch, if the cache cannot show that their weights agree."""
    if folder.parent.name != "snapshots":
        return
    current = hub_snapshot(repository, revision)
    is_earlier = folder != current and folder.parent == current.parent and current.name != revision
    if is_earlier and not _read_commit_listing(current):
        command = _hf_download_command(repository, "", revision, "")
        warnings.warn(
            f"{repository} is loaded from the earlier commit {folder.name[:7]}, because the cache lacks the weights of "
            f"{revision} ({current.name[:7]}). To update them, run `{command}`",
            stacklevel=1,
        )


def _is_fetched(subpath: str, entry: Weights) -> bool:
    """Return whether an entry's files include a file, or files in a folder."""
    folder = subpath.rstrip("/")
    if PurePosixPath(folder).suffix in WEIGHT_EXTENSIONS:
        return bool(entry.select_files([folder]))
    is_listed = any(pattern.startswith(f"{folder}/") for pattern in entry.files)
    return is_listed or bool(entry.select_files([f"{folder}/config.json"]))


def _hf_download_command(repository: str, subpath: str, revision: str, weights_dir: str) -> str:
    """Return the command of the Hub's client that downloads a repository, or only one of its files or folders."""
    path = PurePosixPath(subpath)
    if not subpath:
        selection = []
    elif path.suffix not in WEIGHT_EXTENSIONS:
        selection = ["--include", f"{path}/*"]
    elif path.name == "adapter_model.safetensors":  # PEFT stores the LoRA's alpha beside it.
        selection = [subpath, str(path.with_name("adapter_config.json"))]
    else:
        selection = [subpath]
    words = ["hf", "download", repository, *selection, "--revision", revision]
    command = subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words)
    return command + (f" --local-dir {_quote_folder(f'{weights_dir}/{repository}')}" if weights_dir else "")


def _existing_folders(
    repository: str, entry: Weights | None, revision: str, weights_dir: str, subpath: str
) -> list[Path]:
    """Return the existing folders of a repository, first those in `weights_dir` and then those in the Hub cache."""
    repositories = entry.names if entry else (repository,)
    below = [Path(weights_dir) / name for name in repositories] if weights_dir else []
    if entry is not None and revision == entry.revision:
        cached = _list_snapshots(entry)
    else:
        cached = [folder for name in repositories for folder in _list_branch_snapshots(name, revision)]
    if len(cached) > 1:  # No pattern shows that a subfolder or an unlisted repository lacks its weights.
        cached.sort(key=lambda folder: (folder / subpath).is_dir() and not _list_weight_files(folder / subpath))
    if entry is None:  # A repository may also be used only for its tokenizer or its configuration.
        cached = [folder for folder in cached if not _is_unfinished(folder, subpath)]
    return [folder for folder in (*below, *cached) if folder.is_dir()]
