"""Find the Python names, flags and settings that a page of the manual shows, but that do not exist."""

import ast
import inspect
import re
import shlex
import tomllib
from copy import deepcopy
from functools import cache
from pkgutil import resolve_name

from bench.cli import cli
from bench.config.catalog import find_plugins
from bench.config.plugin import DESCRIPTION_KEYS
from bench.config.presets import load_presets
from bench.config.profile import RunSettings, VideoSettings, _resolve_aliases
from bench.config.profile_sections import CLASS_KEY
from generators.first_chunk import FirstChunk
from tests.conftest import REPOSITORY
from tests.support.command_lines import unknown_words

PAGES = [
    REPOSITORY / "README.md",
    REPOSITORY / "CHANGELOG.md",
    REPOSITORY / "CONTRIBUTING.md",
    REPOSITORY / "baselines/README.md",
    REPOSITORY / "prompts/README.md",
    REPOSITORY / "tests/README.md",
    *sorted(REPOSITORY.glob("docs/**/*.md")),
]
PACKAGES = ("baselines", "bench", "generators", "metrics")
SECTIONS = {"run": RunSettings, "video": VideoSettings, "first_chunk": FirstChunk}
PLUGIN_SECTIONS = ("methods", "metrics")

CODE_BLOCK = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(rf"python -m ((?:{'|'.join(PACKAGES)})[\w.]*)((?:'[^'\n]*'|[^`'\n|;&#…])*)")
DOTTED_NAME = re.compile(r"(?<![\w./{-])[a-z_]+(?:\.[A-Za-z_]\w*)+")
FLAG = re.compile(r"(?<![\w-])--[a-z][\w-]*")
SNAKE_CASE = re.compile(r"[a-z][a-z0-9]*(?:_[a-z0-9]+)+(?= ?=|\(|$)")
DOCSTRING_OR_COMMENT = re.compile(r'^ *r?""".*?"""|(?:^| )# [^\n]*', re.MULTILINE | re.DOTALL)

FILE_EXTENSIONS = {"csv", "json", "log", "md", "mp4", "py", "toml", "yaml"}
ENTRY_POINT_GROUPS = {"bench.methods", "bench.metrics", "bench.method_classes", "bench.profiles"}
PLACEHOLDERS = {"NAME", "SETTING"}


def find_missing_names(page):
    """Return everything that the code blocks and code spans of a Markdown text name in vain."""
    page = page.replace("\\\n", " ")
    blocks = CODE_BLOCK.findall(page)
    spans = re.findall(r"`([^`\n]+)`", CODE_BLOCK.sub("", page))
    missing = find_unknown_commands(page)
    for span in spans:
        missing += _check_flags(span) + _check_identifier(span)
    for language, code in blocks:
        if language == "python":
            missing += _check_program(code)
        elif language == "toml":
            missing += _check_profile(tomllib.loads(code))
    for code in (*spans, *(code for language, code in blocks if language != "toml")):
        missing += [name for name in DOTTED_NAME.findall(code) if not _is_known(name)]
    return sorted(set(missing))


def find_unknown_commands(page):
    """Return the modules, commands and flags that do not exist in the `python -m` lines of a text."""
    unknown = []
    for module, line in COMMAND.findall(page.replace("\\\n", " ")):
        unknown += unknown_words(module, shlex.split(re.sub(r"\[[A-Z]+\]", "", line)))
    return unknown


@cache
def _list_source_words():
    """Return the names and flags in the source and its data. Docstrings and comments do not count."""
    texts = []
    for file in (file for package in PACKAGES for file in (REPOSITORY / package).rglob("*")):
        if file.suffix == ".py":
            texts.append(DOCSTRING_OR_COMMENT.sub("", file.read_text("utf-8")))
        elif file.suffix in (".toml", ".j2", ".js"):
            texts.append(file.read_text("utf-8"))
    source = "\n".join(texts)
    return {*re.findall(r"\w+", source), *re.findall(r'"(--[\w-]+)"', source)}


