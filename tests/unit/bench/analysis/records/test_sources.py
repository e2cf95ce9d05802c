"""Reports of a results folder filled by several commands, and of several folders."""

import os
import re
from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.ranking.rows import TableRow
from bench.analysis.records.sources import gather
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sentences.notes import make_remarks
from bench.reporting import write_report
from bench.store.bundles import unpack
from bench.store.file_operations import file_digest
from bench.store.records import StoredScore
from bench.store.run_info import external_method_info, external_methods, merge_run_info
from bench.store.store import Store
from generators.api import TextChange
from metrics.api import MetricInfo
from metrics.features.cache import content_hash
from tests.support.rankings import list_uncompared
from tests.support.reports import make_report
from tests.support.stores import PROMPTS, WOBBLE, info, record, run, write_flat_video
from tests.support.tables import read_marks, read_notes, read_warnings

pytestmark = pytest.mark.usefixtures("blank_figures")


def build_report(*stores: Store, methods: str = "") -> Report:
    sources = gather(stores, methods)
    data = make_report(sources.info, sources.records)
    return replace(data, notes=(*data.notes, *make_remarks(*sources.notes)))


def rows_by_title(data: Report) -> dict[str, TableRow]:
    return {row.title: row for row in data.rows}


@pytest.mark.slow
def test_a_folder_shows_the_models_of_all_commands(tmp_path: Path) -> None:
    store = run(tmp_path / "a", info("a", ["pan"]), {"pan": 1.0})
    run(tmp_path / "a", info("a", ["still", "svd"]), {"still": 2.0, "svd": 4.0})
    assert {title: row.scores["wobble"].mean for title, row in rows_by_title(build_report(store)).items()} == {
        "Still": 3.0,
        "Svd": 5.0,
        "Pan": 2.0,
    }
    assert store.info().created == "of a"
    assert store.info().settings["methods"].keys() == {"pan", "still", "svd"}
    assert list(rows_by_title(build_report(store, methods="svd,pan"))) == ["Svd", "Pan"]
    with pytest.raises(ConfigError, match=r"--methods sdv: unknown name\. Available: still, svd, pan"):
        build_report(store, methods="sdv")


def test_two_selected_models_are_tested_as_a_single_pair(tmp_path: Path) -> None:
    """With three prompts the smallest p-value is 0.25. Correcting for two more pairs raises it to 0.75."""
    store = run(tmp_path / "a", info("a", ["svd", "seine", "opensora"]), {"svd": 1.0, "seine": 2.0, "opensora": 9.0})
    together, alone = build_report(store), build_report(store, methods="svd,seine")
    assert [c.p_holm for c in together.comparisons.itertuples() if {c.first, c.second} == {"svd", "seine"}] == [0.75]
    assert alone.comparisons["p_holm"].tolist() == [0.25]


@pytest.mark.slow
def test_a_model_without_shared_prompts_changes_no_verdict(tmp_path: Path) -> None:
    speed = replace(WOBBLE, name="speed", title="Speed")
    others = [Prompt(f"other-{prompt.id}", f"another {prompt.text}") for prompt in PROMPTS]
    methods = ["svd", "seine", "opensora"]
    run_info = replace(info("a", methods, prompts=[*PROMPTS, *others]), metrics=(WOBBLE, speed))
    store = run(tmp_path / "a", run_info, {})
    for number, method in enumerate(methods):
        for prompt in PROMPTS if number < 2 else others:
            new_record = record(method, prompt, float(number))
            store.save(replace(new_record, scores={**new_record.scores, "speed": new_record.scores["wobble"]}))
    pair = build_report(store, methods="svd,seine").comparisons["p_holm"].tolist()
    together = build_report(store)
    assert len(rows_by_title(together)) == 3
    assert together.comparisons["p_holm"].dropna().tolist() == pair == [0.5, 0.5]


def test_a_formerly_ranked_metric_is_now_diagnostic(tmp_path: Path) -> None:
    collapse = replace(WOBBLE, name="collapse", title="Collapse")
    store = run(tmp_path / "a", replace(info("a", ["svd", "seine"]), metrics=(WOBBLE, collapse)), {})
    for method, level in (("svd", 1.0), ("seine", 2.0)):
        for prompt in PROMPTS:
            new_record = record(method, prompt, level)
            store.save(replace(new_record, scores={**new_record.scores, "collapse": StoredScore(level, version="2")}))
    assert [read_marks(build_report(store), method) for method in ("seine", "svd")] == [{}, {"wobble": "best"}]


