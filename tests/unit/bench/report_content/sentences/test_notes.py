"""The caveats and footnotes under the results table."""

from dataclasses import replace

import pytest

from bench.analysis.records.plugins import load_report_catalog
from bench.analysis.records.selection import select_models
from bench.config.prompt import Prompt
from bench.report_content.sentences.caveats import warn_about_scores
from bench.reporting.tables.mean_scores import build_scores_table
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from metrics.api import MetricInfo
from tests.support.curve_runs import describe_run, make_video
from tests.support.rankings import FAR, GROUPS, find_row
from tests.support.reports import CLIP, make_report, report_from_scores
from tests.support.table_1 import build_from_videos, make_scored_video, make_scored_videos, write_formats
from tests.support.tables import (
    format_scores_latex,
    format_scores_markdown,
    read_caption,
    read_notes,
    read_scorecard_notes,
    read_warnings,
)


def test_intervals_of_few_prompts_are_called_too_narrow() -> None:
    scores = {"a": [*map(float, range(12))], "b": [*map(float, range(12))]}
    assert "too narrow" not in " ".join(read_notes(report_from_scores(scores)))
    assert "too narrow with 4 prompts" in " ".join(read_notes(report_from_scores(scores, without=("b", range(4, 12)))))


@pytest.mark.parametrize(
    ("model", "ratio", "script_ratio", "warns"),
    [("svd", 7, 2, True), ("svd", 6.5, 2, False), ("svd", 2, 50, False), ("pan", 50, 50, False)],
)
def test_intervals_of_a_ranked_heavy_tailed_mawe_are_called_too_narrow(model, ratio, script_ratio, warns):
    """Two values with a ratio of 6.8, on six prompts each, have logarithms with a standard deviation of 1."""
    videos = [
        *make_scored_videos("seine", (5.0, 5.0, 0.0, 30.0)),
        *make_scored_videos(model, (1.0, 1.0, 1.0, 20.0), range(6)),
        *make_scored_videos(model, (ratio, script_ratio, 90.0, 25.0), range(6, 12)),
    ]
    report = build_from_videos(videos)
    texts = write_formats(report) | build_text_files(report)
    for name in ("page", "scores.tex"):
        assert ("too narrow for MAWE" in texts[name]) == warns, name
    without_mawe = build_scores_table(report, report.columns[1:3], detailed=True)
    assert "intervals over prompts." in read_caption(without_mawe)


def test_mawe_that_varies_only_between_seeds_or_is_zero_has_no_heavy_tail():
    videos = make_scored_videos("seine", (0.0, 0.0, 0.0, 30.0))
    for number in range(12):
        videos += [make_scored_video("svd", number, (number + 500.0**seed,) * 4, seed=seed) for seed in (0, 1)]
    assert "Brackets: 95% bootstrap confidence intervals over prompts." in read_notes(build_from_videos(videos))


@pytest.mark.parametrize("flow", ["dis", "raft_large"])
def test_every_table_names_a_nonstandard_flow_estimator(flow: str) -> None:
    data = report_from_scores({"a": [1.0, 2.0]})
    records = [
        replace(r, scores={"mawe": replace(r.scores["mawe"], settings={"flow": flow})}) for r in data.results.records
    ]
    data = make_report(data.info, records)
    for text in (format_summary(data), format_scores_markdown(data), format_scores_latex(data)):
        assert ("MAWE uses optical flow from DIS; papers use RAFT." in text) == (flow == "dis")


def test_equal_models_on_many_prompts_get_no_sample_size_warning() -> None:
    same = [*range(30)]
    data = report_from_scores({"a": same, "b": same[::-1], "c": same})
    notes = " ".join(read_notes(data))
    assert "no difference can be significant" not in notes


