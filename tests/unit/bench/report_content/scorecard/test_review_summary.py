"""Test the blind review from its sample, through `judge`, to the scorecard, the tables, `load` and bundles."""

import hashlib
import json
import re
import zipfile
from dataclasses import replace

import pandas as pd
import pytest

from bench import load
from bench.analysis.loader import LoadedResults
from bench.analysis.records.reviewed_times import REVIEWED_METRIC, list_review_prompts
from bench.analysis.results import Results
from bench.cli import main
from bench.errors import StoreError
from bench.human_eval.review_import import import_review, withdraw_review
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting import write_report
from bench.reporting.html.blind_studies import SHORTCUTS_AND_HINTS, choose_review_sample, describe_review_form
from bench.reporting.html.previews import Preview, Previews
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.reporting.write import build_text_files
from bench.store.reviews import REVIEW_FORMAT, REVIEW_KINDS, anonymize_reviews, load_reviews, read_review, save_review
from bench.store.store import Store
from tests.support.reports import make_sources
from tests.support.sample_run import FPS, NUM_FRAMES, write_video
from tests.support.stable_runs import stability_run, stability_scores
from tests.support.tables import read_scorecard_notes

CLEAN = stability_scores()


def with_own_content(records):
    """Give every video another hash, which stays the same if its key changes later."""
    return [replace(video, video_sha256=hash_key(video.key), video_bytes=1) for video in records]


def hash_key(key):
    return hashlib.sha256(key.encode()).hexdigest()


class Study:
    """A run in memory, whose reviews are stored in a folder."""

    def __init__(self, folder, videos):
        self.folder = folder
        self.info, records = stability_run(videos)
        self.records = with_own_content(records)

    @property
    def sources(self):
        return make_sources(self.info, self.records, self.folder)

    def add(self, answers, reviewer="ann", **fields):
        review = read_review(write_export(self.folder / "export.json", answers, reviewer, **fields))
        import_review(review, self.sources)
        return review

    def report(self, **options):
        return build_full_report(
            select_frames(LoadedResults(self.sources), ReportOptions(**options)), ReportOptions(**options)
        )

    def cells(self, **options):
        rows = review.rows if (review := self.report(**options).review) else {}
        return {method: (row.failed_text, row.time_text) for method, row in rows.items()}


def write_export(path, answers, reviewer="ann", *, minute=0, frames=NUM_FRAMES, comment=""):
    """Write an export. `answers` maps a video's key to the second of its failure, to None, or to "withdrawn"."""
    entries = []
    for key, answer in answers.items():
        entry = {"video": hash_key(key), "frames": frames, "time": f"2026-01-01T10:{minute:02}:00Z", "comment": comment}
        if answer in (None, "withdrawn"):
            entries.append({**entry, "kind": answer or "none"})
        else:
            entries.append({**entry, "kind": "anatomy", "frame": round(answer * FPS)})
    path.write_text(json.dumps({"format": REVIEW_FORMAT, "reviewer": reviewer, "answers": entries}))
    return path


@pytest.fixture
def study(tmp_path):
    return Study(tmp_path, {"alpha": [CLEAN, CLEAN], "beta": [stability_scores(4.0), CLEAN]})


def list_order(records):
    return [[video.video_sha256 for video in videos] for videos in list_review_prompts(records, {})]


def test_the_order_depends_on_no_score_or_name_and_mixes_the_models(tmp_path):
    study = Study(tmp_path, {"alpha": [CLEAN] * 20, "beta": [stability_scores(4.0)] * 10 + [CLEAN] * 8})
    order = list_order(study.records)
    renamed = [replace(video, method=video.method[::-1], key=video.key[::-1], scores=CLEAN) for video in study.records]
    assert list_order(renamed[::-1]) == order
    assert [len(videos) for videos in order] == [2] * 18 + [1] * 2
    keys = {video.video_sha256: video.key for video in study.records}
    models, prompts = zip(*(keys[videos[0]].split("-p") for videos in order[:18]), strict=True)
    assert 4 < models.count("alpha") < 14
    assert list(prompts) != sorted(prompts, key=int)


