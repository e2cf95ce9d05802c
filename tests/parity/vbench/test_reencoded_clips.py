"""Compare the flickering of re-encoded clips with VBench-Long, which cut and encoded the same videos."""

import json

import pytest

from metrics import score
from metrics.vbench.flickering import Flickering
from tests.conftest import golden
from tests.parity.clips import clip_path

FLICKERING = json.loads(golden("vbench", "reencoded_flickering.json").read_text(encoding="utf-8"))


@pytest.mark.parametrize("clip", FLICKERING)
def test_flickering_of_each_clip(clip):
    actual = score(clip_path(clip), metrics=[Flickering(clip_seconds=2)])["flickering"]
    assert actual.series["clip_score"] == pytest.approx(FLICKERING[clip], abs=1e-4)  # allows another version of x264
