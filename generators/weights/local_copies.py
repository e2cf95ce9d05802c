"""Decide which files in a copy of a Hub repository a download may replace.

A damaged or truncated file is replaced, and so is an untouched download of an earlier commit. Any other file is kept,
because it may be the user's own, such as a fine-tuned checkpoint. A file is read in full only if it seems to have
changed since its download, locally or on the Hub. Otherwise only its header is read.
"""

import hashlib
import os
import time
import warnings
import zipfile
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import BinaryIO, NamedTuple

from generators.paths import is_file
from generators.weights.integrity import describe_damage, reveals_truncation
from generators.weights.locations import list_repository_files

SHA256_DIGITS = 64

MAX_WRITING_SECONDS = 1.0
"""The client's note on a download is written within this time. A later note is a copy."""


class _Receipt(NamedTuple):
    """The download metadata that huggingface_hub stores for one file in a local folder.

    Attributes:
        age: The seconds from the download to the modification time of the note itself.
    """

    commit: str
    digest: str
    timestamp: float
    age: float


def is_damaged(file: Path) -> bool:
    """Return whether a file's own content shows that it is unusable. A file that cannot be read may be intact."""
    is_misnamed_checkpoint = file.suffix == ".safetensors" and zipfile.is_zipfile(file)
    return os.access(file, os.R_OK) and bool(describe_damage(file)) and not is_misnamed_checkpoint


def is_truncated_download(file: Path, url: str, size: int) -> bool:
    """Return whether a file that seems undamaged is only the beginning of the `size` bytes at a URL.

    The Hub is asked only for formats that cannot tell, such as a vocabulary, and only up to the first difference.
    Zeros at the end of the file do not count, because a crash can leave its last blocks unwritten.
    """
    from huggingface_hub import get_session
    from huggingface_hub.utils import build_hf_headers, hf_raise_for_status

    if file.stat().st_size >= size or reveals_truncation(file):
        return False
    with (
        file.open("rb") as stream,
        get_session().stream("GET", url, headers=build_hf_headers(), follow_redirects=True) as response,
    ):
        hf_raise_for_status(response)
        for published in response.iter_bytes():
            local = stream.read(len(published))
            if local != published:
                return published.startswith(local.rstrip(b"\0")) and _has_only_zeros_left(stream)
    return False


def _has_only_zeros_left(stream: BinaryIO) -> bool:
    while block := stream.read(2**20):
        if block.strip(b"\0"):
            return False
    return True


def list_outdated_files(folder: Path, names: Iterable[str], commit: str, published: Mapping[str, str]) -> list[str]:
    """Return the named files that are unmodified downloads of another commit, and that `commit` changes or removes.

    Args:
        published: The known hashes of the files in `commit`, by name.
    """
    outdated = []
    for name in names:
        receipt = _read_receipt(folder, name)
        if receipt is None or receipt.commit == commit or receipt.digest == published.get(name):
            continue
        if _has_digest(folder / name, receipt.digest):
            outdated.append(name)
    return outdated


def list_differing_files(folder: Path, names: Iterable[str], published: Mapping[str, str]) -> list[str]:
    """Return the named files that have changed here or on the Hub since the Hub's client downloaded them.

    If all files of the folder are newer than their download, the folder was copied, and their times prove nothing.

    Args:
        published: The known hashes of the current files on the Hub, by name.
    """
    receipts = {name: receipt for name in list_repository_files(folder) if (receipt := _read_receipt(folder, name))}
    newer = {name for name, receipt in receipts.items() if (folder / name).stat().st_mtime > receipt.timestamp}
    is_copied = newer == receipts.keys()
    if is_copied and len(receipts) == 1:  # A lone checkpoint has no other file to be compared with.
        is_copied = all(receipt.age > MAX_WRITING_SECONDS for receipt in receipts.values())
    differing = []
    for name in sorted(receipts.keys() & names):
        digest = published.get(name, receipts[name].digest)
        may_differ = digest != receipts[name].digest or (name in newer and not is_copied)
        if may_differ and not _has_digest(folder / name, digest):
            differing.append(name)
    return differing


def warn_of_kept_files(folder: Path, names: Iterable[str], repository: str) -> None:
    """Warn of each named file that it differs from the published one, and say how to get the original."""
    for name in names:
        file = (folder / name).resolve()  # In the Hub cache, the client would link the changed file again.
        warnings.warn(
            f"{file} differs from {name} in {repository}, and is kept. To get the original, move this file away and "
            "fetch again, or choose another folder with --weights-dir",
            stacklevel=1,
        )


def write_receipt(folder: Path, name: str, commit: str, digest: str) -> None:
    """Write the Hub client's metadata file for a download that bypassed the client."""
    metadata = _locate_receipt(folder, name)
    metadata.parent.mkdir(parents=True, exist_ok=True)
    metadata.write_text(f"{commit}\n{digest}\n{time.time()}\n", encoding="utf-8")


def find_downloaded_hash(file: Path) -> str:
    """Return the SHA-256 that the Hub's client has noted for a file, or "" if the file may have changed since.

    A copy of another file may keep an old modification time, so the time of the last status change is compared too.
    """
    status = file.stat()
    for folder in file.parents:
        receipt = _read_receipt(folder, file.relative_to(folder).as_posix())
        if receipt is not None and len(receipt.digest) == SHA256_DIGITS:
            return receipt.digest if max(status.st_mtime, status.st_ctime) <= receipt.timestamp else ""
    return ""


def _locate_receipt(folder: Path, name: str) -> Path:
    return folder / ".cache" / "huggingface" / "download" / f"{name}.metadata"


def _read_receipt(folder: Path, name: str) -> _Receipt | None:
    """Return the client's note on a file, or None if there is no valid one.

    Source: huggingface_hub, `_local_folder.py`. The three lines are the commit, the file's hash and the time.
    """
    metadata = _locate_receipt(folder, name)
    if not is_file(metadata):
        return None
    try:
        commit, digest, timestamp = metadata.read_text(encoding="utf-8").split()
        return _Receipt(commit, digest, float(timestamp), metadata.stat().st_mtime - float(timestamp))
    except ValueError:  # The client was interrupted while it wrote the note.
        return None


def _has_digest(file: Path, digest: str) -> bool:
    """Return whether a file has the Hub's hash: the SHA-256 of a large file, or else Git's object name."""
    git_header = f"blob {file.stat().st_size}\0".encode()
    checksum = hashlib.sha256() if len(digest) == SHA256_DIGITS else hashlib.sha1(git_header, usedforsecurity=False)
    with file.open("rb") as stream:
        return hashlib.file_digest(stream, lambda: checksum).hexdigest() == digest
