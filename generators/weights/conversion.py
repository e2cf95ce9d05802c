"""Convert pretrained checkpoint files, once, into folders that `from_pretrained` can load.

Several models were published as single pickle files with their own parameter names. The first process that needs such a
model converts it while holding a lock, and later processes read the converted copy. The copy is stored in
`weights_dir`/longvideo-bench if that folder is set and writable, and in HF_HOME/longvideo-bench otherwise.

Example:
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     checkpoint = Path(folder) / "model.ckpt"
    ...     _ = checkpoint.write_bytes(b"released")
    ...     convert_once(checkpoint, folder, lambda file, out: (out / "unet").mkdir()).parent.name
    'longvideo-bench'
"""

from __future__ import annotations

import hashlib
import os
import shutil
from collections.abc import Callable, Sequence
from pathlib import Path

from huggingface_hub import constants
from huggingface_hub.utils import WeakFileLock
from safetensors import SafetensorError

from generators.weights.locations import MissingWeightsError


def convert_once(checkpoint: Path, weights_dir: str, write: Callable[[Path, Path], object]) -> Path:
    """Return the folder with the converted copy of a checkpoint, converting it first if necessary.

    Args:
        checkpoint: the original file. The folder name is derived from its path, size and modification time.
        weights_dir: folder of pretrained weights; empty to use the Hub cache.
        write: function (checkpoint, empty output folder) that performs the conversion.

    Raises:
        MissingWeightsError: the output folder is not writable, or the disk is full.
    """
    file_stat = checkpoint.resolve().stat()
    identity = f"{checkpoint.resolve()}\n{file_stat.st_size}\n{file_stat.st_mtime_ns}"
    name = f"{checkpoint.stem}-{hashlib.sha256(identity.encode()).hexdigest()[:16]}"
    roots = dict.fromkeys(Path(root) for root in (weights_dir, constants.HF_HOME) if root)
    cache_dirs = [root / "longvideo-bench" for root in roots]
    existing = next((cache_dir / name for cache_dir in cache_dirs if (cache_dir / name).is_dir()), None)
    if existing is not None:
        return existing
    cache_dir = next((cache_dir for cache_dir in cache_dirs if _is_writable(cache_dir)), cache_dirs[-1])
    target = cache_dir / name
    try:
        (cache_dir / ".locks").mkdir(parents=True, exist_ok=True)
        with WeakFileLock(cache_dir / ".locks" / target.name):
            if not target.is_dir():  # another process may have finished while we waited for the lock
                _convert_atomically(checkpoint, target, write)
    except (OSError, SafetensorError) as cause:
        raise MissingWeightsError(
            f"{checkpoint} cannot be converted into {cache_dir} ({cause}): make that folder writable and "
            f"leave about {file_stat.st_size / 1e9:.1f} GB free there, or choose another --weights-dir or HF_HOME"
        ) from cause
    return target


def find_or_convert(
    location: Path, part: str, files: Sequence[str], write: Callable[[Path, Path], object], weights_dir: str
) -> Path:
    """Return a folder that contains the component `part`: `location` itself, or a converted copy of its checkpoint.

    Args:
        location: a converted folder, a folder with the original checkpoint, or the checkpoint file.
        files: names or glob patterns of the original checkpoint.
        write: see `convert_once`.
    """
    if (location / part / "config.json").is_file():
        return location
    checkpoints = [location] if location.is_file() else [file for name in files for file in sorted(location.glob(name))]
    if not checkpoints:
        raise MissingWeightsError(
            f"{location} contains neither {part}/config.json nor {' or '.join(files)}. Download the weights again"
        )
    return convert_once(checkpoints[0], weights_dir, write)


def _is_writable(path: Path) -> bool:
    """Return True if a folder is writable or can be created."""
    nearest_existing = next(folder for folder in (path, *path.parents) if folder.exists())
    return os.access(nearest_existing, os.W_OK | os.X_OK)


def _convert_atomically(checkpoint: Path, target: Path, write: Callable[[Path, Path], object]) -> None:
    """Convert into a temporary folder and then rename it, so that an existing target is always complete."""
    unfinished = target.with_name(f"{target.name}.unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir()
    try:
        write(checkpoint, unfinished)
        unfinished.replace(target)
    finally:
        shutil.rmtree(unfinished, ignore_errors=True)
