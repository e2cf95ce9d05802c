"""Converts released checkpoint files once into folders that `from_pretrained` opens.

Several systems were released as single pickled files with parameter names of their own. The first process that needs
one converts it, under a lock; later ones read the copy. It is stored in `weights_dir`/longvideo-bench if that folder is
given and writable, else in HF_HOME/longvideo-bench.

Example:
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     checkpoint = Path(folder) / "model.ckpt"
    ...     _ = checkpoint.write_bytes(b"released")
    ...     converted(checkpoint, folder, lambda file, out: (out / "unet").mkdir()).parent.name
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
    """Returns the folder with the converted networks of a checkpoint, converting them if needed.

    Args:
        checkpoint: a released file. The folder is named after its path, size and modification time.
        weights_dir: folder of released weights; empty for the hub's cache.
        write: writes the networks of a checkpoint (first argument) into an empty folder (second).

    Raises:
        MissingWeightsError: the place cannot be written, or is too small.
    """
    status = checkpoint.resolve().stat()
    identity = f"{checkpoint.resolve()}\n{status.st_size}\n{status.st_mtime_ns}"
    name = f"{checkpoint.stem}-{hashlib.sha256(identity.encode()).hexdigest()[:16]}"
    homes = dict.fromkeys(Path(home) for home in (weights_dir, constants.HF_HOME) if home)
    places = [home / "longvideo-bench" for home in homes]
    whole = next((place / name for place in places if (place / name).is_dir()), None)
    if whole is not None:
        return whole
    place = next((place for place in places if _is_writable(place)), places[-1])
    target = place / name
    try:
        (place / ".locks").mkdir(parents=True, exist_ok=True)
        with WeakFileLock(place / ".locks" / target.name):
            if not target.is_dir():  # else another process wrote it meanwhile
                _convert_atomically(checkpoint, target, write)
    except (OSError, SafetensorError) as cause:
        raise MissingWeightsError(
            f"{checkpoint} cannot be converted into {place} ({cause}): make that folder writable and "
            f"leave about {status.st_size / 1e9:.1f} GB free there, or give another --weights-dir or HF_HOME"
        ) from cause
    return target


def find_or_convert(
    location: Path, part: str, files: Sequence[str], write: Callable[[Path, Path], object], weights_dir: str
) -> Path:
    """Returns the folder with the network `part`: a location that has it, or the converted copy of a released file.

    Args:
        location: that folder, one with a released file, or that file.
        files: names or patterns of the released file.
        write: as for `convert_once`.
    """
    if (location / part / "config.json").is_file():
        return location
    found = [location] if location.is_file() else [file for name in files for file in sorted(location.glob(name))]
    if not found:
        raise MissingWeightsError(
            f"{location} holds neither {part}/config.json nor {' or '.join(files)}: fetch the weights again"
        )
    return convert_once(found[0], weights_dir, write)


def _is_writable(place: Path) -> bool:
    """Returns whether a folder can be written, or made."""
    there = next(folder for folder in (place, *place.parents) if folder.exists())
    return os.access(there, os.W_OK | os.X_OK)


def _convert_atomically(checkpoint: Path, target: Path, write: Callable[[Path, Path], object]) -> None:
    """Converts into a temporary folder and renames it, so that an existing folder is always complete."""
    unfinished = target.with_name(f"{target.name}.unfinished")
    shutil.rmtree(unfinished, ignore_errors=True)
    unfinished.mkdir()
    try:
        write(checkpoint, unfinished)
        unfinished.replace(target)
    finally:
        shutil.rmtree(unfinished, ignore_errors=True)
