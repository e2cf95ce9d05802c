"""Retry failed storage requests. Most errors of network storage and busy machines are brief."""

import time
from collections.abc import Callable
from functools import wraps

from bench._system.console import log_message
from bench.errors import TRANSIENT_ERRNOS, StoreError, TransientStorageError

RETRY_DELAYS = (0.1, 0.5, 2.0, 5.0, 20.0, 60.0)
"""The delays in seconds between the attempts at one request. They outlast an outage of a minute."""

MIN_ANNOUNCED_DELAY = 5.0
"""The shortest retry delay in seconds that is reported to the user."""


def retry_transient[**P, T](request: Callable[P, T]) -> Callable[P, T]:
    """Decorate a function so that it is retried after each of `RETRY_DELAYS` while it raises TransientStorageError.

    The last failure is raised as a plain StoreError, so that callers do not retry it again.
    """

    @wraps(request)
    def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        delays = iter(RETRY_DELAYS)
        while True:
            try:
                return request(*args, **kwargs)
            except TransientStorageError as error:
                if (delay := next(delays, None)) is None:
                    raise StoreError(str(error)) from error
                if delay >= MIN_ANNOUNCED_DELAY:
                    log_message(f"note: retrying in {delay:g} s: {error}")
                time.sleep(delay)

    return wrapper


def storage_error(message: str, cause: OSError) -> StoreError:
    """Convert an OSError to TransientStorageError if a retry may succeed, otherwise to StoreError."""
    return TransientStorageError(message) if cause.errno in TRANSIENT_ERRNOS else StoreError(message)
