"""Run a command in this process, and read the line that closes `run` and `score`."""

import re
import shlex
from typing import NamedTuple

from bench.cli import cli, main

CLOSING_LINE = re.compile(
    r"^(?P<folder>.+?): (?P<counts>\d+ videos? ok[^.\n]*)\."
    r"(?: This was shard (?P<shard>\S+)\. Whole run: (?P<whole_run>[^.\n]*)\.)? ?(?:Next: )?(?P<advice>.*)$",
    re.MULTILINE,
)


class Output(NamedTuple):
    out: str
    err: str

    @property
    def text(self):
        return self.out + self.err


class ClosingLine(NamedTuple):
    folder: str
    counts: dict
    advice: str
    shard: str | None = None
    whole_run: dict | None = None


def override(*words):
    """Return a command without the values that later ones override, so that a test can vary a base command."""
    parameters = cli.commands[words[0]].params if words and words[0] in cli.commands else ()
    options = {name: option for option in parameters if not getattr(option, "is_flag", True) for name in option.opts}
    kept = {}
    remaining = iter(enumerate(words))
    for position, word in remaining:
        if word not in options or position == len(words) - 1:
            kept[position] = [word]
            continue
        _, value = next(remaining)
        key = value.partition("=")[0] if word == "--set" else position if options[word].multiple else ""
        kept.pop((options[word].name, key), None)
        kept[options[word].name, key] = [word, value]
    return [word for group in kept.values() for word in group]


def call(*words):
    """Run a command and return its exit code. Later options override earlier ones, which the product would refuse."""
    try:
        main(override(*words))
    except SystemExit as ended:
        return int(ended.code or 0)
    return 0


class CommandRunner:
    """The fixture `run_command`."""

    def __init__(self, capsys):
        self._capsys = capsys

    def __call__(self, line, *words, code=0):
        """Check a command's exit code, and return its output. `line` is split as by a shell, and `words` are not."""
        self._capsys.readouterr()
        actual = call(*shlex.split(line), *map(str, words))
        output = Output(*self._capsys.readouterr())
        assert actual == code, f"exit code {actual} instead of {code}:\n{output.text}"
        return output


def read_closing_line(output):
    """Parse the last closing line of the output. Only test_run_outcome.py pins its wording."""
    matches = list(CLOSING_LINE.finditer(output))
    assert matches, f"the output has no closing line:\n{output}"
    line = matches[-1]
    whole_run = _parse_counts(line["whole_run"]) if line["shard"] else None
    return ClosingLine(line["folder"], _parse_counts(line["counts"]), line["advice"], line["shard"], whole_run)


def read_counts(output):
    """Return the counts of the closing line, such as {"ok": 3, "failed": 1, "not computed": ["clip"]}."""
    return read_closing_line(output).counts


def _parse_counts(text):
    ok, planned, rest = re.fullmatch(r"(\d+)(?: of (\d+))? videos? ok(.*)", text).groups()
    counts = {"ok": int(ok)}
    if planned:
        counts["planned"] = int(planned)
    for number, label in re.findall(r", (\d+) (?:corrupt files? )?([^,]+)", rest):
        counts[label] = int(number)
    if metrics := re.search(r", (\D.*) not computed", rest):
        counts["not computed"] = re.split(", | and ", metrics[1])
    return counts
