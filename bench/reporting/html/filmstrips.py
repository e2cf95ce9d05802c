"""The filmstrips of the page: for each prompt, one row of frames per model, with failures, jumps and switches."""

from collections.abc import Sequence
from dataclasses import dataclass

from bench.analysis.exclusions import DOUBTFUL_STABILITY
from bench.analysis.ranking.rows import TableRow
from bench.analysis.ranking.stability_order import ModelStability
from bench.analysis.records.failure_column import to_scored_video
from bench.analysis.temporal.break_detection import DRIFTS
from bench.analysis.temporal.onset_breaks import describe_detector_notes
from bench.analysis.temporal.survival_times import VideoStability, read_record_stability
from bench.config.prompt import Prompt
from bench.report_content.sections.report import Report
from bench.report_content.sentences.outcomes import name_cause
from bench.reporting.html.previews import Preview, Previews, choose_strip_frames
from bench.store.records import Record
from metrics.failures.rules import FAILURE_KINDS, SAME_EVENT_SECONDS, find_degradation_metric
from metrics.failures.switches import Switches
from metrics.failures.time_to_failure import TIME_TO_FAILURE, read_checks
from metrics.stability import DEGRADATION
from metrics.stability.persistence import find_degraded_spans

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
        faint_jumps: The jumps that are too faint to count towards a failure.
        drifts: Its other breaks, for a video without a degradation score.
        stability: How long it lasts, or None if that was not scored.
        model: How long its model lasts, or None if the report gives no verdict on that.
    """

    row: TableRow
    record: Record
    preview: Preview
    frames: tuple[Moment, ...]
    jumps: tuple[Moment, ...]
    faint_jumps: tuple[Moment, ...]
    drifts: tuple[Moment, ...]
    stability: VideoStability | None
    model: ModelStability | None

    @property
    def holds_up(self) -> bool:
        """True if no failure was found, and not for lack of motion or of a check for degradation."""
        if self.stability is None or self.model is None or self.onset or self.other_failures:
            return False
        if self.stability.blank_onset is not None:
            return False
        return not self.model.row.is_excluded_for(*DOUBTFUL_STABILITY) or self.stagnation is None

    @property
    def is_borderline(self) -> bool:
        """True if the video's degradation is so close to the threshold that its verdict is uncertain."""
        return self.stability is not None and self.stability.is_borderline

    @property
    def onset(self) -> Moment | None:
        """The first failure. Its kind names the cause."""
        if self.stability is None or self.stability.onset is None:
            return None
        return self._locate_seconds(self.stability.onset, name_cause(self.stability))

    @property
    def other_failures(self) -> list[Moment]:
        """The failures of other kinds that follow the first one."""
        score = self.record.scores.get(TIME_TO_FAILURE.name)
        if score is None or not read_checks(score):
            return []
        first = self.onset
        moments = []
        for name, kind in FAILURE_KINDS.items():
            frame = score.parts.get(name)
            if frame is None:
                continue
            moment = locate_frame(self.record, int(frame), kind.noun)
            if first is None or abs(moment.seconds - first.seconds) >= SAME_EVENT_SECONDS:
                moments.append(moment)
        return sorted(moments, key=lambda moment: moment.frame)

    @property
    def degraded(self) -> list[tuple[Moment, Moment]]:
        """The start and end of each span in which the video is degraded. A broken video is degraded throughout."""
        score = self.record.scores.get(DEGRADATION)
        if self.record.broken:
            spans = [(0, self.record.num_frames)]
        elif score is not None and score.value is not None:
            spans = find_degraded_spans(score, self.record.num_frames)
        elif self.stability is not None and self.stability.degradation_onset is not None:
            spans = [(round(self.stability.degradation_onset * self.record.fps), self.record.num_frames)]
        else:
            spans = []
        return [(locate_frame(self.record, start), locate_frame(self.record, stop)) for start, stop in spans]

    @property
    def recovery(self) -> Moment | None:
        """The moment from which a degraded video is intact until its end, unless it also fails in another way."""
        spans = self.degraded
        has_other_cause = self.stability is not None and self.stability.cause != DEGRADATION
        if not spans or has_other_cause or self.other_failures:
            return None
        _, last_end = spans[-1]
        return last_end if last_end.frame < self.record.num_frames else None

    @property
    def switches(self) -> tuple[Moment, ...]:
        """The moments at which the prompt changes. Their kind is "requested cut" or empty."""
        switches = Switches.of(self.record)
        moments = []
        for frame in switches.frames:
            kind = "requested cut" if frame in switches.cuts else ""
            moments.append(locate_frame(self.record, frame, kind))
        return tuple(moments)

    @property
    def notes(self) -> tuple[str, ...]:
        """The remarks of the stability metrics on this video."""
        return describe_detector_notes(self.record.scores)

    @property
    def stagnation(self) -> Moment | None:
        """The moment from which the video shows no progress."""
        if self.stability is None:
            return None
        return self._locate_seconds(self.stability.stagnation_onset)

    def _locate_seconds(self, seconds: float | None, kind: str = "") -> Moment | None:
        if seconds is None:
            return None
        return locate_frame(self.record, round(seconds * self.record.fps), kind)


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
    indices: dict[str, int] = {}
    for record in report.results.records:
        if record.key in previews.by_key and record.prompt_key not in indices:
            indices[record.prompt_key] = len(indices)
    return indices


