"""Tests of `--help`, of the aliases of commands and options, and of repeated options."""

import re
import shlex

import click
import pytest
from click.testing import CliRunner

from bench.cli import ALIASES, cli
from bench.cli.options import fold_run_settings
from bench.errors import ConfigError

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
    ("line", "advised"),
    [
        (
            "score a --method A b --method B --out o",
            "score a --method A --out o;score b --method B --out o",
        ),
        ("score a --prompts=a.txt --prompts b.txt", "score a --prompts b.txt"),
        ("score a --size 8x8 --resize 4x4", "score a --size 4x4"),
        ("run --seeds 0 --seeds 1 --seeds 2,0 --dry-run", "run --seeds 0,1,2 --dry-run"),
        ("report --methods a --methods b", "report --methods a,b"),
        ("compare a b --metrics clip --metrics mawe", "compare a b --metrics clip,mawe"),
    ],
)
def test_an_option_with_two_values_is_refused_with_the_commands_that_work(line, advised):
    with pytest.raises(ConfigError, match=r"^--\w+: given several times") as refusal:
        parse(line)
    commands = re.findall(r"python -m bench ([^`&]+)", str(refusal.value))
    assert list(map(parse, commands)) == list(map(parse, advised.split(";")))


def test_a_setting_with_two_values_is_refused_without_showing_them():
    with pytest.raises(ConfigError, match=r"--set a\.token: given several times") as refusal:
        parse("fetch clip --set a.token=secret1 --set a.b=1 --set a.token=secret2")
    assert "secret" not in str(refusal.value)


@pytest.mark.parametrize(
    "line",
    [
        "score a --fps 16 b --fps 16 --dry-run --dry-run",
        "run --set a.b=1 --set 'a.b = 1'",
        "run --plugin a.py --plugin b.py --set a.b=1 --set a.c=2",
        "score --title --method --method Ours -- --method b",
    ],
)
def test_repeats_that_drop_nothing_are_accepted(line, capsys):
    parse(line)
    assert not capsys.readouterr().err


def test_an_option_must_agree_with_its_setting():
    assert fold_run_settings(parse("run --workers 2 --set run.workers=2"))["overrides"] == {"run.workers": 2}
    with pytest.raises(ConfigError, match=r"--set run\.workers cannot take effect"):
        fold_run_settings(parse("run --workers 2 --set run.workers=4"))
