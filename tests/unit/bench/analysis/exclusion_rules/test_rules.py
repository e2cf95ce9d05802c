"""The table, the ablation and the gate follow the same rules."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.exclusion_rules.comparable import OUTDATED_FRAMES
from bench.analysis.exclusion_rules.rules import RULES
from bench.analysis.exclusions import PROTOCOL_CAUSES, Cause, Level, Output
from bench.analysis.results import Results
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.gate.gate import CompareOptions, compare_versions, parse_margins
from bench.gate.runs import combine_versions
from bench.report_content.sections.ablation import build_ablation
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.signs import SIGNIFICANT
from bench.reporting.tables.ablation_table import build_ablation_table
from bench.store.method_files import EditedFile
from bench.store.records import Record, StoredScore
from generators.api import MethodInfo, TextChange
from metrics.api import MetricInfo
from metrics.decoding.source_checks import IRREGULAR_STEPS
from tests.support.reports import make_report, make_sources
from tests.support.sample_run import run_info
from tests.support.stable_runs import stability_scores
from tests.support.tables import read_warnings

NUM_FRAMES, NUM_PROMPTS = 80, 8


def make_video(method, number, error, cuts=()):
    """Return a video whose MAWE is about `error`, apart from the pairs at its cuts."""
    warp_error, motion = np.full(NUM_FRAMES - 1, error + number / 100), np.ones(NUM_FRAMES - 1)
    warp_error[[cut - 1 for cut in cuts]], motion[[cut - 1 for cut in cuts]] = 100, 30
    series = {"warp_error": warp_error.tolist(), "motion": motion.tolist(), "motion_squared": (motion**2).tolist()}
    mawe = float(warp_error.sum() / (motion**2).sum())
    scores = {
        "mawe": StoredScore(mawe, series=series, version="1", settings={"flow": "dis"}),
        "scuts": StoredScore(float(len(cuts)), series={"cuts": list(cuts)}, version="1"),
        "stillness": StoredScore(0.0, version="1"),
        "repetition": StoredScore(mawe, version="1"),
        "stagnation": StoredScore(mawe, version="1"),
    }
    prompt = Prompt(f"p{number}", f"prompt {number}")
    video = Record(f"{method}{number}", method, method, prompt, 0, "ok", start="s", scores=scores)
    return replace(video, num_frames=NUM_FRAMES, fps=10.0, height=64, width=64)


def make_videos(method, error, cuts=()):
    return [make_video(method, number, error, cuts) for number in range(NUM_PROMPTS)]


def describe_run(videos, metric="mawe", pending=0):
    methods = tuple(dict.fromkeys(video.method for video in videos))
    infos = {name: MethodInfo(name, name, "", "none", True, follows_prompts=name == "base") for name in methods}
    cells = (*(video.cell_name for video in videos), *(f"ours/pending{number}" for number in range(pending)))
    metrics = (MetricInfo(metric, metric, "", "higher" if metric == "stable_time" else "lower", "1"),)
    return replace(run_info(methods, Path()), metrics=metrics, cells=cells, method_infos=infos, plugins=())


def judge(videos, metric="mawe", pending=0, baseline="base"):
    """Return what the table, the ablation and the gate make of the other model's difference from the baseline."""
    info = describe_run(videos, metric, pending)
    (other,) = {"base", "ours"} - {baseline}
    report = make_report(info, videos)
    ranking = report.rankings[metric]
    table = "leads" if other in ranking.leaders else "marked" if ranking.get_mark(other) else "unmarked"

    report = replace(report, ablation=build_ablation(report, ReportOptions(baseline=baseline, metrics=metric)))
    printed = build_ablation_table(report)
    has_star = SIGNIFICANT in printed.used_signs
    ablation = "better" if "significantly better" in printed.answer else "tested" if has_star else "untested"

    sides = [(make_sources(info, videos), method, method) for method in (baseline, other)]
    try:
        comparison = compare_versions(combine_versions(*sides), CompareOptions(metrics=[metric]))
    except ConfigError:
        return table, ablation, "untested"
    (verdict,) = [row.verdict for row in comparison.rows if row.metric == metric]
    return table, ablation, {"not compared": "untested", "not worse": "tested"}.get(verdict, verdict)


def change(first=NUM_PROMPTS, **fields):
    """Return a function that changes some fields in the first videos of `ours`. A field may depend on the video."""

    def apply(video):
        values = {name: value(video) if callable(value) else value for name, value in fields.items()}
        return replace(video, **values) if video.method == "ours" and int(video.prompt.id[1:]) < first else video

    return lambda videos: list(map(apply, videos))


def with_score(name, first=NUM_PROMPTS, **fields):
    return change(first, scores=lambda video: {**video.scores, name: replace(video.scores[name], **fields)})


