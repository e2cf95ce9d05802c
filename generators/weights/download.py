"""Download pretrained weights. No other module of the benchmark downloads anything.

The file list and the file sizes are requested from the Hub first, so that missing files or a full disk are reported
before the download starts. A folder is complete only when every file has the expected size, or is the user's own;
see `generators.weights.local_copies`.
"""

from __future__ import annotations

import errno
import glob
import importlib
import json
import os
import shutil
import socket
import urllib.error
import urllib.request
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from fnmatch import fnmatch
from http import HTTPStatus
from http.client import HTTPException, InvalidURL
from pathlib import Path
from tempfile import TemporaryDirectory, TemporaryFile
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from generators.paths import exists, is_file, is_symlink
from generators.weights.archives import ArchiveError, download_archive, unpack_members
from generators.weights.completeness import list_missing_files
from generators.weights.entries import Weights
from generators.weights.large_files import count_downloaded_bytes, download_in_ranges
from generators.weights.local_copies import (
    is_damaged,
    is_truncated_download,
    list_differing_files,
    list_outdated_files,
    warn_of_kept_files,
    write_receipt,
)
from generators.weights.locations import (
    MissingWeightsError,
    check_repository_name,
    default_folder,
    describe_checksum_mismatch,
    download_instructions,
    find_damaged_weights,
    find_in_weights_dir,
    find_weights,
    hub_snapshot,
    incomplete_marker,
    list_repository_files,
    torch_checkpoints,
    verify_checksums,
)
from generators.weights.proxies import advise_on_connection, use_hub_proxy

if TYPE_CHECKING:
    from huggingface_hub.hf_api import ModelInfo

RETRY_HINT = "wait a while and run the same command again (complete files are kept)"
OFFLINE_HINT = "Copy it again, or fetch it without HF_HUB_OFFLINE"

UNEXPECTED_RESPONSE = (
    "the response did not come from the Hugging Face Hub. A proxy or a login page may have answered instead. "
    "Check HF_ENDPOINT, HTTPS_PROXY and your network login, then run the same command again"
)

GITHUB_FILE_URL = "https://raw.githubusercontent.com/{repository}/{revision}/{name}"
GITHUB_RELEASE_URL = "https://github.com/{repository}/releases/download/{revision}/{name}"

PROXY_VARIABLES = ("ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY")

TIMEOUT_SECONDS = 30.0
"""Timeout for the requests that the download libraries would otherwise send without one."""

MAX_TIMEOUT_SECONDS = 86_400.0
"""Sockets reject a timeout of more than 24 days, which `HF_HUB_ETAG_TIMEOUT` may hold to mean "never"."""


def fetch_weights(entry: Weights, weights_dir: str = "") -> Path:
    """Download an entry's weights with a progress bar and return their path. Complete files are not downloaded again.

    All files come from one commit, except that a file that the user has changed is kept, with a warning.

    Args:
        weights_dir: download to `weights_dir`/owner/name; empty to use the Hub cache. Weights that a third-party
            package loads by itself always go to the cache.

    Raises:
        MissingWeightsError: the Hub denies access or is unreachable, the disk is full, or a checksum does not match.
    """
    if entry.read_by:
        weights_dir = ""
    if "://" in str(weights_dir):
        raise MissingWeightsError(f"{weights_dir} is a URL, but weights must be local. Fetch them into a folder", entry)
    if entry.renamed_from:
        return _fetch_renamed(entry, weights_dir)
    fetch = {"hub": _fetch_hub, "torchvision": _fetch_torchvision, "github": _fetch_github, "archive": _fetch_archive}
    return fetch[entry.source](entry, weights_dir)


def repository_info(entry: Weights, weights_dir: str = "") -> ModelInfo:
    """Return the Hub's metadata for an entry's repository: the commit, and the name and size of every file.

    Raises:
        MissingWeightsError: the Hub denies access or is unreachable.
    """
    from huggingface_hub import HfApi

    check_repository_name(entry.repository)
    with _translate_errors(entry, _download_folder(entry, weights_dir), weights_dir), _hub_timeout(entry):
        try:
            return HfApi().model_info(entry.repository, revision=entry.revision, files_metadata=True)
        except (KeyError, TypeError) as error:  # valid JSON that does not describe a repository
            raise MissingWeightsError(f"could not fetch {entry.repository}: {UNEXPECTED_RESPONSE}", entry) from error


