"""Raise audit events for two ways of reaching a checkpoint that Python does not report.

`safetensors` opens its files in compiled code. And a plugin that resolves a link opens only the link's target.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from bench._system.import_hooks import on_import

READLINK_EVENT = "bench.readlink"

SAFETENSORS_MODULES = (
    "safetensors",
    *(f"safetensors.{framework}" for framework in ("flax", "mlx", "numpy", "paddle", "tensorflow", "torch")),
)
"""The modules that have their own reference to `safe_open`."""


@contextmanager
def raise_missing_events() -> Iterator[None]:
    """Raise "open" for each file that `safetensors` opens, and `READLINK_EVENT` for each link that is resolved."""
    readlink = os.readlink

    def audited_readlink(path: Any, *, dir_fd: int | None = None) -> Any:
        target = readlink(path, dir_fd=dir_fd)
        sys.audit(READLINK_EVENT, path)
        return target

    os.readlink = audited_readlink  # `Path.resolve` and `os.path.realpath` call it.
    try:
        with on_import("safetensors", _wrap_safe_open):
            yield
    finally:
        os.readlink = readlink


def _wrap_safe_open() -> None:
    """Replace `safe_open` permanently. Modules that import it by name would keep the replacement anyway."""
    original: Any = getattr(sys.modules["safetensors"], "safe_open", None)
    if original is None or original.__module__ == __name__:
        return

    class AuditedSafeOpen:
        """A class, like the original, so that it remains valid in type annotations."""

        def __new__(cls, filename: Any, *arguments: Any, **options: Any) -> Any:
            sys.audit("open", filename, "rb", os.O_RDONLY)
            return original(filename, *arguments, **options)

    for name in SAFETENSORS_MODULES:
        if getattr(sys.modules.get(name), "safe_open", None) is original:
            vars(sys.modules[name])["safe_open"] = AuditedSafeOpen
