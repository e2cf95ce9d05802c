"""tox keeps a supported PyTorch in `.venv`, and installs the pinned versions otherwise. The wheels are empty."""

import os
import shutil
import subprocess
import sys
import zipfile
from importlib.metadata import distributions
from pathlib import Path

import pytest

from tests.conftest import TESTS

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not shutil.which("uv"), reason="needs uv, which tox installs")]

PINNED = {"torch": "2.15.0", "torchvision": "0.29.2", "nvidia_nccl": "13", "sympy": "2", "timm": "2"}

PROJECT = """
[build-system]
requires = []
build-backend = "backend"
backend-path = ["."]

[project]
name = "project"
version = "1"
dependencies = ["torch>=2.11", "torchvision>=0.26", "sympy", "timm"]
"""

BACKEND = """
import os, shutil

def build_editable(folder, *arguments, **options):
    return os.path.basename(shutil.copy("wheels/project-1-py3-none-any.whl", folder))
"""


def write_wheel(folder, name, version, *requirements):
    metadata = ["Metadata-Version: 2.1", f"Name: {name}", f"Version: {version}"]
    metadata += [f"Requires-Dist: {requirement}" for requirement in requirements]
    files = {"METADATA": "\n".join(metadata), "WHEEL": "Wheel-Version: 1.0\nRoot-Is-Purelib: true", "RECORD": ""}
    path = Path(folder, f"{name}-{version}-py3-none-any.whl")
    path.parent.mkdir(exist_ok=True)
    with zipfile.ZipFile(path, "w") as wheel:
        for file, text in files.items():
            wheel.writestr(f"{name}-{version}.dist-info/{file}", text)
    return path


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    (tmp_path / "My Projécts").mkdir()
    monkeypatch.chdir(tmp_path / "My Projécts")
    monkeypatch.setenv("UV_CACHE_DIR", str(tmp_path / "cache"))
    Path("uv.toml").write_text('no-index = true\nfind-links = ["wheels"]')
    Path("pyproject.toml").write_text(PROJECT)
    Path("backend.py").write_text(BACKEND)
    Path("constraints.txt").write_text("".join(f"{name}=={version}\n" for name, version in PINNED.items()))
    for name, version in [*PINNED.items(), ("project", "1"), ("timm", "3")]:
        write_wheel("wheels", name, version, *{"torch": ["nvidia_nccl"], "timm": ["torch"]}.get(name, []))
    subprocess.run(["uv", "venv", "--python", sys.executable], check=True)


def install_after(versions, code=0):
    """Install the user's own wheels, run the script, and return the versions in `.venv`."""
    for name, version in versions.items():
        requirements = ["nvidia_nccl==12", "sympy<2", "timm<2; extra == 'all'"] if name == "torch" else []
        write_wheel("own", name, version, *requirements)
        options = ["--python", ".venv", "--no-deps", "--find-links", "own"]
        subprocess.run(["uv", "pip", "install", *options, f"{name}=={version}"], check=True)
    assert subprocess.run([sys.executable, TESTS / "install.py"]).returncode == code
    packages = distributions(path=list(map(os.fspath, Path.cwd().glob(".venv/lib/*/site-packages"))))
    return {package.name: package.version for package in packages if package.name != "project"}


@pytest.mark.parametrize("versions", [{}, {"torch": "2.9.1", "torchvision": "0.24.1", "nvidia_nccl": "12"}])
def test_without_a_supported_pytorch_the_pinned_versions_are_installed(versions):
    assert install_after(versions) == PINNED


@pytest.mark.parametrize("torch", ["2.11.0", "2.14.0+cu126", "2.16.0.dev20270101+rocm7.2"])
def test_a_supported_pytorch_stays_with_its_libraries(torch):
    own = {"torch": torch, "torchvision": "0.26.0+cu126", "nvidia_nccl": "12.1", "sympy": "1"}
    assert install_after(own | {"timm": "1"}) == own | {"timm": PINNED["timm"]}


def test_a_supported_torch_without_torchvision_is_not_replaced():
    assert install_after({"torch": "2.14.0+cu126"}, code=1) == {"torch": "2.14.0+cu126"}
