"""A metric in a plugin file can declare everything that a built-in metric declares on its card."""

import math
from dataclasses import replace

import numpy as np
import pytest
from PIL import Image

import bench
from bench.analysis.loader import LoadedResults, load_results
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting.tables.display import arrange_for_display
from bench.store.store import Store
from metrics import Onset, SettingError, metric
from metrics.cards import apply_card, load_cards
from metrics.stability.calibration import load_calibration
from metrics.stability.subject_drift import SubjectDrift

PLUGIN = """
from dataclasses import dataclass

from metrics import Onset, Score, metric, onset_parts


@metric(
    name="fade", title="Fade", unit="gray levels", better="lower", version="1",
    resolution=5, position=1, onset=Onset("exposure", threshold=40, label="fade"),
)
@dataclass
class Fade:
    def begin(self, prompt, fps):
        return Levels(fps)

    def window(self, series, start, stop):
        return max(series["loss"][start:stop], default=None)

    def score_prefix(self, prefix):
        return score_losses(prefix.series["loss"], prefix.fps)


class Levels:
    def __init__(self, fps):
        self.fps, self.levels = fps, []

    def update(self, frames):
        self.levels += frames.mean(axis=(1, 2, 3)).tolist()

    def compute(self, seams=()):
        return score_losses([self.levels[0] - level for level in self.levels], self.fps)


def score_losses(losses, fps):
    onset = next((frame for frame, loss in enumerate(losses) if loss >= 40), None)
    return Score(max(losses), onset_parts(onset, fps), {"loss": losses})
"""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    """Score a video of 24 frames that gets 80 gray levels darker at frame 12."""
    folder = tmp_path_factory.mktemp("declarations")
    (folder / "fade.py").write_text(PLUGIN)
    (folder / "video").mkdir()
    scene = np.random.default_rng(0).integers(90, 250, (4, 4, 3), np.uint8).repeat(16, axis=0).repeat(16, axis=1)
    for frame in range(24):
        Image.fromarray(scene if frame < 12 else scene - 80).save(folder / "video" / f"{frame}.png")
    bench.score(folder / "video", metrics="stable_time,fade", fps=8, plugins=[folder / "fade.py"], out=folder / "out")
    return folder


def build_report(folder, frames=None):
    options = ReportOptions(frames=frames, plugins=(str(folder / "fade.py"),))
    return build_full_report(select_frames(load_results([Store(folder / "out")]), options), options)


@pytest.mark.slow
def test_the_onset_and_the_resolution_are_read_without_the_plugin_file(folder):
    results = Results(LoadedResults(gather([Store(folder / "out")])).whole)
    (event,) = results.breaks.query("metric == 'fade'").itertuples()
    assert (event.seconds, event.kind, event.label, event.unit) == (1.5, "exposure", "fade", "gray levels")
    assert event.certainty == pytest.approx(0.75)
    resolutions = {info.name: apply_card(info).resolution for info in results.info.metrics}
    assert (resolutions["fade"], resolutions["stable_time"]) == (5, 0.5)


@pytest.mark.slow
@pytest.mark.parametrize(("frames", "onsets"), [(16, [12]), (10, [])])
def test_a_shortened_video_has_the_onset_that_the_plugin_computes(folder, frames, onsets):
    breaks = build_report(folder, frames).results.breaks
    assert breaks.query("metric == 'fade'")["frame"].tolist() == onsets


@pytest.mark.slow
def test_the_position_orders_the_columns(folder):
    assert arrange_for_display(build_report(folder)).columns[0].name == "fade"


def test_a_plugin_with_a_built_in_name_does_not_get_the_card():
    @metric(name="subject_drift", title="Mine", unit="", better="lower", version="1")
    class Installed:
        pass

    stored_by_earlier_release = replace(SubjectDrift.info, version="1+0123abcd")
    assert apply_card(SubjectDrift.info).onset.kind == "identity"
    assert apply_card(Installed.info).onset is None
    assert apply_card(stored_by_earlier_release).onset is None


def test_the_card_of_subject_drift_has_the_calibrated_threshold():
    assert load_cards()["subject_drift"].onset.threshold == load_calibration().changed_subject_distance


@pytest.mark.parametrize("arguments", [("fade", 1), ("noise", 0), ("noise", math.nan), ("noise", 1, "two\nlines")])
def test_an_invalid_onset_is_rejected(arguments):
    with pytest.raises(SettingError, match="onset"):
        Onset(*arguments)


@pytest.mark.parametrize(("option", "value"), [("resolution", -1), ("large_loss", math.nan), ("onset", "noise")])
def test_an_invalid_declaration_is_rejected(option, value):
    with pytest.raises(SettingError, match=f"'mine': {option} must be"):
        metric(name="mine", title="Mine", unit="", better="lower", version="1", **{option: value})
