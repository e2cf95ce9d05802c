"""Recognize the files in a cache of the Hugging Face Hub.

Source: huggingface_hub, guide "Understand caching": `models--OWNER--NAME/refs/BRANCH` holds a commit, and
`snapshots/COMMIT` its files. A loader that gets a repository's name follows the branch, and an update adds a snapshot.
"""

import re
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple
from urllib.parse import quote, unquote

from generators.paths import is_file

HUB_PREFIX = "hub:"

CACHED_PATH = re.compile(r"(?P<cache>.*)/models--(?P<repository>[^/]+)/(?P<part>refs|snapshots)/(?P<rest>.+)")
BRANCH_NAME = re.compile(rf"{HUB_PREFIX}(?P<repository>[^@]+)@(?P<branch>[^/]+)/(?P<file>.+)")


class BranchFile(NamedTuple):
    """A file of the commit that a branch points to.

    Attributes:
        name: Such as "hub:lab/model@main/unet/config.json".
    """

    cache: Path
    name: str

    def locate(self) -> Path:
        """Return the path that the file has now, whether or not it exists."""
        match = BRANCH_NAME.fullmatch(self.name)
        assert match is not None
        repository = self.cache / f"models--{match['repository'].replace('/', '--')}"
        return repository / "snapshots" / _read_commit(repository / "refs" / unquote(match["branch"])) / match["file"]


def get_cache_part(path: Path) -> str:
    """Return "refs" or "snapshots" for a file in these folders of a cache, and "" for any other."""
    match = CACHED_PATH.fullmatch(path.as_posix())
    return match["part"] if match else ""


def find_branch(path: Path, references: Iterable[Path]) -> BranchFile | None:
    """Return a file of a snapshot by its branch, or None if none of the used `references` points to that snapshot."""
    match = CACHED_PATH.fullmatch(path.as_posix())
    if match is None:
        return None
    commit, _, file = match["rest"].partition("/")
    folder = Path(f"{match['cache']}/models--{match['repository']}/refs")
    for reference in sorted(references):
        if reference.is_relative_to(folder) and _read_commit(reference) == commit:
            branch = quote(reference.relative_to(folder).as_posix(), safe="")
            name = f"{HUB_PREFIX}{match['repository'].replace('--', '/')}@{branch}/{file}"
            return BranchFile(Path(match["cache"]), name)
    return None


def get_default_cache() -> Path:
    """Return the cache that the environment variables select."""
    from huggingface_hub import constants

    return Path(constants.HF_HUB_CACHE).absolute()


def _read_commit(reference: Path) -> str:
    return reference.read_text("ascii", errors="replace").strip() if is_file(reference) else "missing"
