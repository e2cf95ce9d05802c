"""An import belongs to one model of one folder, and to the videos that the model had then."""

import json
import random
from contextlib import nullcontext
from dataclasses import replace

import pytest

from bench.analysis.loader import load_results
from bench.analysis.records.imported_scores import check_imports, save_imports
from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.inputs.result_files.arguments import expand_imports
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from tests.support.protocol_runs import LEVELS, NAMES, write_long_files, write_unscored_run

COPIES = [f"A tram at stop {number}-0" for number in range(len(NAMES))]


def read_values(*stores):
    """Return each model's row and the scores of its videos, by the hash of its first video."""
    report = build_full_report(load_results(stores), ReportOptions())
    values = {}
    for row in report.protocol.rows:
        videos = report.results.finished(row.method)
        scores = {video.video_sha256: {name: score.value for name, score in video.scores.items()} for video in videos}
        values[min(scores)] = (dict(row.values), scores)
    return values


def read_imaging(*stores):
    return [row.get("imaging_quality") for row, _ in read_values(*stores).values()]


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 5))])
def test_a_models_values_do_not_depend_on_the_other_folders_or_their_order(tmp_path, seed):
    rng = random.Random(seed)
    stores = []
    for number in range(3):
        models = ["ours", *rng.sample(["base", "small"], rng.randint(0, 1))]
        store = write_unscored_run(tmp_path / f"{number}" / rng.choice(["r", "s"]), models, version=number)
        for model in models:
            if number == 0 or rng.random() < 0.8:
                names = rng.choice([NAMES, NAMES[:5], COPIES])
                files = write_long_files(tmp_path / "eval" / f"{number}{model}", names, gain=rng.uniform(-0.1, 0.02))
                save_imports([f"{model}={files}"], store)
        stores.append(store)
    alone = {key: value for store in stores for key, value in read_values(store).items()}
    for count in (2, 3):
        joined = read_values(*rng.sample(stores, count))
        assert joined == {key: alone[key] for key in joined}
    assert joined.keys() == alone.keys()


@pytest.mark.parametrize("names", [[NAMES[:4], NAMES[4:]], [NAMES, NAMES], [NAMES, ()]])
def test_shards_in_two_folders_share_their_imports(tmp_path, names):
    shards = [write_unscored_run(tmp_path / name, ["ours"]) for name in "ab"]
    for index, (store, own_names) in enumerate(zip(shards, names, strict=True)):
        for video in store.records()[4 * (1 - index) :][:4]:
            store.record_path(video).unlink()
        if own_names:
            save_imports([f"ours={write_long_files(tmp_path / str(index) / 'eval', own_names)}"], store)
    ((row, scores),) = read_values(*shards).values()
    values = [video["imaging_quality"] for video in scores.values()]
    assert row["imaging_quality"] == pytest.approx(sum(values) / len(NAMES))
    assert not gather(shards).import_warnings


@pytest.mark.parametrize("names", [NAMES, COPIES])
@pytest.mark.parametrize("source", ["/data/ours/{}.mp4", "/data/next/{}.mp4", ""])
def test_an_import_expires_with_the_videos(tmp_path, names, source):
    store = write_unscored_run(tmp_path / "run", ["ours"])
    if not source:
        for video in store.records():
            store.save(replace(video, source=""))
    save_imports([f"ours={write_long_files(tmp_path / 'first', names, gain=0.02)}"], store)
    assert read_imaging(store) == [pytest.approx(66 * 1.02, abs=0.1)]

    for name, video in zip(NAMES, store.records(), strict=True):
        store.save(replace(video, video_sha256=video.video_sha256[::-1], source=source.format(name)))
    assert read_imaging(store) == [None]
    (warning,) = gather([store]).import_warnings
    assert warning.count("imports/") == len(LEVELS)
    save_imports([f"ours={write_long_files(tmp_path / 'second', names, gain=-0.02)}"], store)
    assert read_imaging(store) == [pytest.approx(66 * 0.98, abs=0.1)]


@pytest.mark.parametrize("names", [NAMES, COPIES])
def test_an_import_survives_added_videos_and_models(tmp_path, names):
    store = write_unscored_run(tmp_path / "run")
    later = [video for video in store.records() if video.method == "base" or video.prompt.id == "p7"]
    for video in later:
        store.record_path(video).unlink()
    model = "ours=" if names == COPIES else ""
    save_imports([f"{model}{write_long_files(tmp_path / 'eval', names)}"], store)
    for video in later:
        store.save(video)
    assert read_imaging(store) == [None, pytest.approx(66, abs=0.1)]


