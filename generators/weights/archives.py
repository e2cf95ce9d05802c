"""Download a ZIP archive and unpack some of its members, in constant memory."""

import shutil
import urllib.request
import zipfile
import zlib
from collections.abc import Collection
from pathlib import Path
from typing import IO

BLOCK_BYTES = 2**20


class ArchiveError(Exception):
    """Raised when a download is not the expected archive."""


def download_archive(url: str, archive: IO[bytes], max_bytes: int, timeout: float) -> None:
    """Write the response to an open file, with a progress bar.

    Raises:
        OSError: The response ended early, or the file cannot be written.
        ArchiveError: The response has more than `max_bytes`.
    """
    from huggingface_hub.utils import tqdm

    with urllib.request.urlopen(url, timeout=timeout) as response:  # noqa: S310 - the scheme is fixed
        size = response.length
        with tqdm(desc=url.rpartition("/")[2], total=size, unit="B", unit_scale=True) as progress:
            while block := response.read(BLOCK_BYTES):
                progress.update(archive.write(block))
                if archive.tell() > max_bytes:
                    raise ArchiveError("is larger than the published archive")
    if size is not None and archive.tell() < size:
        raise OSError(f"the server sent only {archive.tell()} of {size} bytes")


def unpack_members(archive: IO[bytes], names: Collection[str], folder: Path, max_bytes: int) -> None:
    """Write the named members below a folder as plain files. No path is taken from the archive.

    Raises:
        ArchiveError: The archive is damaged, lacks a member, or has a member with more than `max_bytes`.
    """
    try:
        with zipfile.ZipFile(archive) as members:
            for name in names:
                if name not in members.namelist():
                    raise ArchiveError(f"lacks {name}")
                if members.getinfo(name).file_size > max_bytes:
                    raise ArchiveError(f"has a larger {name} than the published archive")
                (folder / name).parent.mkdir(parents=True, exist_ok=True)
                with members.open(name) as source, (folder / name).open("wb") as target:
                    shutil.copyfileobj(source, target, BLOCK_BYTES)
    except (zipfile.BadZipFile, zlib.error, EOFError, RuntimeError) as error:  # RuntimeError means encryption.
        raise ArchiveError(f"is not a valid ZIP archive ({error})") from error
