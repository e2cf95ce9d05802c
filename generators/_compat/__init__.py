"""Support for programs written against earlier releases of `generators`.

This module also gives `generators` and `baselines` access to the import hook in `metrics/_compat`. It loads
that directory by path, because importing `metrics` is slow and a user's own `metrics.py` may hide that package.
"""

from __future__ import annotations

import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path

_HOOK = "metrics._compat"


def install(package: str) -> None:
    """Enable the deprecated names of a top-level package."""
    if _HOOK not in sys.modules:
        spec = spec_from_file_location(_HOOK, Path(__file__).parents[2] / "metrics" / "_compat" / "__init__.py")
        assert spec is not None
        assert spec.loader is not None
        sys.modules[_HOOK] = module_from_spec(spec)
        spec.loader.exec_module(sys.modules[_HOOK])
    sys.modules[_HOOK].install(package)
