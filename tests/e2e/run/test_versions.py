"""No row or column silently mixes two versions of a checkpoint or a module."""

import hashlib
import os
import re
import shutil
import sys
import zipfile
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
from safetensors.numpy import save_file

import bench
from bench.analysis.ranking.mismatches import find_other_settings
from bench.analysis.records.sources import gather
from bench.config.importing import file_versions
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
@pytest.mark.usefixtures("blank_figures")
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
def test_a_resumed_folder_that_mixes_checkpoints_says_so(capsys):
    generate("out", shard="1/2")
    train(200)
    generate("out", shard="2/2")
    warning = "come from different versions of last.ckpt"
    assert warning in capsys.readouterr().err
    bench.load("out")
    assert warning in capsys.readouterr().err
    generate("new")
    assert any(warning in note for note in bench.compare("out", "new").notes)


@pytest.mark.slow
@pytest.mark.parametrize("folder", [".", "../weights"])
def test_a_checkpoint_that_the_code_names_is_watched(folder, monkeypatch, capsys):
    write({"project/model.py": define_method("ours", f"level = int((HERE / '{folder}/best.pt').read_text())")})
    monkeypatch.chdir("project")
    for level in (100, 200):
        train(level, f"{folder}/best.pt")
        generate("out")
    assert "best.pt changed after ours generated 2 videos" in capsys.readouterr().err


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
    generate("early")
    assert re.search(f"{file}.* changed after ours generated 2 videos", capsys.readouterr().err)
    generate("late")
    assert load_means("early", "late") == {"ours": 100, "ours_late": 200}
    capsys.readouterr()
    generate("early", redo="all")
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
def test_a_changed_metric_scores_again_and_older_scores_are_not_compared(file, capsys):
    content, plugin = METRICS[file]
    write({"scoring/level.py": plugin, f"scoring/{file}": content.format(1)})
    write({"other.py": define_method("other", "level = 50")})
    assert get_means(run("ours,other", "model.py", "other.py")) == {"ours": 101, "other": 51}
    write({f"scoring/{file}": content.format(2)})
    assert get_means(run("ours", "model.py")) == {"ours": 102, "other": 51}
    assert f"The scores of level come from different versions of {file}" in capsys.readouterr().err
    assert find_other_settings(gather([Store("out")]).records, "level") == {"other"}
    assert get_means(run("other", "other.py")) == {"ours": 102, "other": 52}
    messages = capsys.readouterr().err
    assert "Reused 1 of 1" in messages
    assert "warning" not in messages


@pytest.mark.slow
def test_scores_of_an_earlier_release_are_kept_and_compared_by_time(capsys):
    content, plugin = "OFFSET = {}", define_metric("levels += OFFSET", "from formula import OFFSET")
    write({"scoring/level.py": plugin, "scoring/formula.py": content.format(1)})
    generate("out")
    rewrite_records(
        "out", lambda record: replace(record, scores={"level": replace(record.scores["level"], fingerprints={})})
    )
    generate("out")
    assert "warning" not in capsys.readouterr().err
    write({"scoring/formula.py": content.format(2)})
    os.utime("scoring/formula.py", (2**32, 2**32))
    assert get_means(generate("out")) == {"ours": 101}
    assert "formula.py changed after an earlier release computed level" in capsys.readouterr().err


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
    generate("out")
    assert "sampler.py changed after" in capsys.readouterr().err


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
        scores = bench.score(video, method="ours", metrics="level", plugins=["feature.py"], out="scores")
        assert get_means(scores) == {"ours": value}
