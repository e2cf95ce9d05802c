"""Read the table that a command joins, and verify its first chunks."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import PureWindowsPath

from bench._system.console import abbreviate, count_noun, escape_text
from bench._system.grouping import group_by
from bench.config.catalog import FIRST_CHUNK
from bench.config.profile import VideoSettings
from bench.config.profile_sections import Settings, find_table
from bench.config.prompt import Prompt
from bench.errors import ConfigError, ConflictError, CorruptFileError, Remedies, StoreError, TransientStorageError
from bench.identity.comparison import without_local_paths
from bench.store.bundles import open_records
from bench.store.inspection.hidden_videos import find_foreign_records, list_shown_records
from bench.store.records import Record
from bench.store.run_info import RunInfo, list_video_sets, settings_of_runs
from bench.store.store import Store
from generators.native_format import NativeFormat

Sample = tuple[str, int]
"""The text of a prompt, and a seed. All models continue the same first chunk of a sample."""

TABLE_ID = "table"
"""The first-chunk setting that identifies the joined table in a video's key."""


@dataclass(frozen=True)
class StoredChunk:
    """A first chunk of the table: its key there, the SHA-256 of its frames, and their number."""

    key: str
    digest: str
    num_frames: int


@dataclass(frozen=True)
class Table:
    """A table that a command joins.

    Attributes:
        label: Its name in messages.
        store: Its files.
        records: The records of the models that have a finished video, as the results folder is going to store them.
        video: The format of its generated videos.
        chunks: The first chunk of each sample.
        is_results_folder: Whether `store` is the command's own results folder, which has joined the table before.
    """

    label: str
    store: Store
    info: RunInfo
    records: tuple[Record, ...]
    video: VideoSettings
    chunks: Mapping[Sample, StoredChunk]
    is_results_folder: bool

    @cached_property
    def rows(self) -> Mapping[str, Sequence[Record]]:
        """The finished videos, by model."""
        return group_by((record for record in self.records if record.status == "ok"), lambda record: record.method)

    @property
    def prompts(self) -> tuple[Prompt, ...]:
        """The prompts that have a first chunk."""
        texts = {text for text, _ in self.chunks}
        return tuple(prompt for prompt in self.info.prompts if prompt.text in texts)

    @property
    def seeds(self) -> tuple[int, ...]:
        """The seeds that have a first chunk."""
        return tuple(sorted({seed for _, seed in self.chunks}))

    @property
    def start_format(self) -> NativeFormat | None:
        """The own format of the first chunks if they are cropped."""
        return next((record.start_format for record in self.records if record.start_format), None)

    @property
    def first_chunk_settings(self) -> Settings:
        """The settings of the model that generated the first chunks."""
        return self.find_section(FIRST_CHUNK) or {}

    def find_section(self, *path: str) -> Settings | None:
        """Return a section of the stored settings, or None. A bundle of several folders has the settings of each."""
        *parents, name = path
        for settings in settings_of_runs(self.info):
            if isinstance(section := find_table(settings, parents).get(name), dict):
                return section
        return None


def find_table_to_join(source: str, out: Store | None) -> Table | None:
    """Return the table that `--join` names. Without that option, a results folder keeps the table that it has joined.

    A folder with videos from its own first-chunk model has only added the table's rows, and keeps its own inputs.

    Raises:
        ConfigError: The table cannot be opened, has no generated video, or lacks an intact first chunk.
        StoreError: One of its records is corrupt.
    """
    if source:
        try:
            store = open_records(source, whole=True)
        except TransientStorageError:
            raise
        except StoreError as error:  # The argument is invalid, and no results folder has been opened for writing.
            raise ConfigError(f"--join {error}") from error
        if not store.exists():
            raise ConfigError(f"--join {escape_text(source)}: no results found. Pass a bundle or a results folder")
        return _read_table(escape_text(source), store, store.records(), is_results_folder=False)
    if out is None or not any(record.joined_from for record in out.records_without_series()):
        return None
    if None in list_table_ids(out):
        return None
    records, _ = out.load_records()
    joined = [record for record in records if record.joined_from]
    samples = {(record.prompt.text, record.seed) for record in joined}
    own = [record for record in list_shown_records(out) if record.status == "ok" and record.start]
    if any((record.prompt.text, record.seed) not in samples for record in own):
        return None
    label = escape_text(f"the table {joined[0].joined_from}, which {out} has joined,")
    return _read_table(label, out, joined, is_results_folder=True)


