"""Paths of videos, checked before a library opens them, and what is found out while one is read."""

from __future__ import annotations

import os
import stat
import unicodedata
from dataclasses import dataclass
from pathlib import Path
from typing import Literal

import numpy as np
from numpy.typing import NDArray

from metrics.errors import VideoError

RgbFrame = NDArray[np.uint8]
"""One upright frame, RGB [H, W, 3]."""

DEFAULT_FPS = 10.0
"""Frames per second where a container states none. Source: StreamingT2V shows its videos at 10."""

PLAUSIBLE_FPS = (0.01, 1000.0)
"""What an average rate is believed between: of DV, for one, FFmpeg computes an average of 60000."""

MAX_FRAME_PIXELS = 8192 * 8192
"""Pixels of the largest frame that is read, twice those of 8K: one of 15,872 x 15,872 takes gigabytes to convert."""

_PLAYLIST_SIGNATURES = (b"#EXTM3U", b"ffconcat version", b"<MPD", b"v=0\r\n", b"v=0\n", b"[playlist]")
_DEVICE_FOLDERS = (Path("/dev"), Path("/dev/fd"), Path("/proc/self/fd"))

UNEVEN_FPS_PREFIX = "states"
"""First word of the flag of a video whose frames do not keep the rate that its container states."""

IRREGULAR_STEPS = "irregular steps"
"""Start of the flag of a video that was resampled to a frame rate that does not divide its own."""

EVEN_FPS_TOLERANCE = 0.05
"""Largest relative difference of stated and shown rate that is rounding: times of short videos are coarse."""

ARRAY_EXTENSIONS = frozenset({".npy", ".npz"})
"""File extensions of videos saved by NumPy."""

END_UNKNOWN = "completeness unknown"
"""Flag of a file that does not state how many frames it should have."""


@dataclass
class Condition:
    """Facts of a video that are found while it is read.

    Attributes:
        damaged: frames that the decoder marked as corrupt or patched up, and packets that it could not decode.
        end_known: whether the file says that no frame is missing; None until the last frame was read.
        uneven: the stated rate and the average one at which frames are shown, where these differ; known at the end.
        rate: frames per second; None where none is stated.
        lossy: whether the format gives other pixels than were saved, as H.264, JPEG and GIF do.
        seconds: when the latest frame is shown, counted from the first; None where the file does not say.
        repeated: Number of frames that expanding the held frames of an animated image adds.
        pause: Seconds for which a variable-rate video holds one frame, if that is unusually long; otherwise 0.
        irregular: The video's frame rate and the rate it is resampled to, if the first is no multiple of the second.
    """

    damaged: int = 0
    end_known: bool | None = None
    uneven: tuple[float, float] | None = None
    rate: float | None = None
    lossy: bool | None = None
    seconds: float | None = None
    repeated: int = 0
    irregular: tuple[float, float] | None = None
    pause: float = 0.0

    def flags(self) -> tuple[str, ...]:
        """Returns the faults to list beside a video's scores, a few words each; none for an undamaged video.

        Example:
            >>> Condition(damaged=2, end_known=False, uneven=(60, 14.2)).flags()
            ('2 damaged frames', 'completeness unknown', 'states 60 fps, shows 14.2')
        """
        flags = [f"{self.damaged} damaged frame{'s' * (self.damaged > 1)}"] if self.damaged else []
        if self.end_known is False:
            flags.append(END_UNKNOWN)
        if self.uneven:
            flags.append(f"{UNEVEN_FPS_PREFIX} {{:.4g}} fps, shows {{:.3g}}".format(*self.uneven))
        elif self.pause:
            flags.append(f"{UNEVEN_FPS_PREFIX} {self.rate:.4g} fps, holds a frame for {self.pause:.1f} s")
        if self.irregular:
            flags.append(f"{IRREGULAR_STEPS} from {self.irregular[0]:.4g} to {self.irregular[1]:.4g} fps")
        return tuple(flags)


def absolute_path(path: str | Path) -> Path:
    """Returns the `find_existing_spelling` that no library takes for an address: names may hold colons, as "file:x.mp4" does."""
    return find_existing_spelling(Path(os.path.abspath(path)))  # noqa: PTH100 - Path.absolute keeps "..", resolve() follows links


def find_existing_spelling(path: Path) -> Path:
    """Returns the path itself if it exists, else the one that differs in the form of letters or slashes only, if any.

    A Mac writes "é" as two characters, other systems as one, and Windows puts backslashes between folders.
    """
    spellings = (_match_unicode_form(Path(text)) for text in (str(path), str(path).replace("\\", "/")))
    return next(filter(os.path.lexists, spellings), path)


def _match_unicode_form(path: Path) -> Path:
    """Returns a path with every name as the disk has it, as far as names are the same in composed letters (NFC)."""
    if str(path).isascii() or os.path.lexists(path):
        return path
    folder, name = _match_unicode_form(path.parent), unicodedata.normalize("NFC", path.name)
    alike = (there for there in folder.glob("*") if unicodedata.normalize("NFC", there.name) == name)
    return next(alike, folder / path.name)


def stored_file(path: Path) -> Path:
    """Return the file or folder that stores a video: the path itself, except for one of several videos in an array."""
    return path.parent if path.parent.suffix.lower() in ARRAY_EXTENSIONS and path.parent.is_file() else path


def check_frame_size(path: Path, width: int, height: int) -> None:
    """Raises VideoError if a frame has more than `MAX_FRAME_PIXELS`."""
    if width * height > MAX_FRAME_PIXELS:
        sizes = f"{width} x {height} pixels, more than {MAX_FRAME_PIXELS**0.5:.0f} x {MAX_FRAME_PIXELS**0.5:.0f}"
        raise VideoError("too-large", f"{path}: its frames have {sizes}: save it smaller")


def source_kind(path: str | Path) -> Literal["folder", "animation", "array", "container"]:
    """Returns the kind of a file by its first bytes: Pillow reads folders and animations, FFmpeg containers.

    NumPy files are recognized by their extension.

    Others are a `VideoError`, playlists too, which would read other files.
    """
    path = stored_file(absolute_path(path))
    try:
        mode = path.stat().st_mode
        if stat.S_ISDIR(mode):
            return "folder"
        if not stat.S_ISREG(mode) or path.parent in _DEVICE_FOLDERS:
            raise VideoError("not-a-file", f"{path} is a device, a pipe or a socket: save the video as a file first")
        with path.open("rb") as file:
            head = file.read(1024)
    except (FileNotFoundError, NotADirectoryError) as error:
        if path.is_symlink():
            raise VideoError("missing", f"{path} is a link to {path.readlink()}, which is not there") from error
        raise VideoError("missing", f"there is no {path}") from error
    except (OSError, ValueError) as error:
        raise VideoError("unreadable", f"{path} cannot be opened: {error}") from error
    if not head:
        raise VideoError("empty", f"{path} has no bytes in it")
    if path.suffix.lower() in ARRAY_EXTENSIONS:
        return "array"
    text = head.lstrip(b" \t\r\n\xef\xbb\xbf")
    if text.startswith(_PLAYLIST_SIGNATURES) or (text.startswith(b"<?xml") and b"<MPD" in text):
        raise VideoError("not-a-video", f"{path} is a playlist: give the videos it names")
    is_webp = head[:4] == b"RIFF" and head[8:12] == b"WEBP"
    return "animation" if is_webp or head.startswith(b"\x89PNG\r\n\x1a\n") else "container"
