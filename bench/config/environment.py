"""What surrounds our Python: the network, and files of the user's that would be imported in place of our packages."""

from __future__ import annotations

import importlib.util
import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path

from bench.errors import ConfigError

OFFLINE_VARIABLE = "HF_HUB_OFFLINE"
"""Variable that keeps the client of the Hugging Face hub from the network: only `fetch` downloads."""

OUR_PACKAGES = ("baselines", "generators", "metrics", "prompts")
"""Our packages beside `bench`, which itself has been found when this is asked."""

PACKAGE_ROOT = Path(__file__).resolve().parents[2]
"""The folder that contains our packages."""

SAFE_PATH, MARK = "PYTHONSAFEPATH", "bench"
"""Variable that keeps Python from searching the working folder, and its value where we have set it."""


def stay_offline() -> None:
    """Keeps this process, which has not imported the client yet, and its workers offline to the end."""
    os.environ[OFFLINE_VARIABLE] = "1"


@contextmanager
def offline() -> Iterator[None]:
    """Returns a context in which this process and the workers it starts are offline; the caller's choice returns."""
    from huggingface_hub import constants

    constant, constants.HF_HUB_OFFLINE = constants.HF_HUB_OFFLINE, True
    try:
        with temporary_env(**{OFFLINE_VARIABLE: "1"}):
            yield
    finally:
        constants.HF_HUB_OFFLINE = constant


def safe_path_env() -> AbstractContextManager[None]:
    """Returns a context in which a Python that starts does not search the working folder, whose files may be anybody's.

    There `bench` takes the variable away again, so that programs of plugins find what lies beside them.
    """
    return temporary_env(**{SAFE_PATH: os.environ.get(SAFE_PATH) or MARK})


@contextmanager
def temporary_env(**values: str) -> Iterator[None]:
    """Returns a context in which variables of the environment have these values, for programs that start there too."""
    before = {name: os.environ[name] for name in values if name in os.environ}
    os.environ.update(values)
    try:
        yield
    finally:
        for name in values:
            del os.environ[name]
        os.environ.update(before)


def find_shadowing_file(package: str) -> str:
    """Return the user's file that Python imports instead of one of our packages; empty if there is none."""
    spec = importlib.util.find_spec(package)
    if spec is None or not spec.origin or PACKAGE_ROOT / package in Path(spec.origin).resolve().parents:
        return ""
    return spec.origin


def reject_shadowed_packages() -> None:
    """Raises ConfigError if a file hides one of our packages: Python searches the folder of a script first."""
    for name in OUR_PACKAGES:
        if file := find_shadowing_file(name):
            raise ConfigError(
                f"{file} hides the benchmark's own package {name!r}, because Python searches that folder first: "
                "rename that file, or start Python with -P, which leaves the folder out"
            )
