"""The command line. Each command imports what it needs when it runs, so that `--help` stays fast."""

import itertools
import os
import sys
from collections.abc import Sequence
from io import StringIO
from pathlib import Path

import click

from bench._system.console import print_stderr
from bench._system.garbage_collection import collect_less_often, keep_freed_memory
from bench._system.portability import configure_output_streams, expand_arguments, join_arguments, path_encoding_errors
from bench.cli import audit, breaks, check, compare, doctor, export, fetch, judge, report, run, score, validate, verify
from bench.cli import list as list_
from bench.cli.command_advice import LateInterrupt
from bench.cli.help import CommandGroup
from bench.cli.options import COMMAND_LINE
from bench.config.environment import (
    plain_arguments,
    prefer_our_packages,
    stay_offline,
    stop_busy_waiting,
    use_file_backend,
)
from bench.errors import (
    BenchError,
    ConfigError,
    StoreError,
    TerminationHandler,
    require_supported_platform,
    storage_errors,
)
from bench.execution.thread_pools import choose_command_limit

COMMANDS_BY_PURPOSE = {
    "Evaluate videos": (run.run, score.score, breaks.breaks),
    "Analyze results": (report.report, compare.compare, judge.judge, export.export),
    "Set up": (list_.list_, doctor.doctor, fetch.fetch),
    "Check correctness": (check.check, verify.verify, audit.audit, validate.validate),
}

ALIASES = {
    "check-plugin": check.check,
    "verify-run": verify.verify,
    "audit-table": audit.audit,
    "validate-metrics": validate.validate,
}
"""Longer names that tell the four checking commands apart."""

POSIX_COMMANDS = (run.run, check.check, validate.validate)
"""The commands that generate videos, and therefore need WSL on Windows."""

SCRIPT = "longvideo-bench"
"""Name of the installed command."""


@click.group(
    cls=CommandGroup,
    sections=COMMANDS_BY_PURPOSE,
    aliases=ALIASES,
    context_settings={"help_option_names": ["-h", "--help"]},
)
@click.version_option(package_name="longvideo-bench")
@click.pass_context
def cli(context: click.Context) -> None:
    """Generate, score and compare long text-to-video outputs.

    For StreamingT2V's Table 1 and its stability curves, use `run --methods all` and then `report`. To evaluate your
    own videos, use `score` and then `report`. `COMMAND --help` shows examples.

    A method is a model that generates videos. A profile is a named set of settings, and a protocol is a profile that
    reproduces the evaluation of a paper. A bundle is a .zip file of results, written by `report --bundle`.
    """
    if cli.commands[str(context.invoked_subcommand)] in POSIX_COMMANDS:
        require_supported_platform()
    if context.invoked_subcommand != "fetch":
        stay_offline()
    if context.invoked_subcommand in ("run", "score"):
        context.with_resource(choose_command_limit().apply())


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the command line. An expected error prints one message and exits with that error's exit code."""
    sys.stdout = sys.stdout or Path(os.devnull).open("w")  # noqa: SIM115 - stdout is None after `>&-`
    configure_output_streams()
    prefer_our_packages()
    from generators.supervision.lost_readers import ignore_lost_readers  # Until now, a user's module could shadow it.

    ignore_lost_readers()
    stop_busy_waiting()
    use_file_backend()
    collect_less_often()
    keep_freed_memory()
    words = _strip_comment(sys.argv[1:] if arguments is None else arguments)
    termination = TerminationHandler()
    try:
        # `score` expands wildcards itself, because a pattern also says which videos form a model.
        words = expand_arguments(words, wildcards=words[:1] != ["score"])
        with storage_errors(), path_encoding_errors(), plain_arguments(), termination:
            cli.main(args=words, prog_name=_get_program_name(), standalone_mode=False, obj=COMMAND_LINE)
    except click.exceptions.Abort as abort:
        if isinstance(abort.__cause__, EOFError):  # Click takes it for Ctrl-D at a prompt, but no command prompts.
            raise abort.__cause__ from None
        command = join_arguments([*_get_program_name().split(), *words])
        if isinstance(abort.__cause__, LateInterrupt):
            command = abort.__cause__.resume_command
        kept = "Finished videos are kept. " if words[:1] in (["run"], ["score"]) else ""
        print_stderr(f"\ninterrupted. {kept}To resume, run: {command}")
        sys.exit(143 if termination.seen else 130)
    except click.ClickException as error:
        message = StringIO()
        error.show(message)
        print_stderr(message.getvalue().rstrip("\n"))
        sys.exit(ConfigError.exit_code)
    except BenchError as error:
        print_stderr(f"error: {error}")
        sys.exit(error.exit_code)
    except PermissionError as error:
        if not error.filename:
            raise
        print_stderr(f"error: {error.filename}: {error.strerror}. Ask its owner for access, or use another path")
        sys.exit(StoreError.exit_code)
    except _import_metric_error() as error:
        print_stderr(f"error: {error}")
        sys.exit(ConfigError.exit_code)
    except ModuleNotFoundError as error:
        from metrics.errors import missing_package_hint

        if not missing_package_hint(error):
            raise
        print_stderr(f"error: this command {missing_package_hint(error)}")
        sys.exit(ConfigError.exit_code)


def _strip_comment(words: Sequence[str]) -> list[str]:
    """Drop a lone `#` and all that follows. Interactive zsh passes the comment of a pasted line on as arguments."""
    return [*itertools.takewhile(lambda word: word != "#", words)]


def _get_program_name() -> str:
    """Return the name under which the program was started. Shell completion works only for `longvideo-bench`."""
    return SCRIPT if Path(sys.argv[0]).stem == SCRIPT else "python -m bench"


def _import_metric_error() -> type[Exception]:
    """Return `MetricError`. The import is deferred until an exception has to be matched against it."""
    from metrics.errors import MetricError

    return MetricError
