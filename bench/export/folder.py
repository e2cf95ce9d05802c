"""The output folder of `export`, which remembers the videos that were exported to it.

    MODEL/PROMPT-0.mp4     A model's folder has only videos, because VBench takes the extension from any of its files.
    MODEL.prompts.json     VBench's `--prompt_file` for that folder
    manifest.jsonl         The input of `score`
    first-chunks/          The first chunks, their last frames and their own manifest
    .export/HASH           One receipt per video
    .outdated/N/MODEL/     The files that the N-th change has moved out of a model's folder

A receipt is written before its video gets its name, and is named after the video's path and content. A video is
therefore recognized after any interruption, and an edited one is not.
"""

import hashlib
import json
from collections.abc import Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from itertools import count
from pathlib import Path

import msgspec

from bench._system.console import escape_text
from bench._system.grouping import group_by
from bench._system.portability import describe_write_error, retry_while_open
from bench._system.resources import count_usable_cores
from bench.errors import StoreError
from bench.inputs.export_names import FIRST_CHUNKS_FOLDER, MANIFEST_FILE, PROMPTS_SUFFIX
from bench.inputs.export_receipts import RECEIPTS_FOLDER, ExportedVideo, read_receipts
from bench.store.backends import Folder
from bench.store.export_log import ExportedName
from bench.store.file_operations import (
    TEMPORARY_PATTERN,
    file_digest,
    list_visible,
    make_folders,
    remove_leftovers,
    write_bytes,
)
from bench.store.mounts import atomic_seekable_write
from bench.store.own_files import find_digest, is_taken, set_aside, write_outputs
from generators.paths import exists

OUTDATED_FOLDER = ".outdated"

DERIVED_FOLDERS = ("split_clip", "split_scene", "*_cat_firstframes_videos", "temporal_filtered_cilps")
"""The folders that VBench-Long writes beside the videos, and reads again in later evaluations.

Source: VBench fd18b3d, `vbench2_beta_long`. The misspelling is VBench's.
"""


