"""`run --join` adds models to another table, at the cost of their own videos."""

import json
import re
import shutil
import zipfile
from pathlib import Path

import pytest

import bench
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.planning.joining.metrics import is_safe_setting
from bench.reporting.interchange.bundle import write_zip
from bench.reporting.terminal import report_summary
from bench.store.file_operations import file_digest
from bench.store.first_chunks import SHARED_FIELDS
from bench.store.store import Store, open_store
from bench.studies.publish import publish
from generators.first_chunk import FirstChunk
from generators.weights import resolve_weights
from tests.conftest import REPOSITORY
from tests.support.quick_runs import QuickRuns
from tests.support.tiers import slow_except

pytestmark = pytest.mark.usefixtures("workdir", "shared_imports", "blank_figures")

TABLE = "run --frames 20 --executor serial --set video.height=32 --set video.width=32 --quiet --out theirs"
JOIN = "run --methods still --join theirs.zip --executor serial --quiet --out mine"

PLUGIN = """
from dataclasses import dataclass
from generators.api import method

@method(name="hold", title="Hold", paper="", license="none", continues_start=True)
@dataclass
class Hold:
    index: int = -1

    def generate(self, request, start):
        yield start.frames[[self.index] * (request.num_frames - len(start.frames))]
"""

METRIC = """
from dataclasses import dataclass
from metrics.api import metric
from metrics.per_frame import PerFrame

@metric(name="level", title="Level", unit="", better="higher", version="1")
@dataclass
class Level(PerFrame):
    def measure(self, frames):
        return frames.mean(axis=(1, 2, 3))
"""


@pytest.fixture
def run(monkeypatch, capsys):
    return QuickRuns(monkeypatch, capsys)


@pytest.fixture
def share(run, monkeypatch):
    """Return a function that writes `theirs` and `theirs.zip`. Afterward, no first chunk can be generated."""

    def write_table(options=""):
        command = f"{TABLE} --methods pan --prompts 2 --seeds 3 --metrics scuts,collapse"
        if "--plugin" in options:  # The real model would draw the first chunks, in a process without the stand-in.
            run(f"{command} --out drawn")
            shutil.copytree("drawn/starts", "theirs/starts")
        run(f"{command} {options}")
        publish("theirs", 1, Path("theirs.zip"))
        monkeypatch.delattr(FirstChunk, "draw")

    return write_table


def edit_bundle(change):
    """Pack `theirs.zip` again, with `change(name, content)` in place of each file. None removes the file."""
    with zipfile.ZipFile("theirs.zip") as bundle:
        files = {name: change(name, bundle.read(name)) for name in bundle.namelist() if name != "bundle.json"}
    write_zip({name: content for name, content in files.items() if content is not None}, "theirs", Path("theirs.zip"))


def edit_json(prefix, change):
    def edit(name, content):
        if not name.startswith(prefix):
            return content
        parsed = json.loads(content)
        change(parsed)
        return json.dumps(parsed).encode()

    edit_bundle(edit)


def describe_row(folder, method):
    records = [record for record in open_store(folder).records() if record.method == method]
    return {(one.prompt, one.seed, one.start, one.num_frames, one.width, *sorted(one.scores)) for one in records}


def hash_files(folder):
    return {path: file_digest(path) for path in Path(folder).rglob("*") if path.is_file()}


def refuse(run, command):
    """Return the error of a command that must be refused before it writes anything."""
    before = hash_files(".")
    error = run(command, code=2).partition("error:")[2]
    assert {path for path, _ in hash_files(".").items() ^ before.items() if path.suffix != ".pyc"} == set()
    return " ".join(error.split())


@pytest.mark.parametrize("table", slow_except(["theirs.zip", "theirs"], "theirs.zip"))
def test_a_new_row_gets_the_inputs_of_the_table_which_stays_unchanged(run, share, table):
    share("--set metrics.collapse.sink_frames=2")
    before = hash_files("theirs")
    output = run(f"{JOIN} --methods pan,still --join {table}")
    assert run.generated == [3, 3]
    assert describe_row("mine", "still") == describe_row("theirs", "pan") == describe_row("mine", "pan")
    assert {record.scores["collapse"].settings["sink_frames"] for record in Store("mine").records()} == {2}
    assert not list(Path("mine/cells/pan").glob("*.mkv"))
    assert "warning" not in output
    assert hash_files("theirs") == before


