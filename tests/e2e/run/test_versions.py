"""No row or column silently mixes two versions of a checkpoint or a module."""

import hashlib
import os
import shlex
import shutil
import sys
import zipfile
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import save_file

import bench
from bench.analysis.records.mismatches import find_other_settings
from bench.analysis.records.sources import gather
from bench.config.importing import file_versions
from bench.errors import ConfigError
from bench.store.store import Store
from tests.support.commands import call
from tests.support.repositories import define_method, define_metric, get_means, run, write

pytestmark = pytest.mark.usefixtures("shared_imports")


MODEL = define_method("ours", "level = int(Path(self.checkpoint).read_text())", fields="checkpoint: str = 'last.ckpt'")


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    write({"model.py": MODEL, "last.ckpt": 100})


@pytest.fixture
def large_files(monkeypatch):
    """Treat files above 256 bytes as large. The samples miss the second byte of a file with 10,000."""
    monkeypatch.setattr(file_versions, "BLOCK_BYTES", 1)


def train(level, file="last.ckpt", size=0):
    write({file: f"0{level}".ljust(size)})


def generate(out, **options):
    return run("ours", "model.py", prompts=2, out=out, **options)


def load_means(*folders):
    return get_means(bench.load(*folders))


def rewrite_records(folder, change):
    store = Store(folder)
    for record in store.records():
        store.save(change(record))


@pytest.mark.slow
@pytest.mark.parametrize("shards", [("", "", ""), ("1/2", "1/2", "2/2")], ids=["runs", "shards"])
@pytest.mark.usefixtures("large_files")
def test_each_checkpoint_gets_its_own_row(shards, capsys):
    for out, level, shard in zip("abc", (100, 200, 200), shards, strict=True):
        train(level, size=10_000)
        generate(out, shard=shard)
    assert load_means("a", "b", "c") == {"ours": 100, "ours_b": 200}
    assert "different versions of last.ckpt in a and b" in capsys.readouterr().err
    assert bench.load("a", "b", "c").query("method == 'ours_b' and metric == 'level'").shape[0] == 2


@pytest.mark.slow
def test_parts_with_other_seeds_merge_only_with_the_same_checkpoint():
    for out, level, seed in (("a", 100, 0), ("b", 100, 1), ("c", 200, 2)):
        train(level)
        generate(out, seeds=seed)
    assert load_means("a", "b", "c") == {"ours": 100, "ours_c": 200}


@pytest.mark.parametrize("is_absolute", [False, True])
@pytest.mark.usefixtures("large_files")
def test_copies_of_a_checkpoint_on_two_machines_merge(is_absolute, tmp_path, monkeypatch, capsys):
    for number in (1, 2):
        write({f"node{number}/model.py": MODEL})
        monkeypatch.chdir(f"node{number}")
        train(100, size=10_000)
        os.utime("last.ckpt", (number, number))
        checkpoint = str(Path("last.ckpt").absolute()) if is_absolute else "last.ckpt"
        generate("out", shard=f"{number}/2", set={"methods.ours.checkpoint": checkpoint})
        monkeypatch.chdir(tmp_path)
    sources = gather([Store("node1/out"), Store("node2/out")])
    assert [f"ours/{record.key}" for record in sources.records] == list(sources.info.cells)
    assert sources.describe_versions() == []


@pytest.mark.slow
def test_records_without_fingerprints_merge_as_before():
    generate("a")
    train(200)
    generate("b")
    rewrite_records("a", lambda record: replace(record, fingerprints=None))
    assert load_means("a", "b") == {"ours": 100}


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_bundle_keeps_the_versions_apart_without_local_paths(tmp_path):
    for out, level in (("a", 100), ("b", 200)):
        train(level, "private/last.ckpt")
        generate(out, set={"methods.ours.checkpoint": str(tmp_path / "private/last.ckpt")})
    bench.report("a", bundle="a.zip")
    assert load_means("a.zip", "b") == {"ours": 100, "ours_b": 200}
    assert load_means("a.zip", "a") == {"ours": 100}
    with zipfile.ZipFile("a.zip") as bundle:
        assert not [name for name in bundle.namelist() if b"private" in bundle.read(name)]


