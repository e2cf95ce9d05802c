"""Commands work without the interfaces that only Linux has, and generation on native Windows is pointed to WSL.

Other systems are simulated: a `sitecustomize` module removes the interfaces from each process, workers included.
"""

import os
import subprocess
import sys
from types import SimpleNamespace

import numpy as np
import pytest
from PIL import Image

import bench
from bench.cli import cli
from bench.errors import ConfigError
from tests.conftest import REPOSITORY

WITHOUT_LINUX = """
import builtins, ctypes, errno, io, os, pathlib, sys
import psutil  # its Linux backend needs /proc; on macOS it has another backend

for name in ("EREMOTEIO", "EUCLEAN", "ENOMEDIUM", "EBADFD", "ENOKEY"):
    vars(errno).pop(name, None)
for name in list(vars(os)):
    if name.startswith(("sched_", "posix_f", "memfd", "pidfd", "eventfd")) or name.endswith("xattr"):
        delattr(os, name)
os.process_cpu_count = os.cpu_count  # On Linux, it calls `sched_getaffinity`.
for name in ("O_TMPFILE", "O_DIRECT", "O_PATH", "O_NOATIME", "fdatasync", "pipe2", "copy_file_range", "splice"):
    vars(os).pop(name, None)
for name in ("cpu_affinity", "io_counters", "memory_maps", "rlimit"):
    delattr(psutil.Process, name)

def hide_kernel_files(function):
    def hidden(path, *args, **kwargs):
        from_psutil = sys._getframe(1).f_globals["__name__"].startswith("psutil")
        if str(path).startswith(("/proc", "/sys")) and not from_psutil:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), str(path))
        return function(path, *args, **kwargs)
    return hidden

builtins.open = io.open = hide_kernel_files(io.open)
os.stat = hide_kernel_files(os.stat)

find_function = ctypes.CDLL.__getitem__

def find_portable_function(library, name):
    if name in ("malloc_trim", "mallopt", "prctl"):
        raise AttributeError(name)
    return find_function(library, name)

ctypes.CDLL.__getitem__ = find_portable_function
"""

WITHOUT_POSIX_MODULES = """
import sys
import filelock  # on Windows it locks with msvcrt
sys.modules.update(fcntl=None, termios=None, resource=None)
"""


def run_python(folder, customization, *arguments):
    site = folder / "site"
    site.mkdir(exist_ok=True)
    (site / "sitecustomize.py").write_text(f"{customization}\nopen({str(site / 'applied')!r}, 'w').close()")
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join([str(site), str(REPOSITORY)])}
    result = subprocess.run(
        [sys.executable, *arguments], cwd=folder, env=environment, capture_output=True, text=True, check=False
    )
    assert (site / "applied").exists(), result.stderr
    return result


@pytest.fixture
def folder(tmp_path):
    texture = np.random.default_rng(0).integers(0, 256, (48, 64, 3), dtype=np.uint8)
    for model, speed in (("old", 1), ("new", 2)):
        (tmp_path / model).mkdir()
        first, *rest = (Image.fromarray(np.roll(texture, speed * number, 1)) for number in range(12))
        first.save(tmp_path / model / "fox.gif", save_all=True, append_images=rest, duration=100)
    return tmp_path


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="removes interfaces that only Linux has")
@pytest.mark.usefixtures("without_downloaded_weights")
def test_commands_work_without_linux_interfaces(folder):
    for line in (
        "score old new --out run --executor processes --workers 2",
        "score old new --out run --metrics flickering",
        "report --out run",
    ):
        result = run_python(folder, WITHOUT_LINUX, "-m", "bench", *line.split())
        assert result.returncode == 0, f"{line}: {result.stderr}"


@pytest.mark.slow
@pytest.mark.usefixtures("without_downloaded_weights")
def test_scoring_imports_no_posix_only_module(folder):
    result = run_python(folder, WITHOUT_POSIX_MODULES, "-m", "bench", "score", "old", "--profile", "gate")
    assert result.returncode == 0, result.stderr


@pytest.mark.parametrize("line", ["run --methods still", "check-plugin plugin.py", "validate"])
def test_commands_that_generate_videos_point_windows_users_to_wsl(line, monkeypatch):
    monkeypatch.setattr("bench.errors.sys", SimpleNamespace(platform="win32"))
    with pytest.raises(ConfigError, match="WSL"):
        cli.main(line.split(), standalone_mode=False)


def test_run_and_monitor_point_windows_users_to_wsl(tmp_path, monkeypatch):
    monkeypatch.setattr("bench.errors.sys", SimpleNamespace(platform="win32"))
    with pytest.raises(ConfigError, match="WSL"):
        bench.run("still", out=tmp_path / "run")
    with pytest.raises(ConfigError, match="WSL"):
        bench.Monitor(tmp_path / "run")
