"""A change that a prompt requests is no fault, and the switches themselves are scored."""

from dataclasses import replace

import numpy as np
import pytest

from bench import compare, load
from bench.analysis.dataframes.break_rows import build_breaks_table
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.analysis.temporal.break_detection import find_breaks
from bench.analysis.temporal.derived_scores import with_noise_and_blur
from bench.analysis.temporal.switch_scores import with_switch_scores
from bench.config.prompt import Prompt
from bench.report_content.sections.build import build_short_report
from bench.report_content.sections.segments import build_segment_tables, find_common_switches
from bench.store.records import StoredScore
from bench.store.store import Store
from generators.api import TextChange
from metrics.alignment.clip import ClipScore
from metrics.api import PromptSchedule
from metrics.continuity.scuts import SceneCuts
from metrics.continuity.seams import Seams
from metrics.failures.switches import Switches
from metrics.features.base import VideoFacts
from metrics.motion.mawe import Mawe
from metrics.motion.stillness import Stillness
from metrics.registry import resolve_metrics
from metrics.scoring import VideoScorer
from tests.support.reports import make_sources
from tests.support.stores import info, record
from tests.support.tables import read_marks

FPS, NUM_FRAMES = 8.0, 96
SWITCHES = (32, 64)
COLORS = ((60, 70, 80), (190, 60, 40), (30, 150, 190), (170, 180, 30))
METRICS = resolve_metrics([Stillness(flow=""), "scuts", "exposure", "collapse"], "")


def schedule(name="p", cuts=SWITCHES):
    return Prompt(name, name, changes=tuple(TextChange(at, f"scene {at}") for at in SWITCHES), cuts=cuts)


def render(cuts):
    """Return a slow pan that changes its color and pattern at each of `cuts`."""
    y, x = np.mgrid[:32, :32]
    scenes = [sum(cut <= t for cut in cuts) for t in range(NUM_FRAMES)]
    frames = [30 * np.sin((x + t / 2 + 3 * s * y) / 11)[..., None] + COLORS[s] for t, s in enumerate(scenes)]
    return np.array(frames).astype(np.uint8)


def score_video(cuts, metrics=METRICS, seams=()):
    scorer = VideoScorer(metrics, "", FPS)
    scorer.update(render(cuts))
    scores = scorer.compute(seams)
    return {name: StoredScore(None, version=metrics[name].info.version).with_score(scores[name]) for name in scores}


def video(scores, prompt, method="a", **changes):
    return record(method, prompt, 0.0, NUM_FRAMES, scores=scores, release="0.5.0", **changes)


def derive(one, *metrics):
    _, (extended,) = with_switch_scores(replace(info("run", ["a"]), metrics=metrics), [one])
    return {name: score.value for name, score in extended.scores.items() if name not in one.scores}


def list_breaks(one):
    return sorted(build_breaks_table([one], lambda _: 0)[["kind", "frame"]].itertuples(index=False, name=None))


@pytest.mark.parametrize(
    ("requested", "made", "breaks", "percent"),
    [
        (SWITCHES, SWITCHES, [], 100),
        (SWITCHES, (37, 60), [], 100),
        (SWITCHES, (), [], 0),
        (SWITCHES, (32, 48), [48], 50),
        ((64,), SWITCHES, [32], 100),
    ],
    ids=["obeys", "a few frames off", "ignores", "between the switches", "at a switch that is no cut"],
)
def test_only_cuts_that_nobody_requested_count(requested, made, breaks, percent):
    one = video(score_video(made), schedule(cuts=requested))
    # The scenes are plain pans. Depending on the version of OpenCV, a long one is also found to be a moving still.
    assert [event for event in list_breaks(one) if event[0] != "moving_still"] == [("cut", frame) for frame in breaks]
    assert one.scores["scuts"].value == len(made)
    assert derive(one, SceneCuts.info) == {"cuts_made": percent, "unrequested_scuts": len(breaks)}


def test_a_request_excuses_one_cut():
    assert Switches((32,), (32,)).select_requested([24, 33, 35, 42], FPS) == {33, 35}
    assert Switches((32, 36), (32, 36)).match_cuts([35], FPS) == {36: 35}


def test_switches_after_the_last_scored_frame_are_ignored():
    assert Switches.of(record("a", schedule(), 0.0, 64)) == Switches((32,), (32,))


def test_a_new_subject_or_similarity_level_after_a_switch_is_no_break():
    falling = np.linspace(0.3, 0.1, NUM_FRAMES)
    steps = np.repeat(np.linspace(0.35, 0.1, 8), 12)
    switches = Switches(tuple(range(12, NUM_FRAMES, 12)))
    scores = {
        "clip": StoredScore(20.0, series={"cosine": steps.tolist()}),
        "subject_consistency": StoredScore(0.5, series={"first": [0.9] * 35 + [0.1] * 60}),
    }
    assert {found.kind for found in find_breaks(scores, FPS)} == {"identity"}
    assert find_breaks(scores, FPS, switches=switches) == []
    drifting = {"clip": StoredScore(20.0, series={"cosine": [0.3] * 60 + falling.tolist()})}
    assert find_breaks(drifting, FPS) == []


