"""The flags of models whose videos are missing or cannot be compared."""

import csv
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.dataframes.break_rows import summarize_break_kinds
from bench.config.prompt import Prompt
from bench.formats.common_format import UNKNOWN_RATE_NOTE
from bench.gate.gate import CompareOptions, compare_versions
from bench.gate.runs import combine_versions
from bench.report_content.sections.report import Report
from bench.report_content.sections.table_1_answer import write_answer
from bench.report_content.sentences.signs import NOT_COMPARED
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.interchange.data_files import tabulate_mean_scores, tabulate_results
from bench.reporting.tables.mean_scores import build_scores_table
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.terminal.report_summary import format_summary
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.records import Record, StoredScore
from generators.api import TextChange
from metrics.api import MetricInfo
from metrics.decoding.source_checks import IRREGULAR_STEPS
from tests.support.rankings import find_row, list_uncompared, with_other_settings
from tests.support.reports import make_report, report_from_scores
from tests.support.sample_run import PROMPTS, record, row, run_info
from tests.support.tables import (
    format_scores_latex,
    format_scores_markdown,
    read_column_marks,
    read_marks,
    read_notes,
    read_scorecard_notes,
    read_warnings,
)


def test_models_that_generate_their_own_first_chunk_are_marked() -> None:
    data = report_from_scores({"freenoise": [1.0], "svd": [2.0]})
    assert [r.own_start for r in data.rows] == [False, True]
    assert "† Generates its own first frames." in read_notes(data)
    assert [data.results.shared_frames(record) for record in data.results.records] == [0, 16]


@pytest.mark.parametrize(
    ("follower_group", "changes", "ranked"),
    [
        ("table", (TextChange(20, "a dog"),), ["follows"]),
        ("table", (), ["ignores", "other", "follows"]),
        ("ceiling", (TextChange(20, "a dog"),), ["ignores", "other"]),
    ],
)
def test_a_method_that_ignores_prompt_changes_is_not_ranked_beside_a_model_that_follows_them(
    follower_group, changes, ranked
) -> None:
    scores = {"ignores": [1.0] * 8, "other": [2.0] * 8, "follows": [3.0] * 8}
    data = report_from_scores(scores, groups={"follows": follower_group})
    infos = {name: replace(info, follows_prompts=name == "follows") for name, info in data.info.method_infos.items()}
    records = [replace(video, prompt=replace(video.prompt, changes=changes)) for video in data.results.records]
    prompts = tuple(dict.fromkeys(video.prompt for video in records))
    report = make_report(replace(data.info, method_infos=infos, prompts=prompts), records)
    assert report.rankings["mawe"].methods == ranked
    assert read_marks(report, "ignores") == ({"mawe": "best"} if "ignores" in ranked else {})
    assert find_row(report, "ignores").scores["mawe"].mean == 1.0


@pytest.mark.parametrize(("missing", "is_ranked"), [(1, True), (2, False)])
@pytest.mark.parametrize("methods", ["ac", "abc"])
def test_a_model_that_lacks_over_a_twentieth_of_the_prompts_is_not_ranked(methods, missing, is_ranked) -> None:
    data = report_from_scores({name: [*range(20, 0, -1)] for name in methods}, without=("c", range(missing)))
    assert (find_row(data, "c").ranked, find_row(data, "c").count_label) == (is_ranked, f"{20 - missing}/20 videos")
    assert ("c" in {*data.comparisons["first"], *data.comparisons["second"]}) == is_ranked
    assert not find_row(data, "a").flags


@pytest.mark.parametrize(("metrics", "is_ranked"), [(["mawe"], False), (["mawe", "clip"], True)])
def test_a_mean_over_too_few_scored_videos_has_no_place(metrics, is_ranked) -> None:
    data = report_from_scores({"a": [2.0] * 8, "b": [3.0] * 8, "c": [1.0] * 8})
    records = []
    for video in data.results.records:
        is_unscored = video.method == "c" and video.prompt.id > "p5"
        scores = {name: video.scores["mawe"] for name in metrics if name != "mawe" or not is_unscored}
        records.append(replace(video, scores=scores))
    report = make_report(data.info, records)
    assert (report.rankings["mawe"].methods, find_row(report, "c").ranked) == (["a", "b"], is_ranked)


