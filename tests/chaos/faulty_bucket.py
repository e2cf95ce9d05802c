"""A loopback S3 server that fails like real ones: server errors, truncated responses and timeouts."""

import random
import threading
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any

FAULTS = {"500": 5, "503": 5, "expired": 3, "short": 5, "silent": 1}
"""Fault frequencies: internal error, overload, expired credentials, truncated body and timeout."""

STALL_SECONDS = 1.5
"""Seconds that a stalled request hangs. Clients in these tests time out after one second."""

SLEEP = time.sleep
"""Tests may shorten the clients' sleeps, but not the server's."""

Application = Callable[[dict[str, Any], Callable[..., Any]], Iterable[bytes]]


class FaultyBucket:
    """WSGI middleware that fails a fraction of the requests.

    `application` handles the other requests, and `seed` determines which ones fail. `failure_rate` is the failing
    fraction, initially 0. `fault_counts` counts each kind of fault.
    """

    def __init__(self, application: Application, seed: int) -> None:
        self.failure_rate = 0.0
        self.fault_counts: Counter[str] = Counter()
        self._application = application
        self._rng, self._lock = random.Random(seed), threading.Lock()

    def __call__(self, environ: dict[str, Any], start_response: Callable[..., Any]) -> Iterable[bytes]:
        """Handle one request."""
        fault = self._fault()
        if fault == "expired":
            body = b"<Error><Code>ExpiredToken</Code><Message>The provided token has expired.</Message></Error>"
            start_response("400 Bad Request", [("Content-Length", str(len(body)))])
            return [body]
        if fault == "silent":
            SLEEP(STALL_SECONDS)
        if fault in ("500", "503", "silent"):
            start_response("503 Fault" if fault == "503" else "500 Fault", [("Content-Length", "0")])
            return [b""]
        response = self._application(environ, start_response)
        if fault == "short" and environ["REQUEST_METHOD"] == "GET":
            body = b"".join(response)
            return [body[: len(body) // 2]]  # less than the length announced in the header
        return response

    def _fault(self) -> str:
        with self._lock:
            if self._rng.random() >= self.failure_rate:
                return ""
            (fault,) = self._rng.choices(list(FAULTS), list(FAULTS.values()))
            self.fault_counts[fault] += 1
            return fault


@contextmanager
def faulty_server(seed: int) -> Iterator[tuple[str, FaultyBucket]]:
    """Yield the server's address and its fault-injecting middleware."""
    from moto.server import DomainDispatcherApplication, create_backend_app
    from werkzeug.serving import make_server

    bucket = FaultyBucket(DomainDispatcherApplication(create_backend_app), seed)
    server = make_server("127.0.0.1", 0, bucket, threaded=True)
    thread = threading.Thread(target=server.serve_forever, daemon=True)
    thread.start()
    yield f"http://127.0.0.1:{server.server_port}", bucket
    server.shutdown()
    thread.join()
