"""Classify the errors of object storage. s3fs reports most of them as a plain OSError, so their S3 code decides."""

from http import HTTPStatus

PERMANENT_CODES = frozenset(
    {
        *("AuthorizationHeaderMalformed", "EntityTooLarge", "InvalidArgument", "InvalidBucketName", "InvalidRequest"),
        *("InvalidToken", "MissingContentLength", "NotImplemented"),
    }
)

FAILED_CONDITION_CODES = frozenset({"PreconditionFailed", "412", "NoSuchKey"})
UNKNOWN_CONDITION_CODES = frozenset({"NotImplemented", "501", "InvalidArgument", "InvalidRequest"})

PERMANENT_ERRORS = (PermissionError, FileNotFoundError, ValueError, TypeError, NotImplementedError)
"""Errors that a retry cannot fix."""

CREDENTIALS_ERROR_SUFFIX = "CredentialsError"
"""The suffix of the error classes that the S3 and Google clients raise if they have no credentials."""

EXPIRED_CREDENTIALS_TEXT = "xpired"
"""A substring of errors about expired credentials. They are retried, because the provider usually renews them."""


def is_permanent(error: BaseException) -> bool:
    """Return whether a retry cannot fix an error."""
    if EXPIRED_CREDENTIALS_TEXT in str(error):
        return False
    lacks_credentials = type(error).__name__.endswith(CREDENTIALS_ERROR_SUFFIX)
    if lacks_credentials or is_denied(error):
        return True
    return isinstance(error, PERMANENT_ERRORS) or get_s3_code(error) in PERMANENT_CODES


def is_denied(error: BaseException | None) -> bool:
    """Return whether the server has denied access. Only s3fs raises PermissionError for that."""
    if isinstance(error, OSError):  # gcsfs keeps nothing of the status 403 but this word.
        return isinstance(error, PermissionError) or str(error).startswith("Forbidden")
    status = getattr(error, "status_code", None) or getattr(error, "code", None)  # Azure's name, and Google's
    return status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN)


def is_failed_condition(error: BaseException) -> bool:
    """Return whether a conditional write was refused, because the object is not in the expected state."""
    return isinstance(error, FileExistsError) or get_s3_code(error) in FAILED_CONDITION_CODES


def is_unknown_condition(error: BaseException) -> bool:
    """Return whether the server or an older client does not support the condition of a write."""
    is_from_client = (
        isinstance(error, TypeError | NotImplementedError) or type(error).__name__ == "ParamValidationError"
    )
    return is_from_client or get_s3_code(error) in UNKNOWN_CONDITION_CODES


def get_s3_code(error: BaseException) -> str:
    """Return the code in the S3 response that caused an error, or "" if there is none."""
    response = getattr(error.__cause__, "response", None)
    return str(response.get("Error", {}).get("Code", "")) if isinstance(response, dict) else ""
