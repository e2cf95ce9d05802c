"""The placeholders in a program's arguments, variables and input files. `Command` says what each one means."""

import json
import re
import socket
from collections.abc import Iterable, Mapping, Sequence

PLACEHOLDERS = (
    "prompt", "prompt_file", "start_video", "start_image", "start_dir", "num_frames", "new_frames", "latents",
    "rollouts", "seed", "height", "width", "fps", "out", "out_dir", "work",
)  # fmt: skip
"""Placeholder names, in addition to {file:NAME}. {json:NAME} inserts a value as a JSON string, which is valid YAML."""

NUMERIC_PLACEHOLDERS = frozenset({"num_frames", "new_frames", "latents", "rollouts", "seed", "height", "width", "fps"})
"""Placeholders whose values are numbers."""

PLACEHOLDER_PATTERN = re.compile(r"\{([a-z_]+(?::[^{}\s]+)?)\}")

STARTUP_PLACEHOLDERS = ("work", "port")
"""Placeholders that are available when a program with `serve = true` starts. {port} is a free TCP port."""


def fill_placeholders(template: str, values: Mapping[str, str]) -> str:
    """Replace all placeholders in a template. Other braces are left unchanged."""

    def substitute(match: re.Match[str]) -> str:
        name = match[1]
        if name.startswith("json:") and name[5:] in values:
            return json.dumps(values[name[5:]], ensure_ascii=False)
        return values.get(name, match[0])

    return PLACEHOLDER_PATTERN.sub(substitute, template)


def check_placeholders(templates: Iterable[str], files: Iterable[str], names: Sequence[str] = PLACEHOLDERS) -> None:
    """Raise ValueError for an unknown placeholder, or for a name in `files` that is not a plain file name.

    Args:
        templates: Strings that may contain placeholders.
        files: Names that are valid in {file:NAME}.
        names: Placeholders that are available in these templates.
    """
    file_placeholders = [f"file:{name}" for name in files]
    valid = {*names, *(f"json:{name}" for name in names), *file_placeholders}
    for name in files:
        if not re.fullmatch(r"[A-Za-z0-9_.-]+", name) or name.startswith("."):
            raise ValueError(f"files.{name} is invalid: use a plain file name, without a folder or a leading dot")
    for template in templates:
        for name in PLACEHOLDER_PATTERN.findall(template):
            if name.removeprefix("json:") in PLACEHOLDERS and name not in valid:
                raise ValueError(
                    f"{{{name}}} differs from video to video, so it cannot be used with serve = true: the program must "
                    "read it from each request"
                )
            if name not in valid:
                raise ValueError(
                    f"unknown placeholder {{{name}}}; available: {', '.join((*names, *file_placeholders))}"
                )


def find_free_port() -> int:
    """Return a TCP port that is unused at this moment, so that parallel workers get different ones."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])