@pytest.mark.slow
def test_titles_from_earlier_releases_are_sanitized(tmp_path: Path) -> None:
    store = run(tmp_path / "a", info("a", ["ours"]), {"ours": 1.0}, title="Ours\n(24\u2029fps)\x1b[1m")
    assert {row.title for row in build_report(store).rows} == {r"Ours (24 fps)\x1b[1m"}
    write_report(store)
    for name in ("index.html", "table1.txt", "table1.csv"):
        assert "\x1b" not in (store.path / "report" / name).read_text()


def test_a_later_command_replaces_only_its_own_model(tmp_path: Path) -> None:
    run(tmp_path / "a", info("a", ["pan", "svd"]), {"pan": 1.0, "svd": 1.0})
    run_info = replace(info("a", ["svd"]), cells=tuple(f"svd/new-{prompt.id}" for prompt in PROMPTS))
    store = run(tmp_path / "a", run_info, {})
    for prompt in PROMPTS:
        store.save(record("svd", prompt, 7.0, key=f"new-{prompt.id}"))
    rows = rows_by_title(build_report(store))
    assert (rows["Svd"].scores["wobble"].mean, rows["Svd"].planned) == (7.0, 3)
    assert (rows["Pan"].scores["wobble"].mean, rows["Pan"].planned) == (2.0, 3)


def test_models_missing_from_run_json_are_shown(tmp_path: Path) -> None:
    """Earlier versions listed only the models of the latest command."""
    store = run(tmp_path / "a", info("a", ["pan", "seine"]), {"pan": 1.0, "seine": 3.0})
    old = store.path / "cells" / "pan" / "old.json"
    store.save(record("pan", PROMPTS[0], 99.0, key="old"))
    os.utime(old, (0, 0))
    store.save(record("seine", PROMPTS[1], 3.0, frames=9))
    store.open(info("a", ["svd"]))
    for index, prompt in enumerate(PROMPTS):
        store.save(record("svd", prompt, 4.0 + index))
    rows = rows_by_title(build_report(store))
    means = {title: (row.scores["wobble"].mean, row.planned) for title, row in rows.items()}
    assert means == {"Svd": (5.0, 3), "Pan": (2.0, 3), "Seine": (4.0, 2)}
    (store.path / "cells" / "pan" / "pan-fox-24.json").write_text("torn")
    assert rows_by_title(build_report(store))["Pan"].ok == 3  # the older record is used instead


def test_videos_with_other_prompts_seeds_or_length_are_omitted_with_a_note(tmp_path: Path) -> None:
    run(tmp_path / "a", info("a", ["pan"]), {"pan": 1.0})
    run(tmp_path / "a", info("a", ["naive"], frames=48), {"naive": 1.0}, frames=48)
    store = run(tmp_path / "a", info("a", ["svd"], prompts=PROMPTS[:2]), {"svd": 4.0})
    data = build_report(store)
    rows = rows_by_title(data)
    assert list(rows) == ["Svd", "Pan"]
    assert (rows["Pan"].ok, rows["Pan"].planned, rows["Pan"].scores["wobble"].mean) == (2, 2, 1.5)
    (note,) = gather([store]).hidden_notes
    assert all(part in note for part in ("4 stored videos", "other prompts", "another length (48 frames)"))


@pytest.mark.parametrize("made_first", [True, False])
def test_external_and_generated_models_cannot_share_a_name(made_first: bool) -> None:
    made, given = (
        info("a", ["svd"]),
        replace(info("a", ["svd"]), method_infos={"svd": external_method_info("svd", "Svd")}),
    )
    old, new = (made, given) if made_first else (given, made)
    with pytest.raises(ConfigError, match="a already has a model 'svd' with"):
        merge_run_info(old, new)


def test_external_videos_keep_the_prompts_and_settings_of_the_run() -> None:
    made = replace(info("a", ["svd"]), settings={"video": {"num_frames": 24}, "methods": {"svd": {}}, "metrics": {}})
    match = MetricInfo("match", "Match", "%", "higher", "1")
    given = replace(
        info("a", ["mine"], prompts=PROMPTS[:1]),
        method_infos={"mine": external_method_info("mine", "Mine")},
        metrics=(match,),
        settings={"video": {"num_frames": 9}, "methods": {"mine": {}}, "metrics": {"match": {"scale": 1}}},
    )
    both = merge_run_info(made, given)
    assert (both.methods, both.prompts, both.prompt_set) == (("svd", "mine"), PROMPTS, "set of a")
    assert both.settings == {
        "video": {"num_frames": 24},
        "methods": {"svd": {}, "mine": {}},
        "metrics": {"match": {"scale": 1}},
    }
    assert both.metrics == (WOBBLE, match)
    assert external_methods(both.method_infos) == {"mine"}
    again = merge_run_info(both, info("a", ["svd", "still"]))
    assert again.methods == ("svd", "still", "mine")


