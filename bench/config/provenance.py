"""Collects versions, machine and commit for run.json, without importing the packages."""

from __future__ import annotations

import json
import platform
import subprocess
from functools import cache
from importlib.metadata import PackageNotFoundError, distribution, version
from pathlib import Path
from typing import Any

from bench._system.resources import count_usable_cores

PACKAGES = (
    "longvideo-bench",
    "numpy",
    "torch",
    "torchvision",
    "diffusers",
    "transformers",
    "accelerate",
    "safetensors",
    "open_clip_torch",
    "scenedetect-headless",
    "opencv-python-headless",
    "av",
    "pillow",
)
"""Packages whose version can change a result."""


@cache
def current_release() -> str:
    """Returns the version of this package and the commit it was installed from, such as "0.2.0 (1a2b3c4d5e6f)".

    The commit is missing where only the package index knows it.
    """
    commit = _commit()
    return f"{installed_version('longvideo-bench') or 'unknown'}{f' ({commit})' if commit else ''}"


def collect_provenance() -> dict[str, Any]:
    """Returns the field `collect_provenance` of run.json."""
    return {
        "packages": {name: installed_version(name) for name in PACKAGES},
        "python": platform.python_version(),
        "platform": platform.platform(terse=True),
        "machine": platform.machine(),
        "cpus": count_usable_cores(),
        "commit": _commit(),
    }


@cache
def installed_version(distribution: str) -> str | None:
    """Returns the version of an installed distribution, or None."""
    try:
        return version(distribution)
    except PackageNotFoundError:
        return None


def _commit() -> str | None:
    """Returns the commit of this checkout, or that of the git address an installed copy came from; None if unknown."""
    root = Path(__file__).resolve().parents[2]
    if not (root / ".git").exists():
        return _installed_commit()
    command = ["git", "-C", str(root), "rev-parse", "--short=12", "HEAD"]
    try:
        answer = subprocess.run(command, capture_output=True, text=True, timeout=5, check=False)  # noqa: S603
    except (OSError, subprocess.TimeoutExpired):
        return None
    return answer.stdout.strip() or None


def _installed_commit() -> str | None:
    """Returns the commit that pip noted when it installed this package from a git address (PEP 610)."""
    try:
        text = distribution("longvideo-bench").read_text("direct_url.json")
    except PackageNotFoundError:
        return None
    commit = json.loads(text).get("vcs_info", {}).get("commit_id") if text else None
    return commit[:12] if isinstance(commit, str) else None
