"""Find the finished videos of a results folder that its report leaves out, because a later command took their place.

A report shows each model with its latest settings, so a sweep with `--set` hides the earlier values. A folder of an
earlier release may also have videos outside the prompts, seeds and length in its run.json. A video is not hidden, but
replaced, if the report has a newer version of it: the same file scored again, or the same prompt, seed and settings
generated with newer code or weights.
"""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import count
from typing import Any, NamedTuple

from bench._system.console import abbreviate, count_noun, escape_text, join_words, to_one_line
from bench._system.portability import join_arguments
from bench.store.external_videos import video_may_exist
from bench.store.migrations.shared_folders import may_be_displaced
from bench.store.records import Record
from bench.store.run_info import RunInfo, VideoSet, generated_methods, list_video_sets, select_video_settings
from bench.store.setting_labels import find_differing_settings, label_settings
from bench.store.store import Store

MAX_NAMED = 3
"""The number of models, reasons or settings that a sentence or a title names."""

EARLIER_RUN = "earlier run"


@dataclass(frozen=True)
class HiddenVideo:
    """A finished video that a report leaves out unless it covers all runs.

    Attributes:
        record: Its record, possibly without series.
        difference: How it differs from the report's videos, such as "other seeds". Empty if only settings differ.
        row: The name of its model in a report of all runs. Other settings or another format get a row of their own.
        title: The title of that row.
        settings: The settings of its method, or None unless they are known and the row is not the model's own.
        changed_settings: The names of the settings that differ from the model's current ones.
    """

    record: Record
    difference: str
    row: str
    title: str
    settings: Mapping[str, Any] | None = None
    changed_settings: tuple[str, ...] = ()


def _list_reasons(videos: Sequence[HiddenVideo]) -> list[str]:
    """Return the distinct differences of some videos. All of their changed settings form one item."""
    reasons = list(dict.fromkeys(video.difference for video in videos if video.difference))
    if changed := sorted({name for video in videos for name in video.changed_settings}):
        reasons.append(f"other settings ({abbreviate(changed, MAX_NAMED)})")
    return reasons


class _Variant(NamedTuple):
    """The differences from a model's current format and settings.

    Attributes:
        reasons: The differences other than settings, worded for a note.
        format_labels: The differing quantities of the format, for the title of a row.
        settings: The dotted name and the whole value of each differing setting. Labels are too short to identify it.
    """

    reasons: tuple[str, ...] = ()
    format_labels: tuple[str, ...] = ()
    settings: tuple[tuple[str, str], ...] = ()


class _Row(NamedTuple):
    """The row for one variant and version of a model. See `HiddenVideo`."""

    name: str
    title: str


def find_foreign_records(info: RunInfo, records: Sequence[Record]) -> dict[str, str]:
    """Return the records whose prompt, seed or length is not one of those in run.json, as a reason by key."""
    if not generated_methods(info) or info.has_all_runs:
        return {}
    length = info.settings.get("video", {}).get("num_frames")  # None in a bundle of several folders: already filtered
    texts = {prompt.text_hash for prompt in info.prompts}
    reasons = {}
    for record in records:
        if record.prompt.text_hash not in texts:
            reasons[record.key] = "other prompts"
        elif record.seed not in info.seeds:
            reasons[record.key] = "other seeds"
        elif record.status == "ok" and not record.source and length is not None and record.num_frames != length:
            reasons[record.key] = f"another length ({record.num_frames} frames)"
    return reasons


def list_shown_records(store: Store) -> list[Record]:
    """Return the listed records that a report shows, without series."""
    info = store.info_or_none()
    records = list(store.records_without_series())
    foreign = find_foreign_records(info, records) if info else {}
    return [record for record in records if record.key not in foreign]


def find_hidden_videos(store: Store, info: RunInfo, listed: Sequence[Record]) -> list[HiddenVideo]:
    """Return the hidden videos of a folder. `listed` has the records of each model's latest command."""
    foreign = find_foreign_records(info, listed)
    hidden = [
        HiddenVideo(record, foreign[record.key], record.method, record.title)
        for record in listed
        if record.status == "ok" and record.key in foreign
    ]
    earlier = [record for record in store.list_earlier_records(info) if record.status == "ok"]
    earlier = _drop_rescored_files(store, info, earlier, listed)
    taken_names = set(info.methods)
    for method in dict.fromkeys(record.method for record in earlier):
        model = _ModelHistory(info, method, [record for record in listed if record.method == method], taken_names)
        hidden += model.place([record for record in earlier if record.method == method])
    return hidden


def _drop_rescored_files(
    store: Store, info: RunInfo, earlier: Sequence[Record], listed: Sequence[Record]
) -> list[Record]:
    """Drop the records of external videos that were scored again later, or deleted. `earlier` is oldest first."""
    seen = {name for record in listed if record.source for name in (record.source, record.video_sha256)} - {""}
    seen.update(*(store.relocation.list_counterparts(record.source) for record in listed if record.source))
    shown_hashes = {record.video_sha256 for record in listed}
    kept = []
    for record in reversed(earlier):
        if not record.source or (record.video_sha256 not in shown_hashes and may_be_displaced(record, info)):
            kept.append(record)
        elif seen.isdisjoint((record.source, record.video_sha256)) and video_may_exist(record.source):
            seen.update(filter(None, (record.source, record.video_sha256)))
            kept.append(record)
    return kept[::-1]


