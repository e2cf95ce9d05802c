"""`subject_drift` with an encoder for which each color is another subject."""

import numpy as np
import pytest

from metrics.api import PromptSchedule
from metrics.errors import SettingError
from metrics.scoring import VideoScorer
from metrics.stability.degradation import Degradation
from metrics.stability.features import embeddings
from metrics.stability.subject_drift import SubjectDrift
from metrics.stability.variants import DINOV2, SIGLIP
from tests.support.synthetic_scenes import FPS, make_still


@pytest.fixture(autouse=True)
def encoded(monkeypatch):
    images = []

    def encode(image):
        images.append(image)
        subject = np.eye(384, dtype=np.float32)[image[112, 112].argmax()]
        return {"embedding": np.zeros(768, np.float32), "subject": 5 * subject}

    monkeypatch.setattr(embeddings, "load_encoder", lambda model, device: encode)
    return images


def make_video(subjects):
    """Return a video that shows one subject per second: r, g or b."""
    frames = make_still(0, len(subjects))
    for second, subject in enumerate(subjects):
        frames[int(second * FPS) :, 60:68, 60:68] = 255 * np.eye(3)["rgb".index(subject)]
    return frames


def score(frames, prompt=""):
    accumulator = SubjectDrift().begin(prompt, FPS)
    accumulator.update(frames)
    return accumulator.compute()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("subjects", "value", "onset"),
    [("rrrrrrrrrrrr", 0, None), ("rrrrgggggggg", 1, 4.0), ("rrrrggggggrr", 0, None), ("rrrrggggggggrrrr", 1, 4.0)],
    ids=["kept", "replaced", "briefly hidden", "returns late"],
)
def test_only_a_lasting_change_counts(subjects, value, onset):
    result = score(make_video(subjects))
    assert (result.value, result.parts["onset_seconds"]) == (value, onset)
    assert SubjectDrift().window(result.series, 0, len(subjects) * int(FPS)) == value


@pytest.mark.slow
@pytest.mark.parametrize(
    ("after_switch", "onset"),
    [("gggggggggggg", None), ("rrgggggggggg", None), ("ggggggrrrrrr", None), ("ggggggbbbbbb", 10.0)],
    ids=["at once", "after a delay", "back to the first subject", "a third subject"],
)
def test_a_new_prompt_may_bring_one_new_subject(after_switch, onset):
    prompt = PromptSchedule("a red ball", ((4 * int(FPS), "a green ball"),))
    assert score(make_video("rrrr" + after_switch), prompt).parts["onset_seconds"] == onset


def test_a_fade_in_is_not_the_reference():
    frames = make_video("g" * 12)
    frames[:6] = 0
    assert score(frames).value == 0


@pytest.mark.slow
def test_the_series_does_not_depend_on_where_the_video_ends():
    frames = make_video("rrrrrrggggbbbb")
    early = score(frames[:64]).series["distance"]
    assert score(frames).series["distance"][: len(early)] == early


def test_a_short_clip_has_no_value():
    result = score(make_video("rg"))
    assert result.value is None
    assert "at least 6 s" in result.reason


def test_the_network_runs_once_for_degradation_and_subject_drift(encoded):
    scorer = VideoScorer({"degradation": Degradation(DINOV2), "subject_drift": SubjectDrift()}, "", FPS)
    scorer.update(make_video("rrrrgggg"))
    assert scorer.compute()["subject_drift"].value == 1
    assert len(encoded) == 5  # at 0, 1, 2, 4 and 6 s


def test_only_dinov2_is_accepted():
    with pytest.raises(SettingError, match="facebook/dinov2-small"):
        SubjectDrift(SIGLIP)
