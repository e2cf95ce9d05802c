"""Detection of transient storage errors, and the retry schedule."""

import errno
import os
import time

import pytest

from bench.errors import MetricFailure, StoreError, TransientStorageError, wrap_errors
from bench.store.storage_retries import retry_transient, storage_error


def library(code: int) -> None:
    """Read a file and wrap any failure in a custom error, as libraries do."""
    try:
        raise OSError(code, os.strerror(code))
    except OSError as error:
        raise ValueError("no weights could be loaded") from error


@pytest.mark.parametrize(("code", "passing"), [(errno.ESTALE, True), (errno.EMFILE, True), (errno.ENOENT, False)])
def test_an_os_error_is_found_behind_a_library_error(code: int, passing: bool) -> None:
    expected_error = TransientStorageError if passing else MetricFailure
    with pytest.raises(expected_error, match="clip raised ValueError"), wrap_errors(MetricFailure, "clip"):
        library(code)


def test_only_transient_errors_are_retried(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    pauses: list[float] = []
    monkeypatch.setattr(time, "sleep", pauses.append)
    asked: list[int] = []

    @retry_transient
    def ask(code: int) -> None:
        asked.append(code)
        cause = OSError(code, os.strerror(code))
        raise storage_error("no", cause) from cause

    for code in (errno.EIO, errno.EACCES):
        with pytest.raises(StoreError, match="no"):
            retry_transient(ask)(code)  # nested requests are not retried twice
    assert asked == [errno.EIO] * 7 + [errno.EACCES]
    assert pauses == [0.1, 0.5, 2.0, 5.0, 20.0, 60.0]
    assert capsys.readouterr().err.splitlines() == [f"note: retrying in {pause} s: no" for pause in (5, 20, 60)]
