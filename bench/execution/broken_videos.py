"""Name the broken videos that a run has generated, and the broken first chunks that they continue.

A video counts if it is broken from its start, or from the end of the shared first chunk. See `Record.broken_output`.
"""

from collections.abc import Iterator, Sequence

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.containers import group_by
from bench.errors import CorruptFileError
from bench.planning.grid import Grid
from bench.store.records import Record
from bench.store.store import Store
from metrics.content import KINDS, ContentCheck


def describe_broken_output(broken: Sequence[Record]) -> Iterator[str]:
    """Yield a warning for each model that has generated some of these broken videos."""
    generated = [video for video in broken if not video.source]
    for method, videos in group_by(generated, lambda video: video.method).items():
        kinds = ", ".join(dict.fromkeys(KINDS[video.broken_output] for video in videos))
        prompts = abbreviate(list(dict.fromkeys(video.prompt.id for video in videos)), 3)
        yield escape_text(f"{method} has {count_noun(len(videos), 'broken video')} ({kinds}): {prompts}")


def list_broken_first_chunks(grid: Grid, broken: Sequence[Record], store: Store) -> tuple[str, ...]:
    """Return the JSON files of the broken first chunks of these videos. No command replaces a stored first chunk."""
    keys = {video.key for video in broken}
    start_keys = dict.fromkeys(cell.start_key for cell in grid.cells if cell.key in keys and cell.start_key)
    fps = grid.profile.video.fps
    return tuple(f"{store}/starts/{key}.json" for key in start_keys if _is_first_chunk_broken(key, fps, store))


def _is_first_chunk_broken(key: str, fps: float, store: Store) -> bool:
    try:
        chunk, _ = store.load_start(key)
    except CorruptFileError:  # A missing or corrupt first chunk is generated again together with its videos.
        return False
    check = ContentCheck(fps)
    check.update(chunk.frames)
    return bool(check.compute().broken)
