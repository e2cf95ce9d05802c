"""Prefetching of frames in a background thread. Decoding releases the GIL, so it overlaps with scoring."""

from collections.abc import Generator, Iterator
from concurrent.futures import ThreadPoolExecutor


def read_ahead[Chunk](chunks: Iterator[Chunk]) -> Generator[Chunk]:
    """Yield the items of `chunks` in order, while a background thread reads the next one.

    Only that thread touches the iterator. Its exceptions are raised after all earlier chunks have been yielded. If the
    caller stops early, the thread finishes the current chunk and then closes the iterator.
    """
    sentinel = object()
    with ThreadPoolExecutor(max_workers=1) as executor:
        try:
            pending = executor.submit(next, chunks, sentinel)
            while (chunk := pending.result()) is not sentinel:
                pending = executor.submit(next, chunks, sentinel)
                yield chunk  # type: ignore[misc]
        finally:
            if isinstance(chunks, Generator):
                executor.submit(chunks.close)
