"""A fault is attributed to a model only if it is visible and lines up under different prompts, for no other reason."""

from dataclasses import replace

import numpy as np
import pytest

from bench.analysis.model_events.model_videos import collect_videos
from bench.analysis.model_events.pooling import find_seam_faults, pool_events
from bench.analysis.results import Results
from bench.gate.new_events import compare_videos
from bench.report_content.scorecard.findings import list_findings
from bench.report_content.sentences.event_descriptions import describe_model_events, name_event
from bench.reporting.figures.model_curves import select_curves
from bench.reporting.figures.timeline_panels import draw_timelines
from bench.store.records import StoredScore
from bench.studies.model_events import draw_clean_reports
from generators.api import MethodInfo, TextChange
from generators.supervision.video_context import ProgramCall
from metrics.stability.stagnation import Stagnation
from tests.support.reports import make_report, make_sources
from tests.support.series.events import JOINS, LENGTH, at_joins, make_jumping_run, make_video, make_videos, name_events

PAUSES = at_joins("motion", 0.1, 32)
JUMPS = at_joins("motion", 4, 1)
FAULTS = {
    "pauses for 2 s": PAUSES,
    "jumps by 3.5× its motion": JUMPS,
    "jumps in contrast by 11%": at_joins("contrast", 1.12) + JUMPS,
    "jumps in brightness by 4%": at_joins("luma", 1.1),
    "shifts in color by 6%": at_joins("saturation", 1.18),
    "flashes by 17%": at_joins("contrast", 1.2, 1),
    "dips in contrast by 4%": at_joins("contrast", 0.95, 8),
    "dips in sharpness by 9%": at_joins("edge_width", 1.1, 8),
    "drops in sharpness by 9%": at_joins("edge_width", 1.1),
}


@pytest.mark.parametrize("phrase", FAULTS)
def test_three_joins_in_six_videos_give_the_fault_its_size_and_its_period(phrase):
    assert name_events(make_videos(*FAULTS[phrase])) == [f"{phrase} every 81 frames"]


def test_a_significant_fault_that_is_too_small_to_see_is_no_finding():
    assert name_events(make_videos(*at_joins("contrast", 1.025), *at_joins("motion", 1.7, 1), count=50)) == []


def test_a_fault_that_grows_keeps_its_period():
    edits = at_joins("contrast", 1.03, joins=JOINS[:2]) + at_joins("contrast", 1.12, joins=JOINS[2:])
    assert name_events(make_videos(*edits)) == ["jumps in contrast by 11% every 81 frames"]


@pytest.mark.parametrize("phrase", ["pauses for 2 s", "jumps by 3.5× its motion", "flashes by 17%"])
def test_an_event_lists_the_videos_and_frames_that_show_it(phrase):
    videos = [make_video(prompt, *(FAULTS[phrase] if prompt else ()), key=str(prompt)) for prompt in range(7)]
    (event,) = pool_events(videos)
    assert [occurrence[:2] for occurrence in event.occurrences] == [(key, join) for key in "123456" for join in JOINS]


def test_jumps_that_nearly_line_up_are_listed_at_each_videos_own_frame():
    videos = [make_video(prompt, ("motion", 150 + prompt, 151 + prompt, 6), key=str(prompt)) for prompt in range(12)]
    (event,) = pool_events(videos)
    assert [occurrence.frame for occurrence in event.occurrences] == list(range(150, 162))


def test_a_fault_that_grows_lists_its_faint_occurrences_too():
    edits = at_joins("contrast", 1.03, joins=JOINS[:2]) + at_joins("contrast", 1.12, joins=JOINS[2:])
    (event,) = pool_events(make_videos(*edits))
    assert len(event.frames) == 1
    assert {occurrence.frame for occurrence in event.occurrences} == set(JOINS)


def test_a_fault_in_the_last_frames_is_found():
    assert name_events(make_videos(("luma", LENGTH - 4, LENGTH, 1.5))) == ["jumps in brightness by 19% at 19.8 s"]


def fade(name, factor, start=96, stop=144):
    """Return the edits that change a series steadily, until it is multiplied by a factor."""
    return [(name, 0, LENGTH, np.interp(np.arange(LENGTH), [start, stop], [1, factor]))]


BLACK_FRAMES = [("edge_width", 144, LENGTH, 1.5), ("saturation", 144, LENGTH, 0)]
FADES = {
    "darker": fade("luma", 0.3) + fade("contrast", 0.3),
    "to black": fade("luma", 0) + fade("contrast", 0) + BLACK_FRAMES,
    "until the last frame": fade("luma", 0.3, LENGTH - 24, LENGTH),
    "color and blur": fade("saturation", 2.5) + fade("edge_width", 3),
}


