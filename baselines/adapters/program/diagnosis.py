"""Look for the reason of a failed call outside the program: a full disk, or files that have vanished."""

import contextlib
import re
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from baselines.adapters.program.calls import WORK_PLACEHOLDER
from baselines.adapters.program.installation import Requirement
from baselines.adapters.program.process_group import ProgramError, describe_failure
from baselines.adapters.program.work_folder import is_disk_full
from generators.supervision.output_log import OutputLog
from generators.supervision.redaction import redact
from generators.weights import MissingWeightsError

FULL_DISK = "No space left on device"

MISSING_FILE = re.compile(r"No such file or directory|FileNotFoundError")


@contextlib.contextmanager
def explain_errors(
    work: Path, log: OutputLog, requirements: Sequence[Requirement], list_lost_parts: Callable[[], list[str]]
) -> Iterator[None]:
    """Add to an error in the block what the program's output and the state of the machine say about it.

    Args:
        list_lost_parts: Returns a message for each part of the program's installation that is no longer there.

    Raises:
        MissingWeightsError: The program has lost a file. As if it were missing at the start, the video is skipped.
    """
    try:
        yield
    except OSError as error:
        if is_disk_full(work):
            raise _clean_message(_blame_disk(error, work), work, log) from None
        raise
    except ValueError as error:
        log.close()
        if isinstance(error, ProgramError):
            failure = error
        elif log.errors.quote_first_error():  # A shell script exits with 0 although one of its commands has failed.
            failure = describe_failure(str(error), log, None)
        else:
            failure = ProgramError(str(error))
        if is_disk_full(work):
            raise _clean_message(_blame_disk(failure, work), work, log) from None
        if lost_parts := list_lost_parts():
            raise MissingWeightsError(lost_parts[0]) from None
        if path := _find_unread_requirement(failure.evidence, requirements):
            message = f"the program did not find {path}, or a file in it ({log.errors.describe()})"
            raise MissingWeightsError(message) from None
        raise _clean_message(failure, work, log) from None


def _blame_disk(failure: Exception, work: Path) -> ProgramError:
    advice = f"the temporary folder {work.parent} is full ({FULL_DISK}): free some space, or set TMPDIR"
    return ProgramError(f"{advice}. The error was: {failure}", evidence=FULL_DISK)


def _clean_message(failure: ProgramError, work: Path, log: OutputLog) -> ProgramError:
    """Remove secrets, and the folder's random name, so that equal errors of several videos compare equal."""
    return failure.with_message(redact(str(failure).replace(str(work), WORK_PLACEHOLDER), log.secrets))


def _find_unread_requirement(evidence: str, requirements: Sequence[Requirement]) -> str:
    """Return the required path that a program has reported as missing, or "". Its drive may be back by now."""
    if not MISSING_FILE.search(evidence):
        return ""
    return next((requirement.path for requirement in requirements if requirement.path in evidence), "")
