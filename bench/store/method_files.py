"""The locations of a generated model's files, and the files that changed between the runs of two models."""

from collections.abc import Mapping
from dataclasses import dataclass, field

HOME = "."
"""In `MethodFiles.paths`: the folder to which the locations in a record's fingerprints are relative."""


@dataclass(frozen=True)
class MethodFiles:
    """The files of a method, as its latest command found them.

    Paths are relative to a local results folder, so they stay valid if the project is moved.

    Attributes:
        paths: The path behind each name in the method's fingerprints, as far as it is known before the method runs.
        own_code: The fingerprints of its plugin file or package. Its records lack them once an edit was accepted.
        profile: The name or the path of the command's profile.
        plugins: The paths of the command's plugin files.
        overrides: Its values of `--set`, without secrets, and without those for other methods.
    """

    paths: Mapping[str, str] = field(default_factory=dict)
    own_code: Mapping[str, str] = field(default_factory=dict)
    profile: str = ""
    plugins: tuple[str, ...] = ()
    overrides: tuple[str, ...] = ()


@dataclass(frozen=True)
class EditedFile:
    """The version in which a video's model used a file, if another model of its folder used another version.

    Attributes:
        name: The file's name in messages.
        id: A hash of the file's path and of the results folder's.
        fingerprint: The version of the file.
        order: The position of the model's command among those of the folder.
    """

    name: str
    id: str
    fingerprint: str
    order: int
