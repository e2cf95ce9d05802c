"""A method slow enough to be killed midway, and a snapshot of a results folder for comparing runs."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

from bench.store.files import file_digest
from tests.support.tiny_grid import BRIGHTNESS, WALK

FALLS = '''
@method(name="falls", title="Falls", paper="", licence="none", continues_start=True, group="faults")
@dataclass
class Falls:
    """Fails after a while."""
    pause: float = 0.0

    def generate(self, request, start):
        time.sleep(self.pause * 3)
        raise ValueError("fell")
        yield
'''


def plugin(pause: float) -> str:
    """Return the source of the plugin file. The method sleeps `pause` seconds between chunks."""
    return (WALK + FALLS + BRIGHTNESS).replace("pause: float = 0.0", f"pause: float = {pause}")


def image(folder: Path) -> dict[str, Any]:
    """Return the data that must be equal in two runs of a grid: video bytes, and records without timings."""
    found: dict[str, Any] = {}
    for path in sorted(folder.glob("cells/*/*")):
        name = path.relative_to(folder).as_posix()
        if path.suffix == ".mkv":
            found[name] = file_digest(path)
        elif path.suffix == ".json":
            content = json.loads(path.read_text())
            found[name] = {
                key: content[key] for key in content if key not in ("cost", "chunks", "machine", "lost", "checksum")
            }
    return found


def litter(folder: Path) -> list[str]:
    """Return the names of temporary files and locks. A run that ended normally must leave none."""
    return [path.name for pattern in (".tmp-*", ".lock-*") for path in folder.rglob(pattern)]