def test_equal_values_have_no_interval_and_the_notes_say_why() -> None:
    data = report_from_scores({"a": [0.0] * 4, "b": [0.0, 1.0, 2.0, 5.0]})
    assert (find_row(data, "a").scores["mawe"].low, find_row(data, "a").scores["mawe"].high) == (None, None)
    assert find_row(data, "b").scores["mawe"].low is not None
    assert "bootstrap confidence intervals" in " ".join(read_notes(data))
    assert "[0.00, 0.00]" not in format_scores_markdown(data)


def test_the_scorecard_names_a_toy_network_by_the_title_of_its_column() -> None:
    data = report_from_scores({"svd": [1.0] * 3, "seine": [2.0] * 3})
    stillness = MetricInfo("stillness", "Still", "% of frame pairs", "lower", "2")
    score = StoredScore(0.0, {}, {}, "2", "", {"flow_weights": "mini:raft"})
    records = [replace(record, scores={"stillness": score}) for record in data.results.records]
    new_report = make_report(replace(data.info, metrics=(stillness,)), records)
    assert read_scorecard_notes(new_report)[0] == "Toy networks in Frozen frames: not comparable with papers."


def test_every_format_warns_about_toy_models() -> None:
    data = report_from_scores({"svd": [1.0] * 3, "seine": [2.0] * 3})
    settings = {"methods": {"svd": {"weights": "mini:svd"}, "seine": {"weights": "mini:seine"}}}
    new_report = make_report(replace(data.info, settings=settings), data.results.records)
    assert read_scorecard_notes(new_report)[0] == "Toy models: not comparable with papers."
    assert "Toy models: not comparable with papers." in format_scores_latex(new_report)
    settings["methods"]["seine"] = {"weights": "hub:seine"}
    new_report = make_report(replace(data.info, settings=settings), data.results.records)
    assert read_warnings(new_report)[0] == "Toy models (Svd): not comparable with papers."


def test_a_selection_of_models_counts_only_their_prompts() -> None:
    data = report_from_scores({"a": [1.0] * 3, "b": [2.0] * 3})
    records = [replace(r, prompt=Prompt(r.key, f"text {r.key}")) for r in data.results.records]
    info = replace(data.info, prompts=tuple(record.prompt for record in records))
    assert [prompt.id for prompt in select_models(info, records, "a")[0].prompts] == ["a-p0", "a-p1", "a-p2"]


@pytest.mark.parametrize("frozen_spans", [None, ()], ids=["unchecked", "checked"])
def test_a_caveat_warns_if_frozen_videos_were_not_checked(frozen_spans) -> None:
    data = report_from_scores(FAR, GROUPS)
    flickering = replace(data.columns[0], name="flickering", title="Flickering")
    records = [replace(video, frozen_spans=frozen_spans, scores={}) for video in data.results.records]
    warnings = [note.text for note in warn_about_scores(data.rows, [flickering], records)]
    assert any("not checked for frozen frames" in warning for warning in warnings) == (frozen_spans is None)


TOY_PROMPTS = ("a red circle", "a red square")


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"model": "ViT-B-32-quickgelu", "weights": ""}, ""),
        (
            {"model": "hub:google/siglip-base-patch16-224", "weights": ""},
            "CLIP uses google/siglip-base-patch16-224",
        ),
    ],
)
def test_every_format_names_a_substitute_clip_model(settings: dict[str, str], said: str) -> None:
    data = report_from_scores({"a": [1.0, 2.0]}, column=CLIP)
    records = [replace(r, scores={"clip": replace(r.scores["clip"], settings=settings)}) for r in data.results.records]
    records = [
        replace(video, prompt=replace(video.prompt, text=text))
        for video, text in zip(records, TOY_PROMPTS, strict=True)
    ]
    assert [sentence[: len(said)] for sentence in read_warnings(make_report(data.info, records))[-1:]] == (
        [said] if said else []
    )


