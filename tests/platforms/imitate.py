"""Run pytest on Linux with some properties of other machines.

    python -m tests.platforms.imitate mac,cpu_build,many_cores tests/unit/bench/store

The first argument selects from `MACHINES`, and the others go to pytest. Subprocesses inherit the imitation.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

MACHINES = {
    "old_driver": "an NVIDIA driver for CUDA 11.4, which is too old for every supported PyTorch; needs a C compiler",
    "gpus": "four GPUs that PyTorch counts but cannot start, so any use of them fails",
    "cpu_build": "a PyTorch without CUDA",
    "mac": "the file system, programs, limits, messages and GPU of macOS",
    "many_cores": "64 cores",
}

STARTUP_FOLDER = Path(__file__).resolve().with_name("startup")

OLD_DRIVER = """
int cuInit(int flags) { return 0; }
int cuDriverGetVersion(int *version) { *version = 11040; return 0; }
"""

LINUX_PROGRAMS = ("flock", "free", "md5sum", "nproc", "setsid", "sha256sum", "shuf", "tac", "taskset", "timeout")

MAC_TEMPORARY_FOLDER = "folders/zz/zyxvpxvq6csfxvn_n0000000/T"


def build_environment(machines: Sequence[str], folder: Path) -> dict[str, str]:
    """Return the variables that imitate some machines at once. Their files are written to an empty folder."""
    environment = os.environ | {"IMITATED_MACHINES": ",".join(machines)}
    environment["PYTHONPATH"] = _prepend_folder(STARTUP_FOLDER, "PYTHONPATH")
    for name in ("CUDA_VISIBLE_DEVICES", "PYTHONWARNINGS"):  # An enclosing pytest may have set them.
        environment.pop(name, None)
    if "old_driver" in machines:
        command = ["cc", "-shared", "-fPIC", "-o", folder / "libcuda.so.1", "-x", "c", "-"]
        subprocess.run(command, input=OLD_DRIVER, text=True, check=True)
        environment["LD_LIBRARY_PATH"] = _prepend_folder(folder, "LD_LIBRARY_PATH")
    if "mac" in machines:
        environment["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), str(_link_mac_programs(folder))])
        environment["TMPDIR"] = f"{_link_temporary_folder(folder)}/"
        environment["IMITATED_OPEN_FILES"] = "256"
    return environment


def _prepend_folder(folder: Path, variable: str) -> str:
    return os.pathsep.join(filter(None, [str(folder), os.environ.get(variable)]))


def _link_mac_programs(folder: Path) -> Path:
    """Return a folder with the system's programs, except those that macOS lacks. There, `sh` is bash."""
    programs = {program.name: program for parent in ("/bin", "/usr/bin") for program in Path(parent).iterdir()}
    programs["sh"] = Path(shutil.which("bash") or programs["sh"])
    links = folder / "bin"
    links.mkdir()
    for name in programs.keys() - LINUX_PROGRAMS:
        (links / name).symlink_to(programs[name])
    return links


def _link_temporary_folder(folder: Path) -> Path:
    """Return a long path that leads through a symbolic link, as /var does on macOS."""
    (folder / "private/var" / MAC_TEMPORARY_FOLDER).mkdir(parents=True)
    (folder / "var").symlink_to("private/var")
    return folder / "var" / MAC_TEMPORARY_FOLDER


def main(selection: str = "", *pytest_arguments: str) -> int:
    machines = selection.split(",")
    if not MACHINES.keys() >= set(machines):
        choices = "".join(f"\n  {name}: {description}" for name, description in MACHINES.items())
        sys.exit(f"The first argument must name some of these machines, separated by commas:{choices}")
    with tempfile.TemporaryDirectory(prefix="") as folder:
        command = [sys.executable, "-m", "pytest", *pytest_arguments]
        return subprocess.run(command, env=build_environment(machines, Path(folder)), check=False).returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