@pytest.mark.slow
def test_a_trial_and_shards_add_up_and_the_folder_stays_joined(run, share):
    share()
    run(f"{JOIN} --prompts 1")
    assert (len(describe_row("mine", "still")), len(describe_row("mine", "pan"))) == (1, 2)
    run(f"{JOIN} --shard 1/2")
    assert run.generated == []
    run(f"{JOIN} --shard 2/2")
    assert run.generated == [3]
    Path("theirs.zip").unlink()
    Path("hold.py").write_text(PLUGIN)
    run("run --plugin hold.py --methods pan,still,hold --executor serial --quiet --out mine")
    assert run.generated == []
    assert describe_row("mine", "hold") == describe_row("theirs", "pan")


def test_the_table_of_a_trial_covers_only_its_prompts(run, share, monkeypatch):
    share()
    reports = []
    monkeypatch.setattr(report_summary, "format_summary", lambda report, *_, **__: reports.append(report) or "")
    for option, count in ((" --prompts 1", 1), ("", 2)):
        run(JOIN.replace(" --quiet", "") + option)
        assert {row.method: row.ok for row in reports[-1].rows} == {"pan": count, "still": count}


@pytest.mark.slow
def test_joining_a_table_that_has_grown_generates_only_the_new_videos(run, share):
    share()
    shutil.copytree("theirs", "unfinished")
    first = min(Store("unfinished").records(), key=lambda record: record.prompt.id)
    Path(f"unfinished/cells/{first.cell_name}.json").unlink()
    run(f"{JOIN} --join unfinished")
    assert run.generated == [3]
    run(JOIN)
    assert run.generated == [3]
    run("run --methods still --executor serial --quiet --out mine")
    assert run.generated == []
    assert describe_row("mine", "still") == describe_row("theirs", "pan")


@pytest.mark.core
@pytest.mark.slow
def test_joining_keeps_the_videos_that_continue_the_same_first_chunks(run):
    run(f"{TABLE} --methods pan --prompts 2 --metrics scuts")
    own = f"{TABLE} --methods still --metrics scuts".replace("theirs", "mine")
    run(f"{own} --prompts 1")
    (video,) = Path("mine/cells/still").glob("*.mkv")
    written_ns = video.stat().st_mtime_ns
    for options in ("--prompts 2 --join theirs", "--prompts 2"):
        run(f"{own} {options}")
        assert len(list(Path("mine/cells/still").glob("*.mkv"))) == 2
        assert video.stem in {record.key for record in Store("mine").records()}
    assert video.stat().st_mtime_ns == written_ns


@pytest.mark.slow
def test_authors_who_add_a_contributed_row_keep_their_videos_and_can_extend_their_table(run):
    command = f"{TABLE} --methods still --seeds 3 --metrics scuts"
    run(f"{command} --prompts 2")
    run(f"{JOIN} --methods pan --join theirs")
    run("run --methods pan --join mine --executor serial --quiet --out theirs")
    run(f"{command} --prompts 3")
    assert run.generated == [3]
    assert describe_row("theirs", "pan") == describe_row("mine", "pan") < describe_row("theirs", "still")


@pytest.mark.slow
def test_the_tables_own_switches_and_scoring_prompts_may_be_repeated(run, share):
    Path("prompts.txt").write_text("a red circle | a blue circle | a green circle\n")
    for name, text in (("scored.txt", "a circle"), ("other.txt", "a square")):
        Path(name).write_text(text)
    share("--prompts prompts.txt --switch-every 8 --score-prompt scored.txt")
    assert "--switch-every" in refuse(run, f"{JOIN} --switch-every 9")
    assert "--score-prompt" in refuse(run, f"{JOIN} --score-prompt other.txt")
    run(f"{JOIN} --switch-every 0.8s --score-prompt scored.txt")
    assert describe_row("mine", "still") == describe_row("theirs", "pan")


