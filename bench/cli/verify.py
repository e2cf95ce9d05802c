"""The command `verify`: checks every file of a run."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from bench._system.console import print_output
from bench.errors import StoreError


@click.command()
@click.argument("run", required=False)
def verify(run: str | None) -> None:
    """Read every file of a RUN (default: the latest under results/) and say which are damaged; change nothing."""
    from bench.store.store import find_latest_run, open_store
    from bench.store.verify import verify as verify_store

    store = open_store(run or str(find_latest_run(Path("results"))))
    found = verify_store(store)
    for sentence in (*found.damage, *found.unread, *found.away):
        print_output(sentence)
    print_output(f"{store}: {found.sentence()}")
    sys.exit(StoreError.exit_code if found.damage or found.unread else 0)
