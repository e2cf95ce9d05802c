"""What the tests with real servers need from the machine."""

import os
import shutil

import pytest


def require_programs(*names, root=False):
    """Skip the test if something is missing, or fail it in CI."""
    missing = [name for name in names if shutil.which(name) is None]
    if root and os.geteuid() != 0:
        missing.append("root")
    if missing:
        stop = pytest.fail if os.environ.get("CI") == "true" else pytest.skip
        stop(f"needs {', '.join(missing)}: run tests/cluster/install and `tox -e cluster` as root")
