"""Refuse the segments of a streamed video, which an HLS or DASH playlist names, and say how to join them.

A player's list of whole videos has the same extension as an HLS playlist, but none of its `#EXT-X-` tags.

Sources: RFC 8216 (HLS), section 4.3; ISO 23009-1 (DASH), section 5.3.9.
"""

import os
import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote
from xml.etree import ElementTree

from bench._system.console import count_noun, escape_lines
from bench._system.portability import is_windows, quote_argument
from bench.errors import ConfigError
from metrics.decoding.natural_order import natural_order

PLAYLIST_EXTENSIONS = (".m3u", ".m3u8", ".mpd")


class Stream(NamedTuple):
    """A video in segments.

    Attributes:
        segments: The existing files in the order of playback, with absolute paths. Their bytes add up to the video.
        is_playable: Whether FFmpeg reads the whole video from the playlist. That of a live stream has no end, and may
            have dropped its first segments. Many builds of FFmpeg cannot read DASH.
        others: The segments of the sound, and of lower resolutions.
    """

    playlist: Path
    segments: list[Path]
    is_playable: bool = False
    others: Sequence[Path] = ()

    def is_among(self, paths: set[Path]) -> bool:
        """Return whether the paths include the playlist, a segment or their folder. A single segment is a video."""
        parts = [*self.segments, *self.others, self.playlist.parent] if len(self.segments) > 1 else []
        return not paths.isdisjoint([self.playlist, *parts])


def refuse_segments(videos: Iterable[str], argument: str = "") -> None:
    """Raise ConfigError if one of these paths is a stream's playlist, one of its segments, or a folder of segments.

    Args:
        argument: The path on the command line that has led to the videos.
    """
    paths = {_absolute(video) for video in videos}
    folders = {folder for path in paths for folder in (path, *path.parents[:2])}
    streams = [stream for stream in map(_read_stream, _find_playlists(folders)) if stream and stream.is_among(paths)]
    if streams:
        raise ConfigError(escape_lines(_explain(streams, _absolute(argument) if argument else None)))


def _absolute(path: str | Path) -> Path:
    return Path(os.path.abspath(path))  # noqa: PTH100 - absolute() keeps "..", resolve() follows links


def _list_names(folder: Path) -> list[str]:
    with suppress(OSError):  # It is a file, or a folder above the videos that this user may not list.
        return sorted(name for name in os.listdir(folder) if not name.startswith("."))  # noqa: PTH208 - only names
    return []


def _find_playlists(folders: Iterable[Path]) -> Iterator[Path]:
    for folder in sorted(folders):
        yield from (folder / name for name in _list_names(folder) if name.lower().endswith(PLAYLIST_EXTENSIONS))


def _read_stream(playlist: Path) -> Stream | None:
    """Return the stream of an HLS or DASH playlist, or None for any other file."""
    if not playlist.is_file() or not os.access(playlist, os.R_OK):
        return None
    text = playlist.read_text("utf-8-sig", errors="surrogateescape")
    if re.search(r"^\s*#EXT-X-", text, re.MULTILINE):
        return _read_hls(playlist, text)
    return _read_dash(playlist) if "<MPD" in text else None


def _read_hls(playlist: Path, text: str) -> Stream:
    def locate(addresses: Iterable[str]) -> list[Path]:
        """Find each file beside the playlist, also if the playlist still has the server's addresses."""
        files = []
        for address in addresses:
            spellings = (address, unquote(address.partition("?")[0]))
            candidates = [playlist.parent / name for path in spellings for name in (path, Path(path).name)]
            files += list(filter(os.path.isfile, map(_absolute, candidates)))[:1]
        return list(dict.fromkeys(files))

    if "#EXT-X-STREAM-INF" in text:  # It lists the playlists of several qualities, and no segments.
        return Stream(playlist, [], is_playable=True)
    addresses = [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]
    headers, listed = locate(re.findall(r'#EXT-X-MAP:.*?URI="([^"]+)"', text)), locate(addresses)
    dropped = _find_earlier_segments(listed[0]) if listed and re.search(r"MEDIA-SEQUENCE:\s*[1-9]", text) else []
    is_local = all(os.path.isfile(playlist.parent / address) for address in addresses)  # noqa: PTH113 - any length
    is_playable = is_local and "#EXT-X-ENDLIST" in text and not dropped
    return Stream(playlist, list(dict.fromkeys([*headers, *dropped, *listed])), is_playable or not listed)


