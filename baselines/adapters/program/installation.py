"""Find a program's interpreter, and name what its installation lacks, without starting the program."""

import os
import shutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

import msgspec

PYTHON_COMMANDS = ("python", "python3")
"""The first words of `argv` that the `python` setting replaces."""

LAUNCHERS = ("torchrun", "accelerate")
"""Commands that run a script with their own interpreter, and must therefore come from the program's environment."""

INPUT_EXTENSIONS = (".py", ".pt", ".pth", ".ckpt", ".safetensors")
"""File extensions of the arguments that are checked even if `requires` does not list them."""


class Requirement(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A file or folder that a program needs: one table in the `requires` setting.

    A requirement applies only while `argv` or `files` names its `read_by`, or else its `path`. A profile that selects
    another checkpoint or script can therefore inherit the list unchanged.

    Attributes:
        path: Its location, relative to `cwd`.
        download: The command that downloads it when run in `cwd`. It is only printed.
        read_by: The script or configuration that contains this path, if the command itself does not name it.
    """

    path: str
    download: str = ""
    read_by: str = ""


@dataclass(frozen=True)
class Problem:
    """A missing part of a program's installation.

    Attributes:
        message: What is missing, and how to get it.
        is_fatal: False if the program may still run, for example because a fork reads its base model from elsewhere.
    """

    message: str
    is_fatal: bool


def parse_requirements(tables: Sequence[Mapping[str, str]]) -> list[Requirement]:
    """Convert the `requires` setting. Raise ValueError if an entry is invalid."""
    try:
        return msgspec.convert(tables, list[Requirement])
    except msgspec.ValidationError as error:
        raise ValueError(f'requires is invalid ({error}): write each entry as {{ path = "..." }}') from None


def select_interpreter(
    argv: Sequence[str], env: Mapping[str, str], python: str, cwd: str
) -> tuple[list[str], dict[str, str]]:
    """Return the arguments and environment variables that run a program in the environment of the interpreter `python`.

    Example:
        >>> select_interpreter(["torchrun", "main.py"], {"PATH": "/bin"}, ".venv/bin/python", "/clone")
        (['/clone/.venv/bin/torchrun', 'main.py'], {'PATH': '/clone/.venv/bin:/bin'})
    """
    program, *arguments = argv
    variables = dict(env)
    if "/" in python:
        interpreter = _locate(python, cwd)
        python = str(interpreter)
        variables["PATH"] = os.pathsep.join([str(interpreter.parent), *os.get_exec_path(env)])
        if program in LAUNCHERS:
            program = str(interpreter.with_name(program))
    if python and program in PYTHON_COMMANDS:
        program = python
    return [program, *arguments], variables


def find_executable(program: str, env: Mapping[str, str], cwd: str) -> str | None:
    """Return the file that would run if `program` were started in `cwd`, or None if there is none."""
    folder = _locate(".", cwd)
    if "/" in program:
        return shutil.which(folder / program)
    return shutil.which(program, path=os.pathsep.join(str(folder / entry) for entry in os.get_exec_path(env)))


def select_used_templates(files: Mapping[str, str], argv: Sequence[str], env: Mapping[str, str]) -> list[str]:
    """Return the templates in `files` that a program receives. A section may inherit others from a preset.

    Example:
        >>> files = {"a.yaml": "base: {file:b.yaml}", "b.yaml": "b", "c.yaml": "c"}
        >>> select_used_templates(files, ["python", "{file:a.yaml}"], {})
        ['base: {file:b.yaml}', 'b']
    """
    used: dict[str, str] = {}
    pending = [*argv, *env.values()]
    while pending:
        text = pending.pop()
        for name, template in files.items():
            if name not in used and (f"{{file:{name}}}" in text or f"{{work}}/{name}" in text):
                used[name] = template
                pending.append(template)
    return list(used.values())


def select_requirements(
    requirements: Sequence[Requirement], argv: Sequence[str], templates: Sequence[str]
) -> list[Requirement]:
    """Return the requirements that apply to a command line and its templates."""
    lines = [line.partition("#")[0] for template in templates for line in template.splitlines()]  # Without comments.
    words = [*argv, *(word.strip("\"',") for line in lines for word in line.split())]
    return [requirement for requirement in requirements if (requirement.read_by or requirement.path) in words]


def find_missing_files(
    argv: Sequence[str], templates: Sequence[str], requirements: Sequence[Requirement], cwd: str
) -> Iterator[Problem]:
    """Yield a problem for each missing requirement, and for each other script or checkpoint that `argv` names."""
    # Another first word, such as docker or ssh, may run the program on a file system that differs from this one.
    is_local = Path(argv[0]).name.startswith((*PYTHON_COMMANDS, *LAUNCHERS))
    for requirement in select_requirements(requirements, argv, templates):
        path = _locate(requirement.path, cwd)
        if _is_missing(path):
            advice = f"run `{requirement.download}` in {cwd}" if requirement.download else "download it, or correct cwd"
            reader = f", which {requirement.read_by} refers to," if requirement.read_by else ""
            yield Problem(f"{path}{reader} is missing: {advice}", is_fatal=is_local and not requirement.read_by)

    # Such an argument could also name an output file, so the program is still tried.
    listed = {requirement.path for requirement in requirements}
    for word in dict.fromkeys(argv[1:]):
        is_plain_path = not any(character in word for character in "{=: \n")
        if is_plain_path and word.endswith(INPUT_EXTENSIONS) and word not in listed:
            path = _locate(word, cwd)
            if has_clone(cwd) and _is_missing(path):
                yield Problem(f"{path} is missing: correct argv or cwd, or put the file there", is_fatal=False)


def has_clone(cwd: str) -> bool:
    """Return whether the folder `cwd` exists and may be entered."""
    return os.access(f"{_locate('.', cwd)}/", os.X_OK)


def _locate(path: str, cwd: str) -> Path:
    """Return a path relative to `cwd` as an absolute one. Links stay, as they identify a virtual environment."""
    # Unlike `Path.expanduser`, this does not raise for the home of an unknown user.
    return Path(*map(os.path.expanduser, (cwd, path))).absolute()


def _is_missing(path: Path) -> bool:
    """Return whether a path cannot be read or is an empty folder, which a failed download leaves behind."""
    if not os.access(path, os.R_OK):
        return True
    return path.is_dir() and not any(path.iterdir())
