"""Summarize the first video of each large model, so that a fault shows before hours are spent on more videos."""

import io
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from PIL import Image

from bench._system.console import escape_text, log_message
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.config.profile_sections import Settings
from bench.config.settings import OFFLOAD
from bench.planning.grid import Grid
from bench.planning.hardware import estimate_ram_gb, networks_gb, simulated_gpu_memory
from bench.reporting.figures.contact_sheets import compose_sheet
from bench.reporting.figures.style import can_draw, report_style
from bench.reporting.html.previews import STRIP_HEIGHT, choose_strip_frames, join_thumbnails, make_thumbnail
from bench.reporting.renderers.plain_text import format_plain_rows
from bench.reporting.terminal.screen import Screen
from bench.store.records import Record, describe_status
from bench.store.store import Store
from metrics.content import KINDS, SUSPICIONS, ContentCheck, ContentFindings

SHEET_FILE = "first-pass.png"

HEADER = ("model", "minutes", "GPU GB (est.)", "RAM GB (est.)", "CLIP (paper)")

CLIP_CAVEAT = "The paper's CLIP is a mean over 50 prompts, and only a rough guide here."


class Inspection(NamedTuple):
    """The filmstrip of a video, and the content check of the frames that its model generated."""

    strip: Image.Image
    findings: ContentFindings


def log_first_pass(records: Sequence[Record], grid: Grid, store: Store, screen: Screen | None) -> None:
    """Log a table with a row per model, then each problem, and write a contact sheet into the results folder.

    Args:
        records: One record per model.
        screen: The screen that the table must fit, or None to omit the table.
    """
    if screen is not None:
        log_message(f"\nFirst pass, one video per model:\n{_format_table(records, grid, screen)}")
    strips = []
    for record in records:
        problems = list(_list_errors(record))
        if record.status == "ok":
            try:
                inspection = _inspect_video(record, store)
            except Exception as error:  # noqa: BLE001 - A picture must not end the run.
                problems.append(str(error) or repr(error))
            else:
                strips.append((record, inspection.strip))
                problems += _list_content_problems(record, inspection.findings)
        for problem in problems:
            log_message(f"warning: {record.method}: {escape_text(problem)}")
    if strips:
        _write_sheet(strips, store)


def _format_table(records: Sequence[Record], grid: Grid, screen: Screen) -> str:
    rows = [_format_row(record, grid.methods[record.method]) for record in records]
    names, minutes, *others = zip(HEADER, *rows, strict=True)
    filled = [column for column in others if set(column[1:]) != {"-"}]
    table = format_plain_rows(list(zip(names, minutes, *filled, strict=True)), screen)
    has_published_clip = any("(" in row[-1] for row in rows)
    return f"{table}\n{CLIP_CAVEAT}" if has_published_clip else table


def _format_row(record: Record, settings: Settings) -> tuple[str, ...]:
    """Return the cells below `HEADER`. The time includes loading and scoring."""
    if record.status != "ok":
        return (record.method, describe_status(record.status), "-", "-", "-")
    seconds = sum(record.cost.get(f"{step}_seconds") or 0.0 for step in ("loading", "generation", "metric"))
    gpu_mb = record.cost.get("peak_gpu_mb")
    ram_mb = record.cost.get("peak_rss_mb")
    clip = record.scores["clip"].value if "clip" in record.scores else None
    is_pretrained = simulated_gpu_memory(record.method, settings) is not None
    published_clip = find_published_row(record.method).values.get("clip") if is_pretrained else None
    return (
        record.method,
        f"{seconds / 60:.1f}",
        _format_pair(None if gpu_mb is None else gpu_mb / 1000, _estimate_tensors_gb(record, settings)),
        _format_pair(None if ram_mb is None else ram_mb / 1000, estimate_ram_gb(record.method, settings)),
        _format_pair(clip, published_clip),
    )


def _format_pair(measured: float | None, expected: float | None) -> str:
    if measured is None:
        return "-"
    return f"{measured:.1f} ({expected:.1f})" if expected else f"{measured:.1f}"


def _estimate_tensors_gb(record: Record, settings: Settings) -> float | None:
    """Return the expected peak of torch's tensors. Like the measured peak, it omits the CUDA context."""
    simulated = simulated_gpu_memory(record.method, settings)
    if simulated is None:
        return None if record.memory else networks_gb(settings)
    is_offloaded = bool(record.memory) or settings.get(OFFLOAD, "none") != "none"
    return simulated.offloaded_gb if is_offloaded else simulated.default_gb


def _list_errors(record: Record) -> Iterator[str]:
    """Yield the reason why a model has no video, or else the problems of its generation and its scoring."""
    if record.status != "ok":
        yield record.reason.removeprefix(f"{record.method} ")
        return
    if record.memory:
        yield f"it ran with {record.memory}"
    for name, score in record.scores.items():
        if score.status == "failed":
            yield f"error in {name}: {score.reason}"


def _inspect_video(record: Record, store: Store) -> Inspection:
    """Decode a video once. The stored content check covers its start, which is often the shared first chunk."""
    first_generated = record.first_generated_frame
    strip_frames = choose_strip_frames(record.num_frames)
    check = ContentCheck(record.fps)
    thumbnails = []
    position = 0
    for frames in store.frames(record):
        shown = [index - position for index in strip_frames if position <= index < position + len(frames)]
        thumbnails += [make_thumbnail(frames[index], STRIP_HEIGHT) for index in shown]
        generated = frames[max(0, first_generated - position) :]
        if len(generated):
            check.update(generated)
        position += len(frames)
    return Inspection(join_thumbnails(thumbnails), check.compute())


def _list_content_problems(record: Record, generated: ContentFindings) -> list[str]:
    if record.broken and not (record.first_generated_frame and generated.broken):
        return [f"the video is broken from its start ({KINDS[record.broken]})"]
    if generated.broken:
        return [f"the frames after the first chunk are broken ({KINDS[generated.broken]})"]
    problems = [f"the video {warning}" for warning in record.list_content_warnings()]
    if generated.suspect and not record.suspect:
        problems.append(f"the part after the first chunk {SUSPICIONS[generated.suspect]}")
    return problems


def _write_sheet(strips: Sequence[tuple[Record, Image.Image]], store: Store) -> None:
    try:
        rows = [(record.title if can_draw(record.title) else record.method, strip) for record, strip in strips]
        with report_style():
            sheet = compose_sheet(rows)
        encoded = io.BytesIO()
        sheet.save(encoded, format="PNG")
        log_message(f"Contact sheet: {store.write_output(SHEET_FILE, encoded.getvalue())}")
    except Exception as error:  # noqa: BLE001 - A picture must not end the run.
        log_message(f"warning: the run continues without {SHEET_FILE}: {escape_text(str(error) or repr(error))}")
