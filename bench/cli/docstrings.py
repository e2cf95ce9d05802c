"""Read the descriptions of a method or metric, and of its settings and functions, from its docstrings."""

import inspect
import re
import sys
from collections.abc import Collection
from typing import Any

from bench._system.console import join_words

SECTION_HEADING = re.compile(r"^(\w[\w ]*):\n", re.MULTILINE)
"""The start of a section in Google's docstring style."""

SETTING_SECTIONS = ("Attributes", "Args")

SETTING_ENTRY = re.compile(r"^( +)(\w+)(?: \(.*?\))?: (.+(?:\n\1 +.+)*)", re.MULTILINE)
"""The indentation, name and description of a setting. A type in parentheses may follow the name."""

CONSTANT = re.compile(r"`(?:([\w.]+)\.)?([A-Z][A-Z_]+)`")
"""The optional module and the name of a constant that a description refers to."""


def read_introduction(cls: type[Any]) -> str:
    """Return a class's own docstring up to its first section, with one line per paragraph or list item."""
    paragraphs = re.split(r"\n\n+|\n(?=- )", _cut_sections(_read_docstring(cls)).strip())
    return "\n".join(" ".join(paragraph.split()) for paragraph in paragraphs)


def read_setting_descriptions(cls: type[Any]) -> dict[str, str]:
    """Return the descriptions of a class's settings by name. Those of a subclass replace those of its parents."""
    descriptions = {}
    for owner in reversed(cls.__mro__):
        _, *sections = SECTION_HEADING.split(_read_docstring(owner))
        for heading, body in zip(sections[::2], sections[1::2], strict=True):
            if heading in SETTING_SECTIONS:
                for _, name, text in SETTING_ENTRY.findall(body):
                    descriptions[name] = _spell_out_choices(" ".join(text.split()), owner.__module__)
    return descriptions


def read_public_functions(cls: type[Any], omit: Collection[str] = ()) -> dict[str, str]:
    """Return the summary of each public function of a class, by a signature such as "begin(self, prompt)".

    Properties and the names in `omit` are left out. An override without a docstring gets the summary of its parent.
    """
    summaries = {}
    for name, function in inspect.getmembers_static(cls, inspect.isfunction):
        if name.startswith("_") or name in omit:
            continue
        parameters = [
            parameter.replace(annotation=parameter.empty)
            for parameter in inspect.signature(function).parameters.values()
        ]
        docstrings = [vars(owner)[name].__doc__ for owner in cls.__mro__ if name in vars(owner)]
        docstring = next(filter(None, docstrings), "")
        first_paragraph = _cut_sections(inspect.cleandoc(docstring)).partition("\n\n")[0]
        summaries[f"{name}{inspect.Signature(parameters)}"] = " ".join(first_paragraph.split())
    return summaries


def _read_docstring(cls: type[Any]) -> str:
    """Return a class's docstring, but not the one that `@dataclass` generates, which shows secret defaults."""
    docstring = cls.__doc__ or ""
    return "" if docstring.startswith(f"{cls.__name__}(") else inspect.cleandoc(docstring)


def _cut_sections(docstring: str) -> str:
    return SECTION_HEADING.split(docstring)[0]


def _spell_out_choices(description: str, module: str) -> str:
    """Replace the name of a tuple of strings with its items, so that the reader need not look it up.

    Example:
        >>> import baselines.padding
        >>> _spell_out_choices("One of `PAD_MODES`.", "baselines.padding")
        'One of "once" or "every_chunk".'
    """

    def spell_out(match: re.Match[str]) -> str:
        choices = getattr(sys.modules.get(match[1] or module), match[2], None)
        if not isinstance(choices, tuple) or not all(isinstance(choice, str) for choice in choices):
            return match[0]
        return join_words([f'"{choice}"' for choice in choices], "or")

    return CONSTANT.sub(spell_out, description)
