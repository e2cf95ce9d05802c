"""Reject checkpoints with missing tensors, or with quantization scales that were not applied.

diffusers and transformers leave missing tensors empty or initialize them at random, and only log a warning. A text
encoder with one random layer still runs, so the video would be wrong without any error.

The missing keys are parsed from those warnings. `output_loading_info=True` cannot replace this, because
`DiffusionPipeline.from_pretrained` does not support it for the components that it loads.

Example:
    >>> parse_missing_keys("encoder.norm.weight | MISSING | ")
    ['encoder.norm.weight']
"""

import logging
import re
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from logging.handlers import BufferingHandler
from pathlib import Path

from generators.weights import MissingWeightsError
from generators.weights.quantization import SCALE_NAME, describe_quantized_weights

LOADER_LOGGERS = ("diffusers.models.modeling_utils", "transformers.modeling_utils")
"""Names of the loggers that warn about missing tensors."""

ANSI_COLOR = re.compile(r"\x1b\[[\d;]*m")
MISSING_TABLE_ROW = re.compile(r"^(\S+) *\| *MISSING\b", re.MULTILINE)
NEWLY_INITIALIZED_LIST = re.compile(r"newly initialized: \[(.*?)\]")

UNUSED_KEY_SUFFIXES = ("lm_head.weight",)
"""Tensors that may be missing. Pipelines use the hidden states of a language model, never its output head."""


@contextmanager
def require_all_keys(folder: Path) -> Iterator[None]:
    """Raise MissingWeightsError if a model that the block loads from `folder` has missing tensors.

    Raise ValueError if a library warns of a quantized layer's tensors. `check_quantization` cannot foresee this for a
    pickle, or for a `quantization_config` that the library ignores.
    """
    collector = BufferingHandler(capacity=sys.maxsize)
    with ExitStack() as restore:
        for name in LOADER_LOGGERS:
            logger = logging.getLogger(name)
            restore.callback(logger.setLevel, logger.level)
            restore.callback(logger.removeHandler, collector)
            restore.callback(setattr, logger, "propagate", logger.propagate)
            logger.setLevel(logging.WARNING)
            logger.addHandler(collector)
            logger.propagate = False
        try:
            yield
        finally:  # Packed weights also make the library fail, with an error that does not name this cause.
            for record in collector.buffer:
                if scale := SCALE_NAME.search(record.getMessage()):
                    raise ValueError(describe_quantized_weights(folder, scale[1]))
    missing = [name for record in collector.buffer for name in parse_missing_keys(record.getMessage())]
    if missing:
        suffix = f" and {len(missing) - 1} more" if len(missing) > 1 else ""
        raise MissingWeightsError(
            f"{folder} is missing tensors ({missing[0]}{suffix}), which would be initialized at random. Download it "
            f"again, or check that these are the right weights for this method"
        )


def parse_missing_keys(notice: str) -> list[str]:
    """Return the names of the missing tensors in a warning from diffusers or transformers."""
    plain = ANSI_COLOR.sub("", notice)
    listed = [name.strip(" '") for names in NEWLY_INITIALIZED_LIST.findall(plain) for name in names.split(",")]
    return [name for name in [*MISSING_TABLE_ROW.findall(plain), *listed] if not name.endswith(UNUSED_KEY_SUFFIXES)]
