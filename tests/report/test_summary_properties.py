"""On generated results, every name, count, kind and time in the summary can be found in the data."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.analysis.sentences.outcomes import VERBS, describe_broken, describe_failure
from bench.config.prompt import Prompt
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.terminal.summary import format_summary
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from metrics.stability.kinds import KINDS
from tests.report.sample import FPS, record
from tests.report.stable_runs import stability_run, stability_scores
from tests.support.reports import make_report

pytestmark = pytest.mark.slow

NAMES = ("Ant", "Bee", "Cat", "Dog", "Eel", "Fox")
PLAIN_METRICS = tuple(MetricInfo(name, name.title(), "px", "lower", "1") for name in ("wobble", "judder", "sway"))


@dataclass(frozen=True)
class Video:
    """The ground truth of one generated video."""

    prompt: int
    length: int
    onset: int | None
    kinds: tuple[str, ...]
    is_borderline: bool
    stagnation: str
    broken: str

    @property
    def degrades(self):
        return self.onset is not None and not self.broken

    @property
    def fails(self):
        return self.onset is not None or bool(self.broken)


@st.composite
def runs(draw):
    """Draw the videos of each model, with mixed lengths, unequal seeds, and broken or too short videos."""
    lengths = draw(st.sampled_from([(12,), (12, 30)]))
    run = {}
    for name in NAMES[: draw(st.integers(1, len(NAMES)))]:
        onsets = draw(st.sampled_from([(None,), (None, None, 3, 9), (None, 1, 3, 7, 9), (2, 5)]))
        video = st.builds(
            Video,
            prompt=st.integers(0, 3),
            length=st.sampled_from(lengths),
            onset=st.sampled_from(onsets),
            kinds=st.sampled_from([("blur",), ("blur", "noise"), ("washing_out",), ("noise", "darkening")]),
            is_borderline=st.sampled_from([False, False, True]),
            stagnation=st.sampled_from(["moves", "stagnates", "undefined"]),
            broken=st.sampled_from(draw(st.sampled_from([("",), ("",), ("", "", "blank", "noise")]))),
        )
        run[name] = draw(st.lists(video, min_size=1, max_size=6))
    return run


def make_record(name, seed, video):
    frames = round(video.length * FPS)
    stagnation = 4.0 if video.stagnation == "stagnates" else None
    scores = stability_scores(video.onset, ",".join(video.kinds), stagnation, frames)
    if video.is_borderline:
        scores["degradation"] = replace(scores["degradation"], value=1.45 if video.onset is None else 1.55)
    if video.stagnation == "undefined":
        scores["stagnation"] = replace(scores["stagnation"], value=None, parts={}, series={}, reason="too short")
    prompt = Prompt(f"p{video.prompt}", f"Prompt number {video.prompt}")
    made = record(name.lower(), prompt, 0.0, scores=scores, num_frames=frames, broken=video.broken)
    return replace(made, key=f"{made.key}-{seed}", seed=seed)


def build_report(run):
    info, _ = stability_run({name.lower(): [{}] * 4 for name in run})
    records = [make_record(name, seed, video) for name, videos in run.items() for seed, video in enumerate(videos)]
    return make_report(replace(info, cells=tuple(f"{r.method}/{r.key}" for r in records)), records)


def check_counts(text, videos):
    """Check every count, kind and time in a text about one model."""
    degraded = [video for video in videos if video.degrades]
    checked = [video for video in videos if video.stagnation != "undefined" and not video.broken]
    stagnant = sum(video.stagnation == "stagnates" for video in checked)
    broken = [video.broken for video in videos if video.broken]
    expected = {
        r"(\d+) of (\d+) stagnate|stagnates in (\d+) of (\d+)": (stagnant, len(checked)),
        r"(\d+) of (\d+) broken|broken in (\d+) of (\d+)": (len(broken), len(videos)),
        r"(\d+) of (?:its )?(\d+)": (len(degraded), len(videos)),
        r"(\d+) borderline": (sum(video.is_borderline and not video.broken for video in videos),),
    }
    for pattern, counts in expected.items():
        for match in re.finditer(pattern, text):
            assert tuple(int(group) for group in match.groups() if group) == counts, text
        text = re.sub(pattern, "", text)
    for kind, verb in VERBS.items():
        assert verb not in text or all(kind in video.kinds for video in degraded), text
    for kind in {"blur", "washing_out", "darkening"}:  # Noise is also a kind of broken video.
        for match in re.finditer(rf"\b{KINDS[kind]}\b(?: in (\d+))?", text):
            assert int(match[1] or len(degraded)) == sum(kind in video.kinds for video in degraded), text
    for times in re.findall(r"(?<!changes )after ([\d.]+)(?: to ([\d.]+))? s", text):
        assert {float(time) for time in times if time} <= {video.onset for video in degraded}, text
    assert "median" not in text or sum(video.fails for video in videos) > 1, text


def check_model_statements(report, model, videos):
    """Check the statements on one model, each on its own, so that no test has to find them in the headline."""
    verdict, details = report.outcomes[model.row.method]
    check_counts("; ".join([verdict, *(detail.text for detail in details)]), videos)
    headline = " ".join(report.headline)
    degraded = sum(video.degrades for video in videos)
    if any(video.broken for video in videos):
        check_counts(describe_broken(model.row), videos)
    if len(report.stability) == 1:
        check_counts(headline, videos)
    elif degraded:
        check_counts(describe_failure(model), videos)
        assert describe_failure(model) in headline or f"{model.row.title} ({degraded} of {len(videos)}" in headline


@settings(max_examples=40, deadline=None, derandomize=True)
@given(runs())
def test_the_summary_of_stability_matches_the_data(run):
    report = build_report(run)
    assert 1 <= len(report.headline) <= 3
    first_sentence = report.headline[0].split(". ")[0]
    before_verb, verb, _ = first_sentence.partition(" hold")
    said_to_hold_up = before_verb if verb and not before_verb.endswith(" may") else ""
    score_lines = format_summary(report).partition("\n\n")[0].splitlines()
    table = {line.split()[0]: line for line in score_lines if "  " in line}
    for model in report.stability:
        name = model.row.title
        videos = run[name]
        check_model_statements(report, model, videos)
        fails = any(video.fails for video in videos)
        verdict, details = report.outcomes[model.row.method]
        outcome = "; ".join([verdict, *(detail.text for detail in details)])

        assert (verdict == "holds up") == (not fails and not model.moving_rivals)
        assert verdict == "holds up" or name not in said_to_hold_up
        assert (f"{name} is broken" in " ".join(report.headline)) == any(video.broken for video in videos)
        assert ("broken" in outcome) == any(video.broken for video in videos)
        assert ("stagnate" in outcome) == any(v.stagnation == "stagnates" and not v.broken for v in videos)
        assert ("borderline" in outcome) == any(v.is_borderline and not v.broken for v in videos)
        assert ("≥" in table[name]) == (not all(video.fails for video in videos))
        assert (model.videos[model.pick_typical_video(model.videos)].onset is not None) == fails
        longest = max(video.length for video in videos)
        shortest = min(0 if video.broken else video.onset or video.length for video in videos)
        assert shortest - 1e-9 <= model.row.scores["stable_time"].mean <= longest + 1e-9


@settings(max_examples=20, deadline=None, derandomize=True)
@given(st.lists(st.lists(st.integers(0, 3), min_size=3, max_size=3), min_size=2, max_size=5), st.sampled_from([3, 11]))
def test_the_summary_of_other_metrics_has_three_lines_and_claims_only_true_wins(levels, prompts):
    by_name = dict(zip(NAMES, levels, strict=False))
    videos = {
        name.lower(): [
            {m.name: StoredScore(level + index / 100, version="1") for m, level in zip(PLAIN_METRICS, own, strict=True)}
            for index in range(prompts)
        ]
        for name, own in by_name.items()
    }
    info, records = stability_run(videos)
    report = arrange_for_display(make_report(replace(info, metrics=PLAIN_METRICS), records))
    assert 1 <= len(report.headline) <= 3
    text = " ".join((*report.headline, *report.findings))
    for index, metric in enumerate(PLAIN_METRICS):
        level = {name: own[index] for name, own in by_name.items()}
        best = [name for name in level if level[name] == min(level.values())]
        assert report.has_winner(metric.name) == (prompts == 11 and 2 * len(best) <= len(level))
        wins = re.findall(rf"On [\w, ]*{metric.title}[\w, ]*, (\w+) is significantly better than ([^.]*)", text)
        assert bool(wins) == (prompts == 11 and len(best) < len(level))
        for winner, losers in wins:
            assert winner in best
            assert all(level[name] > level[winner] for name in level if name in losers.partition(" but ")[0])
        for names in re.findall(rf"([\w, ]+) ha(?:s|ve) the best mean on [\w, ]*{metric.title}", text):
            assert re.findall(r"[A-Z]\w+", names) == best