class _ModelHistory:
    """Assigns a model's earlier videos to rows, so that no row mixes formats, settings or code."""

    def __init__(self, info: RunInfo, method: str, listed: Sequence[Record], taken_names: set[str]) -> None:
        self._method = method
        self._listed = listed
        self._first_chunk = select_video_settings(info.settings, method)["first_chunk"]
        self._taken_names = taken_names
        video_sets = [video_set for video_set in list_video_sets(info) if video_set.method == method]
        self._set_by_key = {key: video_set for video_set in video_sets for key in video_set.keys}
        self._current = video_sets[-1] if video_sets else VideoSet(method, "", {}, ())
        finished = next((record for record in listed if record.status == "ok"), None)
        self._format = read_format(finished) if finished else info.settings.get("video", {})
        self._rows: dict[Hashable, _Row] = {}

    def place(self, earlier: Sequence[Record]) -> list[HiddenVideo]:
        """Return the hidden ones among the model's earlier videos, which are given oldest first."""
        listed_prompts = {record.prompt_key for record in self._listed}
        occupied = {(_Variant(), (record.prompt_key, record.seed)) for record in self._listed}
        hidden = []
        for record in reversed(earlier):
            variant = self._find_variant(record)
            video_set = self._set_by_key.get(record.key)
            is_current = bool(record.source) or video_set is self._current
            sample = (record.prompt_key, record.seed)
            if record.source and (variant, sample) in occupied:
                variant = _Variant(reasons=("the same prompts in other files",))
            if (variant, sample) in occupied:
                continue
            occupied.add((variant, sample))
            other_sample = "other seeds" if record.prompt_key in listed_prompts else "other prompts"
            same_settings = other_sample if is_current or not (video_set and video_set.version) else "earlier code"
            difference = same_settings if variant == _Variant() else join_words(variant.reasons)
            if is_current and variant == _Variant():
                title = self._listed[0].title if self._listed else record.title
                hidden.append(HiddenVideo(record, difference, self._method, title))
            else:
                row = self._find_row(record, variant, video_set)
                settings = self._describe(video_set) if video_set else None
                changed = tuple(name for name, _ in variant.settings)
                hidden.append(HiddenVideo(record, difference, row.name, row.title, settings, changed))
        return hidden[::-1]

    def _describe(self, video_set: VideoSet) -> Mapping[str, Any]:
        """Return a row's settings. Current first chunks are described as in run.json, which knows a joined table's."""
        is_current = video_set.settings.get("first_chunk") == self._current.settings.get("first_chunk")
        return {**video_set.settings, "first_chunk": self._first_chunk} if is_current else video_set.settings

    def _find_variant(self, record: Record) -> _Variant:
        if record.source:
            return _Variant()
        differences = dict(compare_formats(read_format(record), self._format))
        reasons = [f"another {quantity} ({label})" for quantity, label in differences.items()]
        changes = {}
        if record.key in self._set_by_key:  # Earlier releases did not keep the settings of earlier commands.
            own = self._set_by_key[record.key].settings
            changes = find_differing_settings([own, self._current.settings])[0]
        settings = tuple(sorted((name, repr(value)) for name, value in changes.items()))
        return _Variant(tuple(reasons), tuple(differences.values()), settings)

    def _find_row(self, record: Record, variant: _Variant, video_set: VideoSet | None) -> _Row:
        """Return the row for one variant and version of the model, and name it if it is new."""
        key = (variant, video_set.version if video_set else "")
        if key in self._rows:
            return self._rows[key]
        names = (f"{self._method[:58]}_{number}" for number in count(2))
        name = next(name for name in names if name not in self._taken_names)
        self._taken_names.add(name)
        own = video_set.settings if video_set and variant.settings else self._current.settings
        labels = [*variant.format_labels, *label_settings([own, self._current.settings])[0].values()]
        title = to_one_line(f"{record.title} ({abbreviate(labels, MAX_NAMED) or EARLIER_RUN})")
        if any(title == row.title for row in self._rows.values()):
            title += f" {name.rpartition('_')[2]}"
        self._rows[key] = _Row(name, title)
        return self._rows[key]


def read_format(record: Record) -> dict[str, float]:
    """Return the format of a video, with the names of a profile's section `video`."""
    return {"num_frames": record.num_frames, "width": record.width, "height": record.height, "fps": record.fps}


def compare_formats(own: Mapping[str, float], current: Mapping[str, float]) -> Iterator[tuple[str, str]]:
    """Yield each quantity in which a video's format differs, with the video's value."""
    different = {name for name, value in own.items() if current.get(name, value) != value}
    if "num_frames" in different:
        yield "length", f"{own['num_frames']} frames"
    if different & {"width", "height"}:
        yield "resolution", f"{own['width']}x{own['height']}"
    if "fps" in different:
        yield "frame rate", f"{own['fps']:g} fps"


def describe_hidden_videos(hidden: Sequence[HiddenVideo], command: Sequence[str]) -> str:
    """Return a sentence that counts hidden videos, and the `command` with the option that includes them."""
    titles = list(dict.fromkeys(video.record.title for video in hidden))
    reasons = _list_reasons(hidden)
    finding = (
        f"Not shown: {count_noun(len(hidden), 'stored video')} of {join_words(titles, most=MAX_NAMED)}, "
        f"with {join_words(reasons, 'or', most=MAX_NAMED, rest='other differences')}."
    )
    words = join_arguments(["python", "-m", "bench", *command, "--all-runs"])
    finding = to_one_line(finding).replace("`", "'")  # In a note, backticks delimit code.
    return f"{finding} To include them: `{escape_text(words)}`"
