"""A URL either works or gets an error that shows the way. It never becomes a local folder."""

from pathlib import Path

import numpy as np
import pytest

import bench
import metrics
from bench.errors import ConfigError
from bench.store.store import open_store
from metrics.errors import VideoError
from metrics.features.cache import FeatureCache
from tests.support.commands import call


@pytest.fixture(autouse=True)
def workdir(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("rows.csv").write_text("path,prompt\ns3://bucket/0.mp4,a red fox\n")


@pytest.mark.parametrize(
    "command",
    [
        *("score URL", "score URL/*.mp4", "score rows.csv", "score --manifest URL.csv", "score . --prompts URL.txt"),
        *("score . --timing URL.csv", "score . --import ours=URL.json", "score . --reference URL"),
        *("run --profile URL.toml", "run --plugin URL.py", "run --score-prompt URL.txt", "breaks URL.mp4"),
        *("report URL.zip --out page", "compare URL.zip URL.zip", "judge URL.json", "judge a.json --run URL"),
        *("judge a.json --report URL", "audit URL.csv", "check URL.py", "run --set run.prompts=URL.txt"),
    ],
)
def test_an_input_needs_a_local_copy(command, capsys):
    assert call(*command.replace("URL", "s3://bucket/a").split()) == 2
    error = capsys.readouterr().err
    assert "s3://bucket/" in error
    assert "local copy" in error


@pytest.mark.parametrize(
    "command",
    [
        *("score . --json URL.json", "report run --out URL", "report run --bundle URL.zip", "validate --out URL"),
        *("compare a b --json URL.json", "compare a b --junit URL.xml", "compare a b --markdown URL.md"),
    ],
)
def test_an_output_is_refused_even_if_an_earlier_release_left_its_folder(command, capsys):
    Path("s3:/bucket").mkdir(parents=True)
    assert call(*command.replace("URL", "s3://bucket/a").split()) == 2
    assert "upload it afterward" in capsys.readouterr().err
    assert not list(Path("s3:/bucket").iterdir())


@pytest.mark.parametrize("kind", [str, Path])
@pytest.mark.parametrize(
    "function",
    [
        lambda url: bench.score([url]),
        lambda url: bench.run("still", url),
        lambda url: bench.report("run", out=url),
        lambda url: bench.report("run", bundle=url),
        lambda url: bench.Monitor(profile=url),
        lambda url: metrics.score(url, metrics="scuts"),
        bench.load,
    ],
)
def test_the_python_functions_recognize_a_url(function, kind):
    with pytest.raises((ConfigError, VideoError), match=r"s3://bucket/a\.zip is a URL"):
        function(kind("s3://bucket/a.zip"))
    assert not Path("s3:").exists()


def test_a_path_object_names_a_bucket_unless_an_earlier_release_stored_a_run_there():
    path = Path("memory://bucket/run")
    assert open_store(str(path)).location == "memory://bucket/run"
    path.mkdir(parents=True)
    (path / "run.json").write_text("{}")
    assert open_store(str(path)).path == path


@pytest.mark.slow
@pytest.mark.parametrize("kind", [str, Path])
def test_a_monitor_stores_its_scores_in_a_bucket(kind, tmp_path):
    monitor = bench.Monitor(kind(f"file://{tmp_path}/bucket"), profile="gate", metrics="scuts")
    monitor.log(1, np.random.default_rng(0).integers(0, 256, (16, 32, 32, 3), np.uint8))
    assert set(bench.load("bucket")["method"]) == {"step_0000001"}
    assert not Path("file:").exists()


def test_a_feature_cache_at_a_url_is_disabled():
    with pytest.warns(UserWarning, match="is a URL"):
        assert not FeatureCache(Path("s3://bucket/features")).usable
    assert not Path("s3:").exists()
