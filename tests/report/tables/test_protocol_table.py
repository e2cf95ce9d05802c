"""A protocol's table on the screen, on the page and in its files, with one length and with several."""

import re
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

import bench
from bench.analysis.loader import LoadedResults
from bench.analysis.records.imported_scores import save_imports
from bench.analysis.records.sources import gather
from bench.inputs.result_files.saved_imports import save_results
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.lengths import add_shorter_lengths
from bench.report_content.sections.report_options import ReportOptions, select_frames
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.saved_options import read_saved_options
from bench.reporting.tables.protocol_table import build_paper_protocol_table, build_protocol_table, tabulate_protocol
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from tests.support.protocol_runs import (
    NAMES,
    TABLE,
    build_report,
    draw_scores,
    import_long_results,
    write_long_files,
    write_protocol_run,
    write_unscored_run,
)
from tests.support.stable_runs import stability_scores
from tests.support.tables import format_protocol_latex, format_protocol_markdown, read_caption

pytestmark = pytest.mark.usefixtures("blank_figures")

PAIR = {"base": draw_scores(0), "ours": draw_scores(1, shift=0.02)}
PUBLISHED = [{"source": "A paper", "columns": ["total"], "rows": [["Theirs", 99.0]]}]
TERMINAL = Screen(width=80, details=False)

PROFILE = """
extends = "paper"
name = "mine"
[run]
metrics = ["flickering"]
[table.columns]
total = { title = "Total" }
steady = { title = "Steady", metric = "flickering", times = 100 }
background_consistency = { title = "Background", metric = "background_consistency_long", times = 100 }
[table.totals]
total = { of = { steady = 1 } }
"""


def read_rows(path):
    return [
        line for line in Path(path).read_text(encoding="utf-8").splitlines() if re.match(r"(base|ours)\b.* & ", line)
    ]


def test_only_measured_rows_are_marked_and_the_caption_has_the_test(tmp_path):
    report = build_report(write_protocol_run(tmp_path / "a", PAIR, published=PUBLISHED))
    base, ours = (f"{row.values['total']:.2f}" for row in report.protocol.rows)
    table = build_paper_protocol_table(report)
    totals = {
        heading: [(row.cells[1].text, row.cells[1].mark) for row in rows] for heading, rows in table.groups.items()
    }
    assert totals == {"A paper": [("99.00", "")], "This work": [(base, ""), (ours, "best")]}
    assert table.columns[1].header == "Total ↑"
    assert table.answer.startswith("Ours leads in Total, with +2.")
    assert "paired sign-flip test" in read_caption(table)


def test_a_wholly_imported_row_has_one_sign(tmp_path):
    columns = {"looks": TABLE["columns"]["looks"], "color": {"title": "Color"}, "scene": {"title": "Scene"}}
    store = write_protocol_run(
        tmp_path / "a", {"base": {"other": np.ones(3)}, "ours": {"look": np.ones(3)}}, {"columns": columns}
    )
    for model in PAIR:
        import_long_results(store, model, {"color": [0.5] * 3, "scene": [0.25] * 3})
    table = build_protocol_table(build_report(store))
    assert [[cell.signs for cell in row.cells] for row in table.rows] == [["ⁱ", "", "", ""], ["", "", "ⁱ", "ⁱ"]]
    assert table.legend[0].startswith("ⁱ Imported from VBench-Long: Base, all columns.")


def test_the_screen_leads_with_the_measured_rows_and_the_scorecard_follows(tmp_path):
    def add_checks(video):
        return replace(video, num_frames=240, scores={**video.scores, **stability_scores(num_frames=240)})

    report = build_report(write_protocol_run(tmp_path / "a", PAIR, published=PUBLISHED))
    text = format_summary(report, TERMINAL)
    assert f"{report.protocol.rows[1].values['total']:.2f}*" in text
    assert "Theirs" not in text
    assert "Theirs" in format_summary(report, Screen(width=80, details=True))
    checked = format_summary(build_report(write_protocol_run(tmp_path / "b", PAIR, change=add_checks)), TERMINAL)
    assert checked.index("Ours leads in Total") < checked.index("Faulty")
    assert "Faulty" not in text


