"""Run the three steps of the page on Table 1, word for word, with the full settings and four planted faults.

The Hub is a mock, the GPUs are simulated, and the toy networks stand in for the pretrained ones. Step 3 is interrupted
after its first pass. The steps take about 90 CPU minutes: `pytest -m by_hand tests/mock_hub/volunteer -s`.
"""

import io
import os
import re
import signal
import subprocess
import sys
import zipfile

import pytest
import torch
from safetensors.torch import load

from bench.config.catalog import PAPER_MODELS
from bench.store.store import Store
from tests.conftest import REPOSITORY
from tests.mock_hub.guide import read_commands
from tests.mock_hub.scorers import METRIC_REPOSITORIES, patch_small_metric_models
from tests.mock_hub.table1 import BASE, REPOSITORIES, patch_toy_sizes, pickle_bytes, safetensors_bytes, table1_files
from tests.support.hub import Hub, serve

pytestmark = [pytest.mark.by_hand, pytest.mark.filterwarnings("ignore")]

SITECUSTOMIZE = """
import sys

if {"fetch", "run", "--multiprocessing-fork"} & set(sys.orig_argv):
    from tests.mock_hub.volunteer.machine import install

    install()
"""

FAULTS = {"seine": "1 missing: unet.conv_out.weight", "svd": "NaN or infinite values", "opensora_plan": "SIGKILL"}
"""What the first pass must say about each faulty model. The fourth fault is the busy GPU."""

MAX_ATTACHMENT_BYTES = 25e6


def build_repositories():
    repositories = {name: table1_files(name) for name in REPOSITORIES}
    clip = "timm/vit_base_patch32_clip_224.openai"
    repositories[clip] = METRIC_REPOSITORIES[clip]()
    scheduler = "scheduler/scheduler_config.json"  # With its own noise schedule, the toy model draws a clean start.
    repositories["ali-vilab/text-to-video-ms-1.7b"][scheduler] = (BASE / scheduler).read_bytes()

    seine = repositories["Vchitect/SEINE"]
    checkpoint = torch.load(io.BytesIO(seine["seine.pt"]))
    del checkpoint["ema"]["conv_out.weight"]
    seine["seine.pt"] = pickle_bytes(checkpoint)

    svd = repositories["stabilityai/stable-video-diffusion-img2vid-xt"]
    unet_file = "unet/diffusion_pytorch_model.fp16.safetensors"
    state = load(svd[unet_file])
    state["conv_out.bias"][0] = torch.nan
    svd[unet_file] = safetensors_bytes(state)
    return repositories


@pytest.fixture(scope="module")
def environment(tmp_path_factory):
    home = tmp_path_factory.mktemp("home")
    (home / "sitecustomize.py").write_text(SITECUSTOMIZE)
    with pytest.MonkeyPatch.context() as patch:
        patch_toy_sizes(patch)
        patch_small_metric_models(patch)
        repositories = build_repositories()
    with serve(Hub(repositories)) as hub:
        yield {**os.environ, **hub.environment(home), "PYTHONPATH": os.pathsep.join([str(home), str(REPOSITORY)])}


def call(arguments, folder, environment):
    """Return a command's exit code and output. Press Ctrl-C once it has made the first chunk of a second prompt."""
    lines = []
    options = {"cwd": folder, "env": environment, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    with subprocess.Popen([sys.executable, *arguments], **options) as process:
        for line in process.stdout:
            print(line, end="", flush=True)
            lines.append(line)
            if line.startswith("[1/49 first chunks]"):
                process.send_signal(signal.SIGINT)
    return process.returncode, "".join(lines)


@pytest.mark.parametrize(
    ("step", "name", "num_frames", "exit_code"), [(1, "step1", 240, 0), (2, "step2", 48, 1), (3, "table1", 240, 130)]
)
def test_step(step, name, num_frames, exit_code, environment, tmp_path):
    (tmp_path / "paper-prompts.txt").write_text("".join(f"{count} red circles\n" for count in range(2, 52)))
    fetch_command = read_commands(min(step, 2))[0]  # Step 3 uses the downloads of step 2.
    *_, run_command, report_command = read_commands(step)
    assert call(fetch_command, tmp_path, environment)[0] == 0
    code, output = call(run_command, tmp_path, environment)
    assert code == exit_code

    faults = FAULTS if step > 1 else {}
    start, _, after_first_pass = output.partition("First pass, one video per model:")
    summary, _, _ = after_first_pass.partition("Contact sheet:")
    assert "GPU 0 is not used" in start
    assert "GPU GB (est.)" in summary
    for method, fault in faults.items():
        assert re.search(rf"^warning: {method}: .*{fault}", summary, re.MULTILINE)

    working = set(PAPER_MODELS if step > 1 else ["sparsectrl"]) - faults.keys()
    records = [record for record in Store(str(tmp_path / "results" / name)).records() if record.method in working]
    assert {record.method for record in records} == working
    for record in records:
        assert (record.status, record.num_frames, record.height, record.width) == ("ok", num_frames, 720, 720)
        assert all(record.scores[metric].value is not None for metric in ("mawe", "scuts", "clip"))

    assert call(report_command, tmp_path, environment)[0] == 0
    bundle = tmp_path / f"{name}.zip"
    assert bundle.stat().st_size < MAX_ATTACHMENT_BYTES
    assert any("contact-sparsectrl" in file for file in zipfile.ZipFile(bundle).namelist())