def build_toy_report(text, *, model="hub:svd", first_chunk="hub:modelscope", clip="", scored_as="", **changes):
    """Return Table 1 for one prompt, given the weights of the model, of its first chunk and of CLIP."""
    video = make_video("svd", num_frames=24, prompt=Prompt("p", text, score_prompt=scored_as), **changes)
    video = replace(video, scores={**video.scores, "clip": replace(video.scores["clip"], settings={"weights": clip})})
    settings = {"methods": {"svd": {"weights": model}}, "first_chunk": {"weights": first_chunk}}
    return make_report(replace(describe_run([video]), settings=settings), [video])


@pytest.mark.parametrize(
    ("text", "options", "is_warned"),
    [
        ("A red tiger.", {"model": "mini:svd"}, True),
        ("A red tiger.", {"clip": "mini:clip_score"}, True),
        ("A red tiger.", {"first_chunk": "mini:text_to_video"}, True),
        ("A red tiger.", {"first_chunk": "mini:text_to_video", "start": ""}, False),
        ("A red tiger.", {}, False),
        ("A red tiger.", {"clip": "mini:clip_score", "scored_as": "A red circle."}, False),
        ("A red circle.", {"model": "mini:svd", "clip": "mini:clip_score"}, False),
    ],
)
def test_unknown_words_are_a_caveat_only_if_a_toy_has_read_them(text, options, is_warned):
    assert any("vocabulary" in caveat for caveat in read_warnings(build_toy_report(text, **options))) == is_warned


@pytest.mark.slow
def test_every_format_says_once_that_the_toys_lack_a_word_and_no_caption_quotes_it():
    formats = write_formats(build_toy_report("A red 虎", model="mini:svd", clip="mini:clip_score"))
    latex = ("table1.tex", "paper-table.tex", "scores.tex")
    for name in ("terminal", "details", "page", "table1.md", *latex):
        assert " ".join(formats[name].split()).count("outside the vocabulary") == 1, name
    assert [name for name in latex if "虎" in formats[name]] == []
    assert "'虎'" in formats["terminal"]


def test_videos_without_any_value_are_not_called_unscored() -> None:
    data = report_from_scores({"a": [1.0, 2.0]})
    records = [replace(r, scores={"mawe": StoredScore(None, reason="nothing moves")}) for r in data.results.records]
    assert read_warnings(make_report(data.info, records)) == [
        "No model in this table has a score for MAWE: nothing moves."
    ]


@pytest.mark.parametrize(
    ("num_frames", "has_stillness", "warning"),
    [
        (49, True, "Videos under 5 s are too short to rule out moving stills and loops."),
        (49, False, "Videos under 5 s are too short to rule out moving stills and loops."),
        (50, False, "Videos of B were not checked for stills and loops."),
        (50, True, ""),
    ],
)
def test_every_table_names_a_skipped_check_for_stills_once(num_frames, has_stillness, warning):
    videos = []
    for model in "ab":
        videos += make_scored_videos(model, (1.0, 1.0, 0.0, 30.0), range(2), num_frames=num_frames, fps=10.0)
    if not has_stillness:
        del videos[-1].scores["stillness"]
    formats = write_formats(build_from_videos(videos))
    for name in ("terminal", "details", "page", "table1.tex", "paper-table.tex", "scores.tex", "table1.md"):
        text = " ".join(formats[name].split())
        assert text.count("stills and loops") == bool(warning), name
        assert warning in text, name


@pytest.mark.parametrize(
    ("name", "version", "release", "num_notes"),
    [
        ("mine", "1", "0.16.0", 0),
        ("mine", "1+0123abcd", "0.16.0", 1),
        ("mine", "1", "", 1),
        ("mawe", "1", "", 0),
        ("time_to_failure", "1", "", 0),
    ],
)
def test_only_a_metric_from_a_plugin_file_justifies_the_advice_to_load_it(name, version, release, num_notes):
    info = build_from_videos(make_scored_videos("a", (1.0, 1.0, 0.0, 30.0), range(1))).info
    metric = replace(info.metrics[0], name=name, version=version)
    _, notes = load_report_catalog(replace(info, metrics=(metric,), plugins=("mine.py",), release=release), ())
    assert len(notes) == num_notes