@pytest.mark.parametrize("name", FADES)
def test_a_steady_fade_is_no_step(name):
    assert name_events(make_videos(*FADES[name])) == []


def test_a_step_during_a_fade_is_found():
    (event,) = pool_events(make_videos(*fade("contrast", 0.5, 60, 200), ("contrast", 120, LENGTH, 0.85)))
    assert (event.fault.name, event.frames) == ("contrast_step", (120,))


def test_two_unrelated_pairs_of_faults_have_no_period():
    events = pool_events(make_videos(*at_joins("motion", 4, 1, joins=(32, 112, 168, 248))))
    assert {event.frames: event.period for event in events} == {(32,): None, (112,): None, (168,): None, (248,): None}


def test_a_period_need_not_be_a_whole_number_of_frames():
    videos = make_videos(*at_joins("motion", 4, 1, np.arange(30, LENGTH, 22.5).astype(int)))
    assert [event.period for event in pool_events(videos)] == [22.5]


def test_resets_at_two_times_share_a_sentence_and_explain_their_jumps():
    resets = [[525, 801]] * 7 + [[803]] * 5 + [[]]
    videos = [
        make_video(prompt, *at_joins("motion", 6, 1, frames), length=960, breaks={"loop": frames})
        for prompt, frames in enumerate(resets)
    ]
    assert describe_model_events(pool_events(videos), {"a": "A"}) == [
        "A resets at 50.1 s in 12 of 13 videos and at 32.8 s in 7 of 13."
    ]


def test_videos_that_end_before_an_event_are_not_counted():
    (event,) = pool_events(make_videos(breaks={"freeze": [250]}) + make_videos(count=20, length=80))
    assert (name_event(event), event.videos, event.total) == ("freezes at 15.6 s", 6, 6)


def test_many_seeds_of_one_prompt_prove_nothing():
    assert name_events([make_video(0, *JUMPS)] * 20 + [make_video(1), make_video(2)]) == []


@pytest.mark.slow
def test_faults_with_a_period_per_prompt_are_no_finding():
    videos = []
    for prompt in range(13):
        joins = range(30, LENGTH, 50 + 7 * prompt)
        videos.append(make_video(prompt, *at_joins("motion", 0.1, 8, joins), *at_joins("contrast", 1.12, joins=joins)))
    assert sum(bool(pool_events(report)) for report in draw_clean_reports(videos, prompts=8, trials=10)) <= 1


def test_keyframes_are_no_finding_but_skipped_frames_of_a_slow_scene_are():
    same_layout = [*JUMPS, ("correlation", 0, LENGTH, 1.05)]
    assert name_events(make_videos(*same_layout, *at_joins("edge_width", 0.9, 4))) == []
    assert name_events(make_videos(*same_layout)) == ["jumps by 3.5× its motion every 81 frames"]


@pytest.mark.parametrize("hold", [3, 6])
def test_repeated_frames_are_no_finding(hold):
    assert name_events(make_videos(*at_joins("motion", 0.01, hold - 1, range(0, LENGTH, hold)))) == []


def test_a_fault_at_one_declared_seam_has_no_period():
    assert name_events(make_videos(*JUMPS[:1], seams=JOINS[:2])) == ["jumps by 3.5× its motion at 4.4 s"]
    assert name_events(make_videos(breaks={"freeze": [40]}, seams=(32, 40, 48))) == ["freezes at 2.5 s"]


def test_irregular_seams_are_pooled_where_they_are_declared():
    seams = [(40 + 9 * prompt, 130 + 5 * prompt, 290 - 7 * prompt) for prompt in range(6)]
    videos = [make_video(index, *at_joins("contrast", 1.12, joins=own), seams=own) for index, own in enumerate(seams)]
    assert name_events(videos) == ["jumps in contrast by 11% at 3 seams"]
    assert name_events([replace(video, seams=()) for video in videos]) == []


@pytest.mark.parametrize("phrase", ["pauses for 2 s", "jumps in contrast by 11%", "dips in sharpness by 9%"])
def test_a_single_video_shows_a_fault_only_at_its_declared_seams(phrase):
    (event,) = find_seam_faults(make_video(0, *FAULTS[phrase], seams=JOINS))
    assert event.fault.verb in phrase
    assert find_seam_faults(make_video(0, *FAULTS[phrase], seams=(30, 125, 290))) == []