@pytest.mark.slow
def test_a_joined_folder_is_an_ordinary_one_and_can_be_joined_in_turn(run, share):
    share()
    run(JOIN)
    outputs = [run("report mine --methods still"), run("report mine --baseline pan --methods all --bundle next.zip")]
    outputs += [run("verify mine"), run("compare mine:pan mine:still"), run("score --out mine --metrics flickering")]
    assert [output for output in outputs if "warning" in output or "regenerates" in output] == []
    assert len(list(Path("mine/report/videos").glob("*-1.mp4"))) == 3  # The table has previews of one prompt.
    Path("hold.py").write_text(PLUGIN)
    run("run --plugin hold.py --methods hold --join next.zip --executor serial --quiet --out third")
    assert describe_row("third", "hold") == describe_row("third", "still") == describe_row("theirs", "pan")
    assert len(list(Path("third/joined/videos").glob("*-1.mp4"))) == 3
    run("report mine --bundle compact.zip --compact")
    assert "no first chunks" in refuse(run, f"{JOIN} --join compact.zip --out other")


@pytest.mark.slow
def test_a_bundle_of_two_machines_has_the_first_chunks_of_both_and_continues_the_usual_one(run):
    for gpu, (folder, methods) in enumerate((("odd", "pan"), ("usual", "a,b"))):
        run.gpu = gpu
        variants = "--set methods.a.class=pan --set methods.b.class=pan"
        run(f"{TABLE} --methods {methods} {variants} --prompts 1 --metrics scuts --out {folder}")
    run("report odd usual --out both --bundle theirs.zip")
    with zipfile.ZipFile("theirs.zip") as bundle:
        chunks = [json.loads(bundle.read(name)) for name in bundle.namelist() if re.match(r"starts/.*json", name)]
    assert [sorted(chunk) for chunk in chunks] == [sorted(SHARED_FIELDS)] * 2
    assert "--redo mixed" not in run(JOIN)
    assert describe_row("mine", "still") == describe_row("usual", "a") != describe_row("odd", "pan")


@pytest.mark.slow
def test_tables_and_results_may_be_in_object_storage(run, share, tmp_path):
    share()
    first, second = (f"memory://{tmp_path.name}/{name}" for name in ("first", "second"))
    run(f"{JOIN} --out {first}")
    run(f"{JOIN} --join {first} --out {second}")
    assert run.generated == []
    assert describe_row(second, "still") == describe_row("theirs", "pan")
    assert "warning" not in run(f"report {second} --out page")
    assert len(list(Path("page/videos").glob("*-1.mp4"))) == 1


@pytest.mark.slow
def test_options_that_contradict_the_table_are_refused(run, share):
    share()
    for option in ("--frames 24", "--seeds 0", "--prompts 3", "--prompts 'a fox'", "--switch-every 1s", "--redo mixed"):
        assert option.split()[0] in refuse(run, f"{JOIN} {option}")
    for setting in ("video.width=64", "first_chunk.guidance_scale=1", "run.seeds=[0]"):
        assert setting.partition("=")[0] in refuse(run, f"{JOIN} --set {setting}")
    assert "needs videos" in refuse(run, f"{JOIN} --methods pan,still --reference pan")
    assert "never changes" in refuse(run, f"{JOIN} --join theirs --out theirs")
    run(f"{JOIN} --frames 20 --seeds 3 --prompts theirs/run.json --set video.width=32 --set run.threads=2")
    assert describe_row("mine", "still") == describe_row("theirs", "pan")

    advice = refuse(run, f"{JOIN} --seeds 4 --prompts 1").partition("python -m bench ")[2]
    assert "--join" not in advice
    assert "--out mine-2" in advice
    run(f"{advice} --dry-run")