@pytest.mark.parametrize(
    "change", [lambda version: {"fingerprints": {"latest.pt": version}}, lambda version: {"earlier_weights": version}]
)
def test_a_row_that_mixes_versions_is_not_ranked_and_passes_no_gate(change) -> None:
    data = report_from_scores({"a": [2.0] * 8, "b": [1.0] * 8})
    records = [replace(own, **change("xy"[own.key == "b-p0"] * 64)) for own in data.results.records]
    report = make_report(data.info, records)
    assert [row.ranked for row in report.rows] == [True, False]
    assert not report.rankings["mawe"].best
    for order in ("ab", "ba"):
        sides = combine_versions(*((report.results.sources, method, method) for method in order))
        comparison = compare_versions(sides, CompareOptions(allow_missing=True))
        assert comparison.failures
        assert not {row.verdict for row in comparison.rows} & {"better", "worse", "equal"}


@pytest.mark.parametrize(("with_judder", "compared"), [("", "ab"), ("a", "b"), ("ab", "ab")])
def test_judder_in_only_some_models_prevents_a_comparison_of_adjacent_frames(with_judder, compared) -> None:
    data = report_from_scores({"a": [2.0] * 8, "b": [1.0] * 8}, column=MetricInfo("flickering", "F", "", "higher", "1"))
    records = [replace(own, flags=(IRREGULAR_STEPS,) * (own.method in with_judder)) for own in data.results.records]
    assert make_report(data.info, records).rankings["flickering"].methods == [*compared]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "word"),
    [
        ({"size": 256}, ""),
        ({"height": 128}, "other size"),
        ({"fps": 24.0}, "other rate"),
        ({"source": "a.mp4", "lossy": True}, "other coding"),
    ],
)
def test_incomparable_scores_are_marked_in_every_format_and_never_win(changes: dict[str, object], word: str) -> None:
    data = with_other_settings(**changes)
    assert [r.method for r in data.rows] == ["svd", "opensora", "seine", "pan"]
    assert [flag.word for flag in find_row(data, "seine").flags] == ([word] if word else [])
    assert data.scorecard.verdict.startswith("Svd is significantly best among the ranked models")
    apart = " ".join(read_warnings(data))
    assert "Pan" not in apart
    reason = {"other size": "resolution", "other rate": "frame rate", "other coding": "compression"}.get(word)
    assert (f"Seine cannot be compared on MAWE: the videos differ in {reason}" in apart) == bool(word)
    table = build_scores_table(data, data.columns)
    assert table.get_cell("seine", "MAWE").signs == NOT_COMPARED
    assert f"{NOT_COMPARED} Not compared" in " ".join(table.legend)
    wide = list(csv.DictReader(format_csv(tabulate_results(data)).splitlines()))
    long = list(csv.DictReader(format_csv(tabulate_mean_scores(data)).splitlines()))
    for entries, column in ((wide, "mawe_compared"), (long, "compared")):
        assert {entry["method"]: entry[column] for entry in entries} == {
            "svd": "True",
            "opensora": "True",
            "seine": "False",
            "pan": "False",
        }
    assert all("flow = mini" in entry["settings"] for entry in long)


def test_a_model_with_mixed_settings_is_not_compared() -> None:
    data = report_from_scores({"svd": [5.0] * 8, "seine": [6.0] * 8})
    records = [
        replace(r, scores={"mawe": replace(r.scores["mawe"], settings={"size": 128 if i % 2 else 256})})
        for i, r in enumerate(data.results.records)
    ]
    mixed = make_report(data.info, records)
    assert all(list_uncompared(r) == {"mawe"} and not read_marks(mixed, r.method) for r in mixed.rows)
    assert mixed.comparisons.empty


@pytest.mark.parametrize(
    ("source", "num_frames", "has_stillness", "mark", "leaders"),
    [
        ("/a.mp4", 80, True, "best", ["b"]),
        ("/a.mp4", 40, True, "", []),
        ("", 40, True, "best", []),
        ("/a.mp4", 80, False, "best", []),
    ],
    ids=["checked", "short files", "short generated videos", "no stillness"],
)
def test_a_model_that_may_be_a_moving_still_does_not_win_mawe(source, num_frames, has_stillness, mark, leaders) -> None:
    data = report_from_scores({"a": [2.0] * 8, "b": [1.0] * 8})
    stillness = {"stillness": StoredScore(0.0)} if has_stillness else {}
    records = [
        replace(own, source=source, num_frames=num_frames, scores={"mawe": own.scores["mawe"], **stillness})
        for own in data.results.records
    ]
    report = make_report(data.info, records)
    assert (report.rankings["mawe"].get_mark("b"), report.rankings["mawe"].leaders) == (mark, leaders)
    assert ("significantly" in report.scorecard.verdict) == bool(leaders)
    answer = write_answer(report.scorecard.rows, [report.rankings["mawe"]], report.results)
    assert answer.startswith("B leads") == bool(leaders)


