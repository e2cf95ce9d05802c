"""Runs in object storage. A loopback moto server simulates S3, and an fsspec folder simulates other backends."""

import time
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.planning.grid import plan
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.inspection.verify import verify
from bench.store.store import Store, open_store
from generators.api import InitialChunk
from tests.support import stores
from tests.support.commands import ClosingLine, call, read_closing_line

pytestmark = pytest.mark.usefixtures("shared_imports")


GRID = ["--methods", "still,pan", "--prompts", "1", "--frames", "20", "--set", "run.metrics=['scuts']"]
GRID += ["--set", "video.height=32", "--set", "video.width=32"]

FAULTY = """
from dataclasses import dataclass
from generators.api import method

@method(name="faulty", title="Faulty", paper="", licence="none", continues_start=True)
@dataclass
class Faulty:
    def generate(self, request, start):
        yield 1 / 0
"""


@pytest.fixture(scope="module")
def endpoint() -> Iterator[str]:
    """Yield the address of a loopback S3 server."""
    server = pytest.importorskip("moto.server", reason="the extra `dev` brings moto").ThreadedMotoServer("127.0.0.1", 0)
    pytest.importorskip("s3fs", reason="the extra `remote` is not installed")
    server.start()
    host, port = server.get_host_and_port()
    yield f"http://{host}:{port}"
    server.stop()


@pytest.fixture
def bucket(endpoint: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[str]:
    """Yield the URL of an empty bucket."""
    import fsspec

    for name, value in {
        "AWS_ACCESS_KEY_ID": "key",
        "AWS_SECRET_ACCESS_KEY": "secret",
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_ENDPOINT_URL": endpoint,
    }.items():
        monkeypatch.setenv(name, value)
    monkeypatch.chdir(tmp_path)
    fsspec.get_filesystem_class("s3").clear_instance_cache()  # connected to the server of other tests
    files = fsspec.filesystem("s3")
    files.mkdir("bench-test")
    yield "s3://bench-test"
    files.rm("bench-test", recursive=True)


def lay_start(location: str) -> None:
    """Store the first chunk, so that no text-to-video model is needed."""
    profile = load_profile("mini", ["video.num_frames=20", "video.height=32", "video.width=32", "run.metrics=[]"])
    for cell in plan(find_plugins(), profile, methods="still", prompts="1").cells:
        frames = np.random.default_rng(0).integers(0, 256, (8, 32, 32, 3), np.uint8)
        if isinstance(store := open_store(location), Store) and "://" not in location:
            (store.path / "starts").mkdir(parents=True)
        store.first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 10.0, {})


def objects(location: str, detail: str = "size") -> dict[str, Any]:
    import fsspec

    files, root = fsspec.core.url_to_fs(location, use_listings_cache=False)
    files.invalidate_cache()
    return {path.removeprefix(root + "/"): about[detail] for path, about in files.find(root, detail=True).items()}


@pytest.mark.slow
@pytest.mark.parametrize("executor", ["serial", "processes"])
def test_a_run_in_a_bucket_equals_a_run_in_a_folder(
    bucket: str, executor: str, capsys: pytest.CaptureFixture[str]
) -> None:
    remote_url = f"{bucket}/runs/one"
    lay_start(remote_url)
    lay_start("here")
    options = ["--executor", executor, "--workers", "1" if executor == "serial" else "2"]
    assert call("run", *GRID, *options, "--out", remote_url) == 0
    last = read_closing_line(capsys.readouterr().out.splitlines()[-1])
    assert last == ClosingLine(remote_url, {"ok": 2}, f"python -m bench report {remote_url}")
    assert call("run", *GRID, "--executor", "serial", "--out", "here") == 0
    records, expected = open_store(remote_url).records(), Store("here").records()
    assert [(r.key, r.video_sha256) for r in records] == [(r.key, r.video_sha256) for r in expected]
    assert {name for name in objects(remote_url) if name.startswith("cells/")} == {
        path.relative_to("here").as_posix() for path in Path("here").glob("cells/*/*")
    }
    capsys.readouterr()
    before = objects(remote_url, "LastModified")
    time.sleep(1)  # Upload times are whole seconds.
    assert call("run", *GRID, *options, "--out", remote_url) == 0
    assert "videos]" not in capsys.readouterr().err
    assert call("run", *GRID, *options, "--out", remote_url, "--set", "run.metrics=['scuts','exposure']") == 0
    assert {len(record.scores) for record in open_store(remote_url).records()} == {2}
    uploaded_again = {name for name, when in objects(remote_url, "LastModified").items() if when != before.get(name)}
    assert {Path(name).suffix for name in uploaded_again if name.startswith(("cells/", "starts/"))} == {".json"}


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_the_report_of_a_bucket_is_written_beside_the_run(bucket: str, capsys: pytest.CaptureFixture[str]) -> None:
    remote_url = f"{bucket}/run"
    lay_start(remote_url)
    assert call("run", *GRID, "--executor", "serial", "--out", remote_url) == 0
    capsys.readouterr()
    assert call("report", "--out", remote_url) == 0
    assert capsys.readouterr().out.endswith(f"Open {remote_url}/report/index.html\n")
    assert "report/index.html" in objects(remote_url)


