"""No result depends on the order of the folders, apart from the order of the rows and their labels."""

import hashlib
import json
import shutil
from dataclasses import replace
from itertools import permutations
from pathlib import Path

import pytest

from bench import load
from bench.analysis.loader import LoadedResults
from bench.analysis.records.reviewed_times import REVIEWED_METRIC
from bench.analysis.records.sources import gather
from bench.human_eval.answer_reader import JUDGEMENT_FORMAT
from bench.human_eval.bradley_terry import estimate_strengths
from bench.human_eval.judgements import load_saved_judgements
from bench.human_eval.review_import import import_review
from bench.human_eval.votes import count_votes
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting.folder import ReportFolder
from bench.reporting.interchange.bundle import write_bundle
from bench.reporting.write import build_data_tables
from bench.store.reviews import REVIEW_FORMAT, read_review
from bench.store.store import Store
from tests.support.reports import save_judgements
from tests.support.sample_run import NUM_FRAMES
from tests.support.stable_runs import stability_run, stability_scores

ONSETS = {"early": (1.0, 2.5, 2.0, 6.0, 3.5), "late": (7.0, 9.5, None, 4.0, 8.0), "last": (None,) * 5}


@pytest.fixture(autouse=True)
def _checkpoints(tmp_path, monkeypatch):
    """Write one folder for each checkpoint of the model "mine". All of them have the same keys."""
    monkeypatch.chdir(tmp_path)
    for name in ONSETS:
        write_checkpoint(name)


def write_checkpoint(name, folder=None, prompts=slice(None)):
    info, records = stability_run({"mine": list(map(stability_scores, ONSETS[name]))})
    store = Store(folder or name)
    store.open(replace(info, name=Path(folder or name).name))
    for record in records[prompts]:
        content = hashlib.sha256(f"{name} {record.key}".encode()).hexdigest()
        store.save(replace(record, video_sha256=content, video_bytes=1, fingerprints={"last.ckpt": name}))


def open_folders(*names):
    return gather([Store(name) for name in names])


def get_folder(sources, method):
    record = next(record for record in sources.records if record.method == method)
    return sources.places[record.key][0].path.name


def find_winner(*names):
    sources = open_folders(*names)
    judgements, num_others = load_saved_judgements(sources)
    assert (len(judgements), num_others) == (5, 0)
    return get_folder(sources, next(iter(estimate_strengths(count_votes(judgements)))))


def write_judgements(path, pairs, **fields):
    answers = [{"id": str(number), "a": a, "b": b, "answer": "b"} for number, (a, b) in enumerate(pairs)]
    Path(path).parent.mkdir(exist_ok=True)
    Path(path).write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": answers, **fields}))
    return Path(path)


def review_all(sources):
    answer = {"kind": "none", "frames": NUM_FRAMES, "time": "2026-01-01T10:00:00Z"}
    answers = [{**answer, "video": record.video_sha256} for record in sources.records]
    Path("review.json").write_text(json.dumps({"format": REVIEW_FORMAT, "reviewer": "ann", "answers": answers}))
    import_review(read_review(Path("review.json")), sources)


def build_tables(*names):
    """Return the report's CSV tables, with folders instead of the models' labels, and with sorted rows."""
    sources = LoadedResults(open_folders(*names)).whole
    folders = {method: get_folder(sources, method)[:4] for method in sources.info.methods}
    tables = {}
    for name, table in build_data_tables(
        build_full_report(LoadedResults(sources), ReportOptions()), LoadedResults(sources)
    ).items():
        labels = ["title", "first_title", "second_title", "run"]
        rows = table.drop(columns=labels, errors="ignore").astype(object).replace(folders).to_dict("records")
        for row in rows:
            if "second" in row and row["first"] > row["second"]:
                row |= {"first": row["second"], "second": row["first"], "difference": -row["difference"]}
                row |= {"low": -row["high"], "high": -row["low"]}
        rounded = [{k: round(v, 9) + 0.0 if isinstance(v, float) else v for k, v in row.items()} for row in rows]
        tables[name] = sorted(map(str, rounded))
    return tables


@pytest.mark.slow
def test_the_tables_are_equal_for_versions_and_shards():
    write_checkpoint("late", "late1", slice(0, None, 2))
    write_checkpoint("late", "late2", slice(1, None, 2))
    review_all(open_folders("early", "late1", "late2"))
    forward = build_tables("early", "late1", "late2")
    assert REVIEWED_METRIC in "".join(forward["comparisons.csv"])
    assert build_tables("late2", "late1", "early") == forward


@pytest.mark.slow
def test_each_video_has_one_key_in_any_order():
    orders = [open_folders(*names).records for names in permutations(ONSETS)]
    keys, *others = ({record.key: record.video_sha256 for record in records} for records in orders)
    assert len(keys) == 15
    assert others == [keys] * 5


def test_summarize_has_the_reviewed_time_of_every_version():
    review_all(open_folders("early", "late"))
    summary = load("early", "late").summarize()
    assert summary["n"][summary["metric"] == REVIEWED_METRIC].tolist() == [5, 5]


@pytest.mark.slow
def test_an_answer_stays_with_the_content_of_its_videos():
    keys = [record.key for record in open_folders("late", "early").records]
    file = write_judgements("judged.json", zip(keys[5:], keys[:5], strict=True))
    save_judgements(file, open_folders("early", "late"), Path("early"))
    assert {find_winner(*names) for names in permutations(ONSETS)} == {"late"}
    write_checkpoint("last", "late")
    assert load_saved_judgements(open_folders("early", "late")) == ([], 5)


@pytest.mark.parametrize(
    ("judged", "fields"), [(("early", "late"), {}), (("early", "last", "late"), {"run": "early + last + late"})]
)
def test_the_numbered_keys_of_earlier_releases_keep_their_meaning(judged, fields):
    pairs = [(f"mine-p{number}", f"mine-p{number}-{len(judged)}") for number in range(5)]
    write_judgements("early/judgements/0123.json", pairs, **fields)
    assert {find_winner(*names) for names in permutations(judged)} == {"late"}


def test_a_bundle_of_two_versions_keeps_their_answers_and_merges_with_their_folders():
    pairs = [(f"mine-p{number}", f"mine-p{number}-2") for number in range(5)]
    write_judgements("early/judgements/0123456789abcdef.json", pairs)
    sources = open_folders("late", "early")
    write_bundle(sources, ReportFolder(Path("page")), {}, "", Path("both.zip"))
    shutil.unpack_archive("both.zip", "both")
    judgements, _ = load_saved_judgements(open_folders("both"))
    assert {judgement.second.key for judgement in judgements} == {record.key for record in sources.records[:5]}
    for names in permutations(("both", "early")):
        assert open_folders(*names).places.keys() == sources.places.keys()


def test_the_answers_in_a_folder_count_even_if_another_one_has_all_its_videos():
    shutil.copytree("early", "copy")
    review_all(open_folders("copy"))
    for names in permutations(("early", "copy")):
        assert (load(*names)["metric"] == REVIEWED_METRIC).sum() == 5


def test_folders_with_the_same_name_are_told_apart():
    for name in ONSETS:
        write_checkpoint(name, f"{name}/a")
    sources = open_folders(*(f"{name}/a" for name in ONSETS))
    assert "in a (folder 1) and a (folder 2)," in sources.merge_warnings[0]
    assert len({record.title for record in sources.records}) == 3