def test_extra_videos_unrank_nobody_and_the_notes_count_shared_prompts() -> None:
    data = report_from_scores(
        {"a": [5.0] * 4 + [1.0] * 6, "b": [4.0] * 10, "c": [4.5] * 10}, without=("b", range(4, 10))
    )
    records = [r for r in data.results.records if r.method != "c" or int(r.prompt.id[1:]) < 4]
    new_report = make_report(data.info, records)
    assert all(row.ranked for row in new_report.rows)
    assert "With 4 prompts, no difference" in " ".join(read_notes(new_report))


@pytest.mark.parametrize(
    ("fps", "flags", "words"),
    [(10.05, (), []), (10.2, (), ["other rate"]), (24.0, (ASSUMED_RATE_FLAG,), ["rate assumed 8/8"])],
)
def test_rounded_and_unknown_frame_rates_are_not_mismatches(
    fps: float, flags: tuple[str, ...], words: list[str]
) -> None:
    new_report = with_other_settings(fps=fps, flags=flags)
    assert [flag.word for flag in find_row(new_report, "seine").flags] == words


def test_flickering_is_not_compared_at_another_rate() -> None:
    column = MetricInfo("flickering", "Flickering", "1 - difference / 255", "higher", "1")
    data = report_from_scores({"a": [0.9] * 8, "b": [0.8] * 8, "c": [0.99] * 8}, column=column)
    records = [replace(r, fps=24.0) if r.method == "c" else r for r in data.results.records]
    new_report = make_report(data.info, records)
    assert [read_marks(new_report, method).get("flickering") for method in "abc"] == ["best", None, None]
    assert any(
        "C cannot be compared on Flicker-free: the videos differ in frame rate" in s for s in read_warnings(new_report)
    )


def as_external(data: Report, **changes: dict[str, object]) -> Report:
    """Build findings with the same scores for external videos. `changes` is keyed by method."""
    given = {"video_sha256": "0" * 64, "width": 96, "height": 64}
    records = [
        replace(r, source=f"{r.key}.mp4", **{**given, **changes.get(r.method, {})})  # type: ignore[arg-type]
        for r in data.results.records
    ]
    return make_report(data.info, records)


def test_no_model_is_best_among_incomparable_models() -> None:
    """Three models without prompts or with different lengths get no mark, card or test. A note says why."""
    made = report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3, "c": [3.0] * 3})
    unknown = make_report(made.info, [replace(r, prompt=Prompt(r.key, "")) for r in made.results.records])
    longer = {"b": {"num_frames": 58, "fps": 24.0}, "c": {"num_frames": 90, "width": 576, "height": 320}}
    unstated = {"b": {"num_frames": 58, "fps": 20.0}, "c": {"num_frames": 90, "flags": (ASSUMED_RATE_FLAG,)}}
    for data, why in (
        (as_external(made, **unstated), f"--rate 10 --frames 29{UNKNOWN_RATE_NOTE}."),
        (as_external(unknown), "they share no prompts; use the same prompts for all models."),
        (as_external(made, **longer), "pass --seconds 2.41 to `report` to compare equal durations."),
    ):
        first = read_scorecard_notes(data)[0]
        assert first.startswith("A, B and C cannot be compared: ")
        assert first.endswith(why)
        assert not any(map(read_column_marks, data.rankings.values()))
        for text in (
            format_summary(data),
            format_scores_markdown(data),
            format_scores_latex(data),
            *read_warnings(data),
        ):
            assert "best mean" not in text.lower()
    assert "(different video length)" in build_scorecard_table(data).legend[0]


