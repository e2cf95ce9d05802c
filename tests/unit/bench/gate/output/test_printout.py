"""`compare` ends with a scorecard that fits on a screen and names what newly fails."""

from dataclasses import replace

import pandas as pd
import pytest

from bench import compare
from bench.gate.gate import VersionComparison
from bench.gate.metric_comparison import Change
from bench.gate.output.full_table import format_comparison_markdown
from bench.gate.output.printout import format_comparison_text
from bench.gate.output.wording import name_versions
from bench.reporting.terminal.screen import Screen
from bench.store.store import Store
from tests.support.stable_runs import stability_run, stability_scores

TERMINAL = Screen(width=80, details=False)


def compare_onsets(
    folder, old, new, source="videos/{method}/{number}.mp4", short_video=None, short_side="new", score=stability_scores
):
    """Compare two versions of 12 s videos that degrade at the given seconds. One video may last only 11 s."""
    videos = {"old": list(map(score, old)), "new": list(map(score, new))}
    if short_video is not None:
        videos[short_side][short_video] = score(num_frames=22)
    info, records = stability_run(videos)
    store = Store(folder)
    store.open(replace(info, settings={}))
    for record in records:
        number = int(record.prompt.id.removeprefix("p"))
        num_frames = 22 if (record.method, number) == (short_side, short_video) else record.num_frames
        path = source.format(method=record.method, number=number)
        store.save(replace(record, source=path, video_bytes=1, num_frames=num_frames))
    return compare(f"{folder}:old", f"{folder}:new")


def show(comparison, gate=False):
    """Return the lines on a terminal, with single spaces, after checking that they fit its width."""
    lines = format_comparison_text(comparison, gate, TERMINAL).splitlines()
    assert max(map(len, lines)) <= TERMINAL.width
    return [" ".join(line.split()) for line in lines]


def test_few_prompts_still_show_that_failures_rose_and_in_which_files(tmp_path):
    comparison = compare_onsets(tmp_path, old=[None, None, None, 2.0], new=[9.0, 3.0, None, 2.0])
    lines = show(comparison)
    assert lines[0].startswith("INCONCLUSIVE: new looks worse, but there are too few prompts")
    assert "faulty videos 1/4 3/4 main cause: blur" in lines
    assert "mean time to failure ≥ 9.5 s ≥ 6.5 s" in lines
    new_failures = "Newly failing: 1.mp4 (blur at 3.0 s), 0.mp4 (blur at 9.0 s)"
    assert new_failures in lines
    assert new_failures in format_comparison_markdown(comparison)


@pytest.mark.parametrize("notes", ["bars", ""])
def test_bars_are_named_in_every_format(tmp_path, notes):
    def score_with_notes(*arguments, **options):
        scores = stability_scores(*arguments, **options)
        degradation = scores["degradation"]
        return scores | {"degradation": replace(degradation, parts={**degradation.parts, "notes": notes})}

    comparison = compare_onsets(tmp_path, [None] * 3, [None] * 3, short_video=0, score=score_with_notes)
    short_screen = format_comparison_text(comparison, True, TERMINAL)
    for text in (short_screen, repr(comparison), format_comparison_markdown(comparison), " ".join(comparison.notes)):
        assert text.count("Bars at the border of 6 videos") == bool(notes)
    assert comparison.passed


def test_a_failure_after_the_end_of_the_old_video_is_qualified(tmp_path):
    comparison = compare_onsets(tmp_path, [None] * 4, [11.5, 3.0, None, None], short_video=0, short_side="old")
    assert "Newly failing: 1.mp4 (blur at 3.0 s), 0.mp4 (blur at 11.5 s, after the compared part)" in (
        format_comparison_markdown(comparison)
    )


def test_files_of_one_name_are_told_apart_by_their_folders(tmp_path):
    comparison = compare_onsets(tmp_path, [None, None], [None, 3.0], source="prompt{number}/{method}.mp4")
    assert "Newly failing: prompt1/new.mp4 (blur at 3.0 s)" in show(comparison)


@pytest.mark.parametrize("details", [False, True])
def test_the_verdict_comes_first_and_details_add_the_table_of_all_metrics(tmp_path, details):
    text = format_comparison_text(compare_onsets(tmp_path, [None] * 8, [3.0] * 8), True, Screen(details=details))
    assert text.startswith("FAILS: new is worse")
    assert ("95 % interval" in text) == details
    assert text.count(".mp4") == (8 if details else 3)