def test_the_gate_fails_only_a_fault_that_is_new():
    intact, pausing = make_videos(count=8), make_videos(*PAUSES, count=8)
    (row,) = compare_videos(intact, pausing)
    assert (row.metric.name, row.old, row.new, row.cause) == ("pause_at_joins", 0, 8, "pauses for 2 s every 81 frames")
    assert row.failures
    assert compare_videos(pausing, intact) == compare_videos(pausing, pausing) == []
    assert compare_videos(make_videos(*at_joins("motion", 0.1, 32, (40, 140, 240))), pausing) == []


def test_the_gate_passes_a_fault_that_barely_crosses_the_visible_size():
    old, new = make_videos(*at_joins("contrast", 1.03)), make_videos(*at_joins("contrast", 1.045))
    assert pool_events(new)
    assert not pool_events(old)
    assert compare_videos(old, new) == []


def find_frames(info, records):
    return [event.frames for event in pool_events(collect_videos(Results(make_sources(info, records)), ["a"]))]


def test_an_error_precedes_a_fault_that_fails_no_video():
    info, records = make_jumping_run([200])
    records[0] = replace(records[0], status="failed", reason="out of memory", scores={})
    (row,) = make_report(info, records, {"stagnation": Stagnation}).scorecard.rows
    assert row.findings == ("1 error", "jumps by 3.5× its motion at 12.5 s (7/7)")


@pytest.mark.slow
def test_a_report_names_the_fault_instead_of_holding_up_and_marks_it_in_the_timeline():
    report = make_report(*make_jumping_run([200]), {"stagnation": Stagnation})
    (row,) = report.scorecard.rows
    assert (row.failed_text, row.holds_up) == ("0/8", False)
    assert row.findings == ("jumps by 3.5× its motion at 12.5 s (8/8)",)
    assert "main finding: " in report.scorecard.verdict
    panel = draw_timelines(report, select_curves(report, "sliding")).axes[0]
    assert panel.collections[-1].get_offsets().tolist() == [[200, 0]]


def test_very_little_motion_comes_before_a_minor_fault():
    report = make_report(*make_jumping_run([200]))
    (row,) = report.scorecard.rows
    findings = list_findings(row.model, row.stability, report.model_events, motion=0.1)
    assert [finding.brief for finding in findings] == ["little motion", "minor jumps 8/8"]


def test_copies_of_a_file_under_several_prompts_count_once():
    info, records = make_jumping_run([200])
    assert find_frames(info, [replace(record, video_sha256="same") for record in records]) == []
    copies = [replace(make_video(0, *JUMPS), prompt=f"copy {index}", file_hash="same") for index in range(9)]
    assert name_events(copies + make_videos()) == []
    (event,) = pool_events(copies + make_videos(*JUMPS, count=7)[1:])
    assert (event.videos, event.total) == (7, 7)


def test_the_gate_counts_copies_once_in_either_version():
    intact, pausing = make_videos(count=8), make_videos(*PAUSES, count=8)
    assert compare_videos(intact, [replace(pausing[0], prompt=v.prompt, file_hash="same") for v in pausing]) == []
    (row,) = compare_videos([replace(intact[0], prompt=v.prompt, file_hash="same") for v in intact], pausing)
    assert (row.old, row.new) == (0, 8)


def test_prompt_switches_are_no_finding():
    info, records = make_jumping_run([105, 200])
    records = [replace(r, prompt=replace(r.prompt, changes=(TextChange(100, "rain"),))) for r in records]
    assert find_frames(info, records) == [(200,)]


def test_the_end_of_a_declared_first_chunk_is_no_finding():
    info, records = make_jumping_run([81, 200])
    info = replace(info, method_infos={"a": MethodInfo("a", "A", paper="", licence="", continues_start=True)})
    records = [replace(record, seams=(80,), start="shared") for record in records]
    assert find_frames(info, records) == [(200,)]


@pytest.mark.parametrize(("copies", "are_programs"), [(1, False), (3, False), (1, True)])
def test_an_opening_that_external_videos_or_programs_share_is_no_finding(copies, are_programs):
    info, records = make_jumping_run([50, 80, 200])
    if are_programs:
        records = [replace(record, source="", start="", calls=(ProgramCall(0, ("infer",)),)) for record in records]
    for index, record in enumerate(records):
        levels = [0.5] * 80 + [index / 10] * (LENGTH - 80)
        exposure = StoredScore(0.0, {}, dict.fromkeys(("luma", "contrast", "saturation"), levels))
        records[index] = replace(record, scores={**record.scores, "exposure": exposure})
    records = [replace(r, key=f"{r.key}-{copy}", seed=copy) for r in records for copy in range(copies)]
    assert find_frames(info, records) == [(200,)]
