"""Download videos from GitHub. A file is written only after its hash is verified."""

import hashlib
import re
import urllib.request
from collections.abc import Sequence
from dataclasses import dataclass, replace
from http.client import HTTPException
from pathlib import Path, PurePosixPath
from urllib.error import HTTPError
from urllib.parse import quote

import msgspec

from bench._system.console import track_progress
from bench.errors import BenchError
from bench.store.file_operations import atomic_write, file_digest
from bench.studies.real_videos.addresses import Address, RemoteVideo
from generators.weights.proxies import advise_on_connection, use_hub_proxy

TIMEOUT_SECONDS = 60

MAX_FILE_BYTES = 100 * 1024**2
"""GitHub stores no larger file."""


class DownloadError(BenchError):
    """An address did not deliver the expected content."""


@dataclass(frozen=True)
class FolderEntry:
    """The fields that are read from an entry of GitHub's folder listing."""

    path: str
    type: str


@dataclass(frozen=True)
class GitHub:
    """A client for the contents of public repositories."""

    files_url: str = "https://raw.githubusercontent.com"
    api_url: str = "https://api.github.com"

    def locate_file(self, file: Address) -> str:
        """Return the URL of a file."""
        return f"{self.files_url}/{quote(str(file))}"

    def read_file(self, file: Address) -> bytes:
        """Return the content of a file."""
        return _read_url(self.locate_file(file))

    def list_files(self, folder: Address) -> list[Address]:
        """Return the files in a folder. Without a login, GitHub allows 60 such requests per hour."""
        url = f"{self.api_url}/repos/{folder.repository}/contents/{quote(folder.path)}?ref={folder.commit}"
        try:
            entries = msgspec.json.decode(_read_url(url), type=list[FolderEntry])
        except (msgspec.DecodeError, UnicodeDecodeError) as error:
            raise DownloadError(f"{url} is not a folder listing ({error})") from error
        return [replace(folder, path=entry.path) for entry in entries if entry.type == "file"]


def download_videos(videos: Sequence[RemoteVideo], folder: Path, github: GitHub) -> dict[str, str]:
    """Download the videos that `folder` lacks, and return the reason for each failure by path.

    A failed download does not stop the others, and an existing file is never replaced.
    """
    failures = {}
    missing: dict[Address, list[RemoteVideo]] = {}
    for video in videos:
        if not (folder / video.path).exists():
            missing.setdefault(video.address, []).append(video)
        elif file_digest(folder / video.path) != video.sha256:
            failures[video.path] = "the existing file has another SHA-256; delete it to download the original"

    for address, wanted in track_progress(missing.items(), "Downloads", len(missing)):
        try:
            _download_address(address, wanted, folder, github)
        except DownloadError as error:
            failures |= {video.path: str(error) for video in wanted if not (folder / video.path).exists()}
    return failures


def _download_address(address: Address, videos: Sequence[RemoteVideo], folder: Path, github: GitHub) -> None:
    """Read the files at an address until all videos are found by their hashes."""
    candidates = _list_candidates(address, github)
    missing_hashes = {video.sha256 for video in videos}
    for candidate in candidates:
        content = _read_video(candidate, github)
        sha256 = hashlib.sha256(content).hexdigest()
        for video in videos:
            if video.sha256 == sha256:
                _write_file(folder / video.path, content)
        missing_hashes.discard(sha256)
        if not missing_hashes:
            return
    raise DownloadError(f"no file at {address} has the expected SHA-256")


def _read_video(file: Address, github: GitHub) -> bytes:
    """Return a file. For an HLS playlist, return its header and segments, which add up to a fragmented MP4 file."""
    content = github.read_file(file)
    if not file.path.endswith(".m3u8"):
        return content
    names = re.findall(r'^(?:#EXT-X-MAP:URI=")?([^#"\s]+)', content.decode(errors="replace"), re.MULTILINE)
    return b"".join(github.read_file(replace(file, path=str(PurePosixPath(file.path).parent / name))) for name in names)


def _list_candidates(address: Address, github: GitHub) -> list[Address]:
    folder, _, name = address.path.rpartition("/")
    if name and "*" not in name:
        return [address]
    files = github.list_files(replace(address, path=folder))
    return [file for file in files if PurePosixPath(file.path).match(name or "*")]


def _write_file(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    with atomic_write(path) as temporary:
        temporary.write_bytes(content)


def _read_url(url: str) -> bytes:
    try:
        with use_hub_proxy(), urllib.request.urlopen(url, timeout=TIMEOUT_SECONDS) as response:  # noqa: S310 - HTTPS
            return bytes(response.read(MAX_FILE_BYTES))
    except HTTPError as error:
        error.close()
        raise DownloadError(f"{url} returned HTTP {error.code} ({error.reason})") from error
    except (OSError, HTTPException) as error:
        raise DownloadError(f"{url} cannot be downloaded ({error}); {advise_on_connection(url)}") from error