def test_a_short_video_and_an_untested_loss_reach_the_screen_beside_many_other_losses(tmp_path):
    comparison = compare_onsets(tmp_path, [None] * 8, [3.0] * 8, short_video=7)
    untested = Change(
        "flashes",
        "worse",
        0,
        7,
        title="Flashes",
        unit="videos",
        videos=8,
        better="lower",
        failures=("it flashes at the joins",),
    )
    others = [
        Change(name, "worse", 1, 2, 1, p_adjusted=0.01, title=name * 20, better="lower", lacks=(f"{name} " * 50,))
        for name in "abcdefgh"
    ]
    added = pd.DataFrame([untested, *others]).to_dict("records")
    table = pd.DataFrame([*added, *comparison.table.to_dict("records")])
    text = " ".join(show(replace(comparison, table=table), gate=True))
    assert "7.mp4 of" in text
    assert "ends after 11 of 12 s" in text
    assert "Flashes 0 videos 7 videos worse" in text


def test_the_legend_explains_the_motion_only_if_the_table_shows_it(tmp_path):
    comparison = compare_onsets(tmp_path, [None] * 8, [3.0] * 8)
    assert "≥: some videos end before failing. Times cover 12 s." in show(comparison)
    motion = Change("relative_motion", "not worse", 50, 100, 50, videos=8, title="Relative motion", better="higher")
    table = pd.DataFrame([*comparison.table.to_dict("records"), motion._asdict()])
    lines = show(replace(comparison, table=table, overview=replace(comparison.overview, motion=2.0)))
    assert "motion 1.0× 2.0×" in lines
    assert "≥: some videos end before failing. Motion: 1× is the old version. Times cover 12 s." in " ".join(lines)


def test_a_metric_without_a_test_does_not_lead_to_two_counts_of_metrics():
    tested = [Change(name, "worse", 1, 2, 1, videos=12, p_adjusted=0.01, title=name, better="lower") for name in "ab"]
    untested = Change("flashes", "worse", 0, 7, title="Flashes", videos=12, better="lower")
    comparison = VersionComparison("old", "new", pd.DataFrame([*tested, untested]), 12, 12, 0, 0)
    assert show(comparison)[-1] == "All metrics, tests and notes: --details"
    assert "p is corrected for 2 tests" in format_comparison_text(comparison)


def test_a_note_on_a_small_loss_appears_only_beside_its_row():
    losses = [
        Change(name, "worse", 1, 2, 1, videos=12, p_adjusted=0.01, title=name, better="lower") for name in "abcdefg"
    ]
    small_loss = losses[0]._replace(metric="noise", title="Noise", verdict="not worse")
    comparison = VersionComparison("old", "new", pd.DataFrame([*losses, small_loss]), 12, 12, 0, 0)
    assert "Noise" not in " ".join(show(comparison))
    assert "The loss on Noise is significant" in " ".join(show(replace(comparison, table=comparison.table[1:])))
    assert "The loss on Noise is significant" in format_comparison_text(comparison)


def test_a_gate_that_fails_on_a_margin_does_not_blame_another_metric():
    loss = Change("blur", "worse", 1, 2, 1, videos=12, p_adjusted=0.01, title="Blur", better="lower")
    missed = loss._replace(metric="noise", title="Noise", verdict="not worse", margin=0.1, margin_kept=False)
    table = pd.DataFrame([loss, missed._replace(failures=("worse by 1",))])
    lines = show(VersionComparison("old", "new", table, 12, 12, 0, 0), gate=True)
    assert lines[0] == "FAILS: new is not shown to be within the margin on Noise (12 prompts)."


@pytest.mark.parametrize(
    ("old", "new", "names"),
    [
        ("results/run:a", "results/run:ab", ("a", "ab")),
        ("/data/v1/scores", "/data/v2/scores", ("v1/scores", "v2/scores")),
        ("results/a/", "results/a/", ("a/", "a/")),
        ("results/a", "results/a:b", ("a", "a:b")),
    ],
)
def test_the_names_of_the_versions_lose_only_what_they_share(old, new, names):
    assert name_versions(VersionComparison(old, new, pd.DataFrame(), 0, 0, 0, 0)) == names