def test_every_kind_has_a_shortcut_of_its_own():
    shortcuts = [SHORTCUTS_AND_HINTS[kind][0] for kind in REVIEW_KINDS]
    assert len({*shortcuts, *"nuec"}) == len(shortcuts) + 4


def test_the_form_names_no_model_file_or_extended_prompt(study):
    records = []
    for video in study.records:
        prompt = replace(video.prompt, id=video.key, text="")
        if video.prompt.id == "p0":
            prompt = replace(prompt, text=f"As {video.method} extends it", score_prompt="The shared prompt")
        records.append(replace(video, prompt=prompt))
    results = Results(make_sources(replace(study.info, reference="alpha"), records))
    previews = Previews({video.key: Preview(f"videos/{video.video_sha256}.mp4", 32, 32) for video in records}, ())
    sample = choose_review_sample(results, previews.by_key, previews, 0)
    data = describe_review_form(results, sample, previews)["review_data"]
    assert data.count("The shared prompt") == 2
    assert not re.search("alpha|beta|blur", data, re.IGNORECASE)


def test_previews_that_were_selected_for_their_failures_are_not_offered(study):
    results = Results(LoadedResults(study.sources).whole)
    everything = {video.key for video in study.records}
    failed = Previews({key: Preview("videos/0.mp4", 32, 32) for key in ("alpha-p0", "beta-p0")}, ())
    assert "not a fair sample" in choose_review_sample(results, failed.by_key, failed, 0).obstacle
    assert "bundle lacks 2" in choose_review_sample(results, everything, replace(failed, num_unbundled=2), 0).obstacle
    unreadable = choose_review_sample(results, everything, failed, 0)
    assert (len(unreadable.prompts), unreadable.num_unplayable) == (1, 1)


@pytest.mark.slow
def test_a_prompt_counts_once_one_reviewer_has_seen_all_its_models_and_seeds(study):
    study.records += with_own_content([replace(study.records[0], key="alpha-again", seed=1)])
    study.info = replace(study.info, seeds=(0, 1))
    study.add({"alpha-p0": 2.0, "beta-p0": None})
    study.add({"alpha-again": 1.0}, "bob")
    assert study.cells() == {}
    assert "3 answers of the blind review will count once" in " ".join(read_scorecard_notes(study.report()))
    study.add({"alpha-again": 4.0, "alpha-p1": None, "beta-p1": None})
    assert study.cells() == {"alpha": ("2/3", "≥ 7.5 s"), "beta": ("0/2", "≥ 12.0 s")}  # Each prompt counts once.
    assert study.report().review.scope == "2 prompts, 1 reviewer"


@pytest.mark.parametrize(
    ("times", "expected"),
    [((3.0, None), "3.0 s"), ((3.0, None, None), "≥ 12.0 s"), ((9.0, 1.0, 5.0), "5.0 s"), ((9.0, None, 1.0), "9.0 s")],
)
def test_a_video_fails_once_half_of_its_reviewers_have_marked_a_failure(study, times, expected):
    for number, seconds in enumerate(times):
        study.add({"alpha-p0": seconds, "beta-p0": None}, f"reviewer {number}")
    assert study.cells()["alpha"][1] == expected


def test_the_latest_answer_counts_once_in_any_order_of_imports(study):
    revised = study.add({"alpha-p0": 6.0, "beta-p0": None}, "Ann  Lee", minute=5)
    for _ in range(2):
        first = study.add({"alpha-p0": 2.0, "beta-p0": None}, "ann lee")
    assert study.cells()["alpha"] == ("1/1", "6.0 s")
    assert study.report().review.scope == "1 prompt, 1 reviewer"
    assert withdraw_review(first, study.sources).startswith("removed 0 answers")
    undone = study.add({"alpha-p0": "withdrawn"}, "ann lee", minute=9)
    assert study.cells() == {}
    for review in (revised, undone):
        withdraw_review(review, study.sources)
    assert study.report().review is None


@pytest.mark.parametrize("name", ["", "returned.json"], ids=["stored copy", "the user's file"])
def test_a_removed_review_no_longer_counts_but_is_kept(study, name):
    review = study.add({"alpha-p0": 2.0, "beta-p0": None})
    (folder,) = study.sources.folders
    path = folder / review.file_name
    path = path.rename(path.with_name(name or path.name))
    content = path.read_bytes()
    withdraw_review(review, study.sources)
    assert study.report().review is None
    assert (path.parent / "replaced" / path.name).read_bytes() == content


