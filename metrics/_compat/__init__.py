"""Keep the names of earlier releases working, for all packages of the benchmark.

`names.toml` maps every deprecated name to its replacement. `install` adds one import hook that applies this table, so
no other module contains code for an old name. Every use of an old name emits a `DeprecationWarning`.

The hook lives in `metrics` because that package must work on its own. It needs only the standard library.
"""

from metrics._compat.importing import install, register_finder

__all__ = ["install", "register_finder"]
