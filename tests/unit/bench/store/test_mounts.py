"""File systems that lack an operation. A missing feature is skipped or explained, and a real fault is an error."""

import errno
import io
import os
import stat
import zipfile
from pathlib import Path

import av
import numpy as np
import pytest

from bench.errors import StoreError
from bench.reporting.folder import ReportFolder
from bench.store.backends import Folder
from bench.store.ffv1 import VideoWriter, encode_video
from bench.store.file_operations import MOUNT_HINT, create_exclusively, write_bytes
from bench.store.store import Store
from generators.weights.checkpoint_conversion import convert_once
from tests.support.quick_runs import RUN, QuickRuns

pytestmark = pytest.mark.usefixtures("no_retry_delays")

UNKNOWN = 9999
REFUSALS = (errno.ENOSYS, errno.EPERM, errno.EACCES, errno.EINVAL, errno.EOPNOTSUPP, 524, UNKNOWN)
FAULTS = (errno.ENOSPC, errno.EDQUOT, errno.ENOTCONN, errno.ESTALE)

# operation: (function, the codes to continue after, the codes to report)
OPERATIONS = {
    "link": ("os.link", (*REFUSALS, errno.EIO), FAULTS),
    "lock": ("fcntl.flock", (*REFUSALS, errno.EIO, errno.ENOLCK, errno.EAGAIN), FAULTS),
    "sync folder": ("os.fsync", (*REFUSALS, errno.EIO, errno.EBADF), FAULTS),
    "sync file": ("os.fsync", REFUSALS, (*FAULTS, errno.EIO)),
    "chmod": ("os.chmod", REFUSALS, ()),
}


def fail_with(code, operation=""):
    def fail(file, *_, **__):
        if operation.startswith("sync") and stat.S_ISDIR(os.fstat(file).st_mode) != (operation == "sync folder"):
            return
        raise OSError(code, os.strerror(code))

    return fail


@pytest.mark.parametrize(
    ("operation", "code"),
    [(name, code) for name, (_, skipped, faults) in OPERATIONS.items() for code in skipped + faults],
)
def test_an_optional_operation_is_skipped_unless_the_write_is_at_fault(tmp_path, monkeypatch, operation, code):
    function, _, faults = OPERATIONS[operation]
    monkeypatch.setattr(function, fail_with(code, operation))
    path = tmp_path / "a.json"
    warnings = Store(tmp_path).coordination.list_storage_warnings(is_shard=True)
    if code in faults:
        with pytest.raises(StoreError, match=os.strerror(code)) as raised:
            create_exclusively(path, b"first")
        assert (MOUNT_HINT in str(raised.value)) == (code == errno.EIO)
        return
    assert len(warnings) == (operation == "link")
    assert create_exclusively(path, b"first")
    assert not create_exclusively(path, b"second")
    Folder(tmp_path).update(path.name, lambda: write_bytes(path, path.read_bytes() + b", updated"))
    assert path.read_bytes() == b"first, updated"
    assert list(tmp_path.iterdir()) == [path]
    converted = convert_once(path, str(tmp_path), lambda _, folder: (folder / "weights").touch())
    assert converted.is_relative_to(tmp_path)


class SequentialFile(io.FileIO):
    def write(self, data):
        if self.tell() != os.fstat(self.fileno()).st_size:
            raise OSError(errno.ESPIPE, os.strerror(errno.ESPIPE))
        return super().write(data)


@pytest.fixture
def sequential_mount(workdir, monkeypatch):
    """A folder whose binary files can be written only in order, as on rclone without a write cache."""
    mount = Path("out").absolute()
    mount.mkdir()
    real_open, real_open_video = io.open, av.open

    def is_written_on_mount(file, mode):
        return "w" in mode and isinstance(file, str | Path) and Path(file).absolute().is_relative_to(mount)

    def open_file(file, mode="r", *arguments, **options):
        if "b" in mode and is_written_on_mount(file, mode):
            return SequentialFile(file, "w")
        return real_open(file, mode, *arguments, **options)

    def open_video(file, mode="r", **options):
        return real_open_video(SequentialFile(file, "w") if is_written_on_mount(file, mode) else file, mode, **options)

    monkeypatch.setattr(io, "open", open_file)
    monkeypatch.setattr(av, "open", open_video)
    return mount


def test_videos_and_archives_reach_a_mount_that_writes_only_in_order(sequential_mount):
    frames = np.random.default_rng(0).integers(0, 256, (3, 192, 192, 3), np.uint8)
    with VideoWriter(sequential_mount / "a.mkv", 8.0) as video:
        video.write(frames)
    with ReportFolder(sequential_mount).replacing("a.zip") as temporary, zipfile.ZipFile(temporary, "w") as archive:
        archive.writestr("name", "content")
    assert video.path.read_bytes() == encode_video(frames, 8.0)
    assert zipfile.is_zipfile(sequential_mount / "a.zip")
    assert not temporary.exists()


def test_a_run_warns_of_such_a_mount(sequential_mount, monkeypatch, capsys):
    assert MOUNT_HINT in QuickRuns(monkeypatch, capsys)(f"{RUN} --methods still --prompts 1 --out out")


@pytest.mark.parametrize("code", [errno.ENOSYS, errno.EPERM, errno.EEXIST, UNKNOWN])
def test_the_warning_and_the_error_of_a_refused_rename_name_the_remedies(tmp_path, monkeypatch, code):
    monkeypatch.setattr(os, "replace", fail_with(code))
    (warning,) = Store(tmp_path).coordination.list_storage_warnings(is_shard=False)
    assert MOUNT_HINT in warning
    with pytest.raises(StoreError, match=r"write cache.*--out s3://.*local folder"):
        write_bytes(tmp_path / "run.json", b"")
