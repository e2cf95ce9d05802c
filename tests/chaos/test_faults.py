"""Intermittent storage failures, in a folder or a bucket, lose nothing and regenerate no finished video.

A run is repeatedly extended and rescored while some reads and writes fail. However each command ends, repeating it
without faults gives the records of an undisturbed run.
"""

from __future__ import annotations

import itertools
import logging
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bench.store.store import open_store
from tests.chaos.conftest import Extent
from tests.chaos.disturbed import hurried, options
from tests.chaos.faulty_bucket import faulty_server
from tests.chaos.storm import image, litter, plugin
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, call, environment, lay_out, lay_starts

pytestmark = pytest.mark.chaos

EVERY = 10
"""One in this many file system calls in the folder fails."""

SHARE = 0.2
"""The fraction of bucket requests that fail."""


@pytest.fixture
def finished(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the folder of a finished run."""
    lay_out(tmp_path, plugin(0.0))
    lay_starts(tmp_path)
    monkeypatch.chdir(tmp_path)
    assert call(*arguments(methods="walk,still")) == 0
    return tmp_path / "out"


def test_failing_system_calls_lose_no_results(finished: Path, extent: Extent) -> None:
    if shutil.which("cc") is None:
        pytest.skip("there is no C compiler")
    library = Path("faults.so").absolute()
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("faults.c"), "-ldl"], check=True)
    faults = {"ROOT": finished, "SEED": extent.seed, "EVERY": 0, "LOG": Path("faults.log").absolute()}
    ran = subprocess.run(
        [sys.executable, "-m", "tests.chaos.disturbed", str(extent.faults), str(EVERY), finished],
        env=environment() | {f"FAULTS_{name}": str(value) for name, value in faults.items()} | {"LD_PRELOAD": library},
        capture_output=True,
        text=True,
        timeout=1800,
        check=False,
    )
    assert ran.returncode == 0, ran.stderr
    print(ran.stdout.splitlines()[-1])
    assert call(*arguments(*options(0), methods="walk,still")) == 0
    assert litter(finished) == []
    shutil.copytree("out/starts", "clean/starts")
    assert call(*arguments(*options(0), methods="walk,still", out="clean")) == 0
    assert image(finished) == image(Path("clean"))


HOARDS = '''
KEPT = []

@method(name="hoards", title="Hoards", paper="", licence="none", continues_start=True)
@dataclass
class Hoards:
    """Opens files until no descriptor is left, and keeps them."""

    def generate(self, request, start):
        import resource

        resource.setrlimit(resource.RLIMIT_NOFILE, (200, 200))
        try:
            while True:
                KEPT.append(open("/dev/null"))
        except OSError:
            yield np.repeat(start.frames[-1:], request.num_frames - len(start.frames), axis=0)
'''

HURRIED = """
import sys
from tests.chaos.disturbed import hurried
from tests.support.tiny_grid import call
with hurried():
    sys.exit(call(*sys.argv[1:]))
"""


def test_a_run_resumes_after_running_out_of_file_descriptors(finished: Path) -> None:
    """Regression test: the run used to wait for its own locks."""
    Path("plugin.py").write_text(WALK + HOARDS + BRIGHTNESS)
    words = arguments("--seeds", "0,1", methods="still,hoards,walk")
    ran = subprocess.run(
        [sys.executable, "-c", HURRIED, *words],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert ran.returncode == 4, ran.stderr
    assert "Too many open files" in ran.stderr
    assert {record.status for record in open_store(str(finished)).records()} == {"ok"}
    assert call(*arguments("--seeds", "0,1", methods="still,walk")) == 0


def test_failing_bucket_requests_lose_no_results(
    finished: Path, extent: Extent, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("moto.server", reason="the extra `dev` brings moto")
    s3fs = pytest.importorskip("s3fs", reason="the extra `remote` is not installed")
    monkeypatch.setattr(s3fs.S3FileSystem, "retries", 1)  # otherwise its own retries hide most faults
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    there = "s3://faulty-bucket/run"
    with faulty_server(extent.seed) as (endpoint, bucket):
        for name, value in {
            "AWS_ACCESS_KEY_ID": "key",
            "AWS_SECRET_ACCESS_KEY": "secret",
            "AWS_DEFAULT_REGION": "us-east-1",
            "AWS_ENDPOINT_URL": endpoint,
            "FSSPEC_S3_CONFIG_KWARGS": '{"read_timeout": 1, "retries": {"max_attempts": 0}}',
        }.items():
            monkeypatch.setenv(name, value)
        files = s3fs.S3FileSystem(skip_instance_cache=True, use_listings_cache=False)
        files.mkdir("faulty-bucket")
        files.put(str(finished), there, recursive=True)

        def written() -> dict[str, object]:
            """Return the modification time of every finished video."""
            found = files.find(there, detail=True)
            videos = {name: about for name, about in found.items() if name.endswith(".mkv") and "/cells/" in name}
            return {n: about["LastModified"] for n, about in videos.items() if n.replace(".mkv", ".json") in found}

        for number in itertools.count():
            before, bucket.share = written(), SHARE
            with hurried():
                assert call(*arguments(*options(number), methods="walk,still", out=there)) in (0, 4)
            bucket.share = 0.0
            assert before.items() <= written().items(), "a finished video was made again, or lost"
            if bucket.seen.total() >= extent.faults:
                break
        assert call(*arguments(*options(0), methods="walk,still", out=there)) == 0
        assert call(*arguments(*options(0), methods="walk,still")) == 0  # in the undisturbed folder
        made, wanted = open_store(there).records(), open_store(str(finished)).records()
        assert [(r.key, r.video_sha256, r.scores) for r in made] == [(r.key, r.video_sha256, r.scores) for r in wanted]
        print(f"{dict(bucket.seen)} in {number + 1} commands")