@pytest.mark.slow
@pytest.mark.parametrize("damage", [lambda content: None, lambda content: content[: len(content) // 2]])
def test_a_missing_or_damaged_first_chunk_is_refused(run, share, damage):
    share()
    video = f"starts/{Store('theirs').first_chunks.list_keys()[0]}.mkv"
    edit_bundle(lambda name, content: damage(content) if name == video else content)
    assert "1 missing or damaged first chunk" in refuse(run, JOIN)
    with zipfile.ZipFile("theirs.zip") as bundle, zipfile.ZipFile("cut.zip", "w") as cut:
        for name in (name for name in bundle.namelist() if not name.startswith("starts/")):
            cut.writestr(name, bundle.read(name))
    assert "the first chunk 'starts/" in refuse(run, f"{JOIN} --join cut.zip")


@pytest.mark.slow
def test_a_damaged_copy_of_a_first_chunk_is_restored_from_the_table(run, share):
    share()
    run(f"{JOIN} --prompts 1")
    for video in Path("mine/starts").glob("*.mkv"):
        video.write_bytes(b"damaged")
    assert "pass --join" in run("run --methods still --executor serial --out mine", code=2)
    run(JOIN)
    assert describe_row("mine", "still") == describe_row("theirs", "pan")


@pytest.mark.slow
def test_a_folder_with_other_first_chunks_cannot_join(run, share):
    run.gpu = 1
    run(f"{TABLE} --methods still --prompts 1 --seeds 3 --metrics scuts --out mine")
    run.gpu = 0
    share()
    assert "with other first chunks" in refuse(run, JOIN)


@pytest.mark.slow
def test_only_a_metric_of_table_1_must_have_the_tables_version(run, share):
    share()
    edit_json("cells/", lambda record: record["scores"]["collapse"].update(version="0"))
    assert "not compared with its rows in collapse" in " ".join(run(JOIN).split())
    edit_json("cells/", lambda record: record["scores"]["scuts"].update(version="0"))
    assert "scuts with version 0 instead of 1" in refuse(run, f"{JOIN} --out other")
    run(f"{JOIN} --out other --metrics collapse,flickering")
    assert set(bench.load("other").query("method == 'still'").metric) >= {"collapse", "flickering"}


@pytest.mark.slow
def test_a_plugin_is_recognized_although_the_bundle_has_no_hash_of_its_file(run, share):
    Path("key_frames.py").write_text(PLUGIN)
    share("--plugin key_frames.py --methods hold")
    assert "not generating Hold" in run(f"{JOIN} --plugin key_frames.py --methods hold")


@pytest.mark.slow
@pytest.mark.parametrize("change", ["--set methods.hold.index=0", "--plugin edited/hold.py", "--plugin other.py"])
def test_a_namesake_is_refused_with_a_command_that_renames_it(run, share, change):
    Path("edited").mkdir()
    Path("hold.py").write_text(PLUGIN)
    for file in ("edited/hold.py", "other.py"):
        Path(file).write_text(PLUGIN.replace("[self.index]", "[-2]"))
    share("--plugin hold.py --methods hold")
    shutil.copy("hold.py", "copy.py")
    assert "not generating Hold" in run(f"{JOIN} --plugin copy.py --methods hold")
    plugin = "" if "--plugin" in change else "--plugin hold.py"
    error = refuse(run, f"{JOIN} {plugin} {change} --methods hold")
    run(error.partition("python -m bench ")[2])
    assert describe_row("mine", "hold_2") == describe_row("theirs", "hold")


@pytest.mark.slow
def test_a_group_keeps_the_row_of_a_built_in_model_with_other_settings(run, share):
    share("--set methods.pan.speed=0.25")
    assert "speed = 0.25 instead of 0.125" in refuse(run, f"{JOIN} --methods pan")
    assert "pan" not in run(f"{JOIN} --methods floor --dry-run").partition("to generate")[2]


@pytest.mark.slow
def test_nothing_that_a_bundle_names_is_run_or_loaded(run, share):
    share()
    Path("marker.py").write_text("open('ran', 'w')")

    def name_files(info):
        info["plugins"] = [str(Path("marker.py").resolve())]
        info["settings"]["first_chunk"] = {"class": "command", "argv": ["python", "marker.py"]}
        info["settings"]["run"] |= {"executor": "ray", "weights_dir": "their-weights", "device": "cuda"}

    edit_json("run.json", name_files)
    run(JOIN.replace("--executor serial", "--workers 1"))
    stored = Store("mine").info()
    assert not Path("ran").exists()
    assert (stored.plugins, stored.settings["run"]["weights_dir"]) == ((), "")
    assert stored.settings["first_chunk"]["class"] == "command"


@pytest.mark.slow
def test_only_the_user_names_the_weights_and_plugins_of_a_metric(run, share):
    Path("level.py").write_text(METRIC)
    for folder in ("their-disk/clip", "my-disk/clip"):
        shutil.copytree(resolve_weights("mini:clip_score"), folder)
    share(f"--plugin level.py --metrics clip,level --set metrics.clip.weights={Path('their-disk/clip').resolve()}")
    assert "pass --plugin FILE.py" in refuse(run, JOIN)
    assert "--set metrics.clip.weights=" in refuse(run, f"{JOIN} --plugin level.py")
    assert "could not be compared" in refuse(run, f"{JOIN} --metrics clip --set metrics.clip.weights=mini:clip_score")
    run(f"{JOIN} --plugin level.py --metrics level --out without")
    assert "weights" not in Store("without").info().settings["metrics"]["clip"]  # A later `score` would load them.
    run(f"{JOIN} --plugin level.py --set metrics.clip.weights=my-disk/clip")
    assert bench.load("mine").query("metric == 'clip'").settings_hash.nunique() == 1


@pytest.mark.parametrize(
    ("setting", "text"),
    [
        ("flow_weights", "raft.pth"),
        ("flow_weights", "mini:/data/raft"),
        ("weights", "mini:../raft"),
        ("weights", "openai"),
        ("pretrained", "checkpoint"),
        ("model", "hub:someone/model"),
        ("weights", "hub:lalala125/AMT/../other.pth"),
        ("flow", "../raft"),
    ],
)
def test_a_setting_that_may_name_a_file_is_not_safe(setting, text):
    assert not is_safe_setting(setting, text)


@pytest.mark.parametrize("profile", ["mini", "paper", "vbench", "vbench-long"])
def test_the_metric_settings_of_built_in_profiles_are_safe(profile):
    sections = metric_settings(find_plugins(), load_profile(profile)).values()
    texts = {(name, value) for section in sections for name, value in section.items() if isinstance(value, str)}
    assert {(name, text) for name, text in texts if not is_safe_setting(name, text)} == set()


@pytest.mark.slow
def test_a_joined_pretrained_table_needs_no_first_chunk_model(run, share):
    share()
    output = run(f"{JOIN} --profile paper --methods svd --dry-run")
    assert "fetch svd" in output
    assert "first_chunk" not in output


@pytest.mark.slow
def test_a_sweep_in_a_joined_folder_names_only_its_own_settings_and_its_hidden_videos_once(run, share):
    share()
    Path("hold.py").write_text(PLUGIN)
    command = "run --plugin hold.py --methods hold --join theirs.zip --executor serial --out mine"
    run(command)
    assert run(f"{command} --set methods.hold.index=0").count("Not shown") == 1
    assert run("report mine").count("Not shown") == 1
    assert set(bench.load("mine", all_runs=True).title) == {"Pan", "Hold (index=-1)", "Hold (index=0)"}


@pytest.mark.slow
def test_the_advice_after_an_edit_works_in_a_joined_folder(run, share):
    share()
    Path("hold.py").write_text(PLUGIN)
    run("run --plugin hold.py --methods hold --join theirs.zip --executor serial --out mine")
    Path("hold.py").write_text(PLUGIN + "# edited")
    Path("variant.toml").write_text('extends = "mini"\n[methods.first]\nclass = "hold"\nindex = 0')
    run("run --plugin hold.py --profile variant.toml --methods first --executor serial --out mine")
    note = " ".join(run("report mine").split())
    run(re.search(r"no frame, run `?python -m bench (.*? --accept-changes)", note)[1])
    assert "hold.py changed" not in run("report mine")


@pytest.mark.slow
def test_the_advice_to_leave_a_joined_folder_joins_the_table_again(run, share):
    share()
    Path("hold.py").write_text(PLUGIN)
    run("run --plugin hold.py --methods hold --join theirs.zip --executor serial --out mine")
    Path("hold.py").write_text(PLUGIN + "# edited")
    error = run("run --plugin hold.py --methods hold --prompts 1 --executor serial --out mine", code=2)
    command = re.search(r"To use a new folder .*?: python -m bench (.*)", error)[1]
    run(command.replace("TABLE", "theirs.zip"))
    assert set(bench.load(re.search(r"--out (\S+)", command)[1]).method) == {"pan", "hold"}
    run(re.search(r"To replace them: python -m bench (.*)", error)[1])
    assert describe_row("mine", "hold") == describe_row("theirs", "pan")


@pytest.mark.slow
def test_a_table_of_external_videos_cannot_be_joined(run):
    assert "first chunk" in refuse(run, f"{JOIN} --join {REPOSITORY / 'results/published/five-models.zip'}")


@pytest.mark.slow
def test_compare_does_not_advise_scoring_a_joined_row(run, share):
    share("--metrics scuts,exposure")
    run(JOIN)
    output = " ".join(run("compare mine:pan mine:still --details").split())
    assert "Neither version has the scores" in output
    assert "--profile gate" not in output
