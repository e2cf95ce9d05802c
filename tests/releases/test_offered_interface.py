"""Nothing that a release offered is lost. `snapshot.py` recorded each release's `interface.json`."""

import ast
import inspect
import json
import tomllib
from functools import cache
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name

import pytest

from bench.cli import cli
from bench.config.profile import load_profile
from metrics._compat.table import NameTable
from tests.conftest import REPOSITORY
from tests.releases.snapshot import (
    describe_flags,
    describe_parameters,
    describe_settings,
    listed_names,
    registered_classes,
    setting_classes,
)

HERE = Path(__file__).parent
TABLE = NameTable.load()
REMOVED = {reference for references in TABLE.removed.values() for reference in references}
CHANGES = tomllib.loads((HERE / "corrected_defaults.toml").read_text("utf-8"))
CORRECTED_DEFAULTS = {change for changes in CHANGES.values() for change in changes}

pytestmark = pytest.mark.filterwarnings("ignore:.* is deprecated; use :DeprecationWarning")


@pytest.fixture(params=sorted(HERE.glob("*/mine.toml")), ids=lambda file: file.parent.name)
def release(request):
    return json.loads(request.param.with_name("interface.json").read_text("utf-8"))


@cache
def table_entries(section):
    """Return the entries of a section of the table by the object that they apply to."""
    return {resolve_name(TABLE.current_reference(key)): value for key, value in getattr(TABLE, section).items()}


def is_listed_as_removed(reference):
    module, _, name = reference.partition(":")
    return bool(REMOVED & {module, reference, f"{module}:{name.partition('.')[0]}", f"{reference}(...)"})


def find(reference):
    """Return the object behind a reference, or None for an instance attribute. Raise if it is missing."""
    module, _, qualified_name = reference.partition(":")
    name, _, member = qualified_name.partition(".")
    target = getattr(__import__(module, fromlist=[name]), name)
    if not member:
        return target
    bases = getattr(target, "__mro__", ())
    for base in bases:
        if table_entries("members").get(base, {}).get(member) not in TABLE.adapters:
            member = table_entries("members").get(base, {}).get(member, member)
    if any(member in inspect.get_annotations(base) for base in bases):
        return getattr(target, member, None)
    return getattr(target, member)


def same_default(old, new):
    return "..." in (old, new) or ast.literal_eval(old) == ast.literal_eval(new)


def signature_losses(old, new, renamed=None, positional=()):
    """Yield every way in which a call that was valid for the `old` parameters fails or changes with the `new` ones."""
    renamed = renamed or {}

    def split(parameters):
        return {name.lstrip("*"): default for name, _, default in (text.partition("=") for text in parameters)}

    def by_position(parameters):
        return [text.partition("=")[0] for text in parameters if not text.startswith("*")]

    def current(name):
        return renamed.get(name, name).partition(".")[0]

    old_defaults, new_defaults = split(old), split(new)
    for name, default in old_defaults.items():
        if current(name) not in new_defaults:
            yield f"{name} is missing"
        elif default and not new_defaults[current(name)]:
            yield f"{name} is required"
        elif default and "." not in renamed.get(name, "") and not same_default(default, new_defaults[current(name)]):
            yield f"default of {name}"
    for name in new_defaults.keys() - set(map(current, old_defaults)):
        if not new_defaults[name]:
            yield f"{name} is required"
    old_order = [renamed.get(name, name) for name in by_position(old)]
    orders = [[entry.partition("=")[0] for entry in layout] for layout in positional]
    orders = [[renamed.get(name, name) for name in order] for order in (*orders, by_position(new))]
    if all(order[: len(old_order)] != old_order for order in orders):
        yield f"positional arguments were {', '.join(old_order)}"


def name_losses(reference, parameters):
    try:
        target = find(reference)
    except (ImportError, AttributeError):
        return ["missing"]
    if not parameters:
        return []
    renamed = table_entries("parameters").get(target)
    positional = table_entries("positional").get(target, ())
    return list(signature_losses(parameters, describe_parameters(target) or [], renamed, positional))


def test_names_and_signatures(release):
    lost = [
        f"{reference}: {loss}"
        for reference, parameters in release["names"].items()
        if not is_listed_as_removed(reference)
        for loss in name_losses(reference, parameters)
    ]
    assert [loss for loss in lost if loss not in CORRECTED_DEFAULTS] == []


def test_settings(release):
    classes = setting_classes(REPOSITORY)
    lost = []
    for section, settings in release["settings"].items():
        old = [f"*{name}={default}" for name, default in settings.items()]
        new = [f"*{name}={default}" for name, default in describe_settings(classes[section]).items()]
        renamed = getattr(classes[section], "renamed", None)
        lost += [f"{section}: {loss}" for loss in signature_losses(old, new, renamed)]
    assert [loss for loss in lost if loss not in CORRECTED_DEFAULTS] == []


def test_flags(release):
    current = describe_flags(cli)
    assert release["flags"].keys() <= current.keys()
    lost = []
    for flag, old in release["flags"].items():
        if not same_default(old["default"], current[flag]["default"]):
            lost.append(f"{flag}: default")
        if current[flag]["choices"]:
            lost += [f"{flag}: {choice} is missing" for choice in set(old["choices"]) - set(current[flag]["choices"])]
    assert [loss for loss in lost if loss not in CORRECTED_DEFAULTS] == []


def test_profiles(release):
    for name in release["profiles"]:
        load_profile(name)


@pytest.mark.parametrize(
    ("new", "losses"),
    [
        (["a", "b=1", "c=2", "*d=3"], []),
        (["a", "*b=1"], ["positional arguments were a, b"]),
        (["a", "b=2"], ["default of b"]),
        (["a", "b"], ["b is required"]),
        (["a", "b=1", "*c"], ["c is required"]),
        (["a"], ["b is missing", "positional arguments were a, b"]),
    ],
)
def test_guard_detects_incompatible_signatures(new, losses):
    assert list(signature_losses(["a", "b=1"], new)) == losses


def test_public_modules_declare_what_they_offer():
    registered = [reference.split(":") for reference in registered_classes(REPOSITORY).values()]
    assert [name for module, name in registered if name not in vars(import_module(module)).get("__all__", ())] == []
    for name in listed_names(REPOSITORY):
        if inspect.ismodule(module := resolve_name(name)):
            assert vars(module)["__all__"], name
