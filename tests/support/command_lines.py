"""Run a command of the benchmark, or check a command line without running it."""

from __future__ import annotations

from click.testing import CliRunner, Result

from bench.cli import cli


def bench(*arguments: str) -> Result:
    result = CliRunner().invoke(cli, arguments)
    assert result.exit_code == 0, result.output + repr(result.exception)
    return result