class ExportFolder:
    """An output folder. Several threads may write different videos.

    Attributes:
        path: The folder. It is created if necessary, with a subfolder for each of `methods`.
        renames: The new path of each file of the user that was in the way, by its old path.
        outdated_folder: The folder to which this command moves files. It is created on demand.
        moved: The former paths of these files.
    """

    def __init__(self, path: Path, methods: Collection[str]) -> None:
        self.path = path
        self.renames: dict[str, str] = {}
        self.moved: list[str] = []
        numbered = (path / OUTDATED_FOLDER / str(number) for number in count(1))
        self.outdated_folder = next(folder for folder in numbered if not is_taken(folder))
        make_folders(path, RECEIPTS_FOLDER, *methods)
        for name in ("", RECEIPTS_FOLDER, *methods):
            remove_leftovers(path / name, TEMPORARY_PATTERN)
        self._receipts = dict(read_receipts(path))
        with ThreadPoolExecutor(count_usable_cores()) as pool:
            names = list(pool.map(self._find_receipt, {video.path for video in self._receipts.values()}))
        self._receipt_names = {self._receipts[name].path: name for name in names if name in self._receipts}

    @property
    def videos(self) -> dict[str, ExportedVideo]:
        """The exported videos that are in place and unedited, by path."""
        return {path: self._receipts[name] for path, name in sorted(self._receipt_names.items())}

    @property
    def is_case_sensitive(self) -> bool:
        """Whether the file system distinguishes names that differ only in case."""
        return not exists(self.path / RECEIPTS_FOLDER.upper())

    def list_history(self) -> list[ExportedName]:
        """Return the names of all videos that the folder has held, the latest first."""
        return self.to_log_entries(sorted(self._receipts.values(), key=lambda video: -video.time))

    def to_log_entries(self, videos: Iterable[ExportedVideo]) -> list[ExportedName]:
        """Return what a results folder records of some videos in this folder."""
        location = self.path.resolve().as_posix()
        return [video.to_log_entry(location) for video in videos]

    def keep_existing(self, video: ExportedVideo) -> bool:
        """Keep the file of an earlier export. Return False unless it has the same frames in the same encoding."""
        name = self._receipt_names.get(video.path, "")
        earlier = self._receipts.get(name)
        if earlier is None or _identify_content(earlier) != _identify_content(video):
            return False
        self._write_receipt(name, video)
        return True

    def make_room(self, outdated: Iterable[ExportedVideo], new: Iterable[ExportedVideo]) -> None:
        """Move away the outdated videos, those that new ones replace, and VBench-Long's files in their folders.

        The derived files go first, so that no interruption leaves them beside other videos.
        """
        changed = {video.path: video.method for video in (*outdated, *new)}
        for method in sorted(set(changed.values())):
            for path in list_visible(self.path / method):
                if any(map(path.match, DERIVED_FOLDERS)):
                    self._move_away(f"{method}/{path.name}")
        for replaced in sorted(changed.keys() & self._receipt_names.keys()):
            self._move_away(replaced)
            del self._receipt_names[replaced]

    def _move_away(self, name: str) -> None:
        source, target = self.path / name, self.outdated_folder / name
        make_folders(target.parent)
        try:
            retry_while_open(partial(source.rename, target))
        except OSError as cause:
            problem = f"{source}: is outdated, but cannot be moved to {target.parent} ({describe_write_error(cause)})"
            raise StoreError(escape_text(f"{problem}. Move it yourself, or choose another --out")) from cause
        self.moved.append(name)

    @contextmanager
    def writing(self, video: ExportedVideo) -> Iterator[Path]:
        """Yield a temporary path, which becomes the video if the block succeeds. Call `make_room` first."""
        path = self.path / video.path
        with atomic_seekable_write(path) as temporary:
            yield temporary
            name = _name_receipt(video.path, file_digest(temporary))
            self._write_receipt(name, video)
            if is_taken(path) and self._find_receipt(video.path) not in self._receipts:
                self.renames[video.path] = set_aside(path).relative_to(self.path).as_posix()
        self._receipt_names[video.path] = name

    def write_lists(self, first: Collection[ExportedVideo]) -> None:
        """Write the manifests and the prompt files. They list all exported videos in the folder, starting with some."""
        present = self.videos
        paths = dict.fromkeys([*(video.path for video in first), *present])
        videos = [present[path] for path in paths if path in present and path.endswith(".mp4")]
        methods = {video.method for video in self._receipts.values()}
        by_method: dict[str, list[ExportedVideo]] = {method: [] for method in methods if exists(self.path / method)}
        by_method |= group_by(videos, lambda video: video.method)

        if (chunks := by_method.pop(FIRST_CHUNKS_FOLDER, None)) is not None:
            manifest = _format_manifest({"path": chunk.name, **chunk.fields} for chunk in chunks)
            write_outputs(Folder(self.path / FIRST_CHUNKS_FOLDER), {MANIFEST_FILE: manifest})
        if by_method:
            rows = ({"path": own.path, "method": own.method, **own.fields} for own in videos if own.method in by_method)
            lists = {method + PROMPTS_SUFFIX: _format_prompt_file(own) for method, own in by_method.items()}
            write_outputs(Folder(self.path), {MANIFEST_FILE: _format_manifest(rows), **lists})

    def _find_receipt(self, path: str) -> str:
        """Return the name that the receipt of a file's present content would have, or "" if there is no such file."""
        digest = find_digest(self.path / path)
        return "" if digest is None else _name_receipt(path, digest)

    def _write_receipt(self, name: str, video: ExportedVideo) -> None:
        earlier = self._receipts.get(name)
        if earlier is not None and earlier.source == video.source:
            video = msgspec.structs.replace(video, time=earlier.time)
        if video != earlier:
            write_bytes(self.path / RECEIPTS_FOLDER / name, json.dumps(msgspec.to_builtins(video)).encode())
            self._receipts[name] = video


def _identify_content(video: ExportedVideo) -> tuple[str, bool, int]:
    return video.source, video.is_lossless, video.encoding_version


def _name_receipt(path: str, digest: str) -> str:
    return hashlib.sha256(f"{digest} {path}".encode()).hexdigest()


def _format_manifest(rows: Iterable[dict[str, object]]) -> bytes:
    return "".join(f"{json.dumps(row)}\n" for row in rows).encode()


def _format_prompt_file(videos: Iterable[ExportedVideo]) -> bytes:
    """VBench joins each key to `--videos_path`, and reads the file in the locale's encoding, so it is ASCII."""
    return (json.dumps({video.name: video.prompt for video in videos}, indent=1) + "\n").encode()
