"""Find the words of a command line that may be paths, also inside the line that it passes to a shell.

Example:
    >>> list_path_words(["sh", "-c", "cd repo && python -u run.py --ckpt=last.pt > log.txt"], Path())
    ['repo/python', 'repo/run.py', 'repo/last.pt']
"""

import os
import re
import shlex
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import Path

from baselines.adapters.program.installation import LAUNCHERS, PYTHON_COMMANDS
from bench.identity.environments import find_environment
from generators.supervision.startup.sitecustomize import COMPILER_PATHS

SHELL_OPTION = re.compile(r"-[a-z]*c")
"""The option that precedes a shell's line, such as -c or -lc."""

SHELLS = frozenset({"bash", "dash", "sh", "zsh"})

SEPARATORS = frozenset(";&|()\n")


def list_path_words(argv: Sequence[str], folder: Path) -> list[str]:
    """Return the possible paths relative to the working directory `folder`, without those of an interpreter."""
    words = dict.fromkeys(_list_words(argv))
    return [word for word in words if find_environment(folder / os.path.expanduser(word)) is None]  # noqa: PTH111


def is_python_call(argv: Sequence[str]) -> bool:
    """Return whether a command starts Python directly, and not through a shell or another program."""
    return Path(argv[0]).name.startswith((*PYTHON_COMMANDS, *LAUNCHERS))


def list_shell_words(text: str) -> Iterator[str]:
    """Yield the possible paths in a shell's line or script. They follow its `cd` commands."""
    directory = ""
    for argv in _split_commands(text):
        if argv[0] == "cd" and len(argv) == 2:
            directory = directory if "$" in argv[1] else _join(directory, argv[1])
        else:
            yield from (_join(directory, word) for word in _list_words(argv))


def _list_words(argv: Sequence[str]) -> Iterator[str]:
    program, *arguments = argv
    shell = next((index for index, word in enumerate(argv) if Path(word).name in SHELLS), len(argv))
    for option, line in pairwise(argv[shell:]):
        if SHELL_OPTION.fullmatch(option):
            yield from list_shell_words(line)
            return
    if not Path(program).is_absolute() or Path(program).suffix in (".py", ".sh"):  # Otherwise it is an interpreter.
        arguments.insert(0, program)
    for argument in arguments:
        if not argument.startswith("-"):
            yield argument
        name, _, value = argument.partition("=")
        if value and all(name != variable for variable, _, _ in COMPILER_PATHS):
            yield value
    for option, module in pairwise(argv):
        if option == "-m":
            yield from (module.replace(".", "/") + ending for ending in (".py", "/__main__.py"))


def _split_commands(text: str) -> Iterator[list[str]]:
    """Yield the words of each command, without the targets of its redirected output."""
    lexer = shlex.shlex(re.sub(r"(?m)(^|\s)#.*|\\\n", " ", text), posix=True, punctuation_chars="();<>|&\n")
    lexer.whitespace = " \t\r"
    lexer.whitespace_split = True
    lexer.commenters = ""
    try:
        tokens = list(lexer)
    except ValueError:  # A here-document may have a single quotation mark.
        tokens = text.split()
    argv: list[str] = []
    for previous, token in pairwise(["", *tokens, ";"]):
        if token and SEPARATORS.issuperset(token):
            yield from filter(None, [argv])
            argv = []
        elif token.strip("<>&") and not previous.endswith(">"):
            argv.append(token)


def _join(directory: str, word: str) -> str:
    return word if not directory or word.startswith("~") else Path(directory, word).as_posix()
