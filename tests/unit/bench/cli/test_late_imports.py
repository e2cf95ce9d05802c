"""Commands that need no neural network do not import torch, and a late import gets our settings."""

import json
import subprocess
import sys
from pathlib import Path

import numpy as np
import pytest

from bench.store.ffv1 import VideoWriter
from tests.conftest import REPOSITORY

HEAVY = ("torch", "open_clip", "transformers", "diffusers", "matplotlib")

UNUSED_BY_A_PIPED_SCORE = ("PIL", "rich.console", "unittest.mock", "bench.cli.dry_run")

LATE = """
import json, sys
from bench._system.global_settings import plugin_step
from bench.execution.isolation import isolated_state
found = []
for cell in range(2):
    with isolated_state(seed=3, threads=1, warned=[]):
        assert cell or "torch" not in sys.modules
        with plugin_step() as changed:
            import torch
            found.append([torch.get_num_threads(), torch.initial_seed(), float(torch.rand(()))])
            torch.set_default_dtype(torch.float64)
        found[-1] += [list(changed), str(torch.get_default_dtype())]
        torch.set_grad_enabled(False)
    found[-1] += [torch.is_grad_enabled()]
print(json.dumps(found))
"""


def run(*words: str, folder: Path) -> str:
    done = subprocess.run([sys.executable, *words], cwd=folder, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.slow
def test_late_torch_import_gets_our_settings(tmp_path: Path) -> None:
    first, second = json.loads(run("-c", LATE, folder=REPOSITORY))
    assert first == second
    assert first[:2] == [1, 3]
    assert first[3:] == [["torch's default dtype"], "torch.float32", True]


def test_metrics_without_networks_are_scored_without_torch(tmp_path: Path) -> None:
    with VideoWriter(tmp_path / "a.mkv", 8.0) as video:
        video.write(np.random.default_rng(0).integers(0, 256, (24, 64, 64, 3), np.uint8))
    words = ["score", "a.mkv", "--metrics", "scuts,drift,flickering", "--no-cache", "--details", "--executor", "serial"]
    code = (
        "import sys\nfrom bench.cli import main\n"
        f"sys.argv = ['bench', *{words!r}]\n"
        "try:\n    main()\nexcept SystemExit as end:\n    assert not end.code\n"
        f"print([name for name in {HEAVY + UNUSED_BY_A_PIPED_SCORE!r} if name in sys.modules])"
    )
    printed = run("-c", code, folder=tmp_path).splitlines()
    assert any(line.startswith("a.mkv") for line in printed)
    assert printed[-1] == "[]"