def test_the_csv_file_says_who_is_ranked_and_compared_on_how_many_videos(tmp_path):
    def change(video):
        if video.method == "tuned":
            return replace(video, scores={**video.scores, "move": replace(video.scores["move"], settings={"size": 2})})
        return replace(video, broken="blank") if video.method == "blank" else video

    scores = {**PAIR, "blank": draw_scores(2), "tuned": draw_scores(3, num_prompts=10)}
    report = build_report(write_protocol_run(tmp_path / "a", scores, published=PUBLISHED, change=change))
    text = format_csv(tabulate_protocol(report)[["system", "ranked", "not_compared", "videos"]])
    assert set(text.splitlines()[1:]) == {
        "Theirs,,,",
        "Base,True,,12",
        "Ours,True,,12",
        "Blank,False,,12",
        "Tuned,False,total moves,10",
    }
    assert build_protocol_table(report).get_cell("blank", "Model").signs == "‡"


@pytest.mark.slow
def test_the_page_leads_with_the_measured_rows(tmp_path):
    store = write_protocol_run(tmp_path / "a", PAIR, published=PUBLISHED)
    page = bench.report(store.path, methods="base,ours=<i>").read_text(encoding="utf-8")
    top = page[page.index("<main") :].split("<details")[0]
    assert '<h2 id="answer">&lt;i&gt; leads in Total' in top
    assert (top.count('class="best"'), top.count('class="second"')) == (3, 0)
    assert "Theirs" not in top
    assert "Theirs" in page


@pytest.fixture
def scored(workdir):
    """Score two models, of which `ours` flickers less in the first 2 s and more afterwards."""
    Path("mine.toml").write_text(PROFILE)
    Path("prompts.txt").write_text("A fox\nAn otter\n")
    for model, steps in (("base", [4] * 32), ("ours", [1] * 16 + [12] * 16)):
        Path(model).mkdir()
        for number in range(2):
            texture = np.random.default_rng(number).integers(40, 200, (16, 16, 3))
            with VideoWriter(Path(model, f"{number}-0.mkv"), 8.0) as video:
                video.write(np.array([texture + step * (index % 2) for index, step in enumerate(steps)], np.uint8))
    return {"prompts": "prompts.txt", "profile": "mine.toml", "executor": "serial", "out": "r"}


@pytest.mark.slow
def test_each_block_equals_the_report_of_its_length(scored, run_command):
    bench.score(["base", "ours"], **scored)
    import_long_results(Store(Path("r")), "ours", {"background_consistency": [0.9, 0.8]})
    run_command("report r --seconds 4,2 --out both")
    bench.report("r", frames=[16, 32], out="frames")
    for seconds in (2, 4):
        bench.report("r", seconds=seconds, out=f"only{seconds}")

    for name in ("protocol.tex", "paper-table.tex"):
        both, short, long = (read_rows(f"{folder}/{name}") for folder in ("both", "only2", "only4"))
        assert both == read_rows(f"frames/{name}")
        assert both[2:] == long
        assert [row.replace(" & --", "") for row in both[:2]] == [row.replace(" & --", "") for row in short]
    rows = read_rows("both/protocol.tex")
    assert [r"\textbf" in row for row in rows] == [False, True, True, False]
    assert (rows[1].endswith(r"& -- \\"), "85.00" in rows[3]) == (True, True)
    assert "2 s: A dash in Background" in Path("both/protocol.md").read_text(encoding="utf-8")
    for path in Path("only4").glob("*.csv"):
        assert Path("both", path.name).read_bytes() == path.read_bytes()
    for name in ("scores.tex", "drift.md", "index.html"):
        assert "describe the longest one, 4" in Path("both", name).read_text(encoding="utf-8")
    options = read_saved_options(Path("both"))
    assert (options.seconds, list(options.shorter_lengths)) == (4, [2])

    bench.report("r", seconds=[2, 60], out="beyond")
    assert "60 s (videos of 4 s)" in Path("beyond/protocol.tex").read_text(encoding="utf-8")


@pytest.mark.parametrize("lengths", ["--seconds 2,0", "--frames 8,x", "--seconds 2,"])
def test_every_length_is_checked(lengths, run_command):
    run_command(f"report r {lengths}", code=2)


def test_an_unknown_key_stops_score_before_any_video_but_only_warns_in_python(scored, run_command, capsys):
    Path("mine.toml").write_text(PROFILE.replace("of = {", "off = {"))
    output = run_command("score base ours --prompts prompts.txt --profile mine.toml --out r", code=2)
    assert "off" in output.text.partition("table.totals")[2]
    assert not list(Path("r").rglob("*.json"))
    assert len(bench.score("base", **scored)) == 2
    assert "warning: profile mine: " in capsys.readouterr().err


