"""Describe the calls of a program for the video's record and its log, so that a user can repeat them by hand."""

from __future__ import annotations

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from generators.supervision.output_log import OutputLog
from generators.supervision.redaction import redact
from generators.supervision.video_context import ProgramCall, get_video_context

WORK_PLACEHOLDER = "{work}"
"""Stands for the path of a working folder, which is random and no longer exists afterwards."""


@dataclass(frozen=True)
class Launch:
    """Everything with which a program is started.

    Attributes:
        public_env: The variables in `env` that hold only a placeholder's value. All others may hold secrets.
        files: The content of the text files that were written for it, by name.
        work: The folder that holds these files.
    """

    argv: list[str]
    cwd: str
    env: dict[str, str]
    public_env: dict[str, str]
    files: dict[str, str]
    work: Path


def record_call(
    launch: Launch, seed: int, request: Mapping[str, Any], secrets: Mapping[str, str], log: OutputLog
) -> None:
    """Add a call to the current video's record and to its log. `request` is empty unless the program is served."""

    def clean(value: Any) -> Any:
        if isinstance(value, Mapping):
            return {name: clean(item) for name, item in value.items()}
        if isinstance(value, list):
            return [clean(item) for item in value]
        if not isinstance(value, str):
            return value
        for folder in (launch.work, request.get("work", launch.work)):
            value = value.replace(str(folder), WORK_PLACEHOLDER)
        return redact(value, secrets)

    call = ProgramCall(seed, tuple(clean(launch.argv)), clean(launch.public_env), clean(launch.files), clean(request))
    get_video_context().calls.append(call)
    variables = [f"{name}={shlex.quote(value)}" for name, value in call.env.items()]
    standard_input = ["<<<", shlex.quote(json.dumps(call.request))] if request else []
    log.write_note(" ".join(["$", *variables, shlex.join(call.argv), *standard_input]))
