"""Find the variables through which a method passes values to a metric. The source code is read, but not run."""

import ast
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from bench.config.importing.local_imports import parse_file

Function = ast.FunctionDef | ast.AsyncFunctionDef
Definition = Function | ast.ClassDef


def find_shared_variables(
    method_class: str, method_files: Sequence[Path], metric_class: str, metric_files: Sequence[Path]
) -> dict[Path, list[str]]:
    """Return, for each file of both plugins, the variables that the method may change and the metric may read."""
    common_files = [file for file in method_files if file in metric_files]
    if not common_files:
        return {}
    changed = {name for code in _list_used_code(method_class, method_files) for name in _list_changed_names(code)}
    read = {name for code in _list_used_code(metric_class, metric_files) for name in _list_names(code)}
    variables = {file: sorted(changed & read & set(_list_variables(parse_file(file)))) for file in common_files}
    return {file: names for file, names in variables.items() if names}


def _list_used_code(class_name: str, files: Sequence[Path]) -> list[ast.stmt]:
    """Return the definition of a class, and those of the top-level names to which it refers, directly or not."""
    statements = [statement for file in files for statement in parse_file(file).body]
    used: list[ast.stmt] = []
    seen = {class_name}
    queue = [class_name]
    while queue:
        name = queue.pop()
        for statement in statements:
            if name in _list_defined_names(statement):
                used.append(statement)
                new_names = _list_names(statement) - seen
                seen |= new_names
                queue += new_names
    return used


def _list_variables(module: ast.Module) -> Iterator[str]:
    """Yield the names that can hold a value between calls: those of a module and of its classes, and `os.environ`."""
    yield "environ"
    for statement in module.body:
        yield from _list_defined_names(statement)
    for node in ast.walk(module):
        if isinstance(node, ast.Global):
            yield from node.names
        elif isinstance(node, ast.ClassDef):
            yield from (name for member in node.body for name in _list_defined_names(member))


def _list_defined_names(statement: ast.stmt) -> set[str]:
    if isinstance(statement, Definition):
        return {statement.name}
    if isinstance(statement, ast.ImportFrom):
        return {alias.asname for alias in statement.names if alias.asname}
    return _list_assigned_names(ast.walk(statement))


def _list_changed_names(code: ast.stmt) -> Iterator[str]:
    """Yield the names that the functions in some code assign to or mutate, apart from their local variables."""
    for function in (node for node in ast.walk(code) if isinstance(node, Function)):
        nodes = list(ast.walk(function))
        local_names = _list_assigned_names(nodes) | {node.arg for node in nodes if isinstance(node, ast.arg)}
        for node in nodes:
            if isinstance(node, ast.Global):
                yield from node.names
            elif isinstance(node, ast.Attribute | ast.Subscript) and isinstance(node.ctx, ast.Store):
                yield from _list_path(node, local_names)
            elif isinstance(node, ast.Expr) and isinstance(node.value, ast.Call):  # As in `STEPS.append(7)`.
                called = node.value.func
                if isinstance(called, ast.Attribute):
                    yield from _list_path(called.value, local_names)


def _list_path(target: ast.expr, local_names: set[str]) -> Iterator[str]:
    """Yield the attributes in an expression such as `state.counts[key]`, and its variable unless that is local."""
    while isinstance(target, ast.Attribute | ast.Subscript):
        if isinstance(target, ast.Attribute):
            yield target.attr
        target = target.value
    if isinstance(target, ast.Name) and target.id not in local_names:
        yield target.id


def _list_assigned_names(nodes: Iterable[ast.AST]) -> set[str]:
    return {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def _list_names(code: ast.stmt) -> set[str]:
    """Return all variables, attributes and imported names that some code mentions."""
    names = set()
    for node in ast.walk(code):
        if isinstance(node, ast.Name):
            names.add(node.id)
        elif isinstance(node, ast.Attribute):
            names.add(node.attr)
        elif isinstance(node, ast.alias):
            names.add(node.name)
    return names
