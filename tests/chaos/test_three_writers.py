"""Three writers without locks, whose frames differ, are interleaved and killed. See `interleaving.py`."""

import subprocess
import sys

import pytest

from tests.support.tiny_grid import environment

pytestmark = [
    pytest.mark.chaos,
    pytest.mark.skipif(sys.platform != "linux", reason="forks its writers"),
    pytest.mark.slow,
]


@pytest.mark.parametrize("storage", ["folder", "bucket"])
def test_one_more_command_gives_a_whole_run_with_one_first_chunk_per_prompt(storage, extent, tmp_path):
    pytest.importorskip("fsspec", reason="the extra `remote` is not installed")
    command = [sys.executable, "-m", "tests.chaos.interleaving", storage, str(extent.stride)]
    result = subprocess.run(
        command, cwd=tmp_path, env=environment(), capture_output=True, text=True, timeout=1800, check=False
    )
    assert result.returncode == 0, result.stdout[-20:] + result.stderr
    assert result.stdout.count("step") * extent.stride > 15
