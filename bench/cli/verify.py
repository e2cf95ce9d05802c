"""The `verify` command: check every file of a results folder."""

import sys
from pathlib import Path

import click

from bench._system.console import print_output
from bench.cli.help import Command
from bench.errors import StoreError


@click.command(cls=Command, short_help="Find corrupt files in a results folder.", examples=["verify results/scores"])
@click.argument("run", required=False)
def verify(run: str | None) -> None:
    """Read every file in the results folder RUN and list the corrupt ones. Nothing is changed.

    RUN defaults to the latest folder under results/. Exits with 4 if a file is corrupt or cannot be read, or if a
    video did not continue the stored first chunk.
    """
    from bench.store.inspection.mixed_videos import format_repair_command, name_mixed_videos
    from bench.store.inspection.verify import verify as verify_store
    from bench.store.run_to_report import find_latest_run
    from bench.store.store import open_store

    store = open_store(run or str(find_latest_run(Path("results"))))
    result = verify_store(store)
    for sentence in (*result.damage, *result.unread, *result.away):
        print_output(sentence)
    if result.mixed:
        for line in name_mixed_videos(result.mixed):
            print_output(line)
        print_output(f"To generate only these videos again: {format_repair_command(store)}")
    print_output(f"{store}: {result.sentence()}")
    sys.exit(StoreError.exit_code if result.damage or result.unread or result.mixed else 0)