@pytest.mark.slow
def test_a_folder_that_mixes_checkpoints_says_so(capsys):
    generate("out", shard="1/2")
    train(200)
    with pytest.raises(ConfigError, match=r"last.ckpt changed"):
        generate("out", shard="2/2")
    generate("out", shard="2/2", redo="all")
    warning = "come from different versions of last.ckpt"
    assert warning in capsys.readouterr().err
    bench.load("out")
    assert warning in capsys.readouterr().err
    generate("new")
    assert any(warning in note for note in bench.compare("out", "new").notes)


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "../weights"])
def test_a_checkpoint_that_the_code_names_is_watched(folder, monkeypatch):
    write({"project/model.py": define_method("ours", f"level = int((HERE / '{folder}/best.pt').read_text())")})
    monkeypatch.chdir("project")
    train(100, f"{folder}/best.pt")
    generate("out")
    train(200, f"{folder}/best.pt")
    with pytest.raises(ConfigError, match=r"2 videos of ours from before .*best.pt changed"):
        generate("out")


def test_an_edited_library_that_cannot_be_imported_again_generates_nothing(monkeypatch):
    monkeypatch.setattr("bench.identity.plugin_files.Identity._list_outdated_code", lambda self: [Path("kernel.so")])
    with pytest.raises(ConfigError, match=r"kernel.so changed.*Restart Python"):
        generate("out")
    assert not Store("out").records()


WEIGHTS_DIR_MODEL = define_method(
    "ours",
    "level = int(Path(self.weights_dir or '../stock', 'net/level.dat').read_text())",
    fields="weights_dir: str = ''",
)


@pytest.mark.slow
@pytest.mark.parametrize("first", ["../stock", "stock"])
def test_only_the_loaded_files_in_weights_dir_count(first, monkeypatch):
    write({"project/model.py": WEIGHTS_DIR_MODEL})
    monkeypatch.chdir("project")
    write({f"{first}/net/level.dat": 100, "../copy/net/level.dat": 100, "../tuned/net/level.dat": 200})
    write({f"{first}/other.pt": 1, "../copy/other.pt": 2, "../copy/net/new.pt": 3})
    generate("out", set={"run.weights_dir": first})
    assert get_means(generate("out", set={"run.weights_dir": "../copy"}, seeds=[0, 1])) == {"ours": 100}
    with pytest.raises(ConfigError, match=r"4 videos of ours from before ../tuned/net/level.dat changed"):
        generate("out", set={"run.weights_dir": "../tuned"})
    generate("new", set={"run.weights_dir": "../tuned"})
    assert load_means("out", "new") == {"ours": 100, "ours_new": 200}


@pytest.mark.slow
@pytest.mark.parametrize("first", ["", "stock"])
def test_weights_that_were_stored_by_their_path_are_compared_with_the_new_weights_dir(first):
    write({"model.py": WEIGHTS_DIR_MODEL.replace("../", ""), "stock/net/level.dat": 100, "tuned/net/level.dat": 200})
    generate("out", set={"run.weights_dir": first})
    stored = {"././stock/net/level.dat": file_versions.FileVersion(Path("stock/net/level.dat")).fingerprint}
    rewrite_records("out", lambda record: replace(record, fingerprints=stored))
    with pytest.raises(ConfigError, match=r"tuned/net/level.dat changed"):
        generate("out", set={"run.weights_dir": "tuned"})


@pytest.mark.slow
def test_files_that_a_model_names_but_does_not_load_are_no_change():
    body = "from used import OFFSET; level = OFFSET + int(Path(self.folder, 'a.pt').read_text())"
    top = "def other_model():\n    import unused\n"
    write({"model.py": define_method("ours", body, top, "folder: str = 'ckpts'"), "used.py": "OFFSET = 1"})
    write({"ckpts/a.pt": 100, "ckpts/b.pt": 1, "unused.py": ""})
    generate("out")
    write({"ckpts/b.pt": 2, "ckpts/c.pt": 3, "unused.py": "EDITED = True"})
    assert get_means(generate("out", seeds=[0, 1])) == {"ours": 101}
    write({"ckpts/a.pt": 200, "used.py": "OFFSET = 2"})
    with pytest.raises(ConfigError, match=r"from before ckpts/a.pt, used.py changed"):
        generate("out")


