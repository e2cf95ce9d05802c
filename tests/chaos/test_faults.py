"""Intermittent storage failures, in a folder or a bucket, lose nothing and regenerate no finished video.

A run is repeatedly extended and rescored while some reads and writes fail. However each command ends, repeating it
without faults gives the records of an undisturbed run.
"""

import itertools
import logging
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from bench.store.store import open_store
from tests.chaos.conftest import SuiteSize
from tests.chaos.faulty_bucket import faulty_server
from tests.chaos.run_with_faults import rescore_options, short_retry_delays
from tests.chaos.slow_plugin import plugin_source
from tests.chaos.snapshots import leftover_files, snapshot_results
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, environment, write_first_chunks, write_inputs

pytestmark = [pytest.mark.chaos, pytest.mark.slow, pytest.mark.usefixtures("shared_imports")]

FAILURE_INTERVAL = 10
"""One in this many file system calls in the folder fails."""

FAILURE_RATE = 0.2
"""The fraction of bucket requests that fail."""


@pytest.fixture
def finished_run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return the folder of a finished run."""
    write_inputs(tmp_path, plugin_source(0.0))
    write_first_chunks(tmp_path)
    monkeypatch.chdir(tmp_path)
    assert call(*arguments(methods="walk,still")) == 0
    return tmp_path / "out"


@pytest.mark.skipif(sys.platform != "linux", reason="injects faults with LD_PRELOAD and /proc")
def test_failing_system_calls_lose_no_results(finished_run: Path, extent: SuiteSize) -> None:
    if shutil.which("cc") is None:
        pytest.skip("there is no C compiler")
    library = Path("faults.so").absolute()
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_name("faults.c"), "-ldl"], check=True)
    faults = {"ROOT": finished_run, "SEED": extent.seed, "EVERY": 0, "LOG": Path("faults.log").absolute()}
    result = subprocess.run(
        [sys.executable, "-m", "tests.chaos.run_with_faults", str(extent.faults), str(FAILURE_INTERVAL), finished_run],
        env=environment() | {f"FAULTS_{name}": str(value) for name, value in faults.items()} | {"LD_PRELOAD": library},
        capture_output=True,
        text=True,
        timeout=1800,
        check=False,
    )
    assert result.returncode == 0, result.stderr
    print(result.stdout.splitlines()[-1])
    assert call(*arguments(*rescore_options(0), methods="walk,still")) == 0
    assert leftover_files(finished_run) == []
    shutil.copytree("out/starts", "clean/starts")
    assert call(*arguments(*rescore_options(0), methods="walk,still", out="clean")) == 0
    assert snapshot_results(finished_run) == snapshot_results(Path("clean"))


DESCRIPTOR_LEAK_PLUGIN = '''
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

SHORT_DELAYS_SCRIPT = """
import sys
from tests.chaos.run_with_faults import short_retry_delays
from tests.support.commands import call
with short_retry_delays():
    sys.exit(call(*sys.argv[1:]))
"""


def test_a_run_resumes_after_running_out_of_file_descriptors(finished_run: Path) -> None:
    """A run does not wait for its own locks."""
    Path("plugin.py").write_text(WALK + DESCRIPTOR_LEAK_PLUGIN + BRIGHTNESS)
    argv = arguments("--seeds", "0,1", methods="still,hoards,walk")
    result = subprocess.run(
        [sys.executable, "-c", SHORT_DELAYS_SCRIPT, *argv],
        env=environment(),
        capture_output=True,
        text=True,
        timeout=600,
        check=False,
    )
    assert result.returncode == 1, result.stderr
    # Each error names the first file that could not be opened, and errors on different files get separate lines.
    counts = re.findall(r"^(\d+) x hoards raised OSError: \[Errno 24\] Too many", result.stderr, re.MULTILINE)
    assert sum(map(int, counts)) == 4, result.stderr
    failures = [record.failure for record in open_store(str(finished_run)).records() if record.status != "ok"]
    assert [failure.cause for failure in failures] == ["outage"] * 4
    assert call(*arguments("--seeds", "0,1", methods="still,walk")) == 0


def test_failing_bucket_requests_lose_no_results(
    finished_run: Path, extent: SuiteSize, monkeypatch: pytest.MonkeyPatch
) -> None:
    pytest.importorskip("moto.server", reason="moto is missing: install the extra `dev`")
    s3fs = pytest.importorskip("s3fs", reason="the extra `remote` is not installed")
    monkeypatch.setattr(s3fs.S3FileSystem, "retries", 1)  # otherwise its own retries hide most faults
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    remote_url = "s3://faulty-bucket/run"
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
        files.put(str(finished_run), remote_url, recursive=True)

        def written() -> dict[str, object]:
            """Return the modification time of every finished video."""
            listing = files.find(remote_url, detail=True)
            videos = {name: details for name, details in listing.items() if name.endswith(".mkv") and "/cells/" in name}
            return {
                n: details["LastModified"] for n, details in videos.items() if n.replace(".mkv", ".json") in listing
            }

        for number in itertools.count():
            before, bucket.failure_rate = written(), FAILURE_RATE
            with short_retry_delays():
                assert call(*arguments(*rescore_options(number), methods="walk,still", out=remote_url)) in (0, 4)
            bucket.failure_rate = 0.0
            assert before.items() <= written().items(), "a finished video was regenerated or lost"
            if bucket.fault_counts.total() >= extent.faults:
                break
        assert call(*arguments(*rescore_options(0), methods="walk,still", out=remote_url)) == 0
        assert call(*arguments(*rescore_options(0), methods="walk,still")) == 0  # in the undisturbed folder
        remote_records, local_records = open_store(remote_url).records(), open_store(str(finished_run)).records()
        assert [(r.key, r.video_sha256, r.scores) for r in remote_records] == [
            (r.key, r.video_sha256, r.scores) for r in local_records
        ]
        print(f"{dict(bucket.fault_counts)} in {number + 1} commands")