@pytest.mark.slow
def test_external_videos_are_scored_into_a_bucket(bucket: str, capsys: pytest.CaptureFixture[str]) -> None:
    remote_url = f"{bucket}/scores"
    for name, level in (("a.mkv", 10), ("b.mkv", 30)):
        with VideoWriter(Path(name), 8.0) as video:
            video.write(np.full((12, 32, 32, 3), level, np.uint8))
    words = ["score", "a.mkv", "b.mkv", "--metrics", "scuts", "--no-cache", "--executor", "serial", "--out", remote_url]
    assert call(*words, "--dry-run") == 0
    assert "2 videos to score, 0 to score again, by this process" in capsys.readouterr().out
    assert objects(remote_url) == {}
    assert call(*words) == 0
    last = read_closing_line(capsys.readouterr().out)
    assert last == ClosingLine(remote_url, {"ok": 2}, f"python -m bench report {remote_url}")
    records = open_store(remote_url).records()
    assert [record.source for record in records] == [str(Path(name).absolute()) for name in ("a.mkv", "b.mkv")]
    before = objects(remote_url)
    assert set(before) == {"run.json", *(f"cells/{record.method}/{record.key}.json" for record in records)}
    Path("b.mkv").rename("c.mkv")  # not scored again: its content is known, and its new path is kept
    assert call(*[word.replace("b.mkv", "c.mkv") for word in words]) == 0
    assert "videos]" not in capsys.readouterr().err
    assert {Path(record.source).name for record in open_store(remote_url).records()} == {"a.mkv", "c.mkv"}
    assert call("report", "--out", remote_url) == 0
    assert "report/index.html" in objects(remote_url)


@pytest.mark.slow
def test_failures_are_logged_in_the_bucket(bucket: str) -> None:
    import fsspec

    remote_url = f"{bucket}/run"
    lay_start(remote_url)
    for version in (1, 2, 2):  # The same error of the same video is logged once.
        Path("plugin.py").write_text(f"{FAULTY}\nVERSION = {version}\n")
        words = ("--methods", "faulty", "--plugin", "plugin.py", "--executor", "serial", "--redo", "failed")
        assert call("run", *GRID, *words, "--out", remote_url) == 1
    log = fsspec.filesystem("s3").cat_file(f"{remote_url}/run.log").decode()
    assert log.count("ZeroDivisionError: division by zero\n") == 2


@pytest.mark.slow
def test_a_missing_or_corrupt_video_in_a_bucket_is_regenerated(bucket: str, capsys: pytest.CaptureFixture[str]) -> None:
    import fsspec

    remote_url = f"{bucket}/run"
    lay_start(remote_url)
    assert call("run", *GRID, "--executor", "serial", "--out", remote_url) == 0
    before = objects(remote_url)
    first, second = (name for name in before if name.startswith("cells/") and name.endswith(".mkv"))
    fsspec.get_filesystem_class("s3").clear_instance_cache()  # connected to the server of other tests
    files = fsspec.filesystem("s3")
    files.rm_file(f"{remote_url}/{first}")
    files.pipe_file(f"{remote_url}/{second}", b"torn")
    capsys.readouterr()
    assert call("run", *GRID, "--executor", "serial", "--out", remote_url) == 0
    assert "the video is missing" in (stderr := capsys.readouterr().err)
    assert "the video has 4 bytes" in stderr
    after = objects(remote_url)
    assert {first: before[first], second: before[second]} == {first: after[first], second: after[second]}