@pytest.mark.slow
def test_an_edited_plugin_generates_again_unless_the_edit_is_accepted(capsys):
    def edit(offset):
        write({"model.py": MODEL.replace("level = ", f"level = {offset} + ")})

    edit(0)
    generate("out")
    edit(1)
    assert get_means(generate("out")) == {"ours": 101}
    assert "model.py changed, so ours generates its videos again" in capsys.readouterr().err
    for offset in (2, 3):  # The levels show that nothing is generated.
        edit(offset)
        assert get_means(generate("out", accept_changes=True)) == {"ours": 101}
        assert get_means(generate("out")) == {"ours": 101}
    assert get_means(generate("out", seeds=[0, 1])) == {"ours": 102}
    assert "different versions" not in capsys.readouterr().err
    assert [change.files for change in Store("out").info().accepted_changes] == [("model.py",)] * 2
    assert get_means(generate("out", seeds=[0, 1], redo="all")) == {"ours": 103}
    assert get_means(generate("out", seeds=[0, 1])) == {"ours": 103}


@pytest.mark.slow
def test_reverting_an_edit_restores_its_videos_and_announces_no_work(capsys):
    generate("out")
    written = {file: file.stat().st_mtime_ns for file in Path("out/cells").rglob("*.mkv")}
    write({"model.py": MODEL.replace("level = ", "level = 1 + ")})
    assert get_means(generate("out")) == {"ours": 101}
    capsys.readouterr()
    write({"model.py": MODEL})
    assert get_means(generate("out")) == {"ours": 100}
    assert "--accept-changes" not in capsys.readouterr().err
    assert [file.stat().st_mtime_ns for file in written] == [*written.values()] != []


@pytest.mark.slow
def test_a_safetensors_file_that_the_code_names_is_watched():
    write({"model.py": define_method("ours", "level = 100 + Path('model.safetensors').stat().st_size")})
    for out, size in (("a", 10), ("b", 20)):
        train(0, "model.safetensors", size)
        generate(out)
    assert load_means("a", "b") == {"ours": 110, "ours_b": 120}


LOADERS = {
    "safetensors": ("model.safetensors", "load_file(HERE / 'ckpt' / ('model' + '.safetensors'))['level'][0]"),
    "safe_open": ("model.safetensors", "safe_open(Path('train.yaml').read_text(), 'np').get_tensor('level')[0]"),
    "newest file": ("step200.pt", "max(HERE.glob('logs/*.pt')).read_text()"),
    "newest folder": ("step200/model.pt", "Path('../runs', max(os.listdir('../runs')), 'model.pt').read_text()"),
    "resolved link": ("last.pt", "(HERE / 'ckpt' / 'last.pt').resolve().read_text()"),
    "outside": ("pytorch_model.bin", "Path('../weights/pytorch_model.bin').read_text()"),
}


def save_checkpoints(level):
    Path("ckpt").mkdir(exist_ok=True)
    save_file({"level": np.array([level])}, "ckpt/model.safetensors")
    write(
        dict.fromkeys((f"logs/step{level}.pt", f"../runs/step{level}/model.pt", "../weights/pytorch_model.bin"), level)
    )
    Path("ckpt/last.pt").unlink(missing_ok=True)
    Path("ckpt/last.pt").symlink_to(f"../logs/step{level}.pt")


@pytest.mark.slow
def test_check_lists_every_watched_file_that_a_setting_names(capsys):
    named = ["echo.npy", "start.mp4", "style", "words.txt"]
    read = [f"data/{number}.txt" for number in range(20)]  # More than are listed, and all sort before the named ones.
    write(dict.fromkeys([*named, *read, "notes.log"], 100))
    fields = f"echo: Path = Path({named[0]!r}); others: tuple[str, ...] = {(*named[1:], 'notes.log')}"
    body = f"level = max(int(Path(name).read_text()) for name in [self.echo, *self.others, *{read}])"
    write({"model.py": define_method("ours", body, fields=fields)})
    assert call("check", "model.py", "--size", "16") == 0
    output = " ".join(capsys.readouterr().out.split())
    assert f"watched checkpoints and named files: {', '.join(named)}. To add" in output
    assert "other watched files: data/0.txt" in output