def _list_flags(command):
    return {"--help", *(flag for option in command.params for flag in (*option.opts, *option.secondary_opts))}


def _check_flags(span):
    """Check a span such as "score --json" against its command, and one such as "--json FILE" against all programs."""
    first_word = span.split(" ")[0]
    if first_word in cli.commands:
        known = _list_flags(cli.commands[first_word])
    elif first_word.startswith("--"):
        known = _list_source_words().union(*map(_list_flags, cli.commands.values()))
    else:
        return []
    return [flag for flag in FLAG.findall(span) if flag not in known]


def _check_identifier(span):
    """Check a span such as "lora_scale = 1", which does not say whose setting, function or column it is."""
    match = SNAKE_CASE.match(span)
    return [match[0]] if match and match[0] not in _list_source_words() else []


def _check_program(code):
    """Check a program's imports, and the keywords that it passes to our functions and classes."""
    nodes = list(ast.walk(ast.parse(code)))
    imported = {package: package for package in PACKAGES}
    for node in nodes:
        if isinstance(node, ast.ImportFrom) and node.module.partition(".")[0] in PACKAGES:
            imported |= {name.asname or name.name: f"{node.module}.{name.name}" for name in node.names}
    missing = [name for name in imported.values() if _resolve(name) is None]
    for call in (node for node in nodes if isinstance(node, ast.Call)):
        first, dot, rest = ast.unparse(call.func).partition(".")
        name = f"{imported.get(first)}{dot}{rest}"
        if first in imported and DOTTED_NAME.fullmatch(name) and (function := _resolve(name)):
            parameters = inspect.signature(function).parameters
            missing += [f"{name}({one.arg})" for one in call.keywords if one.arg and one.arg not in parameters]
    return missing


def _check_profile(profile):
    """Check the keys of each section whose class is ours."""
    _resolve_aliases(profile, deepcopy(profile))
    classes = _list_classes()
    sections = [(name, profile.get(name, {}), cls, classes["methods"]) for name, cls in SECTIONS.items()]
    for kind in PLUGIN_SECTIONS:
        for name, section in profile.get(kind, {}).items():
            sections.append((f"{kind}.{name}", section, classes[kind].get(name), classes[kind]))
    missing = []
    for name, section, default, choices in sections:
        if cls := choices.get(section.get(CLASS_KEY), default):
            missing += [f"{name}.{key}" for key in section if not _has_setting(cls, key)]
    return missing


def _is_known(name):
    """Return False for a dotted name that looks like one of our settings or Python names, but is neither."""
    first, second, *rest = name.split(".")
    if name.rpartition(".")[2] in FILE_EXTENSIONS or name in ENTRY_POINT_GROUPS or second in PLACEHOLDERS:
        return True
    if first in SECTIONS:
        return _has_setting(SECTIONS[first], second)
    if first in PLUGIN_SECTIONS and (cls := _list_classes()[first].get(second)):
        return not rest or _has_setting(cls, rest[0]) or _resolve(name) is not None
    return first not in PACKAGES or _resolve(name) is not None


@cache
def _list_classes():
    """Return the class of each built-in method, preset and metric. The manual's other names are the reader's own."""
    catalog = find_plugins(user_methods=False)
    methods = {name: plugin.cls for name, plugin in catalog.methods.items()} | dict(catalog.classes)
    methods |= {name: methods[preset.section[CLASS_KEY]] for name, preset in load_presets().items()}
    return {"methods": methods, "metrics": {name: plugin.cls for name, plugin in catalog.metrics.items()}}


def _has_setting(cls, name):
    return name in {*inspect.signature(cls).parameters, CLASS_KEY, *DESCRIPTION_KEYS, *PLACEHOLDERS}


def _resolve(name):
    """Return the object that a dotted name stands for, or None."""
    try:
        return resolve_name(name)
    except ImportError, AttributeError:
        return None
