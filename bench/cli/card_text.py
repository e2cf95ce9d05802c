"""Format a metric's card for a terminal, which renders neither Markdown nor LaTeX."""

import re

from bench.reporting.terminal.screen import Screen
from metrics.cards import MetricCard

INDENT = "  "

LATEX_REWRITES = (
    (r"\\(?:mathrm|text)\{([^{}]*)\}", r"\1"),
    (r"([_^])\{([^{}]*)\}", r"\1(\2)"),
    (r"\\overline\{([^{}]*)\}", r" mean(\1)"),
    (r"\\frac\{([\w.]+)\}\{([\w.]+)\}", r"(\1/\2) "),
    (r"\\frac\{([^{}]*)\}\{([^{}]*)\}", r"((\1) / (\2)) "),
    (r"\\(?:left|right)", ""),
    (r"\\[, ]", " "),
    (r"\\ge\b", ">="),
    (r"\\le\b", "<="),
    (r"\\cdot\b", "·"),
    (r"\\dots\b", "..."),
    (r"\\(?:var)?", ""),  # The remaining commands, such as `\max` and `\varepsilon`, are words.
    (r"(?<![^\s(]) +", ""),
)
"""The patterns and replacements that turn the cards' formulas into plain text, in this order."""


def format_card(card: MetricCard, screen: Screen) -> list[str]:
    """Return the sections of a card, each with its heading."""
    sections = {
        "What it measures": card.text,
        "Formula": card.formula,
        "Range": card.range,
        "Source": card.source,
        "Advice and blind spots": card.advice,
        "On real videos": card.real,
    }
    return [f"{heading}:\n{_format_markdown(text, screen)}" for heading, text in sections.items() if text]


def _format_markdown(markdown: str, screen: Screen) -> str:
    blocks = []
    for block in re.split(r"\n\n+", markdown.strip()):
        if block.startswith("```"):
            blocks.append("\n".join(2 * INDENT + line for line in block.splitlines()[1:-1]))
            continue
        text = re.sub(r"\$(.+?)\$", lambda match: convert_latex(match[1]), block)
        text = re.sub(r"\[([^\]]*)\]\([^)]*\)", r"\1", text).replace("**", "")
        if block.startswith("|"):
            header, _rule, *rows = (tuple(map(str.strip, line.split("|")[1:-1])) for line in text.splitlines())
            blocks.append(screen.fit_table([(INDENT + first, *rest) for first, *rest in (header, *rows)]))
            continue
        items = re.split(r"\n(?=- )", text)
        hanging_indent = 2 * INDENT if items[-1].startswith("- ") else INDENT
        blocks.append("\n".join(screen.fill(item, INDENT, hanging_indent) for item in items))
    return "\n\n".join(blocks)


def convert_latex(formula: str) -> str:
    r"""Return a formula as plain text.

    Example:
        >>> convert_latex(r"\frac{1}{T}\sum_{t \ge 1} \overline{|x_{t+1} - x_t|}")
        '(1/T) sum_(t >= 1) mean(|x_(t+1) - x_t|)'
    """
    for pattern, replacement in LATEX_REWRITES:
        formula = re.sub(pattern, replacement, formula)
    return formula