def _download_folder(entry: Weights, weights_dir: str) -> Path:
    from huggingface_hub import constants

    return Path(weights_dir) / entry.repository if weights_dir else Path(constants.HF_HUB_CACHE)


def _find_local_copy(entry: Weights, weights_dir: str) -> Path | None:
    return find_in_weights_dir(entry, weights_dir) if weights_dir else find_weights(entry)


def _fetch_renamed(entry: Weights, weights_dir: str) -> Path:
    """Return an intact copy under either name of a repository, or else complete the download that was begun.

    The Hub redirects requests for the former name.
    """
    local = _find_local_copy(entry, weights_dir)
    if local is not None and not any(find_damaged_weights(local, entry)):
        verify_checksums(local, entry)
        _warn_of_local_changes(local, entry)
        return local
    for name in entry.names:
        folder = Path(weights_dir) / name if weights_dir else hub_snapshot(name, entry.revision)
        if folder == local or (local is None and exists(folder)):
            return _fetch_hub(replace(entry, repository=name, renamed_from=""), weights_dir)
    return _fetch_hub(entry, weights_dir)


def _fetch_hub(entry: Weights, weights_dir: str) -> Path:
    """Download the entry's files from the Hub and return the repository's local folder."""
    from huggingface_hub import HfApi, constants, get_hf_file_metadata, hf_hub_url

    local = _find_local_copy(entry, weights_dir)
    if local is not None and not exists(incomplete_marker(local)):
        if constants.HF_HUB_OFFLINE:  # Only pinned hashes and headers can be checked, and nothing can be repaired.
            verify_checksums(local, entry)
            _check_files_complete(local, entry)
            _warn_of_local_changes(local, entry)
            return local
        if _is_fully_verified(local, entry):
            return local
    destination = _download_folder(entry, weights_dir)
    if constants.HF_HUB_OFFLINE:
        copy = destination if weights_dir else hub_snapshot(entry.repository, entry.revision)
        _check_components(copy, entry)
    info = repository_info(entry, weights_dir)
    sizes = {file.rfilename: file.size for file in info.siblings or ()}
    _check_files_exist(entry, list(sizes))
    selected = entry.select_files(name for name in sizes if not name.startswith("/") and ".." not in name.split("/"))
    folder = destination if weights_dir else hub_snapshot(entry.repository, str(info.sha))
    marker = incomplete_marker(folder)

    linked = [name for name in selected if _is_linked_by_user(folder / name, weights_dir)]
    if conflicts := [folder / name for name in linked if not _is_complete(folder / name, sizes[name])]:
        raise MissingWeightsError(
            f"{conflicts[0]} links to {conflicts[0].resolve()}, which is not the file in {entry.repository}. Nothing "
            "was changed. Remove the link to download the original file, or choose another folder with --weights-dir",
            entry,
        )
    with _translate_errors(entry, destination, weights_dir), _hub_timeout(entry):
        outdated = _list_outdated_files(folder, entry, info, weights_dir)
        if outdated:  # Fail before deleting the outdated files if the Hub denies access to the new ones.
            get_hf_file_metadata(hf_hub_url(entry.repository, selected[0], revision=info.sha))
        present = [name for name in selected if name not in linked and name not in outdated]
        intact = [name for name in present if _is_intact(folder, name, sizes[name], entry, info)]
        same_size = [name for name in intact if _is_complete(folder / name, sizes[name])]
        differing = [name for name in intact if name not in same_size]
        differing += list_differing_files(folder, same_size, _list_published_hashes(info))
    warn_of_kept_files(folder, differing, entry.repository)

    def missing() -> list[str]:
        return [name for name in selected if name not in intact and not _is_complete(folder / name, sizes[name])]

    to_download = sorted({*missing(), *(sizes.keys() & outdated)})
    to_store = [name for name in to_download if weights_dir or not _has_blob(folder, name, sizes[name], info)]
    needed_bytes = sum((sizes[name] or 0) - count_downloaded_bytes(folder / name) for name in to_store)
    _check_disk_space(needed_bytes - sum((folder / name).stat().st_size for name in outdated), destination, entry)
    with _translate_errors(entry, destination, weights_dir), _hub_timeout(entry):
        if to_download:
            marker.parent.mkdir(parents=True, exist_ok=True)
            marker.touch()
        for name in (*to_download, *outdated):  # the client would keep a truncated file
            (folder / name).resolve().unlink(missing_ok=True)  # files in the Hub cache are symbolic links
            (folder / name).unlink(missing_ok=True)
        large_files = [name for name in selected if (sizes[name] or 0) > constants.MAX_HTTP_DOWNLOAD_SIZE]
        at_risk = intact if weights_dir else differing  # In its cache, the client replaces no file of the right size.
        kept = [*linked, *at_risk, *(name for name in large_files if name not in to_download)]
        local_dir = folder if weights_dir else None
        try:
            _download_snapshot(entry, info, local_dir, selected, kept)
        except ValueError:  # The client raises this for a large file that it cannot get from the Xet storage.
            downloaded = _download_large_files(entry, info, folder, missing())
            if not downloaded:
                raise
            for name in downloaded if weights_dir else ():
                write_receipt(folder, name, str(info.sha), _list_published_hashes(info).get(name, ""))
            _download_snapshot(entry, info, local_dir, selected, [*kept, *downloaded])
        incomplete = missing()
        if incomplete:
            # The client silently returns the local files if it cannot list the repository. List it to raise the cause.
            list(HfApi().list_repo_tree(entry.repository, recursive=True, revision=info.sha))
            raise OSError(f"{', '.join(incomplete)} could not be downloaded completely")
    pinned_downloads = {name: digest for name, digest in entry.sha256.items() if name in to_download}
    _verify_download(folder, replace(entry, sha256=pinned_downloads))
    marker.unlink(missing_ok=True)
    other_pinned = {name: digest for name, digest in entry.sha256.items() if name not in to_download}
    verify_checksums(folder, replace(entry, sha256=other_pinned))
    return folder


