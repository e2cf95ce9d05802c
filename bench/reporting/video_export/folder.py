"""The output folder of `export`, which remembers the videos that were exported to it.

    MODEL/PROMPT-0.mp4     A model's folder has only videos, because VBench takes the extension from any of its files.
    MODEL.prompts.json     VBench's `--prompt_file` for that folder
    manifest.jsonl         The input of `score`
    .export/HASH           One receipt per video

A receipt is written before its video gets its name, and is named after the video's path and content. A video is
therefore recognized after any interruption, and an edited one is not.
"""

import hashlib
import json
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Annotated, Any

import msgspec

from bench._system.grouping import group_by
from bench.inputs.export_names import MANIFEST_FILE, PROMPTS_SUFFIX, RECEIPTS_FOLDER
from bench.store.backends import Folder
from bench.store.file_operations import (
    TEMPORARY_PATTERN,
    file_digest,
    list_visible,
    make_folders,
    read_bytes,
    remove_leftovers,
    write_bytes,
)
from bench.store.mounts import atomic_seekable_write
from bench.store.own_files import find_digest, is_taken, set_aside, write_outputs
from bench.store.records import Name
from generators.paths import exists


class ExportedVideo(msgspec.Struct, frozen=True):
    """The content of a receipt.

    Attributes:
        method: The name of the model and of its folder.
        name: The name of the file.
        source: The SHA-256 of the stored video.
        is_lossless: Whether it was exported with `--lossless`.
        prompt: The prompt for VBench.
        fields: Its row in the manifest, without the path and the model.
    """

    method: Name
    name: Annotated[str, msgspec.Meta(pattern=r"\A[^/\\:\x00]+\.mp4\Z")]
    source: str
    is_lossless: bool
    prompt: str
    fields: dict[str, Any]

    @property
    def path(self) -> str:
        """The POSIX path of the file within the output folder."""
        return f"{self.method}/{self.name}"


class ExportFolder:
    """An output folder. Several threads may write different videos.

    Attributes:
        path: The folder. It is created if necessary, with a subfolder for each of `methods`.
        renames: The new path of each file of the user that was in the way, by its old path.
    """

    def __init__(self, path: Path, methods: Collection[str]) -> None:
        self.path = path
        self.renames: dict[str, str] = {}
        self._present: dict[str, str] = {}  # The name of the receipt of each video that is known to be in place.
        make_folders(path, RECEIPTS_FOLDER, *methods)
        for name in ("", RECEIPTS_FOLDER, *methods):
            remove_leftovers(path / name, TEMPORARY_PATTERN)
        self._receipts = dict(_read_receipts(path / RECEIPTS_FOLDER))

    @property
    def is_case_sensitive(self) -> bool:
        """Whether the file system distinguishes names that differ only in case."""
        return not exists(self.path / RECEIPTS_FOLDER.upper())

    def keep_existing(self, video: ExportedVideo) -> bool:
        """Keep the file of an earlier export. Return False unless it has the same frames in the same encoding."""
        name = self._find_receipt(video.path)
        earlier = self._receipts.get(name)
        if earlier is None or (earlier.source, earlier.is_lossless) != (video.source, video.is_lossless):
            return False
        if earlier != video:
            self._write_receipt(name, video)
        self._present[video.path] = name
        return True

    @contextmanager
    def replacing(self, video: ExportedVideo) -> Iterator[Path]:
        """Yield a temporary path, which becomes the video if the block succeeds."""
        path = self.path / video.path
        with atomic_seekable_write(path) as temporary:
            yield temporary
            name = _name_receipt(video.path, file_digest(temporary))
            self._write_receipt(name, video)
            if is_taken(path) and self._find_receipt(video.path) not in self._receipts:
                self.renames[video.path] = set_aside(path).relative_to(self.path).as_posix()
        self._present[video.path] = name

    def write_lists(self, first: Collection[ExportedVideo]) -> None:
        """Write the manifest and the prompt files. They list all exported videos in the folder, starting with some."""
        paths = dict.fromkeys([*(video.path for video in first), *sorted(own.path for own in self._receipts.values())])
        names = [self._present.get(path) or self._find_receipt(path) for path in paths]
        videos = [self._receipts[name] for name in names if name in self._receipts]
        rows = [{"path": video.path, "method": video.method, **video.fields} for video in videos]
        texts = {MANIFEST_FILE: "".join(f"{json.dumps(row)}\n" for row in rows)}
        for method, own in group_by(videos, lambda video: video.method).items():
            # VBench joins each key to `--videos_path`, and reads the file in the locale's encoding, so it is ASCII.
            texts[method + PROMPTS_SUFFIX] = json.dumps({video.name: video.prompt for video in own}, indent=1) + "\n"
        if videos:
            write_outputs(Folder(self.path), {name: text.encode() for name, text in texts.items()})

    def _find_receipt(self, path: str) -> str:
        """Return the name that the receipt of a file's present content would have, or "" if there is no such file."""
        digest = find_digest(self.path / path)
        return "" if digest is None else _name_receipt(path, digest)

    def _write_receipt(self, name: str, video: ExportedVideo) -> None:
        write_bytes(self.path / RECEIPTS_FOLDER / name, json.dumps(msgspec.to_builtins(video)).encode())
        self._receipts[name] = video


def _name_receipt(path: str, digest: str) -> str:
    return hashlib.sha256(f"{digest} {path}".encode()).hexdigest()


def _read_receipts(folder: Path) -> Iterator[tuple[str, ExportedVideo]]:
    """Yield the receipts with their names. The video of a corrupt receipt counts as a file of the user."""
    for path in list_visible(folder):
        try:
            yield path.name, msgspec.convert(json.loads(read_bytes(path)), ExportedVideo)
        except ValueError, msgspec.ValidationError:
            continue
