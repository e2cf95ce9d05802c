"""The guide's recipe for Table 1 on a real Slurm with two nodes, with toy models and one canceled job.

The recipe runs without its download, on two prompts and three shards. In a folder and in a bucket, the videos, the
scores and Table 1 must equal a serial run's. CI uses three models and 24 frames.
`tox -e cluster -- -m by_hand` runs all nine models with 32 frames, which takes over five minutes.

Both nodes share their locks and compute identical frames. The slow tier simulates the opposite: it interleaves three
writers without locks whose frames differ, and kills them.
"""

import csv
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import pytest

from bench.store.inspection.verify import verify
from bench.store.store import Store
from tests.cluster.programs import require_programs
from tests.conftest import REPOSITORY
from tests.support.tiny_grid import environment

pytestmark = pytest.mark.cluster

HERE = Path(__file__).parent

QUICK = "--metrics mawe,scuts,clip --set first_chunk.num_inference_steps=2"
QUICK += " --set methods.svd.arguments.num_inference_steps=2"

CANCEL_AND_WAIT = """
until grep -qsE '(first chunks|videos)]' slurm-${array}_2.out; do
    [[ $(squeue --noheader --jobs ${array}_2) ]]
    sleep 0.1
done
scancel ${array}_2
while [[ $(squeue --noheader) ]]; do sleep 0.5; done
"""

DOWNLOAD = """python -c 'import s3fs; s3fs.S3FileSystem().get("results/table1", "table1", recursive=True)'\n"""


@pytest.fixture(
    scope="module",
    params=[
        pytest.param(("svd,still,pan", f"--prompts 2 --frames 24 {QUICK}"), id="three models"),
        pytest.param(("table1", "--prompts 2 --frames 32"), id="nine models", marks=pytest.mark.by_hand),
    ],
)
def serial_run(request, tmp_path_factory):
    """Return the models, the size of the grid, and the folder of a serial run with its report."""
    require_programs("slurmctld", "slurmd", "sbatch", "munged", "ip", "weed", root=True)
    methods, size = request.param
    folder = tmp_path_factory.mktemp("serial")
    for command in (f"run --methods {methods} {size} --executor serial --out table1", "report table1"):
        subprocess.run([sys.executable, "-m", "bench", *command.split()], cwd=folder, env=environment(), check=True)
    return methods, size, folder / "table1"


def read_guide(marker, replacements):
    """Return the guide's code block that contains `marker`, with the replacements that make it small."""
    blocks = re.findall(r"```\w+\n(.*?)```", (REPOSITORY / "docs/guides/scaling.md").read_text(), re.DOTALL)
    (block,) = [block for block in blocks if marker in block]
    for old, new in replacements.items():
        assert old in block
        block = block.replace(old, new)
    return block


def read_table_1(run):
    with (run / "report/table1.csv").open(encoding="utf-8-sig") as file:
        rows = list(csv.DictReader(file))
    columns = [name for name in rows[0] if name.startswith(("method", "mawe", "scuts", "clip", "ranked", "flags"))]
    assert len(columns) > 6
    return [[row[name] for name in columns] for row in rows]


@pytest.mark.parametrize("storage", ["folder", "bucket"])
def test_the_recipe_gives_the_table_of_a_serial_run(serial_run, storage, tmp_path):
    methods, size, serial = serial_run
    job = {
        "/shared/venv": sys.prefix,
        "/shared/table1": "s3://results/table1" if storage == "bucket" else str(tmp_path / "table1"),
        "/shared/": f"{tmp_path}/",
        "--profile table1": "--profile mini --executor serial",
        "--prompts 1 --frames 48": f"--prompts 1 --frames 20 {QUICK}",
        "--prompts paper-prompts.txt": size,
        "--methods table1": f"--methods {methods}",
        "/16": "/3",
        "--gres=gpu:1": "--gres=gpu:2",  # Three jobs need both nodes.
    }
    (tmp_path / "table1.sh").write_text(read_guide("#SBATCH", job))
    script = read_guide("--dependency=afterany", {"--array=1-16": "--array=1-3"}) + CANCEL_AND_WAIT
    command = ["bash", "-ec", script]
    if storage == "bucket":  # The server must run inside the cluster's own network.
        command = [sys.executable, HERE / "s3_server.py", "bash", "-ec", script + DOWNLOAD]
    variables = environment() | {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}
    with tempfile.TemporaryDirectory() as state:
        Path(state).chmod(0o755)  # munged refuses a socket in a private folder, such as pytest's.
        cluster = ["bash", HERE / "start-slurm.sh", f"{state}/slurm"]
        result = subprocess.run([*cluster, *command], cwd=tmp_path, env=variables, timeout=1800, check=False)
        logs = "\n".join(path.read_text() for path in sorted(tmp_path.glob("slurm-*.out")))
        assert result.returncode == 0, logs
        jobs = Path(state, "slurm/jobs.log").read_text()

    assert sorted(re.findall(r"JobState=(\w+)", jobs)) == ["CANCELLED"] + 4 * ["COMPLETED"], logs
    assert set(re.findall(r"NodeList=(\w+)", jobs)) == {"node1", "node2"}
    assert logs.count("Whole run: ") == 2
    assert not re.search("same prompts for all|exclusive creation|another first chunk", logs)
    sharded = Store(tmp_path / "table1")
    assert verify(sharded).sentence() == verify(Store(serial)).sentence()
    for record, expected in zip(sharded.records(), Store(serial).records(), strict=True):
        assert (record.video_sha256, record.scores) == (expected.video_sha256, expected.scores)
    assert read_table_1(sharded.path) == read_table_1(serial)
