"""Run a command of the benchmark, or check a command line without running it."""

import importlib.util
from pathlib import Path

import click
from click.testing import CliRunner, Result

from bench.cli import cli
from tests.conftest import REPOSITORY
from tests.support.commands import override


def bench(*arguments: str) -> Result:
    result = CliRunner().invoke(cli, override(*arguments))
    assert result.exit_code == 0, result.output + repr(result.exception)
    return result


def unknown_words(module: str, words: list[str]) -> list[str]:
    """Return the words of a command line that the command does not recognize."""
    if module == "bench" and words:
        command = cli.commands.get(words[0])
        if command is None:
            return words[:1]
        try:
            command.make_parser(click.Context(command)).parse_args(words[1:])
        except click.UsageError as error:
            return [str(error)]
        return []
    found = importlib.util.find_spec(module)
    if found is None or found.origin is None:
        return [module]
    source = Path(found.origin).read_text(encoding="utf-8")
    entry_point = Path(found.origin).with_name("__main__.py")
    if found.submodule_search_locations and entry_point.is_file():
        source += entry_point.read_text(encoding="utf-8")
    if "from generators.mini.train import" in source:
        source += (REPOSITORY / "generators/mini/train.py").read_text(encoding="utf-8")
    return [word for word in words if word.startswith("--") and f'"{word}"' not in source]