@pytest.mark.parametrize(("term", "warns"), [("stedy", True), ("total", True), ("steady", False)])
def test_a_total_of_an_unknown_column_gets_a_warning_in_the_plan(scored, run_command, term, warns):
    Path("mine.toml").write_text(PROFILE.replace("steady = 1", f"{term} = 1"))
    output = run_command("score base --prompts prompts.txt --profile mine.toml --out r --dry-run")
    assert (f"table.totals.total will have no value, because it uses '{term}'" in output.text) == warns


def import_run(folder, gains, profile="vbench-long-quality", names=None, **fields):
    """Return a run in which each model has imports with a gain. `names` limits the videos in some models' files."""
    store = write_unscored_run(folder, list(gains), profile, folder.name, **fields)
    for model, gain in gains.items():
        files = write_long_files(
            folder.parent / f"{folder.name}-eval" / model, (names or {}).get(model, NAMES), gain=gain
        )
        save_imports([f"{model}={files}"], store)
    return store


def build_lengths(stores, *seconds):
    options = ReportOptions().with_lengths([], seconds)
    sources = gather(stores)
    return add_shorter_lengths(
        build_full_report(select_frames(LoadedResults(sources), options), options), LoadedResults(sources), options
    )


def get_printed(tex):
    return "\n".join(line for line in tex.splitlines() if not line.startswith("%"))


def test_an_imported_table_needs_no_editing(tmp_path):
    report = build_report(import_run(tmp_path / "a", {"base": 0, "ours": 0.0001}))
    tex = format_protocol_latex(report)
    printed = get_printed(tex)
    assert r"\caption{VBench-Long (8 prompts, 3 s). " in printed
    assert "All scores were computed with VBench-Long's code." in printed
    assert "{[}$-$0." in printed
    assert not re.search(r"multicolumn|underline|dagger|easured|--metrics|-0\.", printed)
    assert "comparable" not in tex + format_protocol_markdown(report) + format_summary(report)


def test_a_column_in_which_all_models_are_equal_has_no_mark(tmp_path):
    table = build_protocol_table(build_report(import_run(tmp_path / "a", {"base": 0, "ours": 0.01})))
    assert [table.get_cell(model, "Dynamic").mark for model in PAIR] == ["", ""]
    assert [table.get_cell(model, "Quality").mark for model in PAIR] == ["", "best"]


def test_every_form_bounds_a_small_p_value(tmp_path):
    scores = {"base": draw_scores(0, num_prompts=20), "ours": draw_scores(1, shift=0.1, num_prompts=20)}
    report = build_report(write_protocol_run(tmp_path / "a", scores))
    assert "(20 prompts, p < 0.0001)" in build_protocol_table(report).answer
    assert re.search(r"p \S*(<|textless)\S* 0\.0001", format_protocol_latex(report))


def test_a_significant_test_without_a_winner_says_why(tmp_path):
    """`ours` has the best mean only because it lacks the hard prompt."""
    easy = np.linspace(0.7, 0.8, 20)
    base = np.concatenate([easy + 0.01, [0.1]])
    scores = {"base": {"look": base, "move": base}, "ours": {"look": easy, "move": easy}}
    answer = build_protocol_table(build_report(write_protocol_run(tmp_path / "a", scores))).answer
    assert answer.startswith("No clear winner in Total: Ours has -1.00")
    assert answer.endswith("It is not significantly better than Base.")


def test_three_models_have_a_second_best_and_sort_by_their_total(tmp_path):
    report = build_report(import_run(tmp_path / "a", {"base": 0, "ours": 0.02, "small": 0.01}), sort="Quality")
    assert (
        [row.method for row in report.protocol.rows] == [row.method for row in report.rows] == ["ours", "small", "base"]
    )
    assert [
        r"\underline" in line
        for line in format_protocol_latex(report).splitlines()
        if line.startswith(("Base", "Small"))
    ] == [True, False]


@pytest.mark.parametrize(("methods", "published"), [("", 7), ("ours,base", 0), ("FramePack,ours", 1)])
def test_the_files_for_a_paper_have_only_the_selected_rows(tmp_path, methods, published):
    report = build_report(import_run(tmp_path / "a", {"base": 0, "ours": 0.01}, "vbench-long"), methods=methods)
    num_rows = published + sum(model in methods or not methods for model in ("base", "ours"))
    printed = get_printed(format_protocol_latex(report))
    assert len(re.findall(r"(?m)^.* & \S*\d+\.\d", printed)) == num_rows
    assert ("This work" in printed) == bool(published)
    assert format_protocol_markdown(report).count("\n| ") == 2 + num_rows + 2 * bool(published)
    assert len(tabulate_protocol(report)) == (num_rows if published else 9)


