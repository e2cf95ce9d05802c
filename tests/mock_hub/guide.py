"""The commands of the guide to the pretrained models."""

import re
import shlex

from tests.conftest import REPOSITORY


def read_commands(step):
    """Return the arguments of Python for each command in the first block of a step."""
    page = (REPOSITORY / "docs/guides/pretrained-models.md").read_text(encoding="utf-8")
    block = re.search(rf"^## Step {step}:.*?```sh\n(.*?)```", page, re.DOTALL | re.MULTILINE)[1]
    return [shlex.split(line)[1:] for line in block.replace("\\\n", "").splitlines()]
