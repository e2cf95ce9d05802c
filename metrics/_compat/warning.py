"""The warning that every deprecated name emits."""

from __future__ import annotations

import sys
import warnings
from types import FrameType

_INTERMEDIARIES = (
    "metrics._compat.",
    "importlib.",
    "_frozen_importlib.",
    "_frozen_importlib_external.",
    "pickle.",
    "pkgutil.",
    "runpy.",
    "unittest.mock.",
    "_pytest.monkeypatch.",
    "dataclasses.",
    "abc.",
)
"""Modules that look up a name on behalf of their caller. The warning points past them."""


def warn_deprecated(old: str, new: str) -> None:
    """Emit a DeprecationWarning that names the replacement and points at the line that used the old name."""
    message = f"{old} is deprecated; use {new} instead".replace(":", ".")
    frame: FrameType | None = sys._getframe()
    while frame is not None and f"{frame.f_globals.get('__name__')}.".startswith(_INTERMEDIARIES):
        frame = frame.f_back
    if frame is None:
        # `python -m old.module` has no calling line. Python shows the warning by default if it comes from `__main__`.
        warnings.warn_explicit(message, DeprecationWarning, "<command line>", 1, module="__main__")
        return
    warnings.warn_explicit(
        message,
        DeprecationWarning,
        frame.f_code.co_filename,
        frame.f_lineno,
        module=frame.f_globals.get("__name__", "<unknown>"),
        registry=frame.f_globals.setdefault("__warningregistry__", {}),
    )
