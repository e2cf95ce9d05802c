"""The toy results in the repository open, separate the models, and match the manual."""

import numpy as np
import pandas as pd
import pytest
from PIL import Image

from bench.analysis.dataframes.comparisons import paired_values, significant_pairs
from bench.analysis.protocols.published_table_1 import TABLE_1
from bench.analysis.records.sources import gather
from bench.analysis.stats.intervals import summarize_rows
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from bench.planning.joining.joined_table import find_table_to_join
from bench.planning.joining.metrics import check_table_metrics
from bench.planning.task import TaskPlanner
from bench.report_content.sections.main_columns import find_variants
from bench.reporting.html.filmstrips import build_filmstrips
from bench.reporting.html.previews import Previews
from bench.store.bundles import unpack
from bench.studies.readme import ANIMATION, PAGE, README, draw_animation, format_readme_table_1, format_toy_table
from metrics.failures.rules import RECURRING_JUMPS
from tests.conftest import REPOSITORY
from tests.support.reports import make_report

pytestmark = pytest.mark.slow


BUNDLE = REPOSITORY / "results/published/mini-50.zip"


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    return gather([unpack(BUNDLE, tmp_path_factory.mktemp("published"))])


@pytest.fixture(scope="module")
def data(sources):
    return make_report(sources.info, sources.records, variants=find_variants(find_plugins()))


def test_the_published_table_has_every_score_and_the_videos_of_four_prompts(sources, data):
    assert BUNDLE.stat().st_size < 20e6
    assert [row.ok for row in data.rows] == [50] * 15
    assert len(sources.viewable_keys) == 15 * 4


@pytest.fixture(scope="module")
def grid():
    """Return the videos and metrics that the bundle's command would ask for today."""
    return plan(find_plugins(), load_profile("mini"), methods="all", prompts="50")


def test_the_bundle_comes_from_the_bundled_weights(sources, grid):
    """A video's key includes the hashes of its model's weights and of those that generate its first chunk."""
    stored = {record.key for record in sources.records}
    assert {cell.method for cell in grid.cells if cell.key not in stored} == set()


def test_the_bundle_has_the_current_version_of_every_default_metric(sources, grid):
    planner = TaskPlanner(grid, find_plugins())
    cells = {(cell.method, cell.prompt.id): cell for cell in grid.cells}
    outdated = [planner.stale(cells[record.method, record.prompt.id], record) for record in sources.records]
    assert {reason for reasons in outdated for reason in reasons.values()} == set()


def test_a_new_model_can_join_on_every_prompt_and_in_every_metric(grid):
    table = find_table_to_join(str(BUNDLE), None)
    _, notes_on_other_metrics = check_table_metrics(table, grid, find_plugins())
    assert (table.prompts, table.seeds, notes_on_other_metrics) == (grid.prompts, grid.seeds, [])


def test_bundle_marks_trivial_baselines_and_models_without_the_shared_chunk(data):
    """FreeNoise (AnimateDiff) is not ranked either, because most of its videos loop."""
    unranked = [row.method for row in data.rows if not row.ranked]
    assert unranked == ["freenoise_animatediff", "naive", "pan", "still", "truth"]
    assert [row.method for row in data.rows if row.own_start] == ["freenoise_animatediff", "truth"]


def test_the_nine_models_share_one_first_chunk_per_prompt(sources, data):
    models = {row.method for row in data.rows if row.published}
    starts = {(record.prompt.id, record.start) for record in sources.records if record.method in models}
    assert (len(models), len(starts)) == (9, 50)


def test_the_manual_shows_the_table(data):
    table = format_toy_table(data)
    assert table in (REPOSITORY / PAGE).read_text(encoding="utf-8")


def test_the_readme_shows_table_1(data):
    text = (REPOSITORY / README).read_text(encoding="utf-8")
    assert format_readme_table_1(data) in text


def test_the_animation_loops_over_nine_whole_videos_and_stays_small(sources, tmp_path):
    draw_animation(sources.stores[0], tmp_path / ANIMATION.name)
    with Image.open(tmp_path / ANIMATION.name) as animation:
        assert (animation.n_frames, animation.width // 100, animation.info["loop"]) == (120, 9, 0)
    assert (REPOSITORY / ANIMATION).stat().st_size < 1e6


def test_the_manual_ranks_the_frozen_video_correctly(data):
    models = [row.method for row in data.rows if row.published]
    means = pd.DataFrame({row.method: {name: row.scores[name].mean for name in TABLE_1} for row in data.rows}).T
    losses = means.assign(clip=-means["clip"])
    lead = losses.loc[models].min() - losses.loc["still"]
    assert np.sign(lead).to_dict() == {"mawe": -1, "scuts": 0, "clip": 1}  # StreamingT2V has no cuts either.
    assert losses.loc[[*models, "still"], "mawe"].rank()["still"] == 2
    script = pd.Series({row.method: row.scores["mawe_script"].mean for row in data.rows})
    assert script["still"] < script[models].min()


def test_a_video_without_a_failure_shows_fewer_than_three_jumps_that_count(sources, data):
    previews = Previews(dict.fromkeys(sources.viewable_keys), ())
    strips = [strip for group in build_filmstrips(data, previews) for strip in group.strips if strip.holds_up]
    assert max(len(strip.jumps) for strip in strips) > 10
    assert max(len(strip.jumps) - len(strip.faint_jumps) for strip in strips) < RECURRING_JUMPS


def test_the_flag_for_loops_says_that_it_counts_only_long_ones(data):
    (row,) = (row for row in data.rows if row.method == "freenoise")
    assert [(flag.word, flag.label) for flag in row.flags] == [("loop 3/50", "long loop 3/50")]


def test_every_ranking_metric_except_stillness_separates_models(data):
    assert {*data.comparisons["metric"]} - {*significant_pairs(data.comparisons)["metric"]} == {"stillness"}


@pytest.mark.parametrize("metric", ["mawe", "scuts", "clip", "seams"])
def test_confidence_intervals_cover_the_mean_with_fifty_prompts_but_not_four(data, metric):
    """Resample each model's fifty videos. `pytest -s` prints the coverage of the confidence intervals."""
    model_values = paired_values(data.results.scores, metric, [row.method for row in data.rows if row.ranked])
    rng, fractions = np.random.default_rng(0), {}
    for prompts in (4, 10, 50):
        held = [
            drawn.low <= values.mean() <= drawn.high
            for values in model_values[np.isfinite(model_values).all(axis=1)]
            for drawn in summarize_rows(rng.choice(values, (100, prompts)), range(prompts))
            if drawn.low is not None
        ]
        fractions[prompts] = float(np.mean(held))
    print(metric, {prompts: f"{fraction:.0%}" for prompts, fraction in fractions.items()})
    assert fractions[4] < 0.9 < fractions[50]