def test_every_form_has_the_same_warnings(tmp_path):
    store = import_run(tmp_path / "a", {"base": 0, "ours": 0.01})
    for file in (tmp_path / "a-eval" / "ours").glob("*_eval_results.json"):  # A folder may hold such an import.
        save_results("base", file, store.path, list(store.records()), "base")
    report = build_report(store)
    assert not any(row.ranked for row in report.rows)
    warnings = build_protocol_table(report).warnings
    printed = get_printed(format_protocol_latex(report))
    for text in (" ".join(warnings), format_protocol_latex(report), format_protocol_markdown(report)):
        assert text.count("same results") == 1
    assert "same results" not in printed
    for text in (" ".join(warnings), printed, format_protocol_markdown(report), format_summary(report)):
        assert text.count("not checked for frozen frames") == 1


def test_each_length_may_have_its_own_folder(tmp_path):
    short = import_run(tmp_path / "r3", {"base": 0, "ours": 0.01}, num_frames=25)
    long = import_run(tmp_path / "r6", {"base": -0.1, "ours": -0.2}, num_frames=49)
    report = build_lengths([short, long], 3, 6)
    table = build_protocol_table(report)
    alone = [build_protocol_table(build_report(store)) for store in (short, long)]
    assert [row.cells for row in table.rows] == [row.cells for block in alone for row in block.rows]
    assert [text.split(" leads")[0] for text in (table.warnings[0], table.answer)] == ["3 s: Ours", "6 s: Base"]
    assert not re.search("shortened|beginning|cannot be compared|no row", format_protocol_latex(report))


@pytest.mark.parametrize(("num_prompts", "title"), [(8, "VBench-Long (8 prompts)."), (7, "VBench-Long.")])
def test_the_files_of_each_length_may_have_other_models_columns_and_prompts(workdir, run_command, num_prompts, title):
    for model in ("base", "short"):
        write_long_files(f"eval/4s/{model}", NAMES[:num_prompts], without=["temporal_flickering"])
    for model in ("base", "ours"):
        write_long_files(f"eval/8s/{model}", num_clips=4)
    output = run_command("report --profile vbench-long-quality eval/{seconds}s/* --seconds 4,8 --out paper")
    tex = Path("paper/protocol.tex").read_text(encoding="utf-8")
    assert rf"\caption{{{title} " in tex
    assert "shortened" not in output.text + tex
    assert ">3 models" in Path("paper/index.html").read_text(encoding="utf-8")
    assert re.findall(r"(?m)^(?:── )?(\d s(?= ─)|[a-z]+(?=  ))", output.out) == [
        "4 s",
        "base",
        "short",
        "8 s",
        "base",
        "ours",
    ]


def test_a_length_without_any_value_gets_a_note_instead_of_a_block(tmp_path):
    report = build_lengths([import_run(tmp_path / "a", {"base": 0, "ours": 0.01}, num_frames=48)], 3, 6)
    tex = format_protocol_latex(report)
    assert "% 3 s: no row for Base and Ours" in tex
    assert "(8 prompts, 6 s)" in tex
    assert " -- " not in tex


@pytest.mark.parametrize(
    ("frames", "seconds", "stays"), [(25, 3, True), (26, 3, False), (489, 60, True), (490, 60, False)]
)
def test_an_import_outlasts_only_a_tiny_cut(tmp_path, frames, seconds, stays):
    report = build_lengths([import_run(tmp_path / "a", {"ours": 0}, num_frames=frames)], seconds)
    assert ("quality" in report.protocol.rows[0].values) == stays
    assert (report.rows[0].scores["imaging_quality"].mean is not None) == stays
    if stays:
        assert "shortened" not in format_protocol_latex(report)
        assert "Imported scores cover the whole videos." in report.shortening_note


@pytest.mark.parametrize(
    ("names", "title"), [(NAMES, "VBench-Long (8 prompts, 3 s)"), ([*NAMES, "8-0"], "VBench-Long")]
)
def test_the_title_counts_only_prompts_that_the_means_cover(tmp_path, names, title):
    report = build_report(import_run(tmp_path / "a", {"ours": 0}, names={"ours": names}))
    assert build_protocol_table(report).title == title