@pytest.mark.parametrize("minute", [1, 9])
def test_different_answers_under_one_name_get_a_warning(study, capsys, minute):
    for _ in range(2):
        study.add({"alpha-p0": 2.0, "beta-p0": None}, minute=5)
    study.add({"alpha-p0": 6.0}, "bob")
    assert "warning" not in capsys.readouterr().err
    study.add({"alpha-p0": 6.0, "beta-p0": None, "alpha-p1": None}, "Ann", minute=minute)
    assert "warning: Ann already has a different answer on 1 video" in capsys.readouterr().err


def test_answers_follow_the_content_of_a_video(study):
    study.add({"alpha-p0": 2.0, "beta-p0": None, "alpha-p1": None, "beta-p1": None})
    study.info = replace(study.info, methods=("ours", "beta"), cells=())
    study.records[:2] = [replace(video, method="ours", key=f"new-{video.key}") for video in study.records[:2]]
    study.records[3] = replace(study.records[3], video_sha256="regenerated")
    assert study.cells() == {"ours": ("1/1", "2.0 s"), "beta": ("0/1", "≥ 12.0 s")}


@pytest.mark.slow
def test_an_answer_covers_only_the_frames_that_the_reviewer_saw(study):
    study.add({"alpha-p0": 2.0, "beta-p0": None}, frames=6)
    assert study.cells() == {}
    assert "cover only the start" in " ".join(read_scorecard_notes(study.report()))
    assert study.cells(seconds=3) == {"alpha": ("1/1", "2.0 s"), "beta": ("0/1", "≥ 3.0 s")}
    assert study.cells(seconds=1.5)["alpha"] == ("0/1", "≥ 1.5 s")


@pytest.mark.slow
def test_a_failure_after_the_common_duration_is_no_disagreement(tmp_path):
    study = Study(tmp_path, {"alpha": [stability_scores(num_frames=22)], "beta": [stability_scores(11.5)]})
    study.records[0] = replace(study.records[0], num_frames=22)
    study.add({"alpha-p0": None, "beta-p0": None}, frames=22)
    assert set(study.cells().values()) == {("0/1", "≥ 11.0 s")}
    assert study.report().review.agreement == "Review and checks agree on 2 of 2 videos."


def test_short_videos_without_a_failure_do_not_lose_to_long_ones(tmp_path):
    study = Study(tmp_path, {"alpha": [stability_scores(num_frames=8)] * 8, "beta": [stability_scores(9.0)] * 8})
    study.records[:8] = [replace(video, num_frames=8, source="short.mp4") for video in study.records[:8]]
    study.add({video.key: 9.0 if video.method == "beta" else None for video in study.records})
    assert study.cells() == {"alpha": ("0/8", "≥ 4.0 s"), "beta": ("8/8", "9.0 s")}
    assert not study.report().review.ranking.leaders


@pytest.mark.slow
@pytest.mark.parametrize("models", [("alpha", "beta"), ("alpha", "beta", "gamma")])
def test_the_review_gets_the_same_test_and_changes_no_automatic_result(tmp_path, models):
    onsets = [2.0, 3.0, 4.0, 5.0, 6.0, 7.0, 8.0, 9.0]
    study = Study(tmp_path, {"alpha": [CLEAN] * 8} | {name: list(map(stability_scores, onsets)) for name in models[1:]})
    before = study.report()
    study.add({f"{name}-p{i}": None if name == "alpha" else onsets[i] for name in models for i in range(8)})
    after = study.report()
    assert (after.rows, after.scorecard.rows) == (before.rows, before.scorecard.rows)
    pd.testing.assert_frame_equal(after.comparisons, before.comparisons)
    automatic = before.comparisons.query("metric == 'time_to_failure'")
    for column in ("prompts", "difference", "p"):
        assert after.review.comparisons[column].tolist() == automatic[column].tolist()
    assert after.review.claim == "Alpha lasts significantly longest"
    assert after.review.ranking.leaders == ["alpha"]


