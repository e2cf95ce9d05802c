"""Reads the next chunk of a video while the last one is scored; decoders leave Python's lock to others."""

from __future__ import annotations

from collections.abc import Generator, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import TypeVar

Chunk = TypeVar("Chunk")


def read_ahead(chunks: Iterator[Chunk]) -> Generator[Chunk, None, None]:
    """Yields the same chunks in the same order, with one more being read in a thread meanwhile.

    One thread calls the iterator, and nobody else does; what it raises is raised behind the chunks before. Where the
    reader of this generator stops early, the thread ends with the chunk that it is at, and the iterator is closed.
    """
    end = object()
    with ThreadPoolExecutor(max_workers=1) as thread:
        try:
            coming = thread.submit(next, chunks, end)
            while (chunk := coming.result()) is not end:
                coming = thread.submit(next, chunks, end)
                yield chunk  # type: ignore[misc]
        finally:
            if isinstance(chunks, Generator):
                thread.submit(chunks.close)