def _has_blob(snapshot: Path, name: str, size: int | None, info: ModelInfo) -> bool:
    """Return whether the Hub cache has a file's content from another commit. The client then only adds a link."""
    digest = _list_published_hashes(info).get(name)
    return digest is not None and _is_complete(snapshot.parents[1] / "blobs" / digest, size)


def _list_outdated_files(folder: Path, entry: Weights, info: ModelInfo, weights_dir: str) -> list[str]:
    """Return the downloads in `weights_dir` that have since changed on the Hub. The Hub cache never mixes commits."""
    names = entry.select_files(list_repository_files(folder)) if weights_dir else []
    downloads = [name for name in names if not _is_linked_by_user(folder / name, weights_dir)]
    return list_outdated_files(folder, downloads, str(info.sha), _list_published_hashes(info))


def _is_intact(folder: Path, name: str, size: int | None, entry: Weights, info: ModelInfo) -> bool:
    """Return whether a repository's file is in a folder, and is neither damaged nor truncated."""
    from huggingface_hub import hf_hub_url

    file = folder / name
    if not is_file(file) or is_damaged(file):
        return False
    return not is_truncated_download(file, hf_hub_url(entry.repository, name, revision=info.sha), size or 0)


def _warn_of_local_changes(folder: Path, entry: Weights) -> None:
    """Warn of the files that have changed since their download, without asking the Hub."""
    names = entry.select_files(list_repository_files(folder))
    warn_of_kept_files(folder, list_differing_files(folder, names, published={}), entry.repository)


def _list_published_hashes(info: ModelInfo) -> dict[str, str]:
    """Return the hashes of a repository's files by name: the SHA-256 of a large file, or else Git's object name."""
    hashes = {file.rfilename: file.lfs.sha256 if file.lfs else file.blob_id for file in info.siblings or ()}
    return {name: digest for name, digest in hashes.items() if digest}


def _download_snapshot(
    entry: Weights, info: ModelInfo, local_dir: Path | None, names: Collection[str], kept: Collection[str]
) -> None:
    """Download the named files, except for those in `kept`, to a folder or else to the Hub cache."""
    from huggingface_hub import snapshot_download

    if local_dir is not None and set(names) <= set(kept):  # In its cache, the client also notes a branch's commit.
        return
    snapshot_download(
        entry.repository,
        revision=entry.revision if local_dir is None else info.sha,
        allow_patterns=[glob.escape(name) for name in names],
        ignore_patterns=[glob.escape(name) for name in kept],
        local_dir=local_dir,
        force_download=local_dir is not None,  # Otherwise the client copies a file from its cache, unchecked.
    )


