"""Tests of `--help`, of the aliases of commands and options, and of repeated options."""

import re
import shlex

import click
import pytest
from click.testing import CliRunner

from bench.cli import ALIASES, cli
from bench.cli.options import fold_run_settings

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


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("score a --method Ours b --method Base", "--method is given 2 times.*one command per model"),
        ("score a --prompts=a.txt --prompts b.txt", "--prompts is given 2 times"),
        ("score a --size 8x8 --resize 4x4", "--size is given 2 times"),
        ("run --seeds 0 --seeds 1 --seeds 2", "--seeds is given 3 times.*commas"),
        ("report --methods a --methods b", "--methods is given 2 times.*commas"),
        ("compare a b --metrics clip --metrics mawe", "--metrics is given 2 times.*commas"),
        ("fetch clip --set a.token=secret1 --set a.b=1 --set a.token=secret2", "--set a.token is given 2 times"),
    ],
)
def test_repeated_option_gets_one_warning(line, warning, capsys):
    parse(line)
    (message,) = capsys.readouterr().err.splitlines()
    assert re.match(f"warning: {warning}", message)
    assert "secret" not in message


def test_repeated_option_keeps_its_last_value():
    values = parse("score a --method Ours b --method Base")
    assert (values["paths"], values["method"]) == (("a", "b"), "Base")


@pytest.mark.parametrize(
    "line",
    [
        "score a --fps 16 b --fps 16 --dry-run --dry-run",
        "run --plugin a.py --plugin b.py --set a.b=1 --set a.c=2",
        "score --title --method --method Ours -- --method b",
    ],
)
def test_repeats_that_drop_nothing_get_no_warning(line, capsys):
    parse(line)
    assert not capsys.readouterr().err


@pytest.mark.parametrize("workers", [2, 4])
def test_option_that_overrides_set_gets_a_warning(workers, capsys):
    values = fold_run_settings(parse(f"run --workers 2 --set run.workers={workers}"))
    assert values["overrides"] == {"run.workers": 2}
    assert ("--set run.workers is ignored" in capsys.readouterr().err) == (workers != 2)
