"""Refuse the segments of a streamed video, which an HLS or DASH playlist names, and say how to join them.

A player's list of whole videos has the same extension as an HLS playlist, but none of its `#EXT-X-` tags.

Sources: RFC 8216 (HLS), section 4.3; ISO 23009-1 (DASH), section 5.3.9.
"""

import json
import os
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote
from xml.etree import ElementTree

from bench._system.console import escape_lines
from bench._system.portability import is_windows, quote_argument
from bench.errors import ConfigError
from metrics.decoding.natural_order import natural_order

PLAYLIST_EXTENSIONS = (".m3u", ".m3u8", ".mpd")


class Stream(NamedTuple):
    """A video in segments.

    Attributes:
        segments: The existing files in the order of playback, with absolute paths. Their bytes add up to the video.
        input_options: FFmpeg's options for reading the whole video from a playlist, or none if it cannot. The playlist
            of a live stream has no end, and may have dropped its first segments. Many builds cannot read DASH.
        others: The segments of the sound, and of lower bit rates.
    """

    playlist: Path
    segments: list[Path]
    input_options: str = ""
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
    found = [stream for stream in map(_read_stream, _find_playlists(folders)) if stream and stream.is_among(paths)]
    streams = []
    covered: set[Path] = set()
    for stream in sorted(found, key=lambda stream: (-len(stream.others), stream.playlist)):
        if covered.isdisjoint(stream.segments):  # The sound and each bit rate may have a playlist of their own.
            streams.append(stream)
            covered.update(stream.segments, stream.others)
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


def _read_stream(playlist: Path, *, is_variant: bool = False) -> Stream | None:
    """Return the stream of an HLS or DASH playlist, or None for any other file, and if no segment exists."""
    if not playlist.is_file() or not os.access(playlist, os.R_OK):
        return None
    content = playlist.read_bytes()
    text = content.decode(json.detect_encoding(content), errors="replace").replace("\r", "\n")
    if "#EXT-X-STREAM-INF" in text:
        return None if is_variant else _read_variants(playlist, text)
    if re.search(r"^\s*#EXT-X-", text, re.MULTILINE):
        return _read_hls(playlist, text, has_plain_header=content.startswith(b"#EXTM3U"))
    return _read_dash(playlist) if "<MPD" in text else None


def _locate(playlist: Path, addresses: Iterable[str]) -> list[Path]:
    """Find each file beside a playlist, also if the playlist still has the server's addresses."""
    files = []
    for address in addresses:
        spellings = (address, unquote(address.partition("?")[0]))
        candidates = [playlist.parent / name for path in spellings for name in (path, Path(path).name)]
        files += list(filter(os.path.isfile, map(_absolute, candidates)))[:1]
    return list(dict.fromkeys(files))


def _read_variants(playlist: Path, text: str) -> Stream | None:
    """Return the stream with the highest bit rate in a playlist of playlists."""
    variants = re.findall(r"#EXT-X-STREAM-INF:(?:.*?,)?BANDWIDTH=(\d+).*\n\s*(.*\S)", text)
    addresses = [address for _, address in sorted(variants, key=lambda variant: -int(variant[0]))]
    files = _locate(playlist, [*addresses, *re.findall(r'#EXT-X-MEDIA:.*?URI="([^"]+)"', text)])
    streams = [stream for file in files if (stream := _read_stream(file, is_variant=True))]
    others = [segment for stream in streams[1:] for segment in stream.segments]
    return streams[0]._replace(playlist=playlist, others=others) if streams else None


def _read_hls(playlist: Path, text: str, *, has_plain_header: bool) -> Stream | None:
    addresses = [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]
    listed = _locate(playlist, addresses)
    if not listed:
        return None
    headers = _locate(playlist, re.findall(r'#EXT-X-MAP:.*?URI="([^"]+)"', text))
    dropped = _find_earlier_segments(listed) if re.search(r"MEDIA-SEQUENCE:\s*[1-9]", text) else []
    is_local = all(os.path.isfile(playlist.parent / address) for address in addresses)  # noqa: PTH113 - any length
    options = ""
    if has_plain_header and is_local and "#EXT-X-ENDLIST" in text and not dropped:
        key_option = "-allowed_extensions ALL " if "#EXT-X-KEY" in text else ""
        options = f"{key_option}-i {quote_argument(_shorten(playlist))}"
    return Stream(playlist, list(dict.fromkeys([*headers, *dropped, *listed])), options)


def _find_earlier_segments(listed: Sequence[Path]) -> list[Path]:
    """Return the files that precede the listed segments, and differ from them in the same number of their names."""
    first = listed[0]
    for number in reversed(list(re.finditer(r"\d+", first.stem))):
        numbered = _match_template(first.with_stem(f"{first.stem[: number.start()]}$N${first.stem[number.end() :]}"))
        if len(numbered) > 1 and set(numbered).issuperset(listed):
            return numbered[: numbered.index(first)]
    return []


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
    """Return the refusal, with a command for each stream. Its result keeps the name that selects its prompt."""
    first = streams[0].playlist
    root = argument if argument and all(argument in stream.playlist.parents for stream in streams) else first.parent
    joined = Path(f"{root}-joined")
    counts = Counter(stream.playlist.parent for stream in streams)
    commands = []
    for stream in streams:
        folder = stream.playlist.parent
        has_own_folder = root in folder.parents and counts[folder] == 1
        name = folder if has_own_folder else stream.playlist.with_suffix("")
        target = joined / (name.relative_to(root) if root in name.parents else name.name)
        if not target.parent.is_dir():
            commands.append(f"mkdir {'' if is_windows() else '-p '}{quote_argument(_shorten(target.parent))}")
        commands.append(_format_command(stream, target))
    return (
        f"{_shorten(first)} is the playlist of one streamed video, whose segments cannot be scored one by one. Join "
        f"them, copy any whole videos into {_shorten(joined)} too, and score that folder:\n  "
        + "\n  ".join(dict.fromkeys(commands))
    )


def _format_command(stream: Stream, target: Path) -> str:
    """Return the command that joins the segments without encoding them again. `target` lacks its file extension."""
    source = stream.input_options or "-i " + quote_argument("concat:" + "|".join(map(_shorten, stream.segments)))
    extensions = {segment.suffix for segment in stream.segments}
    options, extension = f"{source} -an -c copy", ".webm" if ".webm" in extensions else ".mp4"
    if extensions == {".ts"} and not stream.input_options:  # Copy the bytes, because timestamps may restart.
        options, extension = f"-f data {source} -map 0 -c copy -f data", ".ts"
    return f"ffmpeg {options} {quote_argument(_shorten(target) + extension)}"


def _shorten(path: Path) -> str:
    """Return a path relative to the working folder, unless it lies elsewhere, or FFmpeg would misread that form."""
    relative = str(path.relative_to(Path.cwd())) if path.is_relative_to(Path.cwd()) else str(path)
    return str(path) if relative.startswith("-") or ":" in relative else relative
