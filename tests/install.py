"""Install the project and the tests' dependencies in `.venv`. tox runs this script in the project's folder.

Every package gets its version in `constraints.txt`, with one exception. A supported PyTorch that `.venv` already has
stays, with its GPU libraries, because it may be the only build that works with the user's driver.
"""

import json
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

EXTRAS = "cuts,dev,docs,fidelity,remote,xlsx" + (",ray" if sys.version_info < (3, 15) else "")
"""Ray has no build for Python 3.15, where its tests are skipped."""

PYTHON = ".venv/bin/python"
PYTORCH = ("torch", "torchvision")

READ_METADATA = """
import json, sys
from importlib.metadata import distributions

found = {}
for name in sys.argv[1:]:
    for package in distributions(name=name):
        found.setdefault(name, {"version": package.version, "requires": package.requires or []})
print(json.dumps(found))
"""
"""Unlike uv, Python also finds a cluster's PyTorch that `.venv` uses through `--system-site-packages`."""


def main():
    if not Path(".venv").exists():
        subprocess.run(["uv", "venv", "--seed", "--python", sys.executable, ".venv"], check=True)
    pins = read_pins()
    kept = find_pytorch_to_keep(pins)
    with tempfile.TemporaryDirectory(dir=".venv") as temporary:
        folder = Path(".venv", Path(temporary).name)  # A relative path, because uv splits these options at spaces.
        (folder / "constraints.txt").write_text("\n".join(adapt_constraints(pins, kept)))
        options = ["--constraints", folder / "constraints.txt"]
        if kept:  # uv then also ignores the packages that only PyTorch needs.
            (folder / "excludes.txt").write_text("\n".join(kept))
            options += ["--excludes", folder / "excludes.txt"]
        return subprocess.run(["uv", "pip", "install", "--python", PYTHON, *options, "-e", f".[{EXTRAS}]"]).returncode


def read_pins():
    """Return the pinned version of each package."""
    pins = {}
    for line in Path("constraints.txt").read_text("utf-8").splitlines():
        if line and not line.startswith("#"):
            name, version = line.split("==")
            pins[canonicalize_name(name)] = version
    return pins


def find_pytorch_to_keep(pins):
    """Return the metadata of torch and torchvision in `.venv`, or nothing to install the pinned versions."""
    installed = json.loads(subprocess.check_output([PYTHON, "-c", READ_METADATA, *PYTORCH]))
    if "torch" not in installed:
        return {}
    torch = installed["torch"]["version"]
    if not is_supported("torch", torch):
        print(f"Replacing torch {torch} in .venv, because this project does not support it.", flush=True)
        return {}
    torchvision = installed.get("torchvision", {}).get("version")
    if torchvision and is_supported("torchvision", torchvision):
        print(f"Keeping torch {torch} and torchvision {torchvision} in .venv.", flush=True)
        return installed
    if torch == pins["torch"]:
        return {}
    sys.exit(
        f".venv has torch {torch}, but no supported torchvision. Install the matching one from the same source. "
        "To get the tested versions of both instead, uninstall torch, or use a new .venv."
    )


def is_supported(name, version):
    dependencies = tomllib.loads(Path("pyproject.toml").read_text("utf-8"))["project"]["dependencies"]
    (requirement,) = (requirement for requirement in map(Requirement, dependencies) if requirement.name == name)
    return requirement.specifier.contains(version, prereleases=True)


def adapt_constraints(pins, kept):
    """Return the requirements of the kept packages, and the pins that do not contradict them."""
    pins = pins.copy()
    constraints = []
    for package in kept.values():
        for requirement in map(Requirement, package["requires"]):
            if requirement.marker and not requirement.marker.evaluate({"extra": ""}):
                continue
            name = canonicalize_name(requirement.name)
            constraints.append(f"{name}{requirement.specifier}")
            if name in pins and pins[name] not in requirement.specifier:
                del pins[name]
    return constraints + [f"{name}=={version}" for name, version in pins.items()]


if __name__ == "__main__":
    sys.exit(main())