def without_score(name, first=NUM_PROMPTS):
    return change(first, scores=lambda video: {key: score for key, score in video.scores.items() if key != name})


def shorten_files(videos):
    return [replace(video, source="a.mp4", lossy=True, num_frames=20) for video in videos]


def switch_prompts(videos):
    return [replace(video, prompt=replace(video.prompt, changes=(TextChange(40, "then"),))) for video in videos]


def edit_file_after_ours(videos):
    versions = {"ours": EditedFile("a.py", "a", "x" * 16, order=0), "base": EditedFile("a.py", "a", "y" * 16, order=1)}
    return [replace(video, edited_files=(versions[video.method],)) for video in videos]


def import_frozen_results(video):
    values = {"dynamic_degree": 0.0, "flickering": 1.0}
    imported = {name: StoredScore(value, settings={"imported": "VBench"}) for name, value in values.items()}
    return {**video.scores, **imported}


def add_stability(videos, own=lambda scores: scores, stagnation=None):
    """Let the videos of `base` degrade, but not those of `ours`."""
    changed = []
    for video in videos:
        is_ours = video.method == "ours"
        scores = stability_scores(
            None if is_ours else 2.0, stagnation=stagnation if is_ours else None, num_frames=80, fps=10.0
        )
        changed.append(replace(video, scores={**video.scores, **(own(scores) if is_ours else scores)}))
    return changed


def add_bars(scores):
    return {name: replace(score, parts={**score.parts, "notes": "bars"}) for name, score in scores.items()}


NOWHERE = ("unmarked", "untested", "untested")
NEVER_BETTER = ("unmarked", "tested", "tested")
NO_MARK = ("unmarked", "better", "better")
OTHER_PROMPTS = change(prompt=lambda video: Prompt(video.prompt.id, f"other {video.key}"))

CASES = {
    Cause.OUTDATED_FRAMES: (change(flags=(OUTDATED_FRAMES,)), {}, ("leads", "better", "untested")),
    Cause.NO_SHARED_PROMPTS: (OTHER_PROMPTS, {}, NOWHERE),
    Cause.OTHER_START: (change(start="t"), {}, NOWHERE),
    Cause.OTHER_LENGTH: (change(num_frames=160), {}, NOWHERE),
    Cause.BARS_IN_ONE_VERSION: (
        lambda videos: add_stability(videos, add_bars),
        {"metric": "repetition"},
        ("leads", "better", "untested"),
    ),
    Cause.OTHER_SETTINGS: (with_score("mawe", version="2"), {}, NOWHERE),
    Cause.OTHER_DURATION: (change(fps=5.0), {"metric": "repetition"}, NOWHERE),
    Cause.OTHER_SIZE: (change(height=32), {}, NOWHERE),
    Cause.OTHER_RATE: (change(fps=20.0, num_frames=160), {}, NOWHERE),
    Cause.OTHER_COMPRESSION: (change(lossy=True), {}, NOWHERE),
    Cause.OTHER_FRAMING: (change(flags=(IRREGULAR_STEPS,)), {}, NOWHERE),
    Cause.FROZEN_RESULTS: (change(scores=import_frozen_results), {}, NEVER_BETTER),
    Cause.BROKEN: (change(broken="blank"), {}, ("unmarked", "tested", "worse")),
    Cause.STATIC: (with_score("stillness", parts={"flag": "frozen"}), {}, NEVER_BETTER),
    Cause.PENDING: (OTHER_PROMPTS, {"pending": 8}, NOWHERE),
    Cause.UNFINISHED: (lambda videos: videos[:-1], {}, NO_MARK),
    Cause.UNFINISHED_METRIC: (without_score("mawe", first=1), {}, ("unmarked", "untested", "better")),
    Cause.UNFINISHED_PLAN: (lambda videos: videos[:-1], {"pending": 1}, ("unmarked", "untested", "better")),
    Cause.MIXED: (change(fingerprints=lambda video: {"a.pt": "xy"[video.key == "ours0"] * 64}), {}, NOWHERE),
    Cause.ERRORS: (
        change(first=4, status="failed", reason="error", scores={}),
        {},
        ("unmarked", "untested", "no difference shown"),
    ),
    Cause.FIRST_PROMPT_ONLY: (switch_prompts, {}, ("unmarked", "tested", "better")),
    Cause.EDITED_FILES: (edit_file_after_ours, {}, NOWHERE),
    Cause.STAGNANT: (lambda videos: add_stability(videos, stagnation=1.0), {"metric": "stable_time"}, NO_MARK),
    Cause.GUARD: (list, {"metric": "stagnation"}, NO_MARK),
    Cause.SHORT_FILES: (shorten_files, {}, NO_MARK),
    Cause.UNCHECKED_STILLS: (without_score("stillness"), {}, ("marked", "better", "better")),
    Cause.UNCHECKED_CUTS: (without_score("scuts"), {}, ("marked", "better", "better")),
    Cause.CUTS: (lambda videos: [*videos[:NUM_PROMPTS], *make_videos("ours", 9.0, cuts=[40])], {}, NOWHERE),
}
"""For each rule: a change to two models of which `ours` is better, the options of `judge`, and its result."""


