"""Name the broken videos that a run has generated, and discard the broken first chunks that they continue.

A video counts if it is broken from its start, or from the end of the shared first chunk. See `Record.broken`.
"""

from collections.abc import Iterator, Sequence

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.grouping import group_by
from bench.errors import CorruptFileError
from bench.planning.grid import Grid
from bench.planning.task import Task
from bench.store.records import Record
from bench.store.store import Store
from metrics.content import KINDS, ContentCheck


def describe_broken_output(broken: Sequence[Record]) -> Iterator[str]:
    """Yield a warning for each model that has generated some of these broken videos."""
    generated = [video for video in broken if not video.source]
    for method, videos in group_by(generated, lambda video: video.method).items():
        kinds = ", ".join(dict.fromkeys(KINDS[str(video.broken)] for video in videos))
        prompts = abbreviate(list(dict.fromkeys(video.prompt.id for video in videos)), 3)
        yield escape_text(f"{method} has {count_noun(len(videos), 'broken video')} ({kinds}): {prompts}")


def discard_broken_first_chunks(grid: Grid, tasks: Sequence[Task], store: Store) -> None:
    """Discard the broken first chunks of the broken videos that these tasks generate again."""
    broken = {record.key for record in store.records_without_series() if record.broken}
    cells = [task.cell for task in tasks if task.kind == "video" and task.key in broken and task.cell.start_key]
    for key in dict.fromkeys(cell.start_key for cell in cells):
        if _is_first_chunk_broken(key, grid.profile.video.fps, store):
            store.first_chunks.discard(key)


def _is_first_chunk_broken(key: str, fps: float, store: Store) -> bool:
    try:
        chunk, _ = store.first_chunks.load(key)
    except CorruptFileError:  # A missing or corrupt first chunk is generated again together with its videos.
        return False
    check = ContentCheck(fps)
    check.update(chunk.frames)
    return bool(check.compute().broken)