@pytest.mark.parametrize("num_models", [3, 9, 14])
def test_the_scorecard_fits_a_screen_and_counts_each_kind_of_disagreement(tmp_path, num_models):
    videos = [CLEAN, stability_scores(2.0), stability_scores(2.0), stability_scores(2.0)]
    study = Study(tmp_path, {f"self_forcing_{number}": videos for number in range(num_models)})
    study.add({video.key: (5.0, None, 5.5, 5.0)[int(video.prompt.id[1])] for video in study.records})
    report = study.report()
    assert report.review.agreement == (
        f"Review and checks agree on {num_models} of {4 * num_models} videos; {num_models} fail only in the review, "
        f"{num_models} fail only in the checks, {num_models} fail over 3 s apart."
    )
    text = format_summary(report, Screen(80, details=False))
    assert "4 prompts, 1 reviewer" in text
    assert re.search(r"3/4 +≥ 4.5 s +3/4, ≥ 6.9 s", text)
    assert max(map(len, text.splitlines())) <= 80


ANSWER = {"video": hash_key("alpha-p0"), "frames": 24, "kind": "loop", "frame": 3, "time": "2026-01-01T10:00:00Z"}
EXPORT = {"format": REVIEW_FORMAT, "reviewer": "ann", "answers": [ANSWER]}


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (json.dumps(EXPORT)[:-9], "Save the answer file from the page again"),
        ({"name": "a package", "version": "1"}, "found 'name', 'version'"),
        ({"name": "a package"}, "pass an answer file from the page"),
        ({**EXPORT, "reviewer": " "}, "does not name its reviewer"),
        ({**EXPORT, "format": "longvideo-bench review 2"}, "Update longvideo-bench"),
        ({**EXPORT, "answers": [{**ANSWER, "video": "another"}]}, "has none of the reviewed videos"),
        ({**EXPORT, "answers": [{**ANSWER, "kind": "ugly"}]}, "answer 1 has the unknown kind 'ugly'"),
        ({**EXPORT, "answers": [{**ANSWER, "frame": 24}]}, "at none of the video's 24 frames"),
        ({**EXPORT, "answers": [{**ANSWER, "frame": -1}]}, "answers[0].frame"),
    ],
)
def test_judge_stores_nothing_if_one_file_is_invalid(study, tmp_path, capsys, content, message):
    store = Store(tmp_path / "run")
    store.open(study.info)
    store.save(replace(study.records[0], source="0.mp4"))
    (tmp_path / "good.json").write_text(json.dumps(EXPORT), encoding="utf-16")
    (tmp_path / "bad.json").write_text(content if isinstance(content, str) else json.dumps(content))
    with pytest.raises(SystemExit):
        main(["judge", str(tmp_path / "good.json"), str(tmp_path / "bad.json"), "--run", str(store.path)])
    assert message in capsys.readouterr().err
    assert not (store.path / "reviews").exists()


def test_a_plain_judge_uses_the_folder_of_a_plain_report(study, workdir, monkeypatch):
    monkeypatch.setattr("bench.cli.judge._update_report", lambda sources, folder, *_: folder)
    for year, (name, status) in enumerate({"judged": "ok", "newer": "skipped"}.items(), start=2030):
        store = Store(f"results/{name}")
        store.open(replace(study.info, latest=f"{year}-01-01T00:00:00+00:00"))
        store.save(replace(study.records[0], source="0.mp4", status=status))
    main(["judge", str(write_export(workdir / "review.json", {"alpha-p0": None}))])
    assert [path.parent.name for path in workdir.glob("results/*/reviews")] == ["judged"]


def test_an_alias_stands_for_one_reviewer_in_all_folders(tmp_path):
    def share(name, *exports):
        reviews = [read_review(write_export(tmp_path / "r.json", *export, minute=at)) for *export, at in exports]
        for review in reviews:
            save_review(review, tmp_path / f"{name} local")
        for review in anonymize_reviews(reviews).values():
            save_review(review, tmp_path / name)

    def count_reviewers(*names):
        return len(load_reviews(tmp_path / name for name in names))

    share("early", ({"alpha-p0": 2.0}, "bob", 1))
    share("late", ({"alpha-p0": 2.0}, "ann", 2), ({"alpha-p0": 2.0, "beta-p0": None}, "bob", 1))
    share("other lab", ({"alpha-p0": 2.0}, "cy", 3))
    assert count_reviewers("late") == count_reviewers("early", "late") == count_reviewers("early", "late local") == 2
    assert count_reviewers("late", "other lab") == 3