def test_without_an_exclusion_all_outputs_call_the_better_model_better():
    assert judge([*make_videos("base", 8.0), *make_videos("ours", 4.0)]) == ("leads", "better", "better")


@pytest.mark.parametrize("rule", [rule for rule in RULES if rule.cause in CASES], ids=lambda rule: rule.cause.name)
def test_the_table_the_ablation_and_the_gate_agree_on_each_rule(rule):
    edit, options, expected = CASES[rule.cause]
    videos = edit([*make_videos("base", 8.0), *make_videos("ours", 4.0)])
    report = make_report(describe_run(videos, **options), videos)
    for output in Output:
        found = Results(report.results.sources).find_exclusions(output)
        has_no_pairs = output is Output.GATE and rule.cause is Cause.NO_SHARED_PROMPTS
        assert any(own.cause is rule.cause for own in found) == (output in rule.outputs and not has_no_pairs)
    assert judge(videos, **options) == expected
    if rule.level >= Level.NOT_TESTED and set(rule.outputs) == set(Output):
        assert expected == NOWHERE


def test_every_rule_has_a_case():
    """A model that lacks `degradation` beside one that has it gets no time at all, so it never is a rival.

    Changed videos need files, and `report` and the gate refuse them. See tests/e2e/score/test_changing_folders.py.
    The rules of protocols are tested with their tables.
    """
    assert {rule.cause for rule in RULES} == {
        *CASES,
        *PROTOCOL_CAUSES,
        Cause.NO_DEGRADATION_SCORE,
        Cause.CHANGED_VIDEOS,
    }


@pytest.mark.parametrize(
    ("base_cuts", "error", "counts"), [((), 9.0, False), ((), 4.0, True), ((20,), 4.0, True), ((20,), 9.0, False)]
)
def test_a_lead_in_mawe_counts_only_if_it_holds_without_the_cuts(base_cuts, error, counts):
    videos = [*make_videos("base", 8.0, base_cuts), *make_videos("ours", error, cuts=(30, 60))]
    assert judge(videos) == (("leads", "better", "better") if counts else NOWHERE)
    assert judge(videos, baseline="ours") == (("unmarked", "tested", "worse") if counts else NOWHERE)
    warnings = read_warnings(make_report(describe_run(videos), videos))
    assert any("owes its lead to its cuts" in warning for warning in warnings) != counts


def test_nobody_inherits_the_mark_of_a_model_that_cuts():
    videos = [
        *make_videos("best", 0.1),
        *make_videos("cuts", 9.0, cuts=[40]),
        *make_videos("c", 5.0),
        *make_videos("d", 6.0),
    ]
    ranking = make_report(describe_run(videos), videos).rankings["mawe"]
    assert {method: ranking.get_mark(method) for method in ranking.methods} == {
        "best": "best",
        "cuts": "",
        "c": "",
        "d": "",
    }
    assert ("cuts" in ranking.beats, ranking.differ("best", "cuts")) == (False, True)


def test_a_trial_after_an_edit_takes_no_mark_from_the_older_model():
    videos = edit_file_after_ours([*make_videos("ours", 4.0), *make_videos("base", 8.0)[:2]])
    videos += make_videos("other", 6.0)
    assert make_report(describe_run(videos), videos).rankings["mawe"].get_mark("ours") == "best"


def test_requested_cuts_exclude_nobody():
    videos = [*make_videos("base", 8.0), *make_videos("ours", 9.0, cuts=[40])]
    videos = [replace(video, prompt=replace(video.prompt, cuts=(40,))) for video in switch_prompts(videos)]
    exclusions = Results(make_sources(describe_run(videos), videos)).exclusions
    assert Cause.CUTS not in {exclusion.cause for exclusion in exclusions}


@pytest.mark.parametrize(
    ("order", "margin", "passes"), [("ab", "", True), ("ba", "mawe=5%", True), ("ab", "mawe=5%", False)]
)
def test_cuts_fail_the_gate_only_if_the_new_version_needs_them_for_its_margin(order, margin, passes):
    videos = [*make_videos("a", 8.0), *make_videos("b", 9.0, cuts=[40])]
    sides = [(make_sources(describe_run(videos), videos), method, method) for method in order]
    options = CompareOptions(margins=parse_margins(margin), fail_if_worse=True)
    assert compare_versions(combine_versions(*sides), options).passed == passes