def test_several_folders_make_one_table(tmp_path: Path) -> None:
    first = run(tmp_path / "a", info("a", ["svd", "pan"]), {"svd": 4.0, "pan": 1.0})
    other = run(tmp_path / "b", info("b", ["svd", "seine"]), {"seine": 2.0})
    for prompt in PROMPTS:
        other.save(record("svd", prompt, 9.0, key=f"svd-{prompt.id}-24-b"))
    run_info = other.info()
    cells = tuple(f"{cell}-b" if cell.startswith("svd/") else cell for cell in run_info.cells)
    other.open(replace(run_info, cells=cells))
    data = build_report(first, other)
    means = {row.method: (row.title, row.scores["wobble"].mean) for row in data.rows}
    assert means == {
        "svd": ("Svd", 5.0),
        "pan": ("Pan", 2.0),
        "svd_b": ("Svd (b)", 9.0),
        "seine": ("Seine", 3.0),
    }
    assert data.info.name == "a + b"
    assert {frozenset((c.first, c.second)) for c in data.comparisons.itertuples()} >= {frozenset(("pan", "svd_b"))}
    assert not [note for note in read_notes(data) if "same prompts" in note]


def test_the_same_model_in_two_folders_is_listed_once(tmp_path: Path) -> None:
    stores = [run(tmp_path / name, info(name, ["svd"]), {"svd": 4.0}) for name in "ab"]
    data = build_report(*stores)
    assert [row.method for row in data.rows] == ["svd"]
    assert "b: the model svd is the same as in a and is listed once." in read_notes(data)


def test_a_table_can_be_made_in_parts(tmp_path: Path) -> None:
    """A method with the same settings on other prompts is one model. With other settings it is a separate model."""
    first = run(tmp_path / "a", info("a", ["svd"], prompts=PROMPTS[:2]), {"svd": 4.0})
    run_info = info("b", ["svd"], prompts=PROMPTS[2:])
    other = run(tmp_path / "b", run_info, {"svd": 10.0})
    data = build_report(first, other)
    assert [(row.title, row.ok, row.scores["wobble"].mean) for row in data.rows] == [("Svd", 3, pytest.approx(19 / 3))]
    assert not [note for note in read_notes(data) if "same prompts" in note]
    other.open(replace(run_info, settings={**run_info.settings, "methods": {"svd": {"steps": 2}}}))
    assert list(rows_by_title(build_report(first, other))) == ["Svd (steps=1)", "Svd (steps=2)"]


def test_a_renamed_model_does_not_clash_with_another_model_of_its_folder(tmp_path: Path) -> None:
    first = run(tmp_path / "a", info("a", ["svd"]), {"svd": 4.0})
    other = run(tmp_path / "refined", info("refined", ["svd", "svd_refined"], frames=25), {}, 25)
    for method, value in (("svd", 9.0), ("svd_refined", 5.0)):
        for prompt in PROMPTS:
            other.save(record(method, prompt, value, 25))
    means = {row.method: row.scores["wobble"].mean for row in build_report(first, other).rows}
    assert means == {"svd": 5.0, "svd_refined_2": 9.0, "svd_refined": 5.0}


def test_overlapping_runs_of_one_model_are_merged(tmp_path: Path) -> None:
    small = run(tmp_path / "small", info("small", ["svd"], prompts=PROMPTS[:2]), {"svd": 4.0})
    large = run(tmp_path / "large", info("large", ["svd"]), {"svd": 4.0})
    shine = replace(WOBBLE, name="shine", title="Shine")
    run_info = replace(large.info(), metrics=(WOBBLE, shine))
    large.open(run_info)
    for index, prompt in enumerate(PROMPTS):
        score = StoredScore(float(index), {}, {}, "1", "", {"scale": 1.0})
        new_record = record("svd", prompt, 4.0 + index)
        large.save(replace(new_record, scores={**new_record.scores, "shine": score}))
    for stores in ((small, large), (large, small)):
        (row,) = build_report(*stores).rows
        assert (row.method, row.title, row.ok, row.planned) == ("svd", "Svd", 3, 3)
        assert {name: (score.mean, score.n) for name, score in row.scores.items()} == {
            "wobble": (5.0, 3),
            "shine": (1.0, 3),
        }


