"""Support for models that had their own `prepare_conditioning` before 0.19.0 made it a hook.

A new hook needs neither rule if it gets a name that no model would give to a helper.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable


def prefer_later_base(cls: type, default_owner: type) -> None:
    """Keep the default `prepare_conditioning` from hiding that of a later base, as in `class A(Svd, Helpers)`."""
    name = "prepare_conditioning"
    owners = [base for base in cls.__mro__ if name in vars(base)]
    if owners[0] is default_owner and len(owners) > 1:
        setattr(cls, name, vars(owners[1])[name])


def accepts_frames_and_start(function: Callable[..., object]) -> bool:
    """Return whether a bound method has the parameters of `prepare_conditioning`.

    Models written before 0.19.0 may have an unrelated helper of that name, which must not be called. The name of the
    second parameter tells them apart. An unused one may be written `_start` or `_`. A default such as 0 shows that
    `start` is not the first chunk.

    Example:
        >>> accepts_frames_and_start(lambda clip, start: clip), accepts_frames_and_start(lambda frames, seed: frames)
        (True, False)
        >>> accepts_frames_and_start(lambda frames, start=0: frames[start:])
        False
    """
    try:
        signature = inspect.signature(function)
        *_, name = signature.bind(None, None).arguments
    except TypeError:
        return False
    default = signature.parameters[name].default
    return name in ("start", "_start", "_") and (default is None or default is inspect.Parameter.empty)
