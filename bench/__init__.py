"""The benchmark's harness and its Python API. The functions correspond to the commands of the same names.

Notes and warnings go through `logging.getLogger("bench")`. They are printed to standard error unless that logger has
a handler. `logging.getLogger("bench").setLevel(logging.ERROR)` mutes them.

Example:
    >>> from bench import load, report, run, score
    >>> scores = run(methods="still,pan", prompts=2, frames=32, out="results/first")        # doctest: +SKIP
    >>> scores.summarize()                                                                  # doctest: +SKIP
"""

# ruff: noqa: E402

import os
import sys


def _is_our_command() -> bool:
    """Return whether Python was started as `python -m bench`, and not for a user's package that imports `bench`."""
    if sys.argv[:1] != ["-m"]:  # Python puts the module's path here only after importing its packages.
        return False
    module = sys.orig_argv[-len(sys.argv) :][0]
    if module.startswith("-"):  # `-mbench` is valid, too.
        module = module.partition("m")[2]
    return module.partition(".")[0] == __name__


# These two steps must precede all other imports.
if os.environ.get("PYTHONSAFEPATH") == "bench":  # Set for our own child processes; see `bench.config.environment`.
    del os.environ["PYTHONSAFEPATH"]
if _is_our_command() and not sys.flags.safe_path and __file__ != os.sep.join([sys.path[0], "bench", "__init__.py"]):  # noqa: PTH118
    del sys.path[0]  # `python -m bench` would otherwise import a file such as click.py from the working directory.

from bench.api import compare, load, report, run, score, score_frames
from bench.monitoring.monitor import Monitor

__all__ = ["Monitor", "compare", "load", "report", "run", "score", "score_frames"]
