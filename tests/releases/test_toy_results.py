"""Toy videos and studies that earlier releases stored stay in use, although the toy weights have been retrained."""

import sys
from dataclasses import replace
from pathlib import Path

import pytest

from bench.errors import ConflictError
from bench.identity.mixtures import describe_mixed_videos
from bench.planning.prepare import prepare_run
from bench.planning.run_options import RunOptions
from bench.store.records import write_record
from bench.store.store import Store
from bench.studies import ablations, paper_curves
from tests.support.commands import call
from tests.support.releases import write_run

pytestmark = pytest.mark.usefixtures("workdir")


# The default folders and the keys that the last release before each retraining planned for the first prompt.
PLANS = {
    ("0.8.0", "mini", "streaming_t2v,ablations,streaming_t2v_refined", "results/mini-4c739a63"): {
        "streaming_t2v": "37a4d0271244b416",
        "streaming_t2v_concat": "a6051fa2cfba95da",
        "streaming_t2v_no_apm": "8f6b83c18bdbe2ec",
        "streaming_t2v_no_cam": "214a37e2d9b2932e",
        "streaming_t2v_sparse": "a847c903b3b3972f",
        "streaming_t2v_refined": "9ab035ff242066ea",
    },
    ("0.8.0", "mini-refined", "still,naive,streaming_t2v_refined", "results/mini-refined-6419e99d"): {
        "still": "7140a95e8f90560d",
        "naive": "ccdbbb152aeaf26c",
        "streaming_t2v_refined": "2f038b47460a714b",
    },
    ("0.23.0", "mini", "streaming_t2v,ablations,streaming_t2v_refined", "results/mini-9482e239"): {
        "streaming_t2v": "6d2559174abe323a",
        "streaming_t2v_concat": "64e83b0eac9dcddf",
        "streaming_t2v_no_apm": "ca13c1e744704f42",
        "streaming_t2v_no_cam": "24cf1cf3f441dd27",
        "streaming_t2v_sparse": "068792252466436c",
        "streaming_t2v_refined": "949588ec1473f29b",
    },
    ("0.23.0", "mini-refined", "still,naive,streaming_t2v_refined", "results/mini-refined-88da510e"): {
        "streaming_t2v_refined": "e6647192dc5eed64",  # The other two have kept their keys.
    },
}


@pytest.mark.parametrize(("release", "profile", "methods", "folder"), PLANS)
def test_a_repeated_run_keeps_the_videos_of_the_earlier_weights(release, profile, methods, folder, capsys):
    keys = PLANS[release, profile, methods, folder]
    options = RunOptions(profile=profile, methods=methods, prompts="1")
    fresh = prepare_run(options)
    cells = tuple(replace(cell, key=keys.get(cell.method, cell.key)) for cell in fresh.grid.cells)
    write_run(Path(folder), replace(fresh.grid, cells=cells), fresh.catalog, release)

    repeated = prepare_run(options)
    assert (repeated.store.path, repeated.grid.cells) == (Path(folder), cells)
    assert f"--methods {','.join(keys)} --out {folder} --redo all" in capsys.readouterr().err
    assert prepare_run(replace(options, redo="all")).grid.cells == fresh.grid.cells
    with pytest.raises(ConflictError, match="from earlier toy weights") as refusal:
        prepare_run(replace(options, prompts="2", out=folder, accept_changes=True))
    assert {"--methods": ",".join(keys), "--out": folder, "--redo": "all"} in refusal.value.remedies.values()


@pytest.mark.parametrize(
    ("method", "releases", "num_warnings"),
    [
        ("streaming_t2v", ("0.8.0 (1a2b)", "0.9.0"), 1),
        ("streaming_t2v", ("0.8.0", "0.24.0"), 1),
        ("streaming_t2v", ("0.9.0", "0.24.0"), 1),
        ("streaming_t2v_sparse", ("0.23.0 (1a2b)", "0.24.0"), 1),
        ("streaming_t2v", ("0.9.0", "0.23.0"), 0),
        ("streaming_t2v", ("0.24.0", "1.0.0"), 0),
        ("svd", ("0.8.0", "0.9.0", "0.24.0"), 0),
    ],
)
def test_a_row_that_mixes_two_versions_of_the_weights_is_reported(method, releases, num_warnings):
    work = prepare_run(RunOptions(methods=method, prompts="1"))
    write_run(Path("out"), work.grid, work.catalog, "0.9.0")
    store = Store("out")
    (record,) = store.records()
    records = []
    for release in releases:
        write_record(store.record_path(record), replace(record, release=release, earlier_weights=""))
        records += store.records()
    assert len(describe_mixed_videos(records)) == num_warnings


@pytest.mark.slow
def test_the_earlier_design_of_the_forgetting_study_prints_its_columns(capsys):
    quick = ["--prompts", "1", "--frames", "20", "--executor", "serial", "--set", "first_chunk.num_inference_steps=1"]
    methods = ["streaming_t2v", "streaming_t2v_no_apm"]
    quick += [f"--set=methods.{method}.num_inference_steps=1" for method in methods]
    assert call("run", "--methods", ",".join(methods), "--metrics", "clip", "--out", "run", "--quiet", *quick) == 0
    ablations.main(["forgetting", "run", "--stored"])
    assert "| CLIP drift | CLIP of the last 10 s | color accuracy, % | shape accuracy, % |" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "written"),
    [([], {"paper-curves.png"}), (["--out", "mine.png"], {"mine.png"})],
)
def test_the_curves_study_writes_into_the_report_unless_it_gets_a_path(options, written, monkeypatch):
    Path("table1.csv").write_text("method,ranked\nstreaming_t2v,True\n")
    rows = [f"{metric},streaming_t2v,{frames},2\n" for metric in ("mawe", "clip") for frames in paper_curves.FRAMES]
    Path("curves.csv").write_text("metric,method,frames,mean\n" + "".join(rows))
    monkeypatch.setattr(sys, "argv", ["paper_curves", ".", *options])
    paper_curves.main()
    assert {path.as_posix() for path in Path().rglob("*.png")} == written
