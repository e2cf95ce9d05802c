"""Download a file that is too large for a single HTTP request, in ranges.

The Hub's client downloads files above 50 GB only from the Hub's Xet storage, which some networks block and some mirrors
lack. Open-Sora-Plan's text encoder is such a file.
"""

import os
import time
from http import HTTPStatus
from pathlib import Path
from typing import Any, BinaryIO

from generators.paths import exists, is_file
from generators.weights.locations import describe_checksum_mismatch

RANGE_BYTES = 2**30

RETRY_SECONDS = (1, 2, 4, 8, 15, 30)
"""The pauses before the repetitions of a failed request. The list starts again whenever the file has grown."""

_WRITE_IN_PLACE = os.O_WRONLY | os.O_CREAT | getattr(os, "O_BINARY", 0)
"""Unlike the modes of `open`, these flags create a file, but neither truncate it nor append to it."""


class _ShortResponseError(OSError):
    """The server ended a response before the end of the requested range."""


def download_in_ranges(url: str, file: Path, size: int, sha256: str = "") -> None:
    """Download `size` bytes to a file, which gets its name only when it is complete.

    The download continues after a dropped connection or a server's temporary error. If it is given up or interrupted,
    the next call resumes it. Simultaneous calls need no lock, because they write the same bytes at the same offsets.

    Raises:
        OSError: The server did not send the requested bytes, or the file does not have the hash `sha256`.
    """
    from huggingface_hub.errors import HTTPError
    from huggingface_hub.utils import tqdm

    partial = partial_path(file)
    partial.parent.mkdir(parents=True, exist_ok=True)
    with (
        os.fdopen(os.open(partial, _WRITE_IN_PLACE, 0o666), "wb") as stream,
        tqdm(desc=file.name, initial=stream.seek(0, os.SEEK_END), total=size, unit="B", unit_scale=True) as progress,
    ):
        pauses = iter(RETRY_SECONDS)
        most_bytes = stream.tell()  # A server that ignores ranges starts over, which is no progress.
        while stream.tell() < size:
            try:
                _append_range(url, stream, file.name, size, progress)
            except (HTTPError, _ShortResponseError) as error:
                if stream.tell() > most_bytes:
                    most_bytes = stream.tell()
                    pauses = iter(RETRY_SECONDS)
                pause = next(pauses, None)
                if pause is None or not _is_temporary(error):
                    raise
                time.sleep(pause)
    try:
        if not exists(file):
            _publish(partial, file, size, sha256)
    except FileNotFoundError:
        if not exists(file):  # Otherwise, another process has just published it.
            raise
    partial.unlink(missing_ok=True)


def _publish(partial: Path, file: Path, size: int, sha256: str) -> None:
    """Give a finished download its name, or remove it if it is wrong."""
    actual_size = partial.stat().st_size
    problem = "" if actual_size == size else f"is too {'large' if actual_size > size else 'small'}"
    if sha256 and not problem:
        problem = describe_checksum_mismatch(partial, sha256)
    if problem:
        partial.unlink()
        raise OSError(f"the downloaded {file.name} {problem}, and was removed")
    partial.replace(file)


def _append_range(url: str, stream: BinaryIO, name: str, size: int, progress: Any) -> None:
    """Request the next range of a file, and append it to the stream."""
    from huggingface_hub import get_session
    from huggingface_hub.utils import build_hf_headers, hf_raise_for_status

    start = stream.tell()
    last = min(start + RANGE_BYTES, size) - 1
    headers = build_hf_headers() | {"Range": f"bytes={start}-{last}", "Accept-Encoding": "identity"}
    with get_session().stream("GET", url, headers=headers, follow_redirects=True) as response:
        hf_raise_for_status(response)
        if response.status_code != HTTPStatus.PARTIAL_CONTENT:  # A server may ignore ranges and send it all.
            if response.headers.get("Content-Length") != str(size):
                raise OSError(f"the server did not send {name}, which has {size / 1e9:.1f} GB")
            stream.seek(0)
            progress.reset()
        for block in response.iter_bytes():
            progress.update(stream.write(block))
    if stream.tell() <= last:
        raise _ShortResponseError(f"the server sent only {stream.tell()} of the {size} bytes of {name}")


def _is_temporary(error: Exception) -> bool:
    """Return whether a request may succeed if it is repeated. An error without a response concerns the connection."""
    response = getattr(error, "response", None)
    if response is None:
        return True
    is_busy = response.status_code in (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.TOO_MANY_REQUESTS)
    return is_busy or bool(response.status_code >= HTTPStatus.INTERNAL_SERVER_ERROR)


def partial_path(file: Path) -> Path:
    """Return the path at which `download_in_ranges` keeps a file's first bytes."""
    return file.with_name(f".{file.name}.incomplete")


def count_downloaded_bytes(file: Path) -> int:
    """Return how much of a file an interrupted `download_in_ranges` has stored."""
    partial = partial_path(file)
    return partial.stat().st_size if is_file(partial) else 0
