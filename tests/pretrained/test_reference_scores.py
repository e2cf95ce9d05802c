"""Compare scores of the pretrained CLIP ViT-B/32 and DINO with those of VBench and open_clip.

`tox -e pretrained` downloads the weights and runs these tests. `tests/golden/README.md` describes the reference scores.
"""

import json

import pytest

from bench.planning.scoring_settings import build_profile_metrics
from metrics import score
from metrics.api import StyledPrompt
from tests.conftest import golden
from tests.parity.clips import clip_path
from tests.support.tiers import core_cases

pytestmark = pytest.mark.pretrained

REFERENCE = json.loads(golden("pretrained", "scores.json").read_text(encoding="utf-8"))
PROMPT = StyledPrompt(REFERENCE["prompt"], REFERENCE["style"])
TOLERANCES = {"subject_consistency": 1e-5, "background_consistency": 1e-5, "appearance_style": 1e-5, "clip": 1e-3}
"""A cosine must agree within 1e-5. The CLIP score is 100 times a cosine."""

ENCODER_TOLERANCE = 0.002
"""Another version of x264 yields slightly different frames."""


def load_metric(profile, name):
    """Return a metric with the settings of a profile. Missing weights fail the test instead of skipping it."""
    metric = build_profile_metrics(profile, [name])[name]
    if isinstance(metric, Exception):
        raise metric
    return metric


@pytest.fixture(scope="module", params=core_cases(TOLERANCES, "clip"))
def metric(request):
    return load_metric("vbench", request.param)


@pytest.mark.parametrize("clip", REFERENCE["clips"])
def test_first_frames(metric, clip):
    name, expected = metric.info.name, REFERENCE["clips"][clip]
    actual = score(clip_path(clip), PROMPT, [metric], num_frames=expected["frames"])[name]
    assert actual.value == pytest.approx(expected[name], abs=TOLERANCES[name])


def test_background_consistency_of_reencoded_clips():
    name = "background_consistency_long"
    expected = REFERENCE[name]
    actual = score(clip_path(expected["clip"]), metrics=[load_metric("vbench-long", name)])[name]
    assert actual.series["in_clip"] == pytest.approx(expected["in_clip"], abs=ENCODER_TOLERANCE)
    assert actual.value == pytest.approx(expected["score"], abs=ENCODER_TOLERANCE)
