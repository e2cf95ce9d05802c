"""Downloads released weights; no other module of the benchmark downloads anything.

The hub says first what each file takes, so that missing files and a full disk are reported before the download starts,
and a folder counts as complete only when every file has its size.
"""

from __future__ import annotations

import glob
import json
import shutil
import socket
import urllib.error
from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import fnmatch
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Any

from generators.weights.locations import (
    MissingWeightsError,
    check_repository_name,
    download_instructions,
    find_weights,
    hub_snapshot,
    incomplete_marker,
    torch_checkpoints,
    verify_checksums,
)
from generators.weights.table import Weights

if TYPE_CHECKING:
    from huggingface_hub.hf_api import ModelInfo

RETRY_HINT = "wait a while and run the same command again, files that are complete are kept"

UNEXPECTED_RESPONSE = (
    "the response did not come from the Hugging Face Hub. A proxy or a login page may have answered instead. "
    "Check HF_ENDPOINT, HTTPS_PROXY and your network login, then run the same command again"
)

TIMEOUT_SECONDS = 30.0
"""Longest wait for a silent server, for requests that the download libraries send without a timeout."""


def fetch_weights(entry: Weights, weights_dir: str = "") -> Path:
    """Downloads an entry, with a progress bar, and returns where it is; files that an earlier try finished are kept.

    Args:
        weights_dir: download to the folder owner/name below this one; empty for the hub's cache, where weights that a
            package reads by itself always go.

    Raises:
        MissingWeightsError: the hub refuses or cannot be reached, the disk is too small, or a file is not what the
            table says.
    """
    if entry.read_by:
        weights_dir = ""
    kept = find_weights(entry, weights_dir) if entry.renamed_from else None
    fetch = _fetch_hub if entry.source == "hub" else _fetch_torchvision
    path = kept or fetch(entry, weights_dir)
    verify_checksums(path, entry)
    return path


def repository_info(entry: Weights, weights_dir: str = "") -> ModelInfo:
    """Returns what the hub says of an entry's repository: the commit, and the name and size of every file.

    Raises:
        MissingWeightsError: the hub refuses or cannot be reached.
    """
    from huggingface_hub import HfApi

    check_repository_name(entry.repository)
    with _translate_errors(entry, _download_folder(entry, weights_dir), weights_dir), _hub_timeout():
        try:
            return HfApi().model_info(entry.repository, revision=entry.revision, files_metadata=True)
        except (KeyError, TypeError) as error:  # valid JSON that does not describe a repository
            raise MissingWeightsError(f"could not fetch {entry.repository}: {UNEXPECTED_RESPONSE}", entry) from error


def _download_folder(entry: Weights, weights_dir: str) -> Path:
    from huggingface_hub import constants

    return Path(weights_dir) / entry.repository if weights_dir else Path(constants.HF_HUB_CACHE)


def _fetch_hub(entry: Weights, weights_dir: str) -> Path:
    """Returns the folder of a repository with every file that the entry names."""
    from huggingface_hub import HfApi, snapshot_download

    info, place = repository_info(entry, weights_dir), _download_folder(entry, weights_dir)
    sizes = {file.rfilename: file.size for file in info.siblings or ()}
    _check_files_exist(entry, list(sizes))
    inside = (name for name in sizes if not name.startswith("/") and ".." not in name.split("/"))
    wanted = [name for name in inside if any(fnmatch(name, pattern) for pattern in entry.files)]
    folder = place if weights_dir else hub_snapshot(entry.repository, str(info.sha))
    mark = incomplete_marker(folder)

    def missing() -> list[str]:
        return [name for name in wanted if not _is_complete(folder / name, sizes[name])]

    user_files = [name for name in wanted if _is_linked_by_user(folder / name, weights_dir)]
    if conflicts := [folder / name for name in missing() if name in user_files]:
        raise MissingWeightsError(
            f"{conflicts[0]} links to {conflicts[0].resolve()}, which is not the file in {entry.repository}. Nothing "
            "was changed. Remove the link to download the original file, or choose another folder with --weights-dir",
            entry,
        )
    _check_disk_space(sum(sizes[name] or 0 for name in missing()), place, entry)
    with _translate_errors(entry, place, weights_dir), _hub_timeout():
        if parts := missing():
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.touch()
        for name in parts:  # the client would keep a part of a file
            (folder / name).resolve().unlink(missing_ok=True)  # in the hub's cache, files are links
            (folder / name).unlink(missing_ok=True)
        snapshot_download(
            entry.repository,
            revision=entry.revision,
            allow_patterns=list(entry.files),
            ignore_patterns=[glob.escape(name) for name in user_files],
            local_dir=folder if weights_dir else None,
        )
        if torn := missing():  # the client returns what is there if the hub does not list the files: the list says why
            list(HfApi().list_repo_tree(entry.repository, recursive=True, revision=info.sha))
            raise OSError(f"{', '.join(torn)} did not arrive whole")
    mark.unlink(missing_ok=True)
    return folder


def _fetch_torchvision(entry: Weights, weights_dir: str) -> Path:
    """Returns the file of a torchvision release; it takes its name only when its hash is right."""
    import torch
    from torchvision.models import get_weight

    (name,) = entry.files
    folder = Path(weights_dir) / "torchvision" if weights_dir else torch_checkpoints()
    if not (folder / name).is_file():
        _check_disk_space(int(entry.size_gb * 1e9), folder, entry)
        url, digest = get_weight(entry.repository).url, entry.sha256[name]
        with _translate_errors(entry, folder), _socket_timeout():
            folder.mkdir(parents=True, exist_ok=True)
            torch.hub.download_url_to_file(url, str(folder / name), hash_prefix=digest, progress=True)
    return folder / name