def test_a_failed_video_is_taken_from_the_other_folder(tmp_path: Path) -> None:
    stores = [run(tmp_path / name, info(name, ["svd"]), {"svd": 4.0}) for name in "ab"]
    failed = record("svd", PROMPTS[0], 0.0, status="failed", reason="out of memory", scores={})
    (stores[0].path / "cells" / "svd" / f"{failed.key}.json").unlink()  # a failure never replaces a finished video
    stores[0].save(failed)
    for order in (stores, stores[::-1]):
        sources = gather(order)
        (row,) = make_report(sources.info, sources.records).rows
        assert (row.ok, row.failed, row.scores["wobble"].mean) == (3, 0, 5.0)
        assert sources.places[f"svd-{PROMPTS[0].id}-24"][0].path == stores[1].path


def test_runs_with_the_same_name_both_keep_their_settings(tmp_path: Path) -> None:
    stores = [run(tmp_path / name / "run", info("run", [method]), {method: 1.0}) for name, method in ("as", "bp")]
    assert gather(stores).info.settings.keys() == {"run", "run (2)"}


def test_prompt_sequences_that_differ_later_are_different_prompts(tmp_path: Path) -> None:
    rain = Prompt("p001", "rain", changes=(TextChange(8, "sun"),))
    snow = Prompt("p001", "rain", changes=(TextChange(16, "snow"),))
    run(tmp_path / "a", info("a", ["pan"], prompts=[rain]), {"pan": 1.0})
    store = run(tmp_path / "a", info("a", ["svd"], prompts=[snow]), {"svd": 4.0})
    data = build_report(store)
    assert [row.title for row in data.rows] == ["Svd"]
    assert "1 stored video of Pan, with other prompts" in gather([store]).hidden_notes[0]


@pytest.mark.parametrize(
    ("frames", "start", "flag", "sentence"),
    [
        (24, "another", "other start", "continues a different first chunk"),
        (20, "5ta{}", "other length", "its videos differ in length"),
    ],
)
def test_incomparable_models_are_unranked_with_a_reason(
    tmp_path: Path, frames: int, start: str, flag: str, sentence: str
) -> None:
    first = run(tmp_path / "a", info("a", ["svd", "pan"]), {"svd": 4.0, "pan": 2.0})
    other = run(tmp_path / "b", info("b", ["mine"], prompts=PROMPTS[:2], frames=frames), {})
    for prompt in PROMPTS[:2]:
        other.save(record("mine", prompt, 0.0, frames, start=start.format(prompt.id)))
    data = build_report(first, other)
    mine = rows_by_title(data)["Mine"]
    assert [found.word for found in mine.flags] == [flag]
    assert (mine.ranked, read_marks(data, "mine")) == (False, {})
    assert read_marks(data, "pan") == {"wobble": "best"}
    assert any(note.startswith("Mine: ") and sentence in note for note in read_notes(data))
    ways = [line for line in read_warnings(data) if "Mine cannot be compared with" in line and "--frames 20" in line]
    assert len(ways) == (flag == "other length")
    assert any("a and b do not have the same prompts" in note for note in read_notes(data))


def test_only_the_metric_with_other_settings_is_excluded(tmp_path: Path) -> None:
    store = run(tmp_path / "a", info("a", ["svd", "pan", "mine"]), {"svd": 4.0, "pan": 2.0})
    for prompt in PROMPTS:
        score = StoredScore(0.0, {}, {}, "1", "", {"scale": 2.0, "device": "cpu"})
        store.save(record("mine", prompt, 0.0, scores={"wobble": score}))
    for prompt in PROMPTS:
        score = StoredScore(9.0, {}, {}, "1", "", {"scale": 1.0, "device": "cuda"})
        store.save(record("svd", prompt, 0.0, scores={"wobble": score}))
    data = build_report(store)
    mine = rows_by_title(data)["Mine"]
    assert mine.ranked
    assert (list_uncompared(mine), read_marks(data, "mine"), mine.scores["wobble"].mean) == ({"wobble"}, {}, 0.0)
    assert read_marks(data, "pan") == {"wobble": "best"}
    assert not list_uncompared(rows_by_title(data)["Svd"])
    assert [{c.first, c.second} for c in data.comparisons.itertuples()] == [{"svd", "pan"}]
    assert any("2 different settings" in note for note in read_notes(data))


