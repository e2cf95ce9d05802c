"""Planning or resuming a run of 10,000 videos takes seconds and little memory."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

NUM_VIDEOS = 10_000

SCRIPT = """
import json, sys, time
from pathlib import Path
from bench.config.catalog import find_plugins
from bench.planning.grid import plan, run_info
from bench.planning.task import find_pending_work
from bench.config.profile import load_profile
from bench.store.records import Record, StoredScore, append_checksum, serialize_record
from bench.config.settings import score_settings
from bench.store.store import Store

folder, cells, phase = Path(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
began = time.perf_counter()
catalog = find_plugins()
profile = load_profile("mini", ["run.prompts=long50", "run.num_prompts=0", "run.metrics=['mawe', 'scuts']"])
spec = plan(catalog, profile, methods="still,pan", seeds=range(cells // 100))
assert len(spec.cells) == cells, len(spec.cells)
store = Store(folder)
if phase == "fill":
    store.open(run_info(spec, catalog, "large"))
    scores = {
        name: StoredScore(1.0, {"events": 2.0}, {"flow": [0.25] * 239}, catalog.metrics[name].info.version,
                          settings=score_settings(catalog.metrics[name], settings))
        for name, settings in spec.metrics.items()
    }
    templates = {}  # Saving validates a record, which is slow. Records that differ only in their seed are copied.
    for cell in spec.cells:
        record = Record(cell.key, cell.method, "t", cell.prompt, cell.seed, "ok", "", "s", 240, 64, 64, 10.0,
                        video_sha256="0" * 64, video_bytes=4, scores=scores)
        path = store.record_path(record)
        if template := templates.get(kind := (cell.method, cell.prompt.id)):
            path.write_text(append_checksum(serialize_record(template | {"key": cell.key, "seed": cell.seed})))
        else:
            store.save(record)
            templates[kind] = {k: v for k, v in json.loads(path.read_text()).items() if k != "checksum"}
        path.with_suffix(".mkv").write_bytes(b"mkv.")
left = find_pending_work(spec, catalog, store).tasks
print(json.dumps({
    "seconds": time.process_time(),  # CPU time, so that other processes do not count
    "wall": time.perf_counter() - began,
    # `ru_maxrss` is unsuitable, because a process inherits it from its parent.
    "megabytes": int(Path("/proc/self/status").read_text().split("VmHWM:")[1].split()[0]) / 1e3,
    "left": len(left),
    "torch": "torch" in sys.modules,
}))
"""

pytestmark = [pytest.mark.skipif(sys.platform != "linux", reason="reads peak memory from /proc"), pytest.mark.slow]


def measure_phase(folder: Path, phase: str) -> dict[str, float]:
    command = [sys.executable, "-c", SCRIPT, str(folder), str(NUM_VIDEOS), phase]
    result = subprocess.run(command, capture_output=True, text=True, check=True, cwd=Path(__file__).parents[2])
    content: dict[str, float] = json.loads(result.stdout)
    return content


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Return a finished run of 10,000 videos."""
    folder = tmp_path_factory.mktemp("large") / "run"
    measure_phase(folder, "fill")
    return folder


@pytest.fixture(scope="module")
def resumed(folder: Path) -> dict[str, float]:
    """Return the cost of planning the finished run and finding that nothing is left."""
    result = measure_phase(folder, "resume")
    print(result)
    return result


def test_ten_thousand_finished_videos_resume_with_little_memory_and_without_torch(resumed: dict[str, float]) -> None:
    assert resumed["left"] == 0
    assert not resumed["torch"]
    assert resumed["megabytes"] < 200  # 7 kB per video; 300 with series


@pytest.mark.slow
@pytest.mark.by_hand  # a busy machine inflates CPU time as well
def test_ten_thousand_finished_videos_resume_in_seconds(folder: Path, resumed: dict[str, float]) -> None:
    assert min(resumed["seconds"], measure_phase(folder, "resume")["seconds"]) < 10