def test_the_jump_at_a_switch_is_the_seam_contrast_of_its_pixel_signals():
    seams = score_video((32,), {"seams": Seams(flow="dis", size=32, clip_model="")}, SWITCHES)["seams"].series
    contrasts = np.cbrt(np.prod([seams[signal] for signal in ("difference", "luminance", "colour")], axis=0))
    scores = score_video((32,))
    jumps = [derive(video(scores, schedule(cuts=cuts)), Stillness.info) for cuts in ((), (64,), (32,), SWITCHES)]
    assert contrasts[0] > 10
    assert [jump.get("switch_jump") for jump in jumps] == [
        *(pytest.approx(value, rel=0.02) for value in (contrasts.mean(), *contrasts)),
        None,
    ]


def test_mawe_within_shots_leaves_out_only_the_requested_cut():
    errors = np.full(NUM_FRAMES - 1, 9.5)
    errors[[31, 63]] = 950.0
    series = {"warp_error": errors.tolist(), "motion": [1.0] * len(errors), "motion_squared": [9.5] * len(errors)}
    scores = {"mawe": StoredScore(Mawe().window(series, 0, NUM_FRAMES), series=series, version=Mawe.info.version)}
    assert derive(video(scores, schedule()), Mawe.info) == {"mawe_within_shots": pytest.approx(1.0)}
    assert derive(video(scores, schedule(cuts=(32,))), Mawe.info)["mawe_within_shots"] > 2


@pytest.mark.parametrize(("shown", "response"), [((0, 1, 2), 200), ((1, 1, 1), 0), ((0, 1, 1), 100), ((1, 0, 1), -150)])
def test_the_response_rewards_only_the_requested_order(shown, response):
    metric = ClipScore()
    texts = np.eye(3, dtype=np.float32)
    features = {"image": texts[np.repeat(shown, 32)], "text": texts, "activation": ["gelu"], "truncated": [False]}
    prompt = PromptSchedule("a", ((32, "b"), (64, "c")))
    score = metric.read({metric.features()[0]: features}, VideoFacts(prompt, FPS, NUM_FRAMES))
    scores = {"clip": StoredScore(None).with_score(score)}
    assert derive(video(scores, schedule()), ClipScore.info) == {"switch_response": pytest.approx(response)}


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """A run in which `obeys` makes the requested cuts, `ignores` makes none, and `stumbles` makes one too many."""
    made = {"ignores": (), "obeys": SWITCHES, "stumbles": (16, *SWITCHES)}
    prompts = [schedule(f"p{number}") for number in range(10)]
    store = Store(tmp_path_factory.mktemp("switches"))
    metrics = tuple(metric.info for metric in METRICS.values())
    store.open(replace(info("run", [*made], prompts=prompts, frames=NUM_FRAMES), metrics=metrics))
    for method, cuts in made.items():
        scores = score_video(cuts)
        for prompt in prompts:
            store.save(video(scores, prompt, method))
    return store


def test_the_model_that_obeys_wins_and_keeps_its_published_score(run):
    assert load(run.path).query("metric == 'scuts' and method == 'obeys'")["value"].unique().tolist() == [2.0]
    report = build_short_report(Results(LoadedResults(gather([run], "ignores,obeys")).whole))
    assert {
        row.method: [name for name, mark in read_marks(report, row.method).items() if mark == "best"]
        for row in report.rows
    } == {
        "ignores": [],
        "obeys": ["cuts_made"],
    }


def test_noise_and_blur_ignore_the_scenes_that_later_prompts_request():
    series = {"noise": [1.0] * 32 + [4.0] * 64, "edge_width": [1.0] * NUM_FRAMES}
    scores = {"exposure": StoredScore(0.0, series=series)}
    videos = with_noise_and_blur([video(scores, schedule()), video(scores, Prompt("p", "p"))])
    assert [scored.scores["noise"].value for scored in videos] == [1.0, 3.0]


@pytest.mark.slow
def test_the_gate_passes_requested_cuts_and_fails_other_cuts_and_ignored_requests(run):
    def failures(old, new, **options):
        return set(compare(f"{run.path}:{old}", f"{run.path}:{new}", **options).failures)

    assert failures("ignores", "obeys") == set()
    assert failures("obeys", "ignores") == {"cuts_made"}
    # The extra cut comes before the first switch, and leads to a scene whose edges are really wider.
    assert failures("obeys", "stumbles") == {"unrequested_scuts", "breaks", "blur"}
    assert failures("ignores", "obeys", metrics=["scuts"]) == {"scuts"}


def test_segment_tables_name_the_times_only_if_all_videos_share_them():
    scores = {"clip": StoredScore(20.0, series={"cosine": np.repeat([0.1, 0.2, 0.3], 32).tolist()}, version="1")}
    other = Prompt("q", "q", changes=(TextChange(32, "later"),))

    def tabulate(*prompts):
        sources = make_sources(
            replace(info("run", ["a"]), metrics=(ClipScore.info,)), [video(scores, p) for p in prompts]
        )
        return build_segment_tables(Results(sources, {"clip": ClipScore}))

    (table,) = tabulate(schedule())
    assert table.headers == ("0–4 s", "4–8 s", "8–12 s")
    assert [summary.mean for summary in table.means["a"]] == pytest.approx([10, 20, 30])
    assert tabulate(schedule(), other)[0].headers == ("Segment 1", "Segment 2", "Segment 3")
    assert tabulate(Prompt("p", "p")) == []
    assert find_common_switches([video(scores, schedule()), video(scores, other)]) == [4.0]
