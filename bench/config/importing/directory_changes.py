"""Find out from a plugin's source code which folders it may enter with `chdir`, and which settings are paths."""

import ast
import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.config.importing.local_imports import parse_file

PATH_FUNCTION = re.compile(r"(\w+\.)*(Path|open|listdir|scandir|walk|load|load_file|from_pretrained|path\.\w+)")
"""The functions whose first argument is a path."""


class FolderParts(NamedTuple):
    """The parts from which a plugin computes the argument of `chdir`.

    Attributes:
        literals: The string literals.
        settings: The names of the settings.
        variables: The names of all other variables, such as `__file__`.
    """

    literals: set[str]
    settings: set[str]
    variables: set[str]


def trace_directory_changes(files: Sequence[Path], setting_names: Collection[str]) -> FolderParts:
    """Follow the arguments of all calls of `chdir` back through variables, parameters and return values."""
    nodes = [node for file in files for node in ast.walk(parse_file(file))]
    arguments = _list_arguments(nodes)
    sources = _list_sources(nodes, arguments)
    parts = FolderParts(set(), set(), set())
    pending = list(arguments["chdir"])
    while pending:
        for node in ast.walk(pending.pop()):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                parts.literals.add(node.value)
            elif isinstance(node, ast.Attribute) and node.attr in setting_names:
                parts.settings.add(node.attr)
            elif name := _get_name(node):
                parts.variables.add(name)
                pending += sources.pop(name, [])
    return parts


def find_path_attributes(files: Sequence[Path]) -> set[str]:
    """Return the attributes with which a path starts, such as "model" for `Path(self.model)` or `f"{self.model}/a"`."""
    starts: list[ast.expr] = []
    for node in (node for file in files for node in ast.walk(parse_file(file))):
        match node:
            case ast.Call(func=function, args=[first, *_]) if PATH_FUNCTION.fullmatch(ast.unparse(function)):
                starts.append(first)
            case ast.JoinedStr(values=[ast.FormattedValue(value=first), ast.Constant(value=str(rest)), *_]):
                if rest.startswith("/"):
                    starts.append(first)
    return {start.attr for start in starts if isinstance(start, ast.Attribute)}


def _list_arguments(nodes: Sequence[ast.AST]) -> defaultdict[str, list[ast.expr]]:
    """Return the arguments of all calls, by the name of the function."""
    arguments: defaultdict[str, list[ast.expr]] = defaultdict(list)
    for node in nodes:
        if isinstance(node, ast.Call):
            arguments[_get_name(node.func)] += [*node.args, *(keyword.value for keyword in node.keywords)]
    return arguments


def _list_sources(nodes: Sequence[ast.AST], arguments: defaultdict[str, list[ast.expr]]) -> dict[str, list[ast.expr]]:
    """Return the expressions that may give each variable, parameter or function its value, whatever its scope."""
    sources = defaultdict(list)
    for node in nodes:
        if isinstance(node, ast.Assign):
            for target in node.targets:
                sources[_get_name(target)].append(node.value)
        elif isinstance(node, ast.AnnAssign) and node.value is not None:
            sources[_get_name(node.target)].append(node.value)
        elif isinstance(node, ast.FunctionDef):
            returns = [inner for inner in ast.walk(node) if isinstance(inner, ast.Return)]
            sources[node.name] += [statement.value for statement in returns if statement.value is not None]
            for parameter in (*node.args.args, *node.args.kwonlyargs):
                sources[parameter.arg] += arguments[node.name]
    return {name: values for name, values in sources.items() if name not in ("", "self")}


def _get_name(node: ast.AST) -> str:
    """Return the name of a variable or an attribute, or "" for any other node."""
    if isinstance(node, ast.Attribute):
        return node.attr
    return node.id if isinstance(node, ast.Name) else ""