def test_an_import_outlasts_a_video_that_it_does_not_describe(tmp_path):
    store = write_unscored_run(tmp_path / "run", ["ours"])
    save_imports([f"ours={write_long_files(tmp_path / 'eval', [*NAMES[1:], 'other'])}"], store)
    store.save(replace(store.records()[0], video_sha256="1" * 64))
    assert read_imaging(store) == [pytest.approx(66, abs=0.1)]


def test_a_table_of_ratings_also_serves_the_other_folders_models(tmp_path):
    stores = [write_unscored_run(tmp_path / model, [model], "helios") for model in ("ours", "base", "own")]
    for store, ratings in ((stores[2], {"own": 5, "other": 1}), (stores[0], {"ours": 8, "base": 6, "own": 2})):
        content = {"models": {model: {"semantic": rating} for model, rating in ratings.items()}}
        (tmp_path / "all.json").write_text(json.dumps(content))
        save_imports([str(tmp_path / "all.json")], store)
    assert gather(stores).imported.means == {"ours": {"semantic": 8}, "base": {"semantic": 6}, "own": {"semantic": 5}}


def test_an_earlier_release_import_stays_and_its_namesakes_get_a_warning(tmp_path):
    store = write_unscored_run(tmp_path / "run", ["ours"])
    save_imports([f"ours={write_long_files(tmp_path / 'first', COPIES[:4])}"], store)
    for path in (store.path / "imports").iterdir():
        path.write_text(json.dumps({**json.loads(path.read_text()), "hashes": {}}))
    save_imports([f"ours={write_long_files(tmp_path / 'shard', COPIES[4:])}"], store)
    assert "same names" not in " ".join(gather([store]).import_warnings)
    save_imports([f"ours={write_long_files(tmp_path / 'second', COPIES)}"], store)
    assert " ".join(gather([store]).import_warnings).count("same names") == 1


@pytest.mark.parametrize(
    ("folders", "is_refused"),
    [
        (("base", "ours"), False),
        (("run1", "run2"), False),
        (("ours/base", "ours/ours"), False),
        (("base/original", "base/tuned"), False),
        (("data/original", "base/videos/tuned"), False),
        (("data/original", "base/videos"), False),
        (("ours/60s/videos", "base/60s/videos"), True),
        (("ours", "base"), True),
        (("base", "base"), False),
    ],
)
def test_only_swapped_folders_are_refused(tmp_path, folders, is_refused):
    imports = [
        f"{model}={write_long_files(tmp_path / model, videos=videos)}"
        for model, videos in zip(("base", "ours"), folders, strict=True)
    ]
    with (
        pytest.raises(ConfigError, match="for Ours, but its videos are in the folder of Base")
        if is_refused
        else nullcontext()
    ):
        assert not gather([write_unscored_run(tmp_path / "run")], imports=imports).import_warnings


def test_one_file_for_two_models_is_refused_but_equal_motion_is_not(tmp_path):
    store = write_unscored_run(tmp_path / "run")
    base, ours = (write_long_files(tmp_path / model, videos="samples") for model in ("base", "ours"))
    assert not gather([store], imports=[f"base={base}", f"ours={ours}"]).import_warnings
    with pytest.raises(ConfigError, match="same results were imported for Base and Ours"):
        gather([store], imports=[f"base={base}", f"ours={base}"])


def test_folders_and_patterns_give_their_result_files_by_name(tmp_path):
    folder = tmp_path / "eval [1]"
    names = ["z/1_eval_results.json", "2_eval_results.json", "a/3_eval_results.json"]
    for name in (*names, "2_full_info.json", "._2_eval_results.json"):
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).touch()
    expected = [("ours", folder / name) for name in names]
    for path in (folder, tmp_path / "eval*", tmp_path / "*" / "**" / "*.json"):
        assert expand_imports([f"ours={path}"]) == expected


@pytest.mark.parametrize("path", [".", "*.json"])
def test_a_folder_without_results_is_refused(tmp_path, path):
    with pytest.raises(ConfigError, match=r"has no \*eval_results|matches no result file"):
        check_imports([f"ours={tmp_path / path}"])