def build_filmstrips(report: Report, previews: Previews) -> list[FilmstripGroup]:
    """Return the filmstrips of all videos that have a preview, grouped by prompt and seed."""
    breaks = _locate_breaks(report, previews)
    prompt_indices = index_prompts(report, previews)
    shown = [record for record in report.results.records if record.key in previews.by_key]
    strips_by_group: dict[tuple[int, int], list[Filmstrip]] = {}
    models = {model.row.method: model for model in report.stability}
    for row in report.rows:
        model = models.get(row.method)
        for record in shown:
            if record.method == row.method:
                strip = _build_filmstrip(row, model, record, previews.by_key[record.key], breaks.get(record.key, []))
                strips_by_group.setdefault((prompt_indices[record.prompt_key], record.seed), []).append(strip)
    groups = []
    for prompt_index, seed in sorted(strips_by_group):
        strips = strips_by_group[prompt_index, seed]
        groups.append(FilmstripGroup(f"{prompt_index}/{seed}", strips[0].record.prompt, seed, tuple(strips)))
    return groups


def _locate_breaks(report: Report, previews: Previews) -> dict[str, list[Moment]]:
    """Return the breaks of each video that has a preview, in the order in which they happen, by record key."""
    breaks: dict[str, list[Moment]] = {}
    for event in report.results.breaks.sort_values("frame", kind="stable").itertuples():
        record = report.results.records[event.video]
        if record.key in previews.by_key:
            breaks.setdefault(record.key, []).append(locate_frame(record, event.frame, event.kind))
    return breaks


def _find_faint_jumps(record: Record, jumps: Sequence[Moment]) -> tuple[Moment, ...]:
    """Return the jumps that the failure checks ignore. They come only from declared seams or a cut detector."""
    if not jumps:
        return ()
    counted_frames = {event.frame for event in to_scored_video(record).events if event.kind in JUMP_KINDS}
    return tuple(jump for jump in jumps if jump.frame not in counted_frames)


def _build_filmstrip(
    row: TableRow, model: ModelStability | None, record: Record, preview: Preview, breaks: list[Moment]
) -> Filmstrip:
    stability = read_record_stability(record)
    drifts = []
    if stability is None:
        drifts = [moment for moment in breaks if moment.kind not in JUMP_KINDS]
    elif find_degradation_metric(record.scores) is None:
        drifts = [moment for moment in breaks if moment.kind in DRIFTS]
    jumps = tuple(moment for moment in breaks if moment.kind in JUMP_KINDS)
    return Filmstrip(
        row=row,
        record=record,
        preview=preview,
        frames=tuple(locate_frame(record, frame) for frame in choose_strip_frames(record.num_frames)),
        jumps=jumps,
        faint_jumps=_find_faint_jumps(record, jumps) if stability is not None else (),
        drifts=tuple(drifts),
        stability=stability,
        model=model,
    )
