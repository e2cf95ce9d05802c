"""Records the interface that a release offers: names, signatures, defaults, settings, flags and profiles.

Run it on a checkout of the release. The current checkout only supplies this script:

    python tests/releases/snapshot.py CHECKOUT tests/releases/COMMIT/interface.json

docs/interface.md defines what is offered. Releases before 0.4.0 did not mark their public modules with `__all__`, so
their snapshots contain every public class and function of `metrics` and `generators.streaming_t2v`.
"""

import ast
import dataclasses
import inspect
import json
import re
import sys
import tomllib
from importlib import import_module
from pathlib import Path
from pkgutil import resolve_name

PACKAGES = ("baselines", "bench", "generators", "metrics")
DOCUMENTED_IMPORT = re.compile(
    rf"^(?:from| *>>> from) ((?:{'|'.join(PACKAGES)})[\w.]*) import ([\w, ]+)$", re.MULTILINE
)
NO_DEFAULT = inspect.Parameter.empty


def describe_default(value):
    """Return the text of a literal default, or "..." for an object without a stable text."""
    try:
        ast.literal_eval(repr(value))
    except (SyntaxError, ValueError):
        return "..."
    return "..." if isinstance(value, set) else repr(value)


def describe_parameters(target):
    """Return the parameters of a function or class, such as `["video", "chunk=16", "*cache=False"]`.

    A leading star marks a keyword-only parameter. The result is None for objects that have no Python signature.
    """
    is_class = inspect.isclass(target) and inspect.isfunction(target.__init__)
    if not is_class and not (callable(target) and inspect.isfunction(inspect.unwrap(target))):
        return None
    described = []
    for parameter in inspect.signature(target).parameters.values():
        if parameter.kind in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD) or parameter.name.startswith("_"):
            continue
        star = "*" if parameter.kind is parameter.KEYWORD_ONLY else ""
        default = "" if parameter.default is NO_DEFAULT else f"={describe_default(parameter.default)}"
        described.append(f"{star}{parameter.name}{default}")
    return described


def describe_settings(cls):
    """Return the default of every setting of a method, a metric or a section of a profile."""
    if dataclasses.is_dataclass(cls):
        factories = {field.name: field.default_factory for field in dataclasses.fields(cls)}
    else:
        factories = {}
    settings = {}
    for name, parameter in inspect.signature(cls).parameters.items():
        factory = factories.get(name, dataclasses.MISSING)
        if not name.startswith("_"):
            settings[name] = describe_default(parameter.default if factory is dataclasses.MISSING else factory())
    return settings


def describe_flags(cli):
    """Return the default and the choices of every option, by command and flag."""
    flags = {}
    for name, command in cli.commands.items():
        for option in command.params:
            if option.param_type_name != "option":
                continue
            default = describe_default(option.to_info_dict()["default"])
            for flag in (*option.opts, *option.secondary_opts):
                flags[f"{name} {flag}"] = {"default": default, "choices": list(getattr(option.type, "choices", ()))}
    return flags


def registered_classes(root):
    """Return the `module:Class` reference of every method and metric, by its section in a profile."""
    entry_points = tomllib.loads((root / "pyproject.toml").read_text("utf-8"))["project"]["entry-points"]
    methods = entry_points["bench.methods"] | entry_points.get("bench.method_classes", {})
    classes = {f"methods.{name}": reference for name, reference in methods.items()}
    return classes | {f"metrics.{name}": reference for name, reference in resolve_name("metrics:BUILT_IN").items()}


def setting_classes(root):
    """Return the class behind every section of a profile."""
    classes = {section: resolve_name(reference) for section, reference in registered_classes(root).items()}
    profile = import_module("bench.config.profile" if (root / "bench/config").is_dir() else "bench.profile")
    classes["video"] = vars(profile).get("VideoSettings") or profile.Video
    classes["run"] = vars(profile).get("RunSettings") or profile.Run
    classes["first_chunk"] = resolve_name("generators.first_chunk:FirstChunk")
    return classes


