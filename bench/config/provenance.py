"""Collect package versions, machine details and the commit for run.json, without importing the packages."""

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
    """Return this package's version and commit, such as "0.2.0 (1a2b3c4d5e6f)". The commit is omitted if unknown."""
    commit = _find_commit()
    number = installed_version("longvideo-bench") or "unknown"
    return f"{number} ({commit})" if commit else number


def collect_provenance() -> dict[str, Any]:
    """Return the `provenance` field of run.json."""
    return {
        "packages": {name: installed_version(name) for name in PACKAGES},
        "python": platform.python_version(),
        "platform": platform.platform(terse=True),
        "machine": platform.machine(),
        "cpus": count_usable_cores(),
        "commit": _find_commit(),
    }


@cache
def installed_version(distribution: str) -> str | None:
    """Return the version of a distribution, or None if it is not installed."""
    try:
        return version(distribution)
    except PackageNotFoundError:
        return None


def _find_commit() -> str | None:
    """Return the commit of this checkout or of the git URL that it was installed from, or None if unknown."""
    root = Path(__file__).resolve().parents[2]
    if not (root / ".git").exists():
        return _read_installed_commit()
    command = ["git", "-C", str(root), "rev-parse", "--short=12", "HEAD"]
    try:
        result = subprocess.run(  # noqa: S603
            command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=5, check=False
        )
    except OSError, subprocess.TimeoutExpired:
        return None
    return result.stdout.strip() or None


def _read_installed_commit() -> str | None:
    """Return the commit that pip recorded when it installed this package from a git URL (PEP 610)."""
    try:
        text = distribution("longvideo-bench").read_text("direct_url.json")
    except PackageNotFoundError:
        return None
    commit = json.loads(text).get("vcs_info", {}).get("commit_id") if text else None
    return commit[:12] if isinstance(commit, str) else None
