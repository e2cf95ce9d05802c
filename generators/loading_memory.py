"""Load weights with no more memory than their network takes, and say what to do if even that is missing.

PyTorch maps a checkpoint as a whole, privately and writably, also on behalf of safetensors, diffusers and transformers.
By default, Linux refuses such a mapping if the file exceeds RAM plus swap, although no page of it is ever copied.
"""

from __future__ import annotations

import errno
import mmap
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    import torch

RAM_ADVICE = (
    "Close other programs, use fewer workers, or request the RAM that `run --dry-run` estimates. Raise any limit of "
    "`ulimit -v` or `ulimit -d` too"
)


def map_bytes(file: Path, start: int, size: int) -> torch.Tensor:
    """Return a range of a file as a tensor of bytes, which is read on demand. A write changes only a private copy."""
    import torch

    if size == 0:
        return torch.empty(0, dtype=torch.uint8)
    skipped = start % mmap.ALLOCATIONGRANULARITY
    with file.open("rb") as stream:
        if os.name == "nt":
            pages = mmap.mmap(stream.fileno(), skipped + size, access=mmap.ACCESS_COPY, offset=start - skipped)
        else:  # A checkpoint has more tensors than a process may have open files, so no descriptor is kept.
            flags = mmap.MAP_PRIVATE | mmap.MAP_NORESERVE
            pages = mmap.mmap(stream.fileno(), skipped + size, flags, offset=start - skipped, trackfd=False)
    return torch.frombuffer(pages, dtype=torch.uint8, offset=skipped)


@contextmanager
def loading_from(path: Path) -> Iterator[None]:
    """Let libraries map files of any size inside the block. Raise MemoryError if the memory runs out.

    Args:
        path: The file or folder that the block reads, for the message.
    """
    import torch

    storage_class: Any = torch.UntypedStorage
    map_whole_file = storage_class.from_file

    def from_file(filename: str, shared: bool = False, nbytes: int = 0) -> object:
        if shared:
            return map_whole_file(filename, shared, nbytes)
        return map_bytes(Path(filename), 0, nbytes).untyped_storage()

    storage_class.from_file = staticmethod(from_file)
    try:
        yield
    except Exception as error:
        if _is_out_of_memory(error) and RAM_ADVICE not in str(error):
            raise MemoryError(f"not enough memory to load {path}. {RAM_ADVICE}") from error
        raise
    finally:
        storage_class.from_file = staticmethod(map_whole_file)


def _is_out_of_memory(error: BaseException | None) -> bool:
    """Return whether RAM has run out. PyTorch says so in a RuntimeError, and diffusers then blames the file."""
    if error is None:
        return False
    is_own_cause = isinstance(error, MemoryError) or os.strerror(errno.ENOMEM) in str(error)
    return is_own_cause or _is_out_of_memory(error.__context__)