def _download_large_files(entry: Weights, info: ModelInfo, folder: Path, names: Collection[str]) -> list[str]:
    """Download those of the named files that the Hub's client refuses because of their size, and return their names."""
    from huggingface_hub import constants, get_hf_file_metadata, hf_hub_url

    hashes = _list_published_hashes(info)
    downloaded = []
    for name in names:
        url = hf_hub_url(entry.repository, name, revision=info.sha)
        size = get_hf_file_metadata(url).size or 0
        if size > constants.MAX_HTTP_DOWNLOAD_SIZE:
            download_in_ranges(url, folder / name, size, hashes.get(name, ""))
            downloaded.append(name)
    return downloaded


def _check_components(folder: Path, entry: Weights) -> None:
    """Raise MissingWeightsError if a repository's folder exists, but one of its components lacks a file."""
    if exists(folder) and (missing := list_missing_files(folder, entry)):
        raise MissingWeightsError(f"{folder} lacks {missing[0]!r}. {OFFLINE_HINT}", entry)


def _check_files_complete(folder: Path, entry: Weights) -> None:
    """Raise MissingWeightsError if one of an entry's files is empty or truncated."""
    for file, problem in find_damaged_weights(folder, entry):
        raise MissingWeightsError(f"{file} {problem}. {OFFLINE_HINT}", entry)


def _is_fully_verified(folder: Path, entry: Weights) -> bool:
    """Return whether every file of an entry has a pinned hash and matches it."""
    if not entry.sha256.keys() >= set(entry.files):
        return False
    return not any(describe_checksum_mismatch(folder / name, entry.sha256[name]) for name in entry.files)


def _verify_download(folder: Path, entry: Weights) -> None:
    """Verify the checksums of files that were just downloaded. A wrong file is removed, so that nothing uses it."""
    for name, digest in entry.sha256.items():
        try:
            verify_checksums(folder, replace(entry, sha256={name: digest}))
        except MissingWeightsError as mismatch:
            problem = describe_checksum_mismatch(folder / name, digest)
            (folder / name).resolve().unlink()  # files in the Hub cache are symbolic links
            (folder / name).unlink(missing_ok=True)
            raise MissingWeightsError(
                f"could not fetch {entry.repository}: the downloaded {name} {problem}, and was removed. "
                f"A proxy or a mirror may have changed it: check the network, or {RETRY_HINT}",
                entry,
            ) from mismatch