@pytest.mark.slow
@pytest.mark.parametrize("way", LOADERS)
def test_a_checkpoint_that_only_the_running_code_reveals_is_watched(way, monkeypatch, capsys):
    file, expression = LOADERS[way]
    imports = "import os\nfrom pathlib import Path\nfrom safetensors import safe_open\n"
    imports += "from safetensors.numpy import load_file\nHERE = Path(__file__).parent\n"
    write({"project/sampler.py": f"{imports}def load(): return int({expression})"})
    write({"project/model.py": define_method("ours", "import sampler; level = sampler.load()")})
    write({"project/train.yaml": "ckpt/model.safetensors"})
    monkeypatch.chdir("project")
    save_checkpoints(100)
    assert call("check", "model.py", "--size", "16") == 0
    assert file.replace("200", "100") in capsys.readouterr().out
    generate("early")
    generate("early")
    assert "warning" not in capsys.readouterr().err
    save_checkpoints(200)
    with pytest.raises(ConfigError, match=f"2 videos of ours from before .*{file}"):
        generate("early")
    generate("late")
    assert load_means("early", "late") == {"ours": 100, "ours_late": 200}
    capsys.readouterr()
    generate("early", redo="all")
    for older in ("logs/step100.pt", "../runs/step100/model.pt"):
        os.utime(older, (2**32, 2**32))
    generate("early")
    assert "warning" not in capsys.readouterr().err


@pytest.mark.slow
def test_other_videos_from_the_same_files_are_not_dropped_in_silence(monkeypatch, capsys):
    write({"model.py": define_method("ours", "import os; level = int(os.environ['LEVEL'])")})
    for out, level in (("a", "100"), ("b", "200")):
        monkeypatch.setenv("LEVEL", level)
        generate(out)
    assert load_means("a", "b") == {"ours": 100}
    assert "ours has different videos in a and b" in capsys.readouterr().err


@pytest.mark.slow
def test_files_that_a_plugin_writes_are_no_part_of_it(capsys):
    body = "Path(self.cache).write_text(request.prompt); Path(self.cache).read_text(); level = 100"
    write({"model.py": define_method("ours", body, fields="cache: str = 'cache.pt'"), "cache.pt": "old"})
    generate("out")
    generate("out")
    assert "warning" not in capsys.readouterr().err


@pytest.mark.usefixtures("large_files")
def test_a_large_checkpoint_is_hashed_once(monkeypatch):
    monkeypatch.setattr("bench._system.file_state.TIMESTAMP_RESOLUTION", -1)
    train(100, size=10_000)
    first = file_versions.FileVersion(Path("last.ckpt")).fingerprint
    digest = hashlib.sha256(Path("last.ckpt").read_bytes()).hexdigest()[:16]
    assert first.endswith(digest)
    entry = file_versions.locate_cache_entry("fingerprints", str(Path("last.ckpt").resolve()))
    entry.write_text(entry.read_text().replace(digest, "0" * 16))
    assert file_versions.FileVersion(Path("last.ckpt")).fingerprint.endswith("0" * 16)
    os.utime("last.ckpt", (1, 1))
    assert file_versions.FileVersion(Path("last.ckpt")).fingerprint.endswith(digest)


METRICS = {
    "formula.py": ("OFFSET = {}", define_metric("levels += importlib.import_module('formula').OFFSET")),
    "head.pt": ("{}", define_metric("levels += int((HERE / self.head).read_text())", fields="head: str = 'head.pt'")),
}


@pytest.mark.slow
@pytest.mark.parametrize("file", METRICS)
def test_a_changed_metric_is_refused_until_its_whole_column_is_scored_again(file):
    content, plugin = METRICS[file]
    write({"scoring/level.py": plugin, f"scoring/{file}": content.format(1)})
    write({"other.py": define_method("other", "level = 50")})
    assert get_means(run("ours", "model.py")) == {"ours": 101}
    write({f"scoring/{file}": content.format(2)})
    for method, plugin_file in (("ours", "model.py"), ("other", "other.py")):
        with pytest.raises(ConfigError, match=f"1 score of level from before {file} changed") as refusal:
            run(method, plugin_file)
    assert call(*shlex.split(refusal.value.remedies["To score only level again"])[3:]) == 0
    assert get_means(run("other", "other.py")) == {"ours": 102, "other": 52}


