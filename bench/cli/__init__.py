"""The command line: parses, calls, prints. Everything else is imported when a command needs it."""

from __future__ import annotations

import itertools
import os
import shlex
import sys
from collections.abc import Sequence
from io import TextIOWrapper
from pathlib import Path

import click

from bench._system.console import log_message
from bench.cli import audit, breaks, check, compare, doctor, fetch, judge, report, run, score, validate, verify
from bench.cli import list as list_
from bench.config.environment import stay_offline
from bench.errors import BenchError, ConfigError, require_supported_platform, storage_errors

COMMANDS = (
    *(run.run, score.score, report.report, compare.compare, breaks.breaks, judge.judge, audit.audit, verify.verify),
    *(list_.list_, check.check, validate.validate, doctor.doctor, fetch.fetch),
)

SCRIPT = "longvideo-bench"
"""Name of the installed command."""


@click.group(context_settings={"help_option_names": ["-h", "--help"]})
@click.version_option(package_name="longvideo-bench")
@click.pass_context
def cli(context: click.Context) -> None:
    """A benchmark for long text-to-video: who continues a shared first chunk without cuts, drift or standstill?"""
    if context.invoked_subcommand != "fetch":
        stay_offline()


for command in COMMANDS:
    cli.add_command(command)


def main(arguments: Sequence[str] | None = None) -> None:
    """Runs the command line; ends the process with the exit code of the error, if there is one."""
    sys.stdout = sys.stdout or Path(os.devnull).open("w")  # noqa: SIM115 - it was closed, as by `>&-`
    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, TextIOWrapper):
            stream.reconfigure(errors="backslashreplace")  # Python raises for characters that a terminal lacks
    words = _without_comment(sys.argv[1:] if arguments is None else arguments)
    try:
        require_supported_platform()
        with storage_errors():
            cli.main(args=words, prog_name=_program(), standalone_mode=False)
    except click.exceptions.Abort:
        log_message(
            f"\ninterrupted; finished cells are kept. This goes on: {shlex.join([*_program().split(), *words])}"
        )
        sys.exit(130)
    except click.ClickException as error:
        error.show()
        sys.exit(ConfigError.exit_code)
    except BenchError as error:
        log_message(f"error: {error}")
        sys.exit(error.exit_code)
    except _metric_errors() as error:
        log_message(f"error: {error}")
        sys.exit(ConfigError.exit_code)
    except ModuleNotFoundError as error:
        from metrics.errors import missing_package_hint

        if not missing_package_hint(error):
            raise
        log_message(f"error: this command {missing_package_hint(error)}")
        sys.exit(ConfigError.exit_code)


def _without_comment(words: Sequence[str]) -> list[str]:
    """Returns the words before a lone `#`: zsh hands on the comment of a line that was pasted from the manual."""
    return [*itertools.takewhile(lambda word: word != "#", words)]


def _program() -> str:
    """Returns the name of the command as it was called; shells complete `longvideo-bench` only."""
    return SCRIPT if Path(sys.argv[0]).stem == SCRIPT else "python -m bench"


def _metric_errors() -> type[Exception]:
    """Returns the base class of the errors of `metrics`, imported only once something has gone wrong."""
    from metrics.errors import MetricError

    return MetricError
