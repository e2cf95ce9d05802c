"""Read the receipts in the output folder of `export`. They describe every video that the folder has ever held."""

import hashlib
import json
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from bench.config.prompt import Prompt
from bench.store.export_log import ExportedName, FileName, FolderName
from bench.store.file_operations import list_visible, read_bytes
from bench.store.records import Record

RECEIPTS_FOLDER = ".export"


class ExportedVideo(msgspec.Struct, frozen=True):
    """The content of a receipt.

    Attributes:
        method: The name of the model and of its folder.
        name: The name of the file.
        source: The SHA-256 of the stored video.
        is_lossless: Whether it was exported with `--lossless`.
        prompt: The prompt for VBench.
        fields: Its row in the manifest, without the path and the model.
        encoding_version: The version of the encoder's settings.
        model_version: The hash of its model's settings and code, or "" if it is unknown.
        fingerprints: The fingerprints of its model's files, apart from those that may hold a secret.
        time: The POSIX time of its first export to this folder, or 0 if it is unknown.
    """

    method: FolderName
    name: FileName
    source: str
    is_lossless: bool
    prompt: str
    fields: dict[str, Any]
    encoding_version: int = 1
    model_version: str = ""
    fingerprints: dict[str, str] = {}
    time: float = 0.0

    @property
    def path(self) -> str:
        """The POSIX path of the file within the output folder."""
        return f"{self.method}/{self.name}"

    @property
    def sample(self) -> str:
        """The value of `identify_sample` for its record."""
        return _hash_sample(self.fields)

    def to_log_entry(self, folder: str) -> ExportedName:
        """Return what a results folder records of this video, given the absolute path of the export."""
        return ExportedName(self.method, self.name, self.sample, self.source, folder, self.time)


def describe_sample(prompt: Prompt, seed: int) -> dict[str, Any]:
    """Return the columns of a manifest that state a prompt and a seed."""
    fields: dict[str, Any] = {"seed": seed}
    if prompt.changes:
        later = [{"at": change.at, "text": change.text, "cut": change.at in prompt.cuts} for change in prompt.changes]
        fields["prompts"] = [{"at": 0, "text": prompt.text}, *later]
    else:
        fields["prompt"] = prompt.text
    optional = {"score_prompt": prompt.score_prompt, "style": prompt.style}
    return fields | {column: text for column, text in optional.items() if text}


def identify_sample(record: Record) -> str:
    """Return a hash of a video's prompt and seed, which all versions of its model share."""
    return _hash_sample(describe_sample(record.prompt, record.seed))


def _hash_sample(fields: Mapping[str, Any]) -> str:
    inputs = [fields.get(column) for column in ("seed", "prompt", "prompts")]
    return hashlib.sha256(json.dumps(inputs, sort_keys=True).encode()).hexdigest()[:16]


def read_receipts(export: Path) -> Iterator[tuple[str, ExportedVideo]]:
    """Yield the receipts of an export with their names. The video of a corrupt receipt counts as a file of the user."""
    for path in list_visible(export / RECEIPTS_FOLDER):
        try:
            yield path.name, msgspec.convert(json.loads(read_bytes(path)), ExportedVideo)
        except ValueError, msgspec.ValidationError:
            continue