def test_a_corrupt_stored_review_is_reported(study):
    review = study.add({"alpha-p0": None})
    (study.folder / review.file_name).write_text("{")
    with pytest.raises(StoreError, match="import the review again"):
        study.report()


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_the_review_of_a_large_report_reaches_every_output_and_a_bundle(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("bench.report_content.sections.preview_selection.PREVIEW_PIXELS", 0)
    info, records = stability_run({"alpha": [CLEAN] * 3, "beta": [CLEAN, CLEAN, stability_scores(4.0)]})
    store = Store(tmp_path / "run")
    store.open(info)
    for number, video in enumerate(records):
        store.save(write_video(store, video, blue=10 * number))
    without_review = load(store.path)
    page = write_report(store, options=ReportOptions(review_prompts=1))

    def read_offered_videos():
        return json.loads(re.search(r'id="review-data">(.*)</script>', page.read_text())[1])["prompts"]

    (offered,) = read_offered_videos()
    by_content = {video.video_sha256: video for video in store.records()}
    assert [by_content[video["id"]].scores["stable_time"].value for video in offered] == [12, 12]
    answers = [{**ANSWER, "video": video["id"], "comment": "<img src=x>\ud800"} for video in offered]
    (tmp_path / "review.json").write_text(json.dumps({**EXPORT, "reviewer": "<i>\x1b[31m", "answers": answers}))
    main(["judge", str(tmp_path / "review.json"), "--run", str(store.path)])
    output = capsys.readouterr().out
    assert r"read 2 answers of <i>\x1b[31m" in output
    assert "agree on 0 of 2 videos" in output

    assert read_offered_videos() == [offered]
    assert page.read_text().count("&lt;i&gt;\\x1b[31m</bdi>: loop at 1.5 s, <q><bdi>&lt;img src=x&gt;") == 4
    for name in ("paper-table.tex", "stability.tex", "scores.tex"):
        table = (page.parent / name).read_text()
        assert "1 prompt, 1 reviewer" in table
        assert (table.count("& 1/1 &"), table.count("& 1.5 s &")) == (2, 2)
    assert REVIEWED_METRIC in set(pd.read_csv(page.parent / "comparisons.csv")["metric"])

    write_report(store, options=ReportOptions(bundle=tmp_path / "run.zip"))
    with zipfile.ZipFile(tmp_path / "run.zip") as bundle:
        content = b"".join(name.encode() + bundle.read(name) for name in bundle.namelist())
    (stored,) = store.path.glob("reviews/*.json")
    assert [text for text in ("[31m", "img src=x", stored.stem) if text.encode() in content] == []
    scores = load(tmp_path / "run.zip", store.path)
    reviewed = scores[scores["metric"] == REVIEWED_METRIC]
    assert reviewed[["value", "cause", "reviewers"]].to_numpy().tolist() == [[1.5, "loop", 1]] * 2
    assert len(scores) == len(without_review) + 2
    assert "reviewers" not in without_review
    means = load(tmp_path / "run.zip").summarize().query("metric == @REVIEWED_METRIC")
    assert means[["mean", "n", "lower_bound"]].to_numpy().tolist() == [[1.5, 1, False]] * 2


@pytest.mark.slow
def test_the_table_of_a_review_says_that_its_models_are_toys(tmp_path):
    study = Study(tmp_path, {"a": [CLEAN], "b": [CLEAN]})
    study.info = replace(study.info, settings={"methods": {name: {"weights": "mini:svd"} for name in "ab"}})
    study.add({"a-p0": 2.0, "b-p0": None})
    (caption,) = re.findall(r"(.*)\n\\label\{tab:stability-review\}", build_text_files(study.report())["stability.tex"])
    assert "Toy models" in caption
