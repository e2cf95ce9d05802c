"""What `breaks` and `compare` print about results that are close to a threshold."""

import pandas as pd
import pytest

from bench.analysis.temporal.survival_times import VideoStability
from bench.gate.gate import VersionComparison
from bench.gate.metric_comparison import Change
from bench.gate.output.full_table import format_comparison_json
from bench.gate.output.printout import format_comparison_text
from bench.reporting.tables.break_descriptions import describe_slight_degradation


def comparison_of(*rows: Change) -> VersionComparison:
    return VersionComparison("old", "new", pd.DataFrame(rows), pairs=12, prompts=12, only_old=0, only_new=0)


@pytest.mark.parametrize(("severity", "shown"), [(1.13, "1.13"), (1.46, "1.46"), (1.499, "1.49")])
def test_slight_degradation_is_reported_with_its_threshold(severity: float, shown: str) -> None:
    sentence = describe_slight_degradation(VideoStability(15.0, None, (), severity, None))
    assert f"{shown} of 3, below the threshold of 1.5" in sentence


@pytest.mark.parametrize(("onset", "severity"), [(None, 0.9), (None, None), (3.0, 1.53)])
def test_other_videos_are_not_called_slightly_degraded(onset: float | None, severity: float | None) -> None:
    assert not describe_slight_degradation(VideoStability(15.0, onset, (), severity, None))


def test_the_notes_separate_small_losses_from_gains_that_do_not_count() -> None:
    comparison = comparison_of(
        Change("noise", "not worse", 1.0, 1.1, 0.1, title="Noise", better="lower"),
        Change("blur", "not worse", 1.0, 0.5, -0.5, title="Blur", better="lower"),
        Change("scuts", "no difference shown", 1.0, 1.1, 0.1, smallest=0.5, title="SCuts", better="lower"),
    )
    lines = format_comparison_text(comparison, gate=True).splitlines()
    assert "PASSES: new is not clearly worse or better than old (12 prompts)." in lines
    assert "The loss on Noise is significant, but too small to count as worse." in lines
    assert "The gain on Blur is significant, but does not count as better." in lines


def test_only_the_terminal_uses_display_titles() -> None:
    comparison = comparison_of(Change("stillness", "equal", 0.0, 0.0, 0.0, title="Still", better="lower"))
    assert "Frozen frames" in format_comparison_text(comparison)
    assert '"title": "Still"' in format_comparison_json(comparison)
