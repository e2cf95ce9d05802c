"""The `breaks` command: show where and how a single video fails."""

from collections.abc import Sequence
from pathlib import Path

import click

from bench._system.console import escape_text, log_message, print_output
from bench._system.portability import quote_argument
from bench.cli.help import Command
from bench.cli.options import (
    SEAMS_HELP,
    profile_option,
)
from bench.errors import ConfigError


@click.command(
    cls=Command,
    short_help="Show where a single video degrades, stagnates or jumps.",
    examples=["breaks video.mp4", "breaks video.mp4 --prompt 'a red fox runs through snow'"],
    context_settings={"allow_extra_args": True},
)
@click.argument("video", type=click.Path(path_type=Path))
@click.option(
    "--prompt", default="", help="The video's prompt. Also prints the CLIP score over time. Needs CLIP's weights."
)
@click.option("--seams", default="", metavar="FRAMES", help=SEAMS_HELP)
@profile_option("", "The settings of the metrics. Default: each metric's own defaults.")
def breaks(video: Path, prompt: str, seams: str, profile: str) -> None:
    """Show when VIDEO first fails, and where it degrades, repeats, stagnates or jumps.

    This is a quick look at one file, without a results folder.
    """
    _require_single_video(video, click.get_current_context().args)

    from bench.analysis.temporal.onset_breaks import describe_detector_notes
    from bench.analysis.temporal.single_video import has_cut_network, score_and_find_breaks
    from bench.analysis.temporal.survival_times import read_file_stability
    from bench.planning.scoring_settings import parse_seams
    from bench.report_content.sentences.outcomes import describe_video
    from bench.reporting.tables.break_descriptions import (
        describe_clip_score,
        describe_file_cuts,
        describe_seam_faults,
        describe_skipped_checks,
        describe_slight_degradation,
        format_breaks,
    )
    from bench.reporting.terminal.screen import detect_screen
    from metrics.content import KINDS

    seam_frames = parse_seams(seams, None, None)
    if has_cut_network() and video.exists():
        log_message("note: detecting cuts with the TransNetV2 network; this is slow on a CPU")
    scored, events = score_and_find_breaks(video, prompt, seam_frames, profile)
    for flag in scored.condition.flags():
        log_message(f"warning: {escape_text(str(video))}: {flag}")
    if scored.broken:
        print_output(f"The video is broken from the start ({KINDS[scored.broken]}), and counts as failed at 0 s.")
        return
    for warning in scored.content_warnings:
        print_output(f"The video {warning}.")
    for note in (*describe_detector_notes(scored.scores), *describe_file_cuts(scored)):
        log_message(f"note: {note}")
    if stability := read_file_stability(scored):
        sentences = filter(None, [describe_video(stability), describe_slight_degradation(stability)])
        print_output(f"{' '.join(sentences)}\n")
    faults = describe_seam_faults(scored, seam_frames)
    if scored.scores["stillness"].value == 100:
        faults.append("The video is frozen from its first frame to its last.")
    # A failure from the start is not listed as a break, but "No break found" would contradict it.
    has_failed = stability is not None and stability.onset is not None
    is_flawless = not (events or faults or has_failed)
    if events or is_flawless:
        print_output(format_breaks(events, detect_screen()))
    for sentence in faults:
        print_output(sentence)
    if "clip" in scored.scores and (sentence := describe_clip_score(scored.scores["clip"])):
        print_output(sentence)
    skipped = {name: scored.scores[name].reason for name in scored.lacking}
    for sentence in describe_skipped_checks(skipped):
        log_message(sentence)


def _require_single_video(path: Path, other_paths: Sequence[str]) -> None:
    """Raise `ConfigError` for several files, and for a folder that holds videos instead of the frames of one video."""
    from bench.inputs.folders import VIDEO_EXTENSIONS
    from metrics.decoding.images import IMAGE_EXTENSIONS

    if other_paths:
        problem = f"{len(other_paths) + 1} paths were given"
        arguments = "FOLDER"
    elif path.is_dir() and (entries := list(path.iterdir())):
        extensions = {entry.suffix.lower() for entry in entries}
        if extensions & IMAGE_EXTENSIONS and not extensions & VIDEO_EXTENSIONS:
            return
        problem = f"{path} is not a folder of frames"
        arguments = quote_argument(str(path))
    else:
        return
    raise ConfigError(f"breaks reads one video, but {problem}. For several, run: python -m bench score {arguments}")
