"""The filmstrips of the page: for each prompt, one row of frames per model, with onsets, jumps and switches."""

from __future__ import annotations

from dataclasses import dataclass

from bench.analysis.leaderboard.report import Report
from bench.analysis.ranking.rows import TableRow
from bench.analysis.temporal.onset_breaks import describe_detector_notes, find_degraded_spans
from bench.analysis.temporal.stability import VideoStability, read_record_stability
from bench.analysis.temporal.switches import Switches
from bench.config.prompt import Prompt
from bench.reporting.html.previews import Preview, Previews, choose_strip_frames
from bench.store.records import Record
from metrics.stability import DEGRADATION

JUMP_KINDS = frozenset({"cut", "seam", "loop", "flash"})
"""Kinds of breaks that happen from one frame to the next."""


@dataclass(frozen=True)
class Moment:
    """A point in a video.

    Attributes:
        frame: Its frame index.
        seconds: Its time.
        position: The position between the first and the last frame, in percent.
        kind: The kind of break, if it is one.
    """

    frame: int
    seconds: float
    position: float
    kind: str = ""


@dataclass(frozen=True)
class Filmstrip:
    """One video as a row of frames.

    Attributes:
        row: The model's row in the table.
        record: The video's record.
        preview: The files that show it.
        frames: The moments at which its frames were taken.
        jumps: Its cuts, visible seams, loops and flashes.
        drifts: Its other breaks, for a video without a stability score.
        stability: How long it lasts, or None if that was not scored.
    """

    row: TableRow
    record: Record
    preview: Preview
    frames: tuple[Moment, ...]
    jumps: tuple[Moment, ...]
    drifts: tuple[Moment, ...]
    stability: VideoStability | None

    @property
    def onset(self) -> Moment | None:
        """The moment from which the video is clearly degraded."""
        return self._locate_seconds(self.stability.onset if self.stability else None)

    @property
    def degraded(self) -> list[tuple[Moment, Moment]]:
        """The start and end of each span in which the video is degraded. A broken video is degraded throughout."""
        score = self.record.scores.get(DEGRADATION)
        if self.record.broken:
            spans = [(0, self.record.num_frames)]
        elif score is not None and score.value is not None:
            spans = find_degraded_spans(score, self.record.num_frames)
        else:
            spans = [(self.onset.frame, self.record.num_frames)] if self.onset else []
        return [(locate_frame(self.record, start), locate_frame(self.record, stop)) for start, stop in spans]

    @property
    def recovery(self) -> Moment | None:
        """The moment from which a degraded video is intact until its end."""
        spans = self.degraded
        return spans[-1][1] if spans and spans[-1][1].frame < self.record.num_frames else None

    @property
    def switches(self) -> tuple[Moment, ...]:
        """The moments at which the prompt changes. Their kind is "requested cut" or empty."""
        switches = Switches.of(self.record)
        return tuple(
            locate_frame(self.record, at, "requested cut" if at in switches.cuts else "") for at in switches.frames
        )

    @property
    def notes(self) -> tuple[str, ...]:
        """The remarks of the stability metrics on this video."""
        return describe_detector_notes(self.record.scores)

    @property
    def stagnation(self) -> Moment | None:
        """The moment from which the video shows no progress."""
        return self._locate_seconds(self.stability.stagnation_onset if self.stability else None)

    def _locate_seconds(self, seconds: float | None) -> Moment | None:
        return None if seconds is None else locate_frame(self.record, round(seconds * self.record.fps))


@dataclass(frozen=True)
class FilmstripGroup:
    """The filmstrips of one prompt and seed, in the order of the table.

    Attributes:
        value: Identifies the group in the page's prompt selector, as "PROMPT INDEX/SEED".
        prompt: The prompt.
        seed: The seed.
        strips: One per model.
    """

    value: str
    prompt: Prompt
    seed: int
    strips: tuple[Filmstrip, ...]


def locate_frame(record: Record, frame: int, kind: str = "") -> Moment:
    """Return a frame of a video as a moment."""
    position = 100 * min(1.0, frame / max(1, record.num_frames - 1))
    return Moment(frame, frame / record.fps, round(position, 2), kind)


def index_prompts(report: Report, previews: Previews) -> dict[str, int]:
    """Return the index of every prompt that has a preview, by prompt key. Links to the players contain it."""
    keys = dict.fromkeys(record.prompt_key for record in report.results.records if record.key in previews.by_key)
    return {key: index for index, key in enumerate(keys)}


def build_filmstrips(report: Report, previews: Previews) -> list[FilmstripGroup]:
    """Return the filmstrips of all videos that have a preview, grouped by prompt and seed."""
    records = report.results.records
    breaks: dict[str, list[Moment]] = {}
    for event in report.results.breaks.sort_values("frame", kind="stable").itertuples():
        record = records[event.video]
        if record.key in previews.by_key:
            breaks.setdefault(record.key, []).append(locate_frame(record, event.frame, event.kind))
    rows = {row.method: row for row in report.rows}
    positions = {method: position for position, method in enumerate(rows)}
    prompts = index_prompts(report, previews)
    groups: dict[tuple[int, int], list[Filmstrip]] = {}
    for record in sorted(
        (record for record in records if record.key in previews.by_key), key=lambda record: positions[record.method]
    ):
        strip = _build_filmstrip(rows[record.method], record, previews.by_key[record.key], breaks.get(record.key, []))
        groups.setdefault((prompts[record.prompt_key], record.seed), []).append(strip)
    return [
        FilmstripGroup(f"{index}/{seed}", strips[0].record.prompt, seed, tuple(strips))
        for (index, seed), strips in sorted(groups.items(), key=lambda item: item[0])
    ]


def _build_filmstrip(row: TableRow, record: Record, preview: Preview, breaks: list[Moment]) -> Filmstrip:
    stability = read_record_stability(record)
    return Filmstrip(
        row=row,
        record=record,
        preview=preview,
        frames=tuple(locate_frame(record, frame) for frame in choose_strip_frames(record.num_frames)),
        jumps=tuple(moment for moment in breaks if moment.kind in JUMP_KINDS),
        drifts=tuple(moment for moment in breaks if moment.kind not in JUMP_KINDS and stability is None),
        stability=stability,
    )
