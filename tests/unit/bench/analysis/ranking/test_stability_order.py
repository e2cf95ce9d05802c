"""A report says which models hold up, which fail, when and how."""

import re
from dataclasses import replace

import pytest

from bench.analysis.exclusion_rules.flags import Flag, FlagKind
from bench.analysis.loader import LoadedResults
from bench.config.prompt import Prompt
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report import MainTable
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sections.timelines import summarize_time_windows
from bench.reporting import write_report
from bench.reporting.figures.survival_chart import choose_survival_axis, trace_survival
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.mean_scores import find_shared_flags
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.terminal.report_summary import format_summary, list_summary_tables
from bench.store.external_videos import ASSUMED_RATE_FLAG, truncation_flag
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from metrics.cards import load_cards
from metrics.decoding.source_checks import IRREGULAR_STEPS
from metrics.stability.degradation import Degradation
from metrics.stability.remarks import NOTES
from tests.support.reports import make_report, make_sources
from tests.support.sample_run import NUM_FRAMES, read_csv, write_video
from tests.support.stable_runs import stability_report, stability_run, stability_scores
from tests.support.tables import format_scores_latex, format_scores_markdown, read_texts, read_warnings

HOLDS, STAGNATES = stability_scores(), stability_scores(stagnation=4.0)
VIDEOS = {
    "blurry": [stability_scores(onset) for onset in (2.0, 3.0, 4.0, 9.0)],
    "garish": [stability_scores(7.0, "oversaturation,blur")] * 3 + [HOLDS],
    "shaky": [stability_scores(10.0, "darkening"), HOLDS, HOLDS, HOLDS],
    "steady": [HOLDS, HOLDS, HOLDS, STAGNATES],
}
STILLNESS = MetricInfo("stillness", "Still", "% of frame pairs", "lower", "1")


def with_stillness(videos, values, stability=True):
    info, records = stability_run(videos)
    records = [replace(r, scores={**r.scores, "stillness": StoredScore(values[r.method])}) for r in records]
    return replace(info, metrics=(STILLNESS, *(info.metrics if stability else ()))), records


def test_the_most_frequent_kind_is_the_main_finding_and_stagnation_is_not_left_out():
    videos = [stability_scores(3.0, kind, stagnation=6.0) for kind in ("blur", "noise,washing_out", "washing_out")]
    report = stability_report({"a": videos, "b": [HOLDS] * 3})
    assert report.scorecard.rows[1].findings == ("washing out 2/3", "stagnant 3/3")


def with_parts(scores, value=None, **parts):
    score = scores["degradation"]
    return scores | {"degradation": replace(score, value=value or score.value, parts={**score.parts, **parts})}


def test_borderline_verdicts_and_what_the_detector_left_out_are_stated():
    narrow = with_parts(HOLDS, 1.45, notes="bars,opening")
    report = stability_report({"a": [narrow, with_parts(HOLDS, notes="bars")], "b": [HOLDS] * 2})
    assert "1 video of A is borderline" in format_summary(report)
    assert f"In 2 videos of A, {NOTES['bars']}. In 1 video of A, {NOTES['opening']}." in format_summary(report)


@pytest.mark.parametrize(("notes", "num_warnings"), [("bars,opening", 1), ("opening", 0)])
def test_bars_are_a_warning_that_names_the_metrics_without_them(notes, num_warnings):
    report = stability_report({"a": [with_parts(HOLDS, notes=notes), HOLDS], "b": [HOLDS] * 2})
    warnings = [warning for warning in build_scorecard_table(report).warnings if "Bars" in warning]
    assert warnings == num_warnings * [
        "Bars at the border of 1 video of A hide noise, and distort motion, exposure, MAWE and CLIP. "
        "Only degradation, stable time and stagnation leave them out."
    ]