@pytest.mark.slow
@pytest.mark.parametrize("file", ["formula.py", "level.py"])
def test_an_accepted_edit_of_a_metric_keeps_its_scores(file):
    plugin = define_metric("levels += OFFSET + 1", "from formula import OFFSET")
    write({"scoring/level.py": plugin, "scoring/formula.py": "OFFSET = 0 + 1"})
    generate("out")
    video = next(Path("out/cells/ours").glob("*.mkv"))
    options = {"metrics": "level", "plugins": "scoring/level.py", "out": "scores", "executor": "serial"}
    bench.score(video, method="first", **options)
    Path("scoring", file).write_text(Path("scoring", file).read_text().replace("+ 1", "+ 11"))
    with pytest.raises(ConfigError, match=f"{file} changed.*accept_changes=True"):
        bench.score(video, method="second", **options)
    assert get_means(bench.score(video, method="first", accept_changes=True, **options)) == {"first": 102}
    assert get_means(bench.score(video, method="second", **options)) == {"first": 102, "second": 112}
    assert not find_other_settings(gather([Store("scores")]).records, "level")
    assert [change.section for change in Store("scores").info().accepted_changes] == ["metrics.level"]
    Path("scoring", file).write_text(Path("scoring", file).read_text() + "  # edited again")
    with pytest.raises(ConfigError, match=r"scores? of level"):
        bench.score(video, method="third", **options)


@pytest.mark.slow
def test_an_edited_metric_file_scores_the_command_s_videos_again():
    generate("out")
    write({"scoring/level.py": define_metric("levels += 1")})
    assert get_means(generate("out")) == {"ours": 101}


@pytest.mark.slow
def test_scores_without_fingerprints_are_kept():
    content, plugin = "OFFSET = {}", define_metric("levels += OFFSET", "from formula import OFFSET")
    write({"scoring/level.py": plugin, "scoring/formula.py": content.format(1)})
    generate("out")
    rewrite_records(
        "out", lambda record: replace(record, scores={"level": replace(record.scores["level"], fingerprints={})})
    )
    write({"scoring/formula.py": content.format(2)})
    assert get_means(generate("out")) == {"ours": 101}


@pytest.mark.slow
def test_a_score_of_the_replaced_video_is_not_kept():
    write({"scoring/level.py": define_metric("assert levels[0] < 150")})
    generate("out")
    train(200)
    assert set(generate("out", redo="all").query("metric == 'level'")["status"]) == {"failed"}


@pytest.mark.slow
def test_a_moved_project_is_unchanged_and_still_watched(tmp_path, monkeypatch, capsys):
    body = "sys.path.insert(0, str(HERE / 'src')); from sampler import LEVEL as level"
    write({"old/model.py": define_method("ours", body), "old/src/sampler.py": "LEVEL = 100"})
    monkeypatch.chdir("old")
    generate("out")
    shutil.copytree(tmp_path / "old", tmp_path / "new", copy_function=shutil.copy)
    monkeypatch.chdir(tmp_path / "new")
    write({"../old/src/sampler.py": "LEVEL = 150"})
    generate("out")
    assert "warning" not in capsys.readouterr().err
    write({"src/sampler.py": "LEVEL = 200"})
    with pytest.raises(ConfigError, match=r"sampler.py changed"):
        generate("out")


FEATURE_METRIC = """
from dataclasses import dataclass
import numpy as np
import formula
from metrics.api import Score, metric
from metrics.features.base import FeatureReader

@dataclass(frozen=True)
class Constant:
    def identity(self, prompt): return "constant"
    def load(self): return self
    def begin(self, prompt): return self
    def update(self, frames): pass
    def arrays(self): return {"value": np.array([formula.VALUE])}

@metric(name="level", title="level", unit="", better="neither", version="1")
@dataclass
class Level(FeatureReader):
    def features(self): return (Constant(),)
    def read(self, tables, video): return Score(float(tables[Constant()]["value"][0]))
    def window(self, series, start, stop): return None
"""


def test_cached_features_of_a_changed_metric_are_not_used():
    write({"feature.py": FEATURE_METRIC})
    run("ours", "model.py")
    (video,) = Path("out/cells/ours").glob("*.mkv")
    for value in (1, 2):
        write({"formula.py": f"VALUE = {value}"})
        scores = bench.score(video, method="ours", metrics="level", plugins=["feature.py"], out=f"scores{value}")
        assert get_means(scores) == {"ours": value}
