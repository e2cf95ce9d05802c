"""The command `breaks`: says where a video breaks, and how."""

from __future__ import annotations

from pathlib import Path

import click

from bench._system.console import log_message, print_output
from bench.cli.options import PROFILE_HELP


@click.command()
@click.argument("video", type=click.Path(path_type=Path))
@click.option(
    "--prompt", default="", help="The video's prompt. Enables detection of drift away from it; needs CLIP's weights."
)
@click.option("--seams", default="", help="First frame of every chunk but the first: 16,24,32.")
@click.option("--profile", default="", help=f"Gives the settings of the metrics. {PROFILE_HELP} Default: their own.")
def breaks(video: Path, prompt: str, seams: str, profile: str) -> None:
    """Show how long a VIDEO holds up, and where it degrades, stagnates or jumps."""
    from bench.analysis.leaderboard.headline import describe_video
    from bench.analysis.temporal.single_video import score_and_find_breaks
    from bench.analysis.temporal.stability import read_stability
    from bench.planning.scoring_settings import parse_seams
    from bench.reporting.tables.breaks import describe_skipped_checks, format_breaks

    scored, found = score_and_find_breaks(video, prompt, parse_seams(seams, None, None), profile)
    fps = scored.probe.fps if scored.probe.fps_known else 0.0
    if stability := read_stability(scored.scores, scored.num_frames, fps):
        print_output(f"{describe_video(stability)}\n")
    print_output(format_breaks(found))
    if scored.scores["stillness"].value == 100:
        print_output("The video is frozen from its first frame to its last.")
    lacking = {name: scored.scores[name].reason for name in scored.lacking}
    for sentence in describe_skipped_checks(lacking | ({} if prompt else {"clip": "pass the prompt with --prompt"})):
        log_message(sentence)