@pytest.mark.parametrize(("count", "is_ranked"), [(3, True), (12, False)])
def test_a_model_with_blank_videos_is_named_listed_last_and_not_called_frozen(count, is_ranked):
    info, records = with_stillness({"new": [HOLDS] * 12, "old": [HOLDS] * 12}, {"new": 0.0, "old": 0.0})
    frozen = {"stillness": StoredScore(100.0, {"flag": "frozen"})}
    records[:count] = [replace(r, broken="blank", scores=r.scores | frozen) for r in records[:count]]
    report = arrange_for_display(make_report(info, records))
    assert [row.findings[:1] for row in report.scorecard.rows] == [(), (f"{count} broken (blank)",)]
    old, new = report.rows
    assert (old.method, new.ranked, [flag.kind for flag in new.flags]) == ("old", is_ranked, [FlagKind.BROKEN])
    assert new.scores["stable_time"].mean == 12 - count
    assert "p0, p1" in read_warnings(report)[0]


def test_stable_time_is_a_restricted_mean_if_lengths_differ_and_every_format_marks_it_as_a_lower_bound():
    info, records = stability_run({"a": [HOLDS] * 4 + [stability_scores(40.5, num_frames=120)] * 4})
    report = make_report(info, [*records[:4], *(replace(record, num_frames=120) for record in records[4:])])
    assert report.rows[0].scores["stable_time"].mean == pytest.approx(40.5)
    assert "≥ 40.50" in format_summary(report)
    assert "≥ 40.50" in format_scores_markdown(report)
    assert r"$\geq$\,40.50" in format_scores_latex(report)


@pytest.mark.parametrize(
    "changes",
    [{"version": "0"}, {"settings": {"flow_weights": "sha256:0123"}}],
    ids=["version", "weights"],
)
@pytest.mark.parametrize("sort", ["", "stable_time"])
def test_scores_of_another_version_or_checkpoint_are_never_ranked_with_the_rest(changes, sort):
    other = {name: replace(score, **changes) for name, score in HOLDS.items()}
    failing = [stability_scores(2.0)] * 8
    report = stability_report({"other": [other] * 8, "a": failing, "b": failing}, sort=sort)
    assert [row.method for row in arrange_for_display(report).rows] == ["a", "b", "other"]
    assert arrange_for_display(report).stability[-1].row.method == "other"
    assert "other" not in {*report.comparisons["first"], *report.comparisons["second"]}
    assert not any(ranking.leaders for ranking in report.rankings.values())
    assert read_warnings(report)[0].startswith(
        "Other cannot be compared on Degradation, Stagnation, Stable time and Time to failure: "
    )


@pytest.mark.parametrize("version", [Degradation.info.version, "1"])
def test_stored_scores_of_the_current_version_get_the_current_definition(version):
    info, records = stability_run({"a": [HOLDS]})
    stored = replace(Degradation.info, definition="In earlier words.", version=version)
    report = make_report(replace(info, metrics=(stored,)), records, {"degradation": Degradation})
    expected = stored if version == "1" else Degradation.info
    assert report.by_name["degradation"].definition == expected.definition


def test_undefined_stagnation_is_explained_once_and_does_not_count_as_moving():
    short = HOLDS | {"stagnation": replace(HOLDS["stagnation"], value=None, parts={}, reason="the clip is too short")}
    text = format_summary(stability_report({"a": [short] * 2, "b": [short] * 2}))
    assert text.count("Stagnation") == 1
    assert "No model in this table has a score for Stagnation: the clip is too short." in text
    mixed = stability_report({"a": [short, short, short, STAGNATES]})
    assert mixed.scorecard.rows[0].findings == ("stagnant 1/1",)


def test_models_that_cannot_be_compared_are_described_but_not_ranked():
    info, records = stability_run({"a": [stability_scores(2.0)], "b": [stability_scores(6.0)]})
    report = make_report(info, [replace(r, prompt=replace(r.prompt, text=r.key)) for r in records])
    assert read_warnings(report)[0].startswith("A and B cannot be compared")
    assert report.scorecard.verdict.startswith("2 of 2 videos fail; the models cannot be ranked")


