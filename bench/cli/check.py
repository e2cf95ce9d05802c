"""The command `check`: tries a plugin file or a profile against the contract."""

from __future__ import annotations

import sys
from pathlib import Path

import click

from bench._system.console import print_output
from bench.cli.options import PROFILE_HELP, set_option


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@click.option("--profile", default="mini", show_default=True, help=PROFILE_HELP)
@set_option
@click.option("--frames", type=click.IntRange(min=17), default=27, show_default=True, help="Frames per video made.")
@click.option("--size", type=click.IntRange(min=8), help="Height and width in pixels. Default: those of the profile.")
def check(file: Path, profile: str, overrides: tuple[str, ...], frames: int, size: int | None) -> None:
    """Try a FILE against the contract: a plugin file, or a profile (.toml) whose sections define methods."""
    from bench.cli.progress import show_spinner
    from bench.config.profile import load_profile
    from bench.execution.check import Check, check_plugins

    square = [f"video.height={size}", f"video.width={size}"] if size is not None else []
    source = str(file) if file.suffix == ".toml" else profile
    settings = load_profile(source, [*overrides, *square])
    checks, found = list[Check](), check_plugins(str(file), settings, frames)

    def finished() -> Check | None:
        with show_spinner(f"checking {file}"):
            return next(found, None)

    for check in iter(finished, None):
        said = ": the same" if check.detail and check.detail in [earlier.detail for earlier in checks] else check.detail
        print_output(f"{'ok  ' if check.ok else 'FAIL'} {check.plugin}: {check.check}{said}")
        checks.append(check)
    broken = sum(not check.ok for check in checks)
    print_output(f"{file}: {len(checks) - broken} of {len(checks)} checks passed")
    sys.exit(3 if broken else 0)