def test_only_the_model_with_mixed_resolutions_is_flagged() -> None:
    data = report_from_scores({"ours": [5.0] * 4, "theirs": [6.0] * 4})
    sizes = {record.key: 96 if record.key in ("ours-p0", "ours-p1") else 90 for record in data.results.records}
    flow = replace(data.results.records[0].scores["mawe"], settings={"flow": "dis"})
    records = [replace(r, width=160, height=sizes[r.key], scores={"mawe": flow}) for r in data.results.records]
    new_report = make_report(data.info, records)
    assert [flag.word for flag in find_row(new_report, "ours").flags] == ["other size"]
    assert find_row(new_report, "theirs").flags == ()
    assert read_warnings(new_report)[0].startswith("Ours cannot be compared on MAWE: the videos differ in resolution")


def test_an_unranked_model_shows_the_reason() -> None:
    data = report_from_scores({"glide": [1.0] * 3, "svd": [2.0] * 3, "seine": [3.0, 2.0, 4.0]})
    loop = StoredScore(0.0, {"flag": "loop", "period": 12.0, "repeated_share": 0.6}, version="1")
    records = [
        replace(r, scores={**r.scores, "stillness": loop}) if r.method == "glide" else r for r in data.results.records
    ]
    new_report = make_report(data.info, records)
    assert "not ranked" in next(row.findings for row in new_report.scorecard.rows if row.model.method == "glide")
    assert "‡ Not ranked: Glide (all 3 videos loop for most of their length)." in format_summary(new_report)
    breaks = [(one.method, one.kind, one.frame) for one in new_report.results.breaks.itertuples()]
    assert breaks == [("glide", "repeat", 16)] * 3  # the end of the shared first chunk
    (loops,) = summarize_break_kinds(new_report.results.breaks, records).itertuples()
    assert (loops.kind, loops.videos, loops.frame) == ("repeat", 3, 16)


def test_a_model_with_another_first_chunk_is_neither_ranked_nor_tested(data: Report) -> None:
    delta = row(data, "delta")
    assert delta.scores["wobble"].mean < row(data, "alpha").scores["wobble"].mean
    assert not delta.ranked
    assert read_marks(data, "delta") == {}
    assert any("a different first chunk" in note for note in read_notes(data))
    assert {*data.comparisons["first"], *data.comparisons["second"]} == {"alpha", "beta"}


def test_a_flag_counts_truncated_prompts() -> None:
    cut = StoredScore(30.0, {"prompt_truncated": True}, version="1")
    whole = replace(cut, parts={"prompt_truncated": False})
    made = [record("alpha", prompt, 1.0, scores={"match": cut if n else whole}) for n, prompt in enumerate(PROMPTS)]
    others = [record("beta", prompt, 1.0, scores={"match": whole}) for prompt in PROMPTS]
    data = make_report(run_info(("alpha", "beta"), Path("none")), [*made, *others])
    assert [[flag.word for flag in row.flags] for row in data.rows] == [["text cut 2/3"], []]
    assert data.rows[0].flags[0].label == "a metric read only part of the prompt for 2 of its 3 videos"
    assert any(
        note.startswith("Alpha: for 2 of its 3 videos, `match` read only part of the prompt")
        for note in read_notes(data)
    )


def test_frozen_videos_are_flagged_and_cannot_win() -> None:
    def still(made: Record, flag: str) -> Record:
        return replace(made, scores={**made.scores, "stillness": StoredScore(0.0, {"flag": flag})})

    flags = {"a": ("frozen", "loop", ""), "b": ("frozen", "", ""), "c": ("", "", "")}
    records = [
        still(record(method, prompt, level), flag)
        for level, (method, of_method) in enumerate(flags.items(), start=1)
        for prompt, flag in zip(PROMPTS, of_method, strict=True)
    ]
    report = make_report(run_info(tuple(flags), Path("none")), records)
    rows = report.rows
    assert [[flag.word for flag in row.flags] for row in rows] == [["frozen 2/3"], ["frozen 1/3"], []]
    assert [row.ranked for row in rows] == [False, True, True]
    assert read_column_marks(report.rankings["match"]) == {"b": "best"}


def test_offloaded_videos_are_flagged_and_still_ranked() -> None:
    records = [record(method, prompt, 1.0) for method in ("a", "b") for prompt in PROMPTS]
    records[1] = replace(records[1], memory='offload = "model", because with "none" a raised OutOfMemoryError: x')
    first, second = make_report(run_info(("a", "b"), Path("none")), records).rows
    assert [flag.word for flag in first.flags] == ["offloaded 1/3"]
    assert "because with" in first.flags[0].sentence
    assert (first.ranked, second.flags) == (True, ())
