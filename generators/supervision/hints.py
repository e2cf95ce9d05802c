"""Tell what a message says has happened from its warnings and its advice."""

import re

from generators.supervision.output_lines import COMMAND_ARGUMENTS, ERROR, shorten_middle

MAX_EVIDENCE_LENGTH = 100_000
"""Only the beginning and the end of a longer message are searched for the cause of a failure."""

REMARK = re.compile(
    r"^\W*(?i:hint|tip|note|info|debug|warn(ing)?)\b|^\W*[WI]\d{3,4} |\b(WARN(ING)?|INFO|DEBUG)\b|\wWarning: "
)
"""A line with a hint, a warning or a progress message, also in the formats of `logging` and glog."""

ADVICE = re.compile(
    r"^\W*(hint|tip|note|if|when|should|try|consider|use)\b"
    r"|\b(if (you|it|the|this)|in case|to (avoid|prevent|reduce|save)|(may|might|can|could) (run|cause|lead))\b"
    r"|\?$",
    re.IGNORECASE,
)
"""A sentence that speaks of what could happen."""

TRAILING_HINT = re.compile(r"\b(hint|tip|note): .*", re.IGNORECASE)

SENTENCE_END = re.compile(r"(?<=[.!?;|])\s+|(?<!\s)\s+(?=\((?:hint|tip|note|if|try|use)\b)", re.IGNORECASE)

RECOVERY = re.compile(r"\b(retrying|trying again|fall(ing|s)? back|continuing|ignor(ed|ing))\b", re.IGNORECASE)


def remove_hints(text: str) -> str:
    """Return a message without its warnings and its advice, which are no evidence of what went wrong.

    Example:
        >>> remove_hints("ValueError: 80 is no valid length. If you run out of memory, use 41.")
        'ValueError: 80 is no valid length.'
    """
    text = COMMAND_ARGUMENTS.sub(r"\1, ...", shorten_middle(text, MAX_EVIDENCE_LENGTH))
    lines = [TRAILING_HINT.sub("", line).rstrip() for line in text.splitlines() if not is_remark(line)]
    sentences = [sentence for line in lines for sentence in SENTENCE_END.split(line)]
    return " ".join(sentence for sentence in sentences if sentence and not ADVICE.search(sentence))


def is_remark(line: str) -> bool:
    """Return whether a line is a hint, a warning, a progress message or the report of a recovery."""
    return not ERROR.match(line) and bool(REMARK.search(line) or RECOVERY.search(line))