def test_groups_of_models_with_different_prompts_are_not_ranked():
    info, records = stability_run({name: VIDEOS["blurry" if name in "ac" else "steady"] for name in "abcd"})
    apart = [replace(r, prompt=replace(r.prompt, text=f"{r.prompt.text}!")) if r.method in "cd" else r for r in records]
    verdict = make_report(info, apart).scorecard.verdict
    assert verdict.startswith("8 of 16 videos fail; the models have different prompts and cannot be ranked")


def test_the_table_and_the_chart_are_both_sorted_by_the_mean():
    report = stability_report({"late": [stability_scores(5.0)] * 4, "early": [stability_scores(2.5), HOLDS] * 2})
    displayed = arrange_for_display(report)
    assert [model.row.method for model in displayed.stability] == ["early", "late"]  # The median says the opposite.
    assert [row.method for row in displayed.rows] == ["early", "late"]


@pytest.mark.parametrize(("onset", "axis_seconds"), [(None, 14.4), (6.0, 14.4), (100.0, 110.0)])
def test_one_long_video_does_not_squeeze_the_time_axis_but_its_onset_stays_visible(onset, axis_seconds):
    info, records = stability_run({"short": VIDEOS["blurry"], "long": [stability_scores(onset, num_frames=480)]})
    records[-1] = replace(records[-1], num_frames=480)
    report = make_report(info, records, {"degradation": Degradation})
    assert choose_survival_axis(report.stability) == pytest.approx(axis_seconds)
    (long,) = (model for model in report.stability if model.row.method == "long")
    assert trace_survival(long, axis_seconds).line.endswith(" 100.00,100.0" if onset else " 100.00,0.0")
    windows = summarize_time_windows(report.results)
    assert set(windows["stop_seconds"] - windows["start_seconds"]) == {0.5}
    assert windows["stop_seconds"].max() > 230


def test_a_frozen_model_is_not_said_to_hold_up():
    info, records = stability_run({"frozen": [STAGNATES] * 2, "moving": [HOLDS] * 2})
    flagged = {"stillness": StoredScore(100.0, {"flag": "frozen"})}
    report = make_report(info, [replace(r, scores=r.scores | flagged) if r.method == "frozen" else r for r in records])
    assert report.scorecard.verdict.startswith("No failure found in any video of Moving; Frozen is not ranked")
    assert report.scorecard.rows[1].findings == ("frozen 2/2", "not ranked")
    assert [row.method for row in arrange_for_display(report).rows] == ["moving", "frozen"]


@pytest.mark.parametrize("stability", [True, False])
def test_no_model_is_praised_for_a_guard_metric(stability):
    run = with_stillness({"a": [HOLDS] * 12, "b": [HOLDS] * 12}, {"a": 0.0, "b": 9.0}, stability)
    report = make_report(*run)
    assert "significantly" not in report.scorecard.verdict
    assert not any(ranking.leaders for ranking in report.rankings.values())


def test_videos_without_a_frame_rate_have_no_survival_curve():
    info, records = stability_run(VIDEOS)
    report = make_report(info, [replace(r, flags=(ASSUMED_RATE_FLAG,)) for r in records])
    assert (report.stability, report.main_table) == ((), MainTable.SCORES)


def test_the_terminal_is_sorted_by_time_to_failure():
    report = make_report(*with_stillness(VIDEOS, dict.fromkeys(VIDEOS, 0.0)))
    scorecard, scores = list_summary_tables(report, details=True)
    titles = ["Model", "Time to failure", "Stable time", "Degradation", "Stagnation", "Frozen frames"]
    assert [column.title for column in scores.columns] == titles
    for table in (scorecard, scores):
        assert list(read_texts(table))[:4] == ["Steady", "Shaky", "Garish", "Blurry"]
    assert scorecard.answer == report.scorecard.verdict


@pytest.mark.parametrize(
    "options", [ReportOptions(methods="blurry,garish,shaky,steady"), ReportOptions(sort="stagnation")]
)
def test_an_order_chosen_by_the_user_is_kept(options):
    report = build_full_report(LoadedResults(make_sources(*stability_run(VIDEOS))), options)
    assert [row.method for row in arrange_for_display(report).rows] == list(VIDEOS)


