"""Convert pretrained checkpoint files, once, into folders that `from_pretrained` can load.

Several models were published as single pickle files with their own parameter names. The first process that needs such a
model converts it, and later processes read the converted copy. The copy is stored in
`weights_dir`/longvideo-bench if that folder is set and can take the copy, and in HF_HOME/longvideo-bench otherwise.

A published copy is never changed, because other jobs may be reading it. An unusable one gets a numbered successor.

Example:
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     checkpoint = Path(folder) / "model.ckpt"
    ...     _ = checkpoint.write_bytes(b"released")
    ...     convert_once(checkpoint, folder, lambda file, out: (out / "unet").mkdir()).parent.name
    'longvideo-bench'
"""

import glob
import hashlib
import itertools
import os
import traceback
import warnings
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from huggingface_hub import constants
from safetensors import SafetensorError

from generators.file_systems import acquire_lock, make_lock
from generators.weights.integrity import find_damaged_files
from generators.weights.locations import MissingWeightsError
from generators.weights.publishing import FILE_LIST, publish_folder, remove_abandoned_drafts


def convert_once(
    checkpoint: Path, weights_dir: str, write: Callable[[Path, Path], object], parts: Sequence[str] = ()
) -> Path:
    """Return the folder with the converted copy of a checkpoint, converting it first if necessary.

    Args:
        checkpoint: the original file. The folder name is derived from its path, size and modification time.
        weights_dir: folder of pretrained weights; empty to use the Hub cache.
        write: function (checkpoint, new output folder) that performs the conversion.
        parts: the components that `write` saves. A copy without a list of files is reused only if it has all of them.

    Raises:
        MissingWeightsError: neither folder can take the copy.
    """
    file_stat = checkpoint.resolve().stat()
    identity = f"{checkpoint.resolve()}\n{file_stat.st_size}\n{file_stat.st_mtime_ns}"
    name = f"{checkpoint.stem}-{hashlib.sha256(identity.encode()).hexdigest()[:16]}"
    roots = dict.fromkeys(Path(root) for root in (weights_dir, constants.HF_HOME) if root and "://" not in str(root))
    cache_dirs = [root / "longvideo-bench" for root in roots]
    for cache_dir in cache_dirs:
        remove_abandoned_drafts(cache_dir)
        for copy in sorted(cache_dir.glob(f"{glob.escape(name)}*")):
            if copy.suffix != ".unfinished" and _is_usable(copy, parts):
                return copy
    failures: dict[Path, Exception] = {}
    for cache_dir in cache_dirs:
        try:
            return _convert_into(cache_dir, name, parts, lambda draft: write(checkpoint, draft))
        except (OSError, SafetensorError) as error:
            traceback.clear_frames(error.__traceback__)  # Free the checkpoint before the next attempt loads it.
            failures[cache_dir] = error
    attempts = " or ".join(f"{cache_dir} ({error})" for cache_dir, error in failures.items())
    raise MissingWeightsError(
        f"{checkpoint} cannot be converted into {attempts}: make that folder writable and leave about "
        f"{file_stat.st_size / 1e9:.1f} GB free there, or choose a --weights-dir or HF_HOME on a local disk"
    ) from failures[cache_dirs[-1]]


def _convert_into(cache_dir: Path, name: str, parts: Sequence[str], write: Callable[[Path], object]) -> Path:
    cache_dir.mkdir(parents=True, exist_ok=True)
    lock = make_lock(cache_dir / ".locks" / name)
    with suppress(OSError):  # The lock only saves work.
        acquire_lock(lock, wait=True)
    try:
        target = _choose_target(cache_dir, name, parts)
        publish_folder(target, write)
    finally:
        with suppress(OSError):
            lock.release()
    remove_abandoned_drafts(cache_dir)
    return target


def find_or_convert(
    location: Path,
    part: str,
    files: Sequence[str],
    write: Callable[[Path, Path], object],
    weights_dir: str,
    other_parts: Sequence[str] = (),
) -> Path:
    """Return a folder that contains the component `part`: `location` itself, or a converted copy of its checkpoint.

    Args:
        location: a converted folder, a folder with the original checkpoint, or the checkpoint file.
        files: names or glob patterns of the original checkpoint.
        write: see `convert_once`.
        other_parts: the components that `write` saves besides `part`.
    """
    if (location / part / "config.json").is_file():
        return location
    checkpoints = [location] if location.is_file() else [file for name in files for file in sorted(location.glob(name))]
    if not checkpoints:
        raise MissingWeightsError(
            f"{location} contains neither {part}/config.json nor {' or '.join(files)}. Download the weights again"
        )
    return convert_once(checkpoints[0], weights_dir, write, (part, *other_parts))


def _choose_target(cache_dir: Path, name: str, parts: Sequence[str]) -> Path:
    """Return the first of `name`, `name-2`, `name-3` and so on that is not taken by an unusable copy."""
    target = cache_dir / name
    numbers = itertools.count(2)
    while target.exists() and not _is_usable(target, parts):
        warnings.warn(
            f"{target} is incomplete or unreadable, so the checkpoint is converted again. You can delete that folder",
            stacklevel=1,
        )
        target = cache_dir / f"{name}-{next(numbers)}"
    return target


def _is_usable(copy: Path, parts: Sequence[str]) -> bool:
    """Return whether a converted copy is complete, and this user can read it."""
    if not os.access(copy, os.R_OK | os.X_OK):
        return False
    if os.access(copy / FILE_LIST, os.R_OK):
        names = (copy / FILE_LIST).read_text(encoding="utf-8").splitlines()
        return all(os.access(copy / name, os.R_OK) for name in names)
    # Without a list of files, the copy may come from an interrupted conversion, so check each part.
    for folder in (copy / part for part in parts):
        has_files = (folder / "config.json").is_file() and any(folder.glob("*.safetensors"))
        if not has_files or any(find_damaged_files(folder)):
            return False
    return True
