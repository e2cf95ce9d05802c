"""List the videos to download, from the tables that ship with the package."""

import csv
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

from bench.studies.repeats.video_list import FOOTAGE_VIDEOS, MINUTE_VIDEOS
from bench.studies.stability.labels import SHIPPED_LABELS

UNLABELLED_VIDEOS = Path(__file__).with_name("unlabelled.csv")
"""The files that the tests read in addition to the labelled videos."""


@dataclass(frozen=True)
class Address:
    """A file in a GitHub repository, or several if `path` ends with a slash or its file name has a `*`."""

    repository: str
    commit: str
    path: str

    def __str__(self) -> str:
        return f"{self.repository}/{self.commit}/{self.path}"


@dataclass(frozen=True)
class RemoteVideo:
    """A video to download.

    Attributes:
        path: The destination, relative to the data folder.
        address: The file, or its folder or a pattern if its name spells out a third party's prompt.
        sha256: The hash of the file, or of a playlist's header and segments in order.
    """

    path: str
    address: Address
    sha256: str


def list_videos_of_splits(splits: Collection[str]) -> list[RemoteVideo]:
    """Return the labelled videos in these splits. The test split includes all videos of `studies.repeats`."""
    rows = [row for row in _read_rows(SHIPPED_LABELS) if row["split"] in splits]
    if "test" in splits:
        rows += [*_read_rows(MINUTE_VIDEOS), *_read_rows(FOOTAGE_VIDEOS)]
    return [_parse_row(row, "real/") for row in rows]


def list_videos_for_tests() -> list[RemoteVideo]:
    """Return the videos that the test suite reads."""
    labelled = [_parse_row(row, "real/") for row in _read_rows(SHIPPED_LABELS) if row["path"].startswith("videos/")]
    return labelled + [_parse_row(row) for row in _read_rows(UNLABELLED_VIDEOS)]


def _read_rows(table: Path) -> list[dict[str, str]]:
    with table.open(encoding="utf-8", newline="") as file:
        return list(csv.DictReader(file))


def _parse_row(row: dict[str, str], folder: str = "") -> RemoteVideo:
    address = Address(row["repo"], row["commit"], row["repo_path"])
    return RemoteVideo(folder + row["path"], address, row["original_sha256"])