def test_a_title_chosen_by_the_user_is_kept():
    sources = make_sources(*with_stillness(VIDEOS, dict.fromkeys(VIDEOS, 0.0)))
    report = build_full_report(LoadedResults(sources), ReportOptions(metrics="stillness=Idle,stable_time"))
    assert [column.title for column in arrange_for_display(report).columns] == ["Idle", "Stable time"]


def test_the_papers_table_stays_first_for_its_own_methods():
    info, records = stability_run({"streaming_t2v": [HOLDS] * 2, "svd": [stability_scores(2.0)] * 2})
    paper = tuple(MetricInfo(name, name.upper(), "", "lower", "1") for name in ("mawe", "scuts", "clip"))
    scores = [{metric.name: StoredScore(float(len(r.method))) for metric in paper} for r in records]
    records = [replace(r, scores=r.scores | own) for r, own in zip(records, scores, strict=True)]
    report = arrange_for_display(make_report(replace(info, metrics=(*info.metrics, *paper)), records))
    assert [column.name for column in report.columns[:3]] == ["mawe", "scuts", "clip"]
    assert [row.method for row in report.rows] == ["svd", "streaming_t2v"]
    assert [column.name for column in report.table_1.columns] == ["mawe", "scuts", "clip"]
    assert (report.scorecard.rows[0].failed_text, report.scorecard.rows[0].finding_text) == ("2/2", "blur 2/2")


def test_time_windows_align_videos_of_different_frame_rates():
    info, records = stability_run({"a": [HOLDS] * 2})
    records = [
        replace(record, fps=fps, num_frames=12 * fps, scores=stability_scores(6.0, num_frames=12 * fps, fps=fps))
        for record, fps in zip(records, (16, 32), strict=True)
    ]
    windows = summarize_time_windows(make_report(info, records, {"degradation": Degradation}).results)
    means = windows.set_index("start_seconds")["mean"]
    assert (means[4.0], means[7.0], means[11.0]) == (0.0, 3.0, 3.0)
    assert windows["stop_seconds"].max() == 12


def test_a_curve_is_drawn_as_steps_on_the_shared_time_axis():
    (model,) = stability_report({"a": [stability_scores(6.0), HOLDS]}).stability
    paths = trace_survival(model, axis_seconds=24.0)
    assert paths.line == "M0.00,0.0 25.00,0.0 25.00,50.0 50.00,50.0"
    assert paths.end == 50


def test_a_flag_is_shared_only_if_every_model_has_it():
    report = stability_report(VIDEOS)
    flag = Flag("short", "it is short.", kind=FlagKind.TRUNCATED)
    rows = [replace(row, flags=(flag,)) for row in report.rows]
    assert (find_shared_flags(rows), find_shared_flags([*rows, report.rows[0]])) == ([flag], [])


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    store = Store(tmp_path_factory.mktemp("stability") / "run")
    info, records = with_stillness(VIDEOS | {"twin": VIDEOS["shaky"]}, dict.fromkeys([*VIDEOS, "twin"], 0.0))
    store.open(info)
    for record in records:
        store.save(write_video(store, replace(record, flags=(truncation_flag(NUM_FRAMES),))))
    return write_report(store).parent


def test_the_survival_chart_is_written_for_papers_and_programs(folder):
    steps = [step for step in read_csv(folder / "survival.csv") if step["method"] == "garish"]
    assert [(float(step["seconds"]), float(step["fraction"])) for step in steps] == [(0, 1), (7, 0.25), (12, 0.25)]
    assert (folder / "survival.pdf").read_bytes().startswith(b"%PDF")
    table = (folder / "stability.tex").read_text()
    assert re.search(r"Stable time.* & Degradation.* & Stagnation", table)
    assert table.index("\nSteady &") < table.index("\nBlurry &")


def test_the_table_for_a_paper_has_the_titles_order_and_units_of_the_page(folder):
    table = (folder / "scores.tex").read_text()
    assert re.search(r"Model & .*failure.* & Stable time.* & Degradation.* & Stagnation.* & .*Frozen\\\\frames", table)
    assert r"& {\scriptsize s} & {\scriptsize 0 to 3}" in table
    assert table.index("\nSteady & $\\geq$") < table.index("\nBlurry & 4.50")


