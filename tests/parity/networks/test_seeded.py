"""Every model reproduces the outputs that were recorded when it matched its original; see `seeded.py`."""

from __future__ import annotations

import pytest
from safetensors.torch import load_file

from tests.conftest import golden
from tests.parity.goldens import assert_near
from tests.parity.seeded import NETWORKS, compute

LIMIT = 3e-5
"""Tolerance. The golden data of the originals allows 1e-5 to 5e-5, depending on their float32 errors."""


@pytest.mark.parametrize("name", NETWORKS)
def test_output_matches_the_recording(name: str) -> None:
    recorded = load_file(golden("seeded", "outputs.safetensors"))
    assert recorded[name].std() > 0.05, "an output without variance proves nothing"
    assert_near(compute(name), recorded[name], LIMIT, name)
