"""Convert pretrained checkpoint files, once, into folders that `from_pretrained` can load.

Several models were published as single pickle files with their own parameter names. The first process that needs such a
model converts it, and later processes read the converted copy. The copy is stored in
`weights_dir`/longvideo-bench if that folder is set and writable, and in HF_HOME/longvideo-bench otherwise.

A published copy is never changed, because other jobs may be reading it. An unusable one gets a numbered successor.

Example:
    >>> import tempfile
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     checkpoint = Path(folder) / "model.ckpt"
    ...     _ = checkpoint.write_bytes(b"released")
    ...     convert_once(checkpoint, folder, lambda file, out: (out / "unet").mkdir()).parent.name
    'longvideo-bench'
"""

from __future__ import annotations

import glob
import hashlib
import itertools
import os
import warnings
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path

from filelock import FileLock
from huggingface_hub import constants
from safetensors import SafetensorError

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
        parts: the components that `write` saves. An earlier release's copy is reused only if it has all of them.

    Raises:
        MissingWeightsError: the output folder is not writable, or the disk is full.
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
    cache_dir = next((cache_dir for cache_dir in cache_dirs if _is_writable(cache_dir)), cache_dirs[-1])
    try:
        cache_dir.mkdir(parents=True, exist_ok=True)
        with ExitStack() as stack:
            with suppress(OSError):  # The lock only saves work. A soft lock would outlive a killed process.
                stack.enter_context(FileLock(cache_dir / ".locks" / name, fallback_to_soft=False))
            target = _choose_target(cache_dir, name, parts)
            publish_folder(target, lambda draft: write(checkpoint, draft))
    except (OSError, SafetensorError) as cause:
        raise MissingWeightsError(
            f"{checkpoint} cannot be converted into {cache_dir} ({cause}): make that folder writable and "
            f"leave about {file_stat.st_size / 1e9:.1f} GB free there, or choose another --weights-dir or HF_HOME"
        ) from cause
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


def _is_writable(path: Path) -> bool:
    """Return True if a folder is writable or can be created."""
    nearest_existing = next(folder for folder in (path, *path.parents) if folder.exists())
    return os.access(nearest_existing, os.W_OK | os.X_OK)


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
    # Releases up to 0.15.0 wrote no list, and could publish half of a conversion.
    for folder in (copy / part for part in parts):
        has_files = (folder / "config.json").is_file() and any(folder.glob("*.safetensors"))
        if not has_files or any(find_damaged_files(folder)):
            return False
    return True
