"""Validation of video paths before a decoder opens them, and the record of defects found while decoding."""

import os
import re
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

ColorConversion = Literal["exact", "fast"]
"""How YUV frames are converted to RGB. See `metrics.decoding.color`."""

DEFAULT_FPS = 10.0
"""The frame rate assumed for a video that specifies none. Source: StreamingT2V plays its videos at 10 fps."""

PLAUSIBLE_FPS = (0.01, 1000.0)
"""The range of frame rates that are trusted. For DV files, for example, FFmpeg reports an average of 60000 fps."""

MAX_FRAME_PIXELS = 8192 * 8192
"""Maximum pixels per frame, twice as many as 8K. Converting a 15,872 x 15,872 frame takes gigabytes."""

_PLAYLIST_SIGNATURES = (b"#EXTM3U", b"ffconcat version", b"<MPD", b"v=0\r\n", b"v=0\n", b"[playlist]")
_URL_IN_PATH = re.compile(r"/([a-z][a-z0-9]+):/([^?]+)")  # A URL that was taken for a relative path.
_DEVICE_FOLDERS = (Path("/dev"), Path("/dev/fd"), Path("/proc/self/fd"))

UNEVEN_FPS_PREFIX = "states"
"""The first word of the flag for a video whose timestamps do not match its nominal frame rate."""

RANGE_GUESSED = "floats read as -1 to 1"
"""The flag of a NumPy file whose range is a guess."""

IRREGULAR_STEPS = "irregular steps"
"""Start of the flag of a video that was resampled to a frame rate that does not divide its own."""

NON_SQUARE_PIXELS = "non-square pixels"
"""Start of the flag of a video that players stretch to another shape than its stored frames have."""

PIXEL_ASPECT_TOLERANCE = 0.02
"""Pixels this close to 1:1 count as square. Rounding a scaled video's size leaves ratios such as 1280:1281."""

EVEN_FPS_TOLERANCE = 0.05
"""Largest relative difference between nominal and actual frame rate. Short videos have coarse timestamps."""

OPAQUE_ALPHA = 250
"""The lowest 8-bit alpha value that counts as opaque. Lossy codecs and conversions do not keep 255 exactly."""

ARRAY_EXTENSIONS = frozenset({".npy", ".npz"})
"""File extensions of videos saved by NumPy."""

END_UNKNOWN = "completeness unknown"
"""The flag for a file whose metadata does not show whether frames are missing."""