@pytest.mark.parametrize(
    ("address", "code", "words"),
    [
        ("s3://no-such-bucket/run", 4, "s3://no-such-bucket/run: the storage, asked to write run.json, raised"),
        ("nonsense://a/b", 2, "--out nonsense://a/b: Protocol not known: nonsense"),
    ],
)
def test_an_unwritable_bucket_gives_a_one_line_error(
    bucket: str, capsys: pytest.CaptureFixture[str], address: str, code: int, words: str
) -> None:
    assert call("run", *GRID, "--executor", "serial", "--out", address) == code
    error = capsys.readouterr().err
    assert words in error
    assert "Traceback" not in error


def test_any_fsspec_url_is_accepted(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    remote_url = f"file://{tmp_path}/run"
    lay_start(remote_url)
    assert call("run", *GRID, "--executor", "serial", "--out", remote_url) == 0
    assert len(Store("run").records()) == 2
    assert call("verify", remote_url) == 0
    (video,) = Path("run").glob("cells/still/*.mkv")
    content = bytearray(video.read_bytes())
    content[-1] ^= 1
    video.write_bytes(content)
    assert call("verify", remote_url) == 4


def test_missing_storage_package_is_named_in_the_error() -> None:
    with pytest.raises(ConfigError, match="gcsfs"):
        open_store("gs://bucket/run")


@pytest.mark.slow
def test_reading_a_bucket_leaves_no_copies_of_its_videos(bucket: str) -> None:
    writer = open_store(bucket)
    writer.open(stores.info("run", ["still"]))
    frames = np.zeros((4, 16, 16, 3), np.uint8)
    writer.first_chunks.publish("first", InitialChunk(frames, frames), 8.0, {})
    for prompt in stores.PROMPTS:
        record = stores.record("still", prompt, 1.0)
        video = stores.write_flat_video(writer.video_path(record), 9)
        writer.save(replace(record, video_sha256=file_digest(video), video_bytes=video.stat().st_size))
    reader = open_store(bucket)
    assert verify(reader).sentence() == "3 records, 3 videos, 1 first chunks: all intact"
    assert list(reader.path.rglob("*.mkv")) == []

    record = reader.records()[0]
    unfinished = reader.frames(record)
    next(unfinished)
    assert sum(map(len, reader.frames(record))) == 24
    assert list(reader.path.rglob("*.mkv")) == [reader.video_path(record)]  # the other reader still needs it
    unfinished.close()
    assert list(reader.path.rglob("*.mkv")) == []


@pytest.mark.slow
def test_records_in_a_bucket_are_ordered_by_their_upload(bucket: str) -> None:
    writer = open_store(bucket)
    writer.open(stores.info("run", ["still"]))
    fox, otter, _ = stores.PROMPTS
    writer.save(stores.record("still", otter, 1.0))
    time.sleep(1.1)  # S3 stores whole seconds.
    writer.save(stores.record("still", fox, 1.0))
    assert [record.prompt for record in open_store(bucket).records_of_methods(["still"])] == [otter, fox]


@pytest.mark.slow
def test_a_metric_is_added_to_the_videos_in_a_bucket(bucket: str, capsys: pytest.CaptureFixture[str]) -> None:
    import fsspec

    url = f"{bucket}/run"
    lay_start(url)
    assert call("run", *GRID, "--executor", "serial", "--out", url) == 0
    assert call("score", "--metrics", "flickering", "--workers", "2", "--out", url) == 0
    video = f"{url}/cells/still/{open_store(url).records()[0].key}.mkv"
    fsspec.filesystem("s3").rm(video)
    assert call("score", "--metrics", "exposure", "--out", url) == 1
    assert f"{video}: the video is missing" in capsys.readouterr().err
    scored = [{name for name, score in r.scores.items() if score.status == "ok"} for r in open_store(url).records()]
    assert scored == [{"scuts", "flickering"}, {"scuts", "flickering", "exposure"}]
