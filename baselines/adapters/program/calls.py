"""Describe the calls of a program for the video's record and its log, so that a user can repeat them by hand.

`ProgramCall` describes the fields. To repeat a call, replace `{work}` with an empty folder and `$NAME` with the secret.
Create `out/` and the files in that folder, and run `argv` in the `cwd` from run.json.
"""

import json
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from generators.supervision.output_log import OutputLog
from generators.supervision.redaction import map_texts, redact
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


def record_call(launch: Launch, seed: int, request: Mapping[str, Any], log: OutputLog) -> None:
    """Add a call to the current video's record and to its log. `request` is empty unless the program is served."""

    def clean(_name: str, text: str) -> str:
        for folder in (launch.work, request.get("work", launch.work)):
            text = text.replace(str(folder), WORK_PLACEHOLDER)
        return redact(text, log.secrets)

    argv, env, files, sent = map_texts([launch.argv, launch.public_env, launch.files, request], clean)
    call = ProgramCall(seed, tuple(argv), env, files, sent)
    get_video_context().calls.append(call)
    variables = [f"{name}={shlex.quote(value)}" for name, value in call.env.items()]
    standard_input = ["<<<", shlex.quote(json.dumps(call.request))] if request else []
    log.write_note(" ".join(["$", *variables, shlex.join(call.argv), *standard_input]))
