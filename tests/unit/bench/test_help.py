"""Tests of `--help`, and of the aliases of commands and options."""

import shlex

import click
import pytest
from click.testing import CliRunner

from bench.cli import ALIASES, cli

COMMANDS = [command for name, command in cli.commands.items() if name not in ALIASES]


def render_help(*words):
    return CliRunner().invoke(cli, [*words, "--help"], prog_name="longvideo-bench", terminal_width=78).output


def parse(line):
    name, *words = shlex.split(line)
    return cli.commands[name].make_context(name, words).params


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_summary_fits_on_one_line(command):
    assert f"  {command.name:8}  {command.short_help}" in render_help().splitlines()


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_examples_are_shown_and_parse(command):
    assert command.examples
    lines = render_help(command.name).splitlines()
    for example in command.examples:
        assert f"  longvideo-bench {example}" in lines
        assert example.split()[0] == command.name
        parse(example)


@pytest.mark.parametrize("command", COMMANDS, ids=lambda command: command.name)
def test_every_visible_option_is_explained(command):
    options = [option for option in command.params if isinstance(option, click.Option) and not option.hidden]
    assert [option.name for option in options if not option.help] == []


@pytest.mark.parametrize("alias", ALIASES)
def test_command_alias_is_the_same_command(alias):
    assert cli.commands[alias] is cli.commands[alias.partition("-")[0]]


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("score --fps 16 --rate 8 --size 64x32", "score --source-fps 16 --resample-fps 8 --resize 64x32"),
        ("score --chunk 8 --first 16", "score --chunk-frames 8 --first-chunk-frames 16"),
        ("score --names {n} --max-damaged 2", "score --name-pattern {n} --max-corrupt-frames 2"),
        ("run --redo failed", "run --rerun failed"),
        ("compare a b --reference", "compare a b --frame-by-frame"),
        ("judge a.json --out results", "judge a.json --run results"),
    ],
)
def test_option_aliases_set_the_same_values(old, new):
    assert parse(new) == parse(old)
