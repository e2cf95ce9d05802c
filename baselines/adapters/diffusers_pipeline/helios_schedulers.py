"""Make diffusers' schedulers for Helios work with NumPy 2.6, whose `linspace` no longer accepts tensors.

Source: diffusers 0.44, `init_sigmas_for_each_stage` in scheduling_helios.py and scheduling_helios_dmd.py.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from types import SimpleNamespace
from typing import Any

import numpy as np


@contextmanager
def patch_helios_schedulers() -> Iterator[None]:
    """Give these schedulers, and no other code, a `linspace` that accepts tensors. Create them in this block."""
    from unittest import mock

    numpy = SimpleNamespace(vars(np), linspace=_linspace)
    with (
        mock.patch("diffusers.schedulers.scheduling_helios.np", numpy),
        mock.patch("diffusers.schedulers.scheduling_helios_dmd.np", numpy),
    ):
        yield


def _linspace(start: Any, stop: Any, *arguments: Any, **options: Any) -> Any:
    # Python's numbers stay as they are, because an array of them would raise the precision of the result.
    start, stop = (end if isinstance(end, int | float) else np.asarray(end) for end in (start, stop))
    return np.linspace(start, stop, *arguments, **options)
