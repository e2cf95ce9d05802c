"""The `export` command: write the videos of a run as MP4 files."""

from contextlib import closing
from pathlib import Path

import click

from bench._system.console import count_noun, escape_text, print_output
from bench._system.urls import require_local_output
from bench.cli.help import Command
from bench.errors import ConfigError, StoreError


@click.command(
    cls=Command,
    short_help="Write the generated videos as MP4 files.",
    examples=[
        "export results/table1 --out videos",
        "export results/table1 --methods ours --lossless --out exact",
        "export results/scores --side-by-side --methods base,ours=Ours --out project-page",
    ],
)
@click.argument("run", required=False)
@click.option("--out", required=True, metavar="DIR", help="The output directory.")
@click.option("--methods", default="", metavar="A,B", help="As in `report`.")
@click.option("--prompts", default="", metavar="LIST|shared", help="As in `report`.")
@click.option("--lossless", is_flag=True, help="Keep every pixel, with FFV1 instead of H.264. Browsers cannot play it.")
@click.option(
    "--first-chunks",
    is_flag=True,
    help="Instead of the videos, write the shared first chunks without loss, and their last frames as PNG files.",
)
@click.option(
    "--side-by-side",
    is_flag=True,
    help="For viewing, write one file per prompt and seed, with the models in a grid. Also takes videos from `score`.",
)
def export(
    run: str | None, out: str, methods: str, prompts: str, lossless: bool, first_chunks: bool, side_by_side: bool
) -> None:
    """Write the videos that the report of RUN counts as MODEL/PROMPT-INDEX.mp4.

    RUN defaults to the latest folder under results/. To resume, repeat the command.
    """
    from bench.export.write import export_first_chunks, export_videos
    from bench.inputs.export_names import FIRST_CHUNKS_FOLDER, MANIFEST_FILE, PROMPTS_SUFFIX
    from bench.reporting.terminal.steps import StepProgress
    from bench.store.bundles import is_bundle, is_unpacked_bundle
    from bench.store.run_to_report import find_run_to_report
    from bench.store.store import open_store

    if side_by_side and (lossless or first_chunks):
        other = "--lossless" if lossless else "--first-chunks"
        raise ConfigError(f"--side-by-side cannot be combined with {other}. Run a separate export for each")
    require_local_output(out)
    run = run or str(find_run_to_report(Path("results")))
    if is_bundle(run) or is_unpacked_bundle(store := open_store(run)):
        raise ConfigError(f"{escape_text(run)}: a bundle has no videos. Pass the results folder that it was made from")
    with closing(StepProgress("reading the results")) as progress:
        if side_by_side:
            from bench.export.side_by_side.write import export_side_by_side

            summary = export_side_by_side(store, Path(out), methods, prompts, progress)
        elif first_chunks:
            summary = export_first_chunks(store, Path(out), methods, prompts, progress)
        else:
            summary = export_videos(store, Path(out), methods, prompts, progress, lossless=lossless)
    noun = "first chunk" if first_chunks else "video"
    if num_videos := summary.num_written + summary.num_kept:
        kept = f", of which {summary.num_kept} were already there" if summary.num_kept else ""
        print_output(f"{escape_text(out)}: {count_noun(num_videos, noun)} exported{kept}.")
        if first_chunks:
            print_output(f"{FIRST_CHUNKS_FOLDER}/{MANIFEST_FILE} has their prompts, seeds and last frames.")
        elif not side_by_side:
            print_output(f"Their prompts are in {MANIFEST_FILE} for `score`, and in MODEL{PROMPTS_SUFFIX} for VBench.")
    if summary.errors:
        problem = f"{count_noun(len(summary.errors), noun)} could not be exported. Fix the causes, and export again:"
        raise StoreError("\n".join([problem, *summary.errors]))
    store.raise_if_corrupt()
