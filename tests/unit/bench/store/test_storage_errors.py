"""The errors of object storage, in the forms that s3fs, gcsfs and adlfs raise."""

import pytest

from bench.store.storage_errors import is_permanent


def make_error(message="", **attributes):
    return type("HttpError", (Exception,), attributes)(message)


@pytest.mark.parametrize(
    ("error", "is_retried"),
    [
        (PermissionError("Access Denied"), False),
        (OSError("Forbidden: b/bucket/o\nThe caller has no access"), False),
        (make_error(code=401), False),
        (make_error(status_code=403), False),
        (make_error("The token has expired", status_code=401), True),
        (make_error(code=429), True),
        (make_error(status_code=503), True),
        (OSError("Connection reset"), True),
    ],
)
def test_denied_access_is_not_retried(error, is_retried):
    assert is_permanent(error) != is_retried
