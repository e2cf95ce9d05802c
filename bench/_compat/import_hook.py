"""Enable the deprecated names of `bench` without importing the benchmark's other packages.

A training repository that uses `Monitor` may have its own `metrics` or `generators` module. The import hook in
`metrics/_compat` is therefore loaded by path. `generators/_compat` does the same, because it must not import `bench`.
"""

from __future__ import annotations

import sys
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

_HOOK = "metrics._compat"


def load_hook() -> ModuleType:
    """Return the package `metrics._compat`, and load it if no other package has."""
    if _HOOK not in sys.modules:
        spec = spec_from_file_location(_HOOK, Path(__file__).parents[2] / "metrics" / "_compat" / "__init__.py")
        assert spec is not None
        assert spec.loader is not None
        sys.modules[_HOOK] = module_from_spec(spec)
        spec.loader.exec_module(sys.modules[_HOOK])
    return sys.modules[_HOOK]