@dataclass
class Condition:
    """Defects and properties of a video that are discovered while decoding it.

    Attributes:
        damaged: The number of corrupt or concealed frames, plus the number of undecodable packets.
        end_known: Whether the file's metadata confirms that no frames are missing. None until the last frame is read.
        uneven: The nominal and the actual average frame rate, if they differ. Set after the last frame.
        rate: The nominal frame rate, or None if the file specifies none.
        lossy: Whether the format is lossy, like H.264, JPEG and GIF.
        seconds: The timestamp of the latest frame relative to the first, or None if the file has no timestamps.
        repeated: Number of frames added by repeating the held frames of an animated image.
        pause: Seconds for which a variable-rate video holds one frame, if that is unusually long; otherwise 0.
        irregular: The video's frame rate and the rate it is resampled to, if the first is not a multiple of the second.
        range_guessed: Whether the floats of a NumPy file are read as -1 to 1, although few of them are negative.
        pixel_aspect: The displayed width of a stored pixel, divided by its height. Frames are not stretched by it.
        is_joined: Whether a join of two chunks has been corrected. See `metrics.decoding.joins`.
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
    range_guessed: bool = False
    pixel_aspect: float = 1.0
    is_joined: bool = False

    def flags(self) -> tuple[str, ...]:
        """Return short warnings to show next to the video's scores. Records store them, so keep their wording.

        Example:
            >>> Condition(damaged=2, end_known=False, uneven=(60, 14.2)).flags()
            ('2 damaged frames', 'completeness unknown', 'states 60 fps, shows 14.2')
        """
        flags = []
        if self.damaged == 1:
            flags.append("1 damaged frame")
        elif self.damaged:
            flags.append(f"{self.damaged} damaged frames")
        if self.end_known is False:
            flags.append(END_UNKNOWN)
        if self.uneven:
            nominal, actual = self.uneven
            flags.append(f"{UNEVEN_FPS_PREFIX} {nominal:.4g} fps, shows {actual:.3g}")
        elif self.pause:
            flags.append(f"{UNEVEN_FPS_PREFIX} {self.rate:.4g} fps, holds a frame for {self.pause:.1f} s")
        if self.irregular:
            flags.append(f"{IRREGULAR_STEPS} from {self.irregular[0]:.4g} to {self.irregular[1]:.4g} fps")
        if self.range_guessed:
            flags.append(RANGE_GUESSED)
        if abs(self.pixel_aspect - 1) > PIXEL_ASPECT_TOLERANCE:
            flags.append(f"{NON_SQUARE_PIXELS} ({self.pixel_aspect:.3g}:1)")
        return tuple(flags)


def absolute_path(path: str | Path) -> Path:
    """Return an absolute path in its on-disk spelling, so that FFmpeg cannot mistake "file:x.mp4" for a URL."""
    return find_existing_spelling(Path(os.path.abspath(path)))  # noqa: PTH100 - absolute() keeps "..", resolve() follows links


def find_existing_spelling(path: Path) -> Path:
    """Return an existing path that differs at most in Unicode normalization or path separators, or else `path`.

    macOS stores "é" as two code points and other systems as one. Windows separates folders with backslashes.
    """
    spellings = (_match_unicode_form(Path(text)) for text in (str(path), str(path).replace("\\", "/")))
    return next(filter(os.path.lexists, spellings), path)


def _match_unicode_form(path: Path) -> Path:
    """Replace each component of a path with the on-disk name that is equal to it under NFC normalization."""
    if str(path).isascii() or os.path.lexists(path):
        return path
    folder = _match_unicode_form(path.parent)
    name = unicodedata.normalize("NFC", path.name)
    matches = (entry for entry in folder.glob("*") if unicodedata.normalize("NFC", entry.name) == name)
    return next(matches, folder / path.name)


def stored_file(path: Path) -> Path:
    """Return the file or folder that stores a video: the path itself, except for one of several videos in an array."""
    return path.parent if path.parent.suffix.lower() in ARRAY_EXTENSIONS and path.parent.is_file() else path


def check_frame_size(path: Path, width: int, height: int) -> None:
    """Raise `VideoError` if a frame has more than `MAX_FRAME_PIXELS` pixels."""
    if width * height > MAX_FRAME_PIXELS:
        sizes = f"{width} x {height} pixels, more than {MAX_FRAME_PIXELS**0.5:.0f} x {MAX_FRAME_PIXELS**0.5:.0f}"
        raise VideoError("too-large", f"{path}: its frames have {sizes}: downscale the video")


def source_kind(path: str | Path) -> Literal["folder", "animation", "array", "container"]:
    """Determine how a video is stored: NumPy files by their extension, and other files by their first bytes.

    Pillow decodes folders and animations, and FFmpeg decodes containers.

    Raises:
        VideoError: If the path is missing, unreadable, empty or not a regular file, or if it is a playlist, which would
            make FFmpeg read other files.
    """
    path = stored_file(absolute_path(path))
    try:
        mode = path.stat().st_mode
        if stat.S_ISDIR(mode):
            return "folder"
        if not stat.S_ISREG(mode) or path.parent in _DEVICE_FOLDERS:
            raise VideoError("not-a-file", f"{path} is a device, a pipe or a socket: save the video as a file first")
        with path.open("rb") as file:
            header = file.read(1024)
    except (FileNotFoundError, NotADirectoryError) as error:
        if path.is_symlink():
            raise VideoError("missing", f"{path} is a link to {path.readlink()}, which does not exist") from error
        if url := _URL_IN_PATH.search(path.as_posix()):
            raise VideoError("missing", f"{url[1]}://{url[2]} is a URL: download it, and use the local copy") from error
        raise VideoError("missing", f"{path} does not exist") from error
    except (OSError, ValueError) as error:
        raise VideoError("unreadable", f"{path} cannot be opened: {error}") from error
    if not header:
        raise VideoError("empty", f"{path} is empty")
    if path.suffix.lower() in ARRAY_EXTENSIONS:
        return "array"
    text = header.lstrip(b" \t\r\n\xef\xbb\xbf")
    if text.startswith(_PLAYLIST_SIGNATURES) or (text.startswith(b"<?xml") and b"<MPD" in text):
        raise VideoError("not-a-video", f"{path} is a playlist: pass the videos that it lists instead")
    is_webp = header[:4] == b"RIFF" and header[8:12] == b"WEBP"
    return "animation" if is_webp or header.startswith(b"\x89PNG\r\n\x1a\n") else "container"
