"""Compare the flickering of re-encoded clips with VBench-Long, which cut and encoded the same videos."""

import json
import platform

import pytest

from metrics import score
from metrics.vbench.flickering import Flickering
from tests.conftest import golden
from tests.parity.clips import clip_path

FLICKERING = json.loads(golden("vbench", "reencoded_flickering.json").read_text(encoding="utf-8"))

TOLERANCES = dict.fromkeys(FLICKERING, 1e-4)  # allows another version of x264
if platform.machine() in ("aarch64", "arm64"):
    # FFmpeg rounds the encoder's chroma input differently on ARM. That moves this video's scores by up to 2.0e-4, and
    # the others' by up to 6.1e-5. Leaving out the re-encoding moves this video's by 3.9e-3, and CRF 18 by 1.1e-3.
    TOLERANCES["letterbox"] = 3e-4


@pytest.mark.parametrize("clip", FLICKERING)
def test_flickering_of_each_clip(clip):
    actual = score(clip_path(clip), metrics=[Flickering(clip_seconds=2)])["flickering"]
    assert actual.series["clip_score"] == pytest.approx(FLICKERING[clip], abs=TOLERANCES[clip])