def _is_complete(file: Path, size: int | None) -> bool:
    return file.is_file() and size in (None, file.stat().st_size)


def _is_linked_by_user(file: Path, weights_dir: str) -> bool:
    """Return whether a file is reached through a symbolic link that a download did not create.

    The target may be a user's fine-tuned checkpoint, so it must never be deleted or replaced. Downloads create no links
    in `weights_dir`. In the hub's cache, they link only to files in a `blobs` folder of the cache.
    """
    from huggingface_hub import constants

    if not (file.exists() or file.is_symlink()):
        return False
    root = Path(weights_dir or constants.HF_HUB_CACHE)
    relative = file.relative_to(root)
    target = file.resolve()
    if weights_dir:
        return target != root.resolve() / relative
    repository_cache = (root / relative.parts[0]).resolve()
    is_plain_file = target == repository_cache.joinpath(*relative.parts[1:])
    blob_folders = (repository_cache / "blobs", root.resolve() / "blobs")
    return not is_plain_file and not any(target.is_relative_to(folder) for folder in blob_folders)


@contextmanager
def _hub_timeout() -> Iterator[None]:
    """Apply `TIMEOUT_SECONDS` to hub requests without a timeout; `snapshot_download` has no argument for this."""
    from huggingface_hub import get_session

    def add_timeout(request: Any) -> None:
        limits = request.extensions.get("timeout", {})
        request.extensions["timeout"] = {phase: limit or TIMEOUT_SECONDS for phase, limit in limits.items()}

    hooks = get_session().event_hooks["request"]
    hooks.append(add_timeout)
    try:
        yield
    finally:
        hooks.remove(add_timeout)


@contextmanager
def _socket_timeout() -> Iterator[None]:
    """Apply `TIMEOUT_SECONDS` to new sockets; torch's downloader has no argument for this."""
    previous = socket.getdefaulttimeout()
    socket.setdefaulttimeout(TIMEOUT_SECONDS)
    try:
        yield
    finally:
        socket.setdefaulttimeout(previous)


def _check_files_exist(entry: Weights, names: list[str]) -> None:
    """Raises MissingWeightsError if a repository lacks a file that the entry names."""
    if gap := [pattern for pattern in entry.files if not any(fnmatch(name, pattern) for name in names)]:
        raise MissingWeightsError(
            f"{entry.repository} (revision {entry.revision}) has no file for {', '.join(gap)}; it holds "
            f"{', '.join(sorted(names)) or 'nothing'}. Its layout has changed: point the setting that names "
            "these weights at a folder of your own",
            entry,
        )


def _check_disk_space(needed: int, place: Path, entry: Weights) -> None:
    """Raises MissingWeightsError if so many bytes do not fit on the disk of a folder."""
    existing = next(folder for folder in (place.absolute(), *place.absolute().parents) if folder.exists())
    free = shutil.disk_usage(existing).free
    if needed > free:
        raise MissingWeightsError(
            f"{entry.repository}: there are {free / 1e9:.1f} GB free in {place}, and {needed / 1e9:.1f} GB are to be "
            "fetched: free some space, or name a folder on a larger disk with --weights-dir",
            entry,
        )


@contextmanager
def _translate_errors(entry: Weights, place: Path, weights_dir: str = "") -> Iterator[None]:
    """Turns what goes wrong with a download to a place into a MissingWeightsError."""
    from huggingface_hub.errors import HTTPError  # the root of the client's errors: httpx's in version 1, httpx2's in 2

    try:
        yield
    except (json.JSONDecodeError, UnicodeDecodeError) as error:
        raise MissingWeightsError(f"could not fetch {entry.repository}: {UNEXPECTED_RESPONSE}", entry) from error
    except (HTTPError, OSError, RuntimeError) as error:  # the last is of hf_xet, the client of the hub's block storage
        raise _download_error(error, entry, place, weights_dir) from error


def _download_error(error: Exception, entry: Weights, place: Path, weights_dir: str) -> MissingWeightsError:
    """Returns what went wrong with a download to a place, and what to do."""
    from huggingface_hub.errors import GatedRepoError, HfHubHTTPError

    cause: BaseException = error
    while cause.__cause__ is not None and not isinstance(cause, HfHubHTTPError):
        cause = cause.__cause__
    if isinstance(cause, GatedRepoError):
        steps = download_instructions(entry, weights_dir, gated=True)
        return MissingWeightsError(f"the hub refuses {entry.repository}: {steps}", entry)
    if isinstance(cause, HfHubHTTPError):
        problem = _describe_http_status(cause.response.status_code, cause.response.reason_phrase, place)
    elif isinstance(cause, urllib.error.HTTPError):
        problem = _describe_http_status(cause.code, cause.reason, place)
    elif isinstance(error, RuntimeError):
        problem = f"{error}; HF_HUB_DISABLE_XET=1 goes without the hub's block storage, or {RETRY_HINT}"
    else:
        problem = f"{next(iter(str(error).splitlines()), type(error).__name__)}; check the connection, or {RETRY_HINT}"
    return MissingWeightsError(f"could not fetch {entry.repository}: {problem}", entry)


def _describe_http_status(status: int, reason: str, place: Path) -> str:
    """Returns what a server answered in place of a file, and what to do."""
    answer = f'the server answers "{status} {reason}"'
    if status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return f"{answer}: it is busy, {RETRY_HINT}"
    return (
        f"{answer}: what is asked for is gone, wants a login (`hf auth login`), or is missing where this network gets "
        f"its files from; in that case run the same command on a machine elsewhere, and copy its {place} here"
    )
