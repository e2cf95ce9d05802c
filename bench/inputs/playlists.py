"""Refuse the segments of a streamed video, which an HLS (RFC 8216) or DASH (ISO 23009-1) playlist names."""

import json
import os
import re
from collections import Counter
from collections.abc import Iterable
from glob import escape, glob
from pathlib import Path
from typing import NamedTuple
from urllib.parse import unquote

from bench._system.console import escape_lines
from bench._system.portability import is_windows, quote_argument
from bench.errors import ConfigError
from metrics.decoding.source_checks import absolute_path


class Stream(NamedTuple):
    """A playlist, its existing files, and either FFmpeg's options for reading the whole video or the obstacle."""

    playlist: Path
    files: frozenset[Path] = frozenset()
    options: str = ""
    obstacle: str = ""


def refuse_segments(videos: Iterable[str], argument: str = "") -> None:
    """Raise ConfigError for a stream's playlist, segments or folder. `argument` is the path that led to the videos."""
    paths = set(map(absolute_path, videos))
    folders = {folder for path in paths for folder in (path, *path.parents[:2])}
    files = sorted(folder / name for folder in folders for name in glob("*", root_dir=folder))  # noqa: PTH207
    streams = []
    for stream in (_read_stream(file) for file in files if file.suffix.lower() in (".m3u", ".m3u8", ".mpd")):
        parts = [*stream.files, stream.playlist.parent] if len(stream.files) > 1 else []  # One segment is a video.
        if stream.files and not paths.isdisjoint([stream.playlist, *parts]):
            streams.append(stream)
    named = {file for stream in streams for file in stream.files}  # The sound and each bit rate may have a playlist.
    if streams := [stream for stream in streams if stream.playlist not in named]:
        raise ConfigError(escape_lines(_explain(streams, absolute_path(argument) if argument else None)))


def _read_stream(playlist: Path, *, is_variant: bool = False) -> Stream:
    content = playlist.read_bytes() if playlist.is_file() and os.access(playlist, os.R_OK) else b""
    text = content.decode(json.detect_encoding(content), errors="replace")
    if "<MPD" in text:
        templates = re.findall(r"""\b(?:initialization|sourceURL|media)=["']([^"']+)""", text)
        return Stream(playlist, _locate(playlist, templates), obstacle="is DASH, which many FFmpeg builds cannot read")
    if not re.search(r"^\s*#EXT-X-", text, re.MULTILINE):  # A player's list of whole videos has none of these tags.
        return Stream(playlist)
    segments = [line for line in map(str.strip, text.splitlines()) if line and not line.startswith("#")]
    addresses = [*segments, *re.findall(r'URI="([^"]+)"', text)]
    files = _locate(playlist, addresses)
    if not is_variant and (variants := re.findall(r"#EXT-X-STREAM-INF:(?:.*?,)?BANDWIDTH=(\d+).*\n\s*(.*\S)", text)):
        streams = {file: _read_stream(file, is_variant=True) for file in files}
        bit_rates = {file: int(rate) for rate, name in variants for file in _locate(playlist, [name])}
        best = streams[max(bit_rates, key=bit_rates.__getitem__)] if bit_rates else Stream(playlist)
        return best._replace(playlist=playlist, files=files.union(*(stream.files for stream in streams.values())))
    if re.search(r"MEDIA-SEQUENCE:\s*[1-9]", text) and not re.search(r"PLAYLIST-TYPE:\s*(VOD|EVENT)", text):
        namesakes = {re.sub(r"\d+(?=[^/]*\.)", "$Number$", segment) for segment in segments}
        return Stream(playlist, files | _locate(playlist, namesakes), obstacle="may lack the start of the video")
    is_mpeg_ts = all(segment.lower().endswith(".ts") for segment in segments)
    requirements = {
        "lacks the end of the video (#EXT-X-ENDLIST)": "#EXT-X-ENDLIST" in text,
        "lists files that are not here": all(os.path.isfile(playlist.parent / name) for name in addresses),  # noqa: PTH113
        "lists files without one common header (#EXT-X-MAP)": is_mpeg_ts or len(set(re.findall("-MAP:.*", text))) == 1,
        "is not UTF-8 without a byte order mark, starting with #EXTM3U": content.startswith(b"#EXTM3U"),
    }
    obstacle = next((obstacle for obstacle, is_met in requirements.items() if not is_met), "")
    key_option = "-allowed_extensions ALL " if "#EXT-X-KEY" in text else ""
    return Stream(playlist, files, f"{key_option}-i {_format_path(playlist)}", obstacle)


def _locate(playlist: Path, addresses: Iterable[str]) -> frozenset[Path]:
    """Find the files beside a playlist, also for a server's addresses and for variables such as `$Number%05d$`."""
    files = []
    for address in addresses:
        spellings = (name for path in (address, unquote(address.partition("?")[0])) for name in (path, Path(path).name))
        patterns = (
            re.sub(r"\$[^$]+\$", "[0-9]*", escape(name).replace("$RepresentationID$", "*")) for name in spellings
        )
        files += next(filter(None, (glob(pattern, root_dir=playlist.parent) for pattern in patterns)), [])  # noqa: PTH207
    return frozenset(absolute_path(playlist.parent / file) for file in files)


def _explain(streams: list[Stream], argument: Path | None) -> str:
    """Return the refusal, with a command for each readable stream. Its result keeps the name that selects a prompt."""
    first = streams[0].playlist
    root = argument if argument and all(argument in stream.playlist.parents for stream in streams) else first.parent
    joined = Path(f"{root}-joined")
    counts = Counter(stream.playlist.parent for stream in streams)
    lines = [
        f"{_format_path(first)} is the playlist of one streamed video, whose segments cannot be scored one by one."
    ]
    for stream in (stream for stream in streams if stream.obstacle):
        lines.append(f"{_format_path(stream.playlist)} {stream.obstacle}. Save this video as one whole file instead.")
    if readable := {stream.files: stream for stream in streams if not stream.obstacle}:
        lines.append(f"Run these commands, copy any whole videos into {_format_path(joined)}, and score that folder:")
    for stream in readable.values():
        folder = stream.playlist.parent
        name = folder if root in folder.parents and counts[folder] == 1 else stream.playlist.with_suffix("")
        target = joined / f"{name.relative_to(root) if root in name.parents else name.name}.mp4"
        if not target.parent.is_dir():
            lines.append(f"  mkdir {'' if is_windows() else '-p '}{_format_path(target.parent)}")
        lines.append(f"  ffmpeg {stream.options} -an -c copy {_format_path(target)}")
    return "\n".join(dict.fromkeys(lines))


def _format_path(path: Path) -> str:
    """Quote a path, relative to the working folder unless it lies elsewhere, or FFmpeg would misread that form."""
    relative = str(path.relative_to(Path.cwd())) if path.is_relative_to(Path.cwd()) else str(path)
    return quote_argument(str(path) if relative.startswith("-") or ":" in relative else relative)
