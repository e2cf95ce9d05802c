"""The study of coverage, false alarms and few prompts."""

import pytest

from bench.studies.calibration.simulation import DISTRIBUTIONS, measure_error_rates, measure_marked_losses
from bench.studies.calibration.subsets import tabulate_findings
from tests.support.table_1 import make_scored_video, save_run


def test_a_heavy_tail_lowers_the_coverage_of_a_mean_but_not_of_a_difference():
    normal, heavy = (measure_error_rates(DISTRIBUTIONS[kind], 7, runs=200) for kind in ("Normal", "Heavy tail"))
    assert heavy.mean_coverage < 0.75 < 0.8 < normal.mean_coverage
    for rates in (normal, heavy):
        assert 0 < rates.false_alarms < 0.1
        assert rates.difference_coverage == pytest.approx(1 - rates.false_alarms)


def test_tenfold_losses_are_marked_and_equal_versions_rarely_are():
    assert measure_marked_losses(10, 0.9, 8, runs=100) >= 0.92
    assert measure_marked_losses(1, 0.9, 8, runs=100) < 0.1


@pytest.mark.slow
def test_every_subset_finds_a_difference_that_every_prompt_shows(tmp_path):
    clip = {"seine": 30.0, "svd": 25.0}
    save_run(tmp_path, [make_scored_video(name, n, (9.0, 3.0, 0.0, clip[name])) for name in clip for n in range(13)])
    lines = tabulate_findings(str(tmp_path)).splitlines()
    assert lines[-2:] == ["| All 4 | 100% | 100% |", "| Table 1's three | 100% | 100% |"]