def list_table_ids(store: Store) -> list[str | None]:
    """Return the `TABLE_ID` of each set of videos that a folder has generated, or None if the set joined no table."""
    info = store.info_or_none()
    if info is None:
        return []
    shown = list_shown_records(store)
    own_keys = {record.key for record in shown if record.status == "ok" and record.start and not record.joined_from}
    return [
        video_set.settings.get(FIRST_CHUNK, {}).get(TABLE_ID)
        for video_set in list_video_sets(info)
        if not own_keys.isdisjoint(video_set.keys)
    ]


@contextmanager
def join_in_new_folder(table: Table | None) -> Iterator[None]:
    """Add `--join` to the advice to leave a folder that has joined a table. The folder does not store its path."""
    try:
        yield
    except ConflictError as error:
        if table is None or not table.is_results_folder:
            raise
        name = escape_text(table.records[0].joined_from)
        remedies: Remedies = {}
        for purpose, remedy in error.remedies.items():
            if (
                isinstance(remedy, str)
                or "--join" in remedy
                or remedy.get("--out", str(table.store)) == str(table.store)
            ):
                remedies[purpose] = remedy
            else:
                remedies[f"{purpose} (TABLE is the path of {name})"] = {**remedy, "--join": "TABLE"}
        raise ConflictError(error.problem, remedies) from None


def _read_table(label: str, store: Store, records: Sequence[Record], *, is_results_folder: bool) -> Table:
    info = store.info()
    foreign = find_foreign_records(info, records)
    shown = [record for record in records if record.key not in foreign and record.prompt.text]
    continuing = [record for record in shown if record.status == "ok" and record.start]
    if not continuing:
        raise ConfigError(
            f"{label} has no video that continues a first chunk, so no model can join it. To show other results beside "
            "it, pass both to `report`"
        )
    ((video, _),) = Counter(map(_read_format, continuing)).most_common(1)
    continuing = [record for record in continuing if _has_format(record, video)]
    methods = {record.method for record in shown if record.status == "ok" and _has_format(record, video)}
    copies = tuple(_detach(record, info.name) for record in store.redact(shown) if record.method in methods)
    remedy = "To restore them, pass --join with the original table" if is_results_folder else ""
    chunks = _verify_chunks(label, store, continuing, remedy)
    return Table(label, store, info, copies, video, chunks, is_results_folder)


def _has_format(record: Record, video: VideoSettings) -> bool:
    """Return whether a video can share a results folder with generated videos of this format."""
    return bool(record.source) or _read_format(record) == video


def _read_format(record: Record) -> VideoSettings:
    return VideoSettings(record.num_frames, record.height, record.width, record.fps)


def _detach(record: Record, table_name: str) -> Record:
    """Return a record that is marked as joined, and that refers to no file."""
    scores = {
        name: replace(score, fingerprints=without_local_paths(score.fingerprints))
        for name, score in record.scores.items()
    }
    return replace(
        record,
        joined_from=record.joined_from or table_name or "table",
        source=PureWindowsPath(record.source).name,  # It accepts the separators of all platforms.
        scores=scores,
        fingerprints=record.fingerprints and without_local_paths(record.fingerprints),
    )


def _verify_chunks(label: str, store: Store, records: Sequence[Record], remedy: str) -> dict[Sample, StoredChunk]:
    """Return the first chunk that most models have continued for each sample. Each is decoded and hashed."""
    keys = {digest: key for key, digest in store.first_chunks.read_digests().items()}
    if not keys:
        remedy = remedy or "Ask its authors for a bundle from `report --bundle` of this release, without --compact"
        raise ConfigError(f"{label} has no first chunks, which a new model must continue. {remedy}")
    chunks = {}
    unusable = []
    for sample, videos in group_by(records, lambda record: (record.prompt.text, record.seed)).items():
        ((digest, _),) = Counter(video.start for video in videos).most_common(1)
        if num_frames := _count_frames(store, keys.get(digest, ""), videos[0]):
            chunks[sample] = StoredChunk(keys[digest], digest, num_frames)
        else:
            unusable.append(escape_text(videos[0].prompt.id))
    if unusable:
        raise ConfigError(
            f"{label} has {count_noun(len(unusable), 'missing or damaged first chunk')} "
            f"({abbreviate(list(dict.fromkeys(unusable)))}). {remedy or 'Get a complete copy of the table'}"
        )
    return chunks


def _count_frames(store: Store, key: str, video: Record) -> int:
    """Return the length of a video's first chunk, or 0 if the chunk is missing or damaged."""
    if not key:
        return 0
    try:
        chunk, _ = store.first_chunks.load(key)
    except CorruptFileError:  # The caller refuses the table. This error would advise regenerating the chunk.
        return 0
    return len(chunk.frames) if chunk.frames.shape[1:3] == (video.height, video.width) else 0
