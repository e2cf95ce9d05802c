"""Read a label file: a UTF-8 CSV file with one row per video.

Required columns:
    path: The video file, relative to the folder of the videos.
    source: The project or paper that published the video. Cross-validation leaves out one source at a time.
    severity: 0 holds up, 1 slight, 2 clear, 3 collapse. The mean of several passes may lie in between.

Optional columns:
    split: "test" for a video that is set aside for evaluation, and "fit" for one that is used to fit the coefficients
        but not to train the network. All other videos ("train") are used for both.
    onset_seconds: When the degradation first shows.
    static: 1 if the image is practically the same for the last third or more, and 0 if it is not.
    static_seen: 1 for a test video that played a part in the design of `stagnation`. It then tests only `degradation`.
    subject_changes: 1 if the main subject becomes another one or vanishes, and 0 if it does not.
    model: The model that generated the video. Videos of one source and model are averaged to compare rankings.

Other columns are ignored.
"""

import csv
import io
import math
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from bench.errors import ConfigError

SHIPPED_LABELS = Path(__file__).with_name("labels.csv")

REQUIRED_COLUMNS = ("path", "source", "severity")
SPLITS = ("train", "fit", "test")


@dataclass(frozen=True)
class Label:
    """One row of a label file. An optional number that is missing is NaN."""

    path: str
    source: str
    severity: float
    onset_seconds: float = math.nan
    static: float = math.nan
    split: str = "train"
    static_seen: bool = False
    subject_changes: float = math.nan
    model: str = ""

    @property
    def is_test(self) -> bool:
        """True if the split is "test", so that neither training nor fitting may use the video."""
        return self.split == "test"


def read_labels(file: Path) -> list[Label]:
    """Return the rows of a label file.

    Raises:
        ConfigError: The file is unreadable or empty, lacks a column, or has an invalid row.
    """
    try:
        text = file.read_text(encoding="utf-8-sig")
        delimiter = max(",;\t", key=text.lstrip().partition("\n")[0].count)
        reader = csv.reader(io.StringIO(text), delimiter=delimiter, strict=True)
        rows = [(reader.line_num, [cell.strip() for cell in row]) for row in reader if "".join(row).strip()]
    except (OSError, UnicodeDecodeError, csv.Error) as error:
        raise ConfigError(f"Cannot read the label file {file} as UTF-8 CSV: {error}") from error
    if len(rows) < 2:
        raise ConfigError(f"{file} lists no videos. It needs a header and one row per video.")
    header = ["_".join(name.lower().replace("-", " ").split()) for name in rows[0][1]]
    for name in (*REQUIRED_COLUMNS, "split", "onset_seconds", "static", "static_seen", "subject_changes", "model"):
        if header.count(name) > 1 or (name in REQUIRED_COLUMNS and name not in header):
            raise ConfigError(f"{file} must have exactly one column {name!r}, named in its first line.")

    labels: dict[str, Label] = {}
    for line, cells in rows[1:]:
        location = f"{file}, line {line}"
        if len(cells) != len(header):
            raise ConfigError(f"{location}: expected {len(header)} fields, got {len(cells)}. Quote fields with commas.")
        label = _parse_row(dict(zip(header, cells, strict=True)), location)
        if label.path in labels:
            raise ConfigError(f"{location}: {label.path} is listed twice. Keep one row per video.")
        labels[label.path] = label
    tested = {label.source for label in labels.values() if label.is_test}
    if shared := tested & {label.source for label in labels.values() if not label.is_test}:
        raise ConfigError(f"{file}: the source {min(shared)!r} is in both splits. Set whole sources aside.")
    return list(labels.values())


def _parse_row(row: Mapping[str, str], location: str) -> Label:
    for name in REQUIRED_COLUMNS:
        if not row[name]:
            raise ConfigError(f"{location}: {name} is empty. Fill it in or remove the row.")
    split = row.get("split", "").lower() or "train"
    if split not in SPLITS:
        raise ConfigError(f"{location}: split must be train, fit or test, got {row['split']!r}.")
    path = Path(row["path"])
    if path.is_absolute() or ".." in path.parts:
        raise ConfigError(f"{location}: {row['path']} is outside the folder of the videos. Use a relative path.")
    return Label(
        row["path"],
        row["source"],
        _parse_number(row, "severity", 3, location),
        _parse_number(row, "onset_seconds", math.inf, location),
        _parse_number(row, "static", 1, location),
        split,
        _parse_number(row, "static_seen", 1, location) > 0,
        _parse_number(row, "subject_changes", 1, location),
        row.get("model", ""),
    )


def _parse_number(row: Mapping[str, str], name: str, maximum: float, location: str) -> float:
    if not row.get(name):
        return math.nan
    problem = f"{location}: {name} must be a number from 0 to {maximum:g}, got {row[name]!r}."
    try:
        number = float(row[name])
    except ValueError as error:
        raise ConfigError(problem) from error
    if not (math.isfinite(number) and 0 <= number <= maximum):
        raise ConfigError(problem)
    return number