@pytest.mark.parametrize("name", ["scores", "stability"])
def test_every_latex_table_has_a_label_and_marks_lower_bounds(folder, name):
    table = (folder / f"{name}.tex").read_text()
    assert rf"\label{{tab:{name}}}" in table
    bounded = {line.split()[0] for line in table.splitlines() if r"& $\geq$" in line}
    assert bounded == {"Steady", "Shaky", "Twin", "Garish"}


def test_advice_is_a_comment_in_latex_and_not_part_of_the_caption():
    info, records = stability_run(VIDEOS)
    records = [replace(r, source="a.mp4", num_frames=48 if r.method == "shaky" else r.num_frames) for r in records]
    comments, _, table = format_scores_latex(make_report(info, records)).partition(r"\begin{table")
    assert "Shaky cannot be compared with the other models" in table
    assert "--frames 24" in comments
    assert "--frames 24" not in table


def test_only_data_files_use_a_stored_title_that_differs_from_the_display_title(folder):
    stored_titles = [card.stored_title for card in load_cards().values() if card.stored_title not in card.display_title]
    pattern = re.compile(rf"\b({'|'.join(map(re.escape, stored_titles))})\b")
    documents = [path for path in folder.iterdir() if path.suffix in (".html", ".md", ".tex", ".txt", ".svg")]
    assert {path.name for path in documents if pattern.search(path.read_text())} == set()


def test_data_files_keep_their_order(folder):
    assert [row["method"] for row in read_csv(folder / "table1.csv")] == [*VIDEOS, "twin"]


def test_the_page_states_a_note_on_all_models_once_and_shows_curves_per_window_first(folder):
    page = (folder / "index.html").read_text()
    visible = page.partition('<section id="details">')[0]
    assert visible.count(f"shortened to their {truncation_flag(NUM_FRAMES)}") == 1
    assert re.findall(r'<section id="(\w+)"', visible) == ["scorecard", "compare", "table", "curves", "paper"]
    assert "window-degradation.svg" in visible


@pytest.mark.slow
def test_a_metric_without_any_score_is_named_below_the_table_instead_of_filling_a_column(tmp_path, blank_figures):
    info, records = stability_run({"a": [HOLDS]})
    store = Store(tmp_path / "run")
    store.open(replace(info, metrics=(*info.metrics, STILLNESS)))
    store.save(write_video(store, records[0]))
    table, _, below = write_report(store).read_text().partition('class="scores')[2].partition("</table>")
    assert "Stagnation" in table
    assert "Frozen frames" not in table
    assert "No model in this table has a score for Frozen frames" in below


def test_caveats_give_advice_once_and_a_reason_only_for_the_models_that_it_applies_to():
    info, records = stability_run({name: [HOLDS] for name in "abcde"})
    flow = {"stagnation": replace(HOLDS["stagnation"], settings={"flow": "dis"})}
    changes = {"c": {"width": 96}, "d": {"num_frames": 48}, "e": {"prompt": Prompt("other", "Another prompt")}}
    records = [replace(r, source="a.mp4", scores=HOLDS | flow, **changes.get(r.method, {})) for r in records]
    first, second = read_warnings(make_report(info, [replace(video, frozen_spans=()) for video in records]))
    assert first.startswith("D and E cannot be compared with the other models: some of them share no prompts")
    assert "score them with --size" in first
    assert second == "C cannot be compared on Stagnation: the videos differ in resolution."


def test_resampling_in_irregular_steps_is_flagged():
    info, records = stability_run({"a": [HOLDS]})
    (row,) = make_report(info, [replace(records[0], flags=(f"{IRREGULAR_STEPS} from 24 to 16 fps",))]).rows
    assert [(flag.kind, flag.word) for flag in row.flags] == [(FlagKind.IRREGULAR_STEPS, "judder 1/1")]