def _fetch_github(entry: Weights, weights_dir: str) -> Path:
    """Download a small file from a GitHub repository. It gets its final name only after its hash is verified."""
    (name,) = entry.files
    folder = Path(weights_dir) / entry.repository if weights_dir else torch_checkpoints()
    if is_file(folder / name):
        verify_checksums(folder, entry)
        return folder / name
    url = GITHUB_FILE_URL.format(repository=entry.repository, revision=entry.revision, name=name)
    with _translate_errors(entry, folder, url=url), use_hub_proxy():
        with urllib.request.urlopen(url, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - the scheme is fixed
            content = response.read(int(entry.size_gb * 1e9))
        folder.mkdir(parents=True, exist_ok=True)
        with TemporaryDirectory(dir=folder) as temporary:
            download = Path(temporary, name)
            download.write_bytes(content)
            _verify_download(download.parent, entry)
            return download.replace(folder / name)


def _fetch_archive(entry: Weights, weights_dir: str) -> Path:
    """Download an archive and return the folder of its files. They get their names only after all are verified."""
    folder = Path(weights_dir) / entry.repository if weights_dir else default_folder(entry)
    missing = {name: entry.sha256[name] for name in entry.files if not is_file(folder / name)}
    present = {name: entry.sha256[name] for name in entry.files if name not in missing}
    verify_checksums(folder, replace(entry, sha256=present))
    if not missing:
        return folder
    max_bytes = int(2 * entry.size_gb * 1e9)  # the archive and its unpacked files
    _check_disk_space(max_bytes, folder, entry)
    url = GITHUB_RELEASE_URL.format(repository=entry.repository, revision=entry.revision, name=entry.archive)
    with _translate_errors(entry, folder, url=url), use_hub_proxy():
        folder.mkdir(parents=True, exist_ok=True)
        # The archive has no name, so that it disappears even if the process is killed.
        with TemporaryFile(dir=folder) as archive:
            download_archive(url, archive, max_bytes, TIMEOUT_SECONDS)
            with TemporaryDirectory(dir=folder, prefix=".unpacking-") as temporary:
                unpack_members(archive, missing, Path(temporary), max_bytes)
                _verify_download(Path(temporary), replace(entry, sha256=missing))
                for name in missing:
                    (folder / name).parent.mkdir(exist_ok=True)
                    Path(temporary, name).replace(folder / name)
    return folder


def _fetch_torchvision(entry: Weights, weights_dir: str) -> Path:
    """Download torchvision weights and return the file. It gets its final name only after its hash is verified."""
    import torch
    from torchvision.models import get_weight

    (name,) = entry.files
    folder = Path(weights_dir) / "torchvision" if weights_dir else torch_checkpoints()
    if not is_file(folder / name):
        _check_disk_space(int(entry.size_gb * 1e9), folder, entry)
        url = get_weight(entry.repository).url
        digest = entry.sha256[name]
        with _translate_errors(entry, folder, url=url), use_hub_proxy(), _socket_timeout():
            folder.mkdir(parents=True, exist_ok=True)
            torch.hub.download_url_to_file(url, str(folder / name), hash_prefix=digest, progress=True)
    verify_checksums(folder / name, entry)
    return folder / name


def _is_complete(file: Path, size: int | None) -> bool:
    return is_file(file) and size in (None, file.stat().st_size)


def _is_linked_by_user(file: Path, weights_dir: str) -> bool:
    """Return whether a file is reached through a symbolic link that a download did not create.

    The target may be a user's fine-tuned checkpoint, so it must never be deleted or replaced. Downloads create no links
    in `weights_dir`. In the hub's cache, they link only to files in a `blobs` folder of the cache.
    """
    from huggingface_hub import constants

    if not (exists(file) or is_symlink(file)):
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


def _find_rejected_proxies() -> list[str]:
    """Return the environment variables with a proxy address that the Hub's HTTP library rejects."""
    from huggingface_hub.errors import HTTPError

    library = importlib.import_module(HTTPError.__module__.partition(".")[0])  # httpx or httpx2
    rejected = []
    for name, address in sorted(os.environ.items()):
        if name.upper() in PROXY_VARIABLES and address:
            try:
                library.HTTPTransport(proxy=address if "://" in address else f"http://{address}").close()
            except ValueError, ImportError, library.InvalidURL:
                rejected.append(name)
    return rejected


@contextmanager
def _hub_timeout(entry: Weights) -> Iterator[None]:
    """Give every request to the Hub a usable timeout; `snapshot_download` has no argument for this."""
    from huggingface_hub import get_session

    def add_timeout(request: Any) -> None:
        limits = request.extensions.get("timeout", {})
        request.extensions["timeout"] = {
            phase: min(limit or TIMEOUT_SECONDS, MAX_TIMEOUT_SECONDS) for phase, limit in limits.items()
        }

    try:
        hooks = get_session().event_hooks["request"]
    except Exception:
        if variables := " and ".join(_find_rejected_proxies()):
            raise MissingWeightsError(
                f"could not fetch {entry.repository}: the Hub's client rejects the proxy address in {variables}. "
                f"Unset {variables}, or write http://HOST:PORT. For a SOCKS proxy, write socks5://HOST:PORT, and run "
                "`pip install socksio`",
                entry,
            ) from None  # The client's error may quote the proxy's password.
        raise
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
    """Raise MissingWeightsError if one of the entry's file patterns matches none of the repository's files."""
    selected = entry.select_files(names)
    if unmatched := [pattern for pattern in entry.files if not any(fnmatch(name, pattern) for name in selected)]:
        raise MissingWeightsError(
            f"{entry.repository} (revision {entry.revision}) has no file for {', '.join(unmatched)}. It contains "
            f"{', '.join(sorted(names)) or 'nothing'}. The repository's layout has changed: set the location of these "
            f"weights to a local folder instead",
            entry,
        )


def _check_disk_space(needed: int, destination: Path, entry: Weights) -> None:
    """Raise MissingWeightsError if the destination's disk has less than `needed` bytes free."""
    existing = next(folder for folder in (destination.absolute(), *destination.absolute().parents) if exists(folder))
    free = shutil.disk_usage(existing).free
    if needed > free:
        raise MissingWeightsError(
            f"not enough disk space for {entry.repository}: {free / 1e9:.1f} GB free in {destination}, but "
            f"{needed / 1e9:.1f} GB needed. Free some space, or choose a folder on a larger disk with --weights-dir",
            entry,
        )


@contextmanager
def _translate_errors(entry: Weights, destination: Path, weights_dir: str = "", *, url: str = "") -> Iterator[None]:
    """Convert download errors inside the block to MissingWeightsError. `url` locates a file outside the Hub."""
    from huggingface_hub.errors import HTTPError  # from httpx in version 1 of the client, from httpx2 in version 2

    try:
        yield
    except ArchiveError as error:
        raise MissingWeightsError(
            f"could not fetch {entry.repository}: the downloaded {entry.archive} {error}, and was removed. "
            f"A proxy or a login page may have answered instead: check the network, or {RETRY_HINT}",
            entry,
        ) from error
    except (json.JSONDecodeError, UnicodeDecodeError) as error:
        raise MissingWeightsError(f"could not fetch {entry.repository}: {UNEXPECTED_RESPONSE}", entry) from error
    except (HTTPError, HTTPException, OSError, ValueError, RuntimeError) as error:  # Xet's client raises RuntimeError
        raise _download_error(error, entry, destination, weights_dir, url) from error


def _download_error(
    error: Exception, entry: Weights, destination: Path, weights_dir: str, url: str
) -> MissingWeightsError:
    """Build an error that explains a failed download and suggests a remedy."""
    from huggingface_hub.errors import GatedRepoError, HfHubHTTPError

    cause: BaseException = error
    while cause.__cause__ is not None and not isinstance(cause, HfHubHTTPError):
        cause = cause.__cause__
    if isinstance(cause, GatedRepoError):
        steps = download_instructions(entry, weights_dir, gated=True)
        return MissingWeightsError(f"the Hub denied access to {entry.repository}: {steps}", entry)
    if isinstance(cause, HfHubHTTPError):
        problem = _describe_http_status(cause.response.status_code, cause.response.reason_phrase, entry, destination)
    elif isinstance(cause, urllib.error.HTTPError):
        cause.close()  # It holds the response.
        problem = _describe_http_status(cause.code, cause.reason, entry, destination)
    elif isinstance(cause, OSError) and cause.errno in (errno.ENOSPC, errno.EDQUOT):
        problem = f"{cause.strerror} in {destination}. Free some space, or choose another disk with --weights-dir"
    elif isinstance(cause, OSError) and cause.filename is not None:  # An error of the network names no file.
        problem = f"{cause}. Check this path and its permissions, or choose another folder with --weights-dir"
    elif url and isinstance(error, RuntimeError):  # torch finds a short response only by its hash.
        problem = f"the download is incomplete or was changed ({error}); {advise_on_connection(url)}, or {RETRY_HINT}"
    elif isinstance(error, RuntimeError):
        problem = f"{error}; set HF_HUB_DISABLE_XET=1 to download without the Hub's Xet storage, or {RETRY_HINT}"
    elif url and isinstance(error, InvalidURL | ValueError):  # Its text may quote the proxy's password.
        problem = f"an address is invalid; {advise_on_connection(url)}"
    else:
        advice = advise_on_connection(url) if url else "check the connection"
        problem = f"{next(iter(str(error).splitlines()), type(error).__name__)}; {advice}, or {RETRY_HINT}"
    return MissingWeightsError(f"could not fetch {entry.repository}: {problem}", entry)


def _describe_http_status(status: int, reason: str, entry: Weights, destination: Path) -> str:
    """Describe an HTTP error status and suggest a remedy."""
    response = f'the server responded with "{status} {reason}"'
    if status == HTTPStatus.TOO_MANY_REQUESTS or status >= HTTPStatus.INTERNAL_SERVER_ERROR:
        return f"{response}: it is busy, so {RETRY_HINT}"
    login = ", requires a login (`hf auth login`)," if entry.source == "hub" else ""
    return (
        f"{response}. The file was removed{login} or is missing from this network's "
        f"mirror. If the mirror lacks it, run the same command on another machine and copy its {destination} here"
    )