def defined_names(tree, *, constants):
    """Yield the public names that a module defines."""
    for node in tree.body:
        names = [node.name] if isinstance(node, ast.FunctionDef | ast.ClassDef) else []
        if constants and isinstance(node, ast.Assign | ast.AnnAssign):
            targets = node.targets if isinstance(node, ast.Assign) else [node.target]
            names = [target.id for target in targets if isinstance(target, ast.Name)]
        yield from (name for name in names if not name.startswith("_") and name != "main")


def exported_names(tree):
    """Return the `__all__` of a module, or an empty list."""
    for node in tree.body:
        if isinstance(node, ast.Assign) and ast.unparse(node.targets[0]) == "__all__":
            return ast.literal_eval(node.value)
    return []


def listed_names(root):
    """Return the modules and objects in the Python table of docs/interface.md."""
    page = root / "docs/interface.md"
    if not page.is_file():
        return []
    table = page.read_text("utf-8").split("\n## Python\n")[1].split("\n## ")[0]
    return [name for cell in re.findall(r"^\| (`.*?) \|", table, re.MULTILINE) for name in re.findall("`(.+?)`", cell)]


def offered_references(root):
    """Return a `module:name` reference for everything that a checkout offers."""
    files = {
        ".".join(file.relative_to(root).with_suffix("").parts).removesuffix(".__init__"): file
        for package in PACKAGES
        for file in (root / package).rglob("*.py")
        if "_compat" not in file.parts and file.name != "renamed.py"
    }
    listed = listed_names(root)
    marks_public_modules = (root / "metrics/_compat").is_dir()
    references = set(registered_classes(root).values())
    for module, file in files.items():
        tree = ast.parse(file.read_text("utf-8"))
        names = set(exported_names(tree))
        if module in listed:
            names.update(defined_names(tree, constants=True))
        elif module.startswith(("metrics", "generators.streaming_t2v")) and not marks_public_modules:
            names.update(defined_names(tree, constants=False))
        references.update(f"{module}:{name}" for name in names)
    for name in set(listed) - files.keys():
        module = max((module for module in files if name.startswith(f"{module}.")), key=len)
        references.add(f"{module}:{name.removeprefix(f'{module}.')}")
    for file in (*root.glob("*.md"), *root.glob("docs/**/*.md"), *files.values()):
        text = file.read_text("utf-8")
        for match in DOCUMENTED_IMPORT.finditer(text):
            if file.suffix == ".md" or ">>>" in match[0]:
                references.update(f"{match[1]}:{name.split()[0]}" for name in match[2].split(","))
    return sorted(references)


def describe_names(references):
    """Return the parameters of every reference, and of the public members of the classes among them."""
    described = {}
    for reference in references:
        module, _, name = reference.partition(":")
        __import__(module, fromlist=[name])  # the name may be a submodule
        target = resolve_name(reference)
        described[reference] = describe_parameters(target)
        if inspect.isclass(target) and target.__module__.startswith(PACKAGES):
            for member in sorted({*vars(target), *inspect.get_annotations(target)}):
                if not member.startswith("_"):
                    value = inspect.getattr_static(target, member, None)
                    parameters = describe_parameters(value) if inspect.isfunction(value) else None
                    described[f"{reference}.{member}"] = parameters
    return described


def write_snapshot(root, file):
    """Import a checkout into this process and write its interface, one entry per line."""
    sys.path.insert(0, str(root))
    if not Path(import_module("bench").__file__).is_relative_to(root):
        raise SystemExit(f"bench was not imported from {root}; run this script in a new process")
    snapshot = {
        "names": describe_names(offered_references(root)),
        "settings": {section: describe_settings(cls) for section, cls in setting_classes(root).items()},
        "flags": describe_flags(resolve_name("bench.cli:cli")),
        "profiles": dict.fromkeys(sorted(path.stem for path in root.glob("bench/**/profiles/*.toml"))),
    }
    sections = []
    for section, entries in snapshot.items():
        lines = ",\n".join(f"{json.dumps(key)}: {json.dumps(value)}" for key, value in entries.items())
        sections.append(f'"{section}": {{\n{lines}\n}}')
    file.write_text("{\n" + ",\n".join(sections) + "\n}\n", "utf-8")


if __name__ == "__main__":
    write_snapshot(Path(sys.argv[1]).resolve(), Path(sys.argv[2]))
