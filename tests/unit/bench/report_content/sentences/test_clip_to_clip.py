"""Rows with and without VBench-Long's clip-to-clip score have no winner, and the warning names the cause."""

from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.analysis.records.imported_scores import save_imports
from bench.report_content.sections.protocol_results.answer import write_protocol_answer
from bench.store.records import StoredScore
from tests.support.protocol_runs import NAMES, build_report, write_long_files, write_unscored_run
from tests.support.rankings import list_uncompared
from tests.support.tables import read_warnings

WITH_UNDERSCORE = [f"{name}_ema" for name in NAMES]


def import_models(folder, **options_by_model):
    store = write_unscored_run(folder / "run", list(options_by_model))
    for model, options in options_by_model.items():
        for name, video in zip(
            options.get("names", ()), (v for v in store.records() if v.method == model), strict=False
        ):
            store.save(replace(video, source=f"/data/{model}/{name}.mp4"))
        save_imports([f"{model}={write_long_files(folder / model, **options)}"], store)
    return store


def list_warnings(report):
    return [warning for warning in read_warnings(report) if "clip-to-clip" in warning]


@pytest.mark.parametrize(
    ("options", "cause"), [({"names": WITH_UNDERSCORE}, "underscore"), ({"dev_flag": False}, "ran without")]
)
def test_a_model_without_the_score_is_not_compared(tmp_path, options, cause):
    report = build_report(import_models(tmp_path, base=options, ours={}))
    (warning,) = list_warnings(report)
    assert "of Base, because" in warning
    assert cause in warning
    assert write_protocol_answer(report).startswith("No overall winner")
    ranking = report.protocol.ranking
    assert list_uncompared(ranking.rows["base"]) == {"subject_consistency", "background_consistency", "quality"}
    assert not ranking.columns["quality"].get_mark("ours")
    assert ranking.comparisons["p"].tolist() == [2 / 2**8]


def test_the_other_models_still_have_a_winner(tmp_path):
    report = build_report(import_models(tmp_path, old={"dev_flag": False}, base={}, ours={"gain": 0.01}))
    assert write_protocol_answer(report).startswith("Ours leads in Quality")
    assert "not counting Old" in write_protocol_answer(report)


@pytest.mark.parametrize(("dev_flag", "num_warnings"), [(True, 0), (False, 1)])
def test_equal_conditions_have_a_winner(tmp_path, dev_flag, num_warnings):
    report = build_report(
        import_models(tmp_path, base={"dev_flag": dev_flag}, ours={"dev_flag": dev_flag, "gain": 0.01})
    )
    assert write_protocol_answer(report).startswith("Ours leads")
    assert len(list_warnings(report)) == num_warnings
    assert "cannot be compared" not in "".join(read_warnings(report))


def test_an_import_is_also_held_against_a_measured_row(tmp_path):
    store = write_unscored_run(tmp_path / "run")
    for video in store.records()[len(NAMES) :]:
        store.save(replace(video, scores={"subject_consistency_long": StoredScore(0.96)}))
    save_imports([f"base={write_long_files(tmp_path / 'base', dev_flag=False)}"], store)
    assert "from the subject consistency of Base, because" in list_warnings(build_report(store))[-1]


def test_results_of_renamed_copies_are_checked(tmp_path):
    store = write_unscored_run(tmp_path / "run")
    write_long_files(tmp_path / "ours")
    save_imports([f"base={write_long_files(tmp_path / 'base', WITH_UNDERSCORE)}", f"ours={tmp_path / 'ours'}"], store)
    report = build_report(store)
    assert "of Base, because" in list_warnings(report)[0]
    assert not report.protocol.ranking.columns["quality"].get_mark("ours")


@pytest.mark.slow
@pytest.mark.usefixtures("workdir", "blank_figures")
def test_the_warning_reaches_every_form_a_bundle_and_compare(run_command):
    import_models(Path.cwd(), base={"dev_flag": False}, ours={})
    bench.report("run", bundle="run.zip", compact=True)
    for source in ("run", "run.zip"):
        texts = [
            run_command(f"report {source} --out page").text,
            run_command(f"compare {source}:base {source}:ours").text,
        ]
        texts += [Path("page", name).read_text("utf-8") for name in ("protocol.tex", "protocol.md", "index.html")]
        assert all("Base, because VBench-Long ran without" in text.replace(":base", "Base") for text in texts)
