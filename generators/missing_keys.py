"""Refuses a network whose checkpoint lacks some of its tensors.

diffusers and transformers leave such tensors empty or draw them at random, and only write a notice. A text encoder of
which one layer is noise still answers, so the video would be wrong and nothing would say so.

Example:
    >>> lost("encoder.norm.weight | MISSING | ")
    ['encoder.norm.weight']
"""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from generators.weights import MissingWeightsError

LOADER_LOGGERS = ("diffusers.models.modeling_utils", "transformers.modeling_utils")
"""Loggers that write the notices."""

ANSI_COLOR = re.compile(r"\x1b\[[\d;]*m")
MISSING_TABLE_ROW = re.compile(r"^(\S+) *\| *MISSING\b", re.MULTILINE)
NEWLY_INITIALIZED_LIST = re.compile(r"newly initialized: \[(.*?)\]")

UNUSED_KEY_SUFFIXES = ("lm_head.weight",)
"""Ends of names of tensors that no pipeline reads: it takes the hidden states of a language model, not its words."""


@contextmanager
def require_all_keys(folder: Path) -> Iterator[None]:
    """Raises MissingWeightsError after a block that loaded a network of a folder without all of its tensors."""
    notices = _LogCollector()
    with ExitStack() as restore:
        for name in LOADER_LOGGERS:
            logger = logging.getLogger(name)
            restore.callback(logger.setLevel, logger.level)
            restore.callback(logger.removeHandler, notices)
            restore.callback(setattr, logger, "propagate", logger.propagate)
            logger.setLevel(logging.WARNING)
            logger.addHandler(notices)
            logger.propagate = False
        yield
    gap = [name for text in notices.texts for name in parse_missing_keys(text)]
    if gap:
        more = f" and {len(gap) - 1} more" if len(gap) > 1 else ""
        raise MissingWeightsError(
            f"{folder} lacks tensors of its networks ({gap[0]}{more}), which would be drawn at random: fetch "
            "it again, or check that it belongs to this method"
        )


def parse_missing_keys(notice: str) -> list[str]:
    """Returns the tensors that a notice of diffusers or transformers says are missing."""
    plain = ANSI_COLOR.sub("", notice)
    listed = [name.strip(" '") for names in NEWLY_INITIALIZED_LIST.findall(plain) for name in names.split(",")]
    return [name for name in [*MISSING_TABLE_ROW.findall(plain), *listed] if not name.endswith(UNUSED_KEY_SUFFIXES)]


class _LogCollector(logging.Handler):
    """Keeps what is logged."""

    def __init__(self) -> None:
        super().__init__()
        self.texts: list[str] = []

    def emit(self, record: logging.LogRecord) -> None:
        self.texts.append(record.getMessage())