def _find_earlier_segments(first: Path) -> list[Path]:
    """Return the files that precede a segment, and differ from its name only in the last number."""
    numbered = _match_template(first.with_stem(re.sub(r"\d+$", "$Number$", first.stem)))
    return numbered[: numbered.index(first)] if first in numbered else []


def _read_dash(playlist: Path) -> Stream | None:
    """Return the representation with the highest bit rate, which is a video. A broken file names no segments."""
    try:
        root = ElementTree.parse(playlist).getroot()  # noqa: S314 - Expat limits entities, and loads no other files.
    except ElementTree.ParseError:
        return None
    ranked = []
    for group in root.iterfind(".//{*}AdaptationSet"):
        for representation in group.iterfind("{*}Representation"):
            attributes = group.attrib | representation.attrib
            elements = [*group.iterfind("{*}SegmentTemplate"), *representation.iter()]
            templates = [
                element.attrib[name].replace("$RepresentationID$", attributes.get("id", ""))
                for name in ("initialization", "sourceURL", "media")
                for element in elements
                if name in element.attrib
            ]
            files = [file for template in templates for file in _match_template(_absolute(playlist.parent / template))]
            is_video = "video" in attributes.get("mimeType", "")
            ranked.append((is_video, attributes.get("bandwidth", "").zfill(20), list(dict.fromkeys(files))))
    tracks = [files for *_, files in sorted(ranked, reverse=True) if files]
    return Stream(playlist, tracks[0], others=[file for files in tracks[1:] for file in files]) if tracks else None


def _match_template(template: Path) -> list[Path]:
    """Return the files that have a number in place of each variable, such as `$Number%05d$`."""
    pattern = re.compile(r"\d+".join(map(re.escape, re.split(r"\$[^$]+\$", template.name))))
    names = list(filter(pattern.fullmatch, _list_names(template.parent)))
    return [template.with_name(name) for name in natural_order(names).names]


def _explain(streams: list[Stream], argument: Path | None) -> str:
    """Return the refusal, with the command for the first stream. Its result keeps the name that selects its prompt."""
    stream = streams[0]
    root = argument if argument in stream.playlist.parents else stream.playlist.parent
    assert root is not None
    parts = stream.playlist.relative_to(root).parts
    folder = Path(f"{root}-joined")
    commands = [_format_command(stream, folder / (parts[0] if len(parts) > 1 else stream.playlist.stem))]
    if not folder.is_dir():
        commands.insert(0, f"mkdir {'' if is_windows() else '-p '}{quote_argument(_shorten(folder))}")
    others = f", do the same for {count_noun(len(streams) - 1, 'other playlist')}" if len(streams) > 1 else ""
    return (
        f"{_shorten(stream.playlist)} is the playlist of one streamed video, whose segments cannot be scored one by "
        f"one. Join them{others}, and then score {_shorten(folder)}:\n  " + "\n  ".join(commands)
    )


def _format_command(stream: Stream, target: Path) -> str:
    """Return the command that joins the segments without encoding them again. `target` lacks its file extension."""
    source = _shorten(stream.playlist) if stream.is_playable else "concat:" + "|".join(map(_shorten, stream.segments))
    extensions = {segment.suffix for segment in stream.segments}
    options, extension = f"-i {quote_argument(source)} -an -c copy", ".webm" if ".webm" in extensions else ".mp4"
    if extensions == {".ts"} and not stream.is_playable:  # Copy the bytes, because timestamps may restart.
        options, extension = f"-f data -i {quote_argument(source)} -map 0 -c copy -f data", ".ts"
    return f"ffmpeg {options} {quote_argument(_shorten(target) + extension)}"


def _shorten(path: Path) -> str:
    """Return a path relative to the working folder, unless it lies elsewhere, or FFmpeg would misread that form."""
    relative = str(path.relative_to(Path.cwd())) if path.is_relative_to(Path.cwd()) else str(path)
    return str(path) if relative.startswith("-") or ":" in relative else relative