@pytest.fixture
def shown(tmp_path: Path) -> Store:
    """Two models of external videos with unknown prompts. All files are outside the results folder."""
    store = run(tmp_path / "a", replace(info("a", []), prompts=(), prompt_set="of the videos", settings={}), {})
    cells, method_infos = [], {}
    for model in ("one", "two"):
        method_infos[model] = external_method_info(model, model.title())
        for level in (40, 80, 120):
            path = write_flat_video(tmp_path / f"{model} {level}.mkv", level + len(method_infos))
            key = f"{model}-{level}"
            cells.append(f"{model}/{key}")
            fields = {"source": str(path), "content": content_hash(path), "video_bytes": path.stat().st_size}
            new_record = record(
                model, Prompt(path.stem, ""), level, key=key, start="", video_sha256=file_digest(path), **fields
            )
            store.open(
                replace(store.info(), methods=tuple(method_infos), method_infos=method_infos, cells=tuple(cells))
            )
            store.save(new_record)
    return store


def test_videos_of_unknown_prompts_pair_with_none_and_have_intervals(shown: Store) -> None:
    data = build_report(shown)
    assert [row.own_start for row in data.rows] == [False, False]
    assert {row.title: row.scores["wobble"].low is not None for row in data.rows} == {"One": True, "Two": True}
    assert data.comparisons.empty
    assert not any(data.rankings["wobble"].is_tied(row.method) for row in data.rows)
    assert [row.unranked for row in data.rows] == ["no shared prompts"] * 2


@pytest.mark.slow
def test_the_page_shows_external_videos_from_their_original_location(shown: Store, tmp_path: Path) -> None:
    text = write_report(shown).read_text()
    assert f'href="{(tmp_path / "one 40.mkv").as_uri()}"' in text
    assert "was moved" not in text
    assert not (shown.path / "report" / "figures" / "together.png").exists()


@pytest.mark.slow
def test_moved_or_changed_external_videos_are_named(shown: Store, tmp_path: Path) -> None:
    (tmp_path / "one 40.mkv").rename(tmp_path / "elsewhere.mkv")
    write_flat_video(tmp_path / "two 80.mkv", 7)
    text = write_report(shown, options=ReportOptions(accept_changes=True)).read_text()
    assert re.search(r"one 40\.mkv: the video was moved or deleted", text)
    assert re.search(r"two 80\.mkv: the video has changed since it was scored", text)
    assert {row.title: row.scores["wobble"].mean for row in build_report(shown).rows} == {"One": 80.0, "Two": 80.0}


@pytest.mark.slow
def test_a_combined_report_is_written_to_the_output_folder(shown: Store, tmp_path: Path) -> None:
    made = run(tmp_path / "b", info("b", ["svd"]), {})
    for prompt in PROMPTS:
        made_record = record("svd", prompt, 3.0)
        path = write_flat_video(made.video_path(made_record), 90)
        made.save(replace(made_record, video_bytes=path.stat().st_size, video_sha256=file_digest(path)))
    text = write_report(made, shown, folder=tmp_path / "both").read_text()
    links = re.findall(r'href="(\.\./[^"]+\.mkv)"', text)
    assert links
    assert all((tmp_path / "both" / link).is_file() for link in links)
    assert (tmp_path / "both" / "table1.csv").read_text().count("\n") == 4
    assert not (made.path / "report").exists()


@pytest.mark.slow
def test_a_bundle_of_several_folders_round_trips(tmp_path: Path) -> None:
    stores = [run(tmp_path / name, info(name, [method]), {}) for name, method in (("a", "svd"), ("b", "pan"))]
    for store, method in zip(stores, ("svd", "pan"), strict=True):
        for level, prompt in enumerate(PROMPTS, start=40):
            new_record = record(method, prompt, 3.0)
            path = write_flat_video(store.video_path(new_record), level)
            store.save(replace(new_record, video_sha256=file_digest(path), video_bytes=path.stat().st_size))
    write_report(*stores, folder=tmp_path / "both", options=ReportOptions(bundle=tmp_path / "both.zip"))
    back = gather([unpack(tmp_path / "both.zip", tmp_path / "back")])
    assert back.info.methods == ("svd", "pan")
    assert len(back.records) == 2 * len(PROMPTS)


def test_a_plus_sign_in_a_folder_name_does_not_mean_merged(tmp_path: Path) -> None:
    stores = [
        run(tmp_path / name, info(name, [method]), {method: 1.0}) for name, method in (("a + b", "svd"), ("c", "pan"))
    ]
    merged = gather(stores).info
    assert merged.run_names == ("a + b", "c")
    assert merged.settings == {store.info().name: store.info().settings for store in stores}
