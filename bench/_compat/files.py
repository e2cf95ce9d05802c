"""The file operations that earlier releases offered in `bench.store.files`."""

import errno
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from bench.store.files import atomic_write

NO_LOCKS = (errno.ENOSYS, errno.ENOLCK, errno.EOPNOTSUPP)


@contextmanager
def replacing(path: Path) -> Iterator[Path]:
    """Like `atomic_write`, but the temporary path keeps the file extension, from which libraries infer the format."""
    with atomic_write(path) as temporary:
        with_extension = temporary.replace(temporary.with_suffix(""))
        try:
            yield with_extension
        finally:
            with_extension.replace(temporary)
