"""The default tests pass on other machines. Each test here reruns a few of them with one machine imitated."""

import re
import shutil
import subprocess
import sys
from collections import Counter
from xml.etree import ElementTree

import pytest
import torch

from tests.conftest import REPOSITORY
from tests.platforms.imitate import build_environment

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="imitates other machines on Linux")]

needs_cuda_build = pytest.mark.skipif(torch.version.cuda is None, reason="this PyTorch was built without CUDA")

SIMULATED_GPU_TESTS = "tests/unit/repository/test_fake_cuda.py"
PROBES = "tests/platforms/probes.py"

SYSTEM_INTERFACE = re.compile(r"sys\.platform|(import|from) (errno|fcntl|os|resource|select|signal|socket|time)\b")


@pytest.fixture
def rerun(tmp_path):
    """Return a function that runs pytest on an imitated machine, expects no failure, and counts the outcomes."""

    def run_pytest(machine, *arguments):
        report = tmp_path / "report.xml"
        command = [sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", f"--junitxml={report}", *arguments]
        environment = build_environment([machine], tmp_path)
        result = subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)
        assert result.returncode == 0, result.stdout + result.stderr
        cases = ElementTree.parse(report).iter("testcase")
        return Counter("passed" if case.find("skipped") is None else "skipped" for case in cases)

    return run_pytest


@needs_cuda_build
@pytest.mark.skipif(shutil.which("cc") is None, reason="there is no C compiler")
def test_an_old_driver_fails_no_test(rerun):
    outcomes = rerun("old_driver", f"{PROBES}::TestOldDriver", SIMULATED_GPU_TESTS)
    assert set(outcomes) == {"passed"}


@needs_cuda_build
def test_the_default_tier_sees_no_gpu(rerun):
    outcomes = rerun(
        "gpus",
        SIMULATED_GPU_TESTS,
        "tests/unit/bench/execution/test_retries.py::test_the_first_chunk_is_tried_again_too",
    )
    assert set(outcomes) == {"passed"}


@needs_cuda_build
def test_the_slow_tier_sees_the_gpus(rerun):
    assert rerun("gpus", "-m", "slow", f"{PROBES}::test_a_gpu_is_visible") == {"passed": 1}


def test_the_simulated_gpu_is_skipped_without_a_cuda_build(rerun):
    assert set(rerun("cpu_build", SIMULATED_GPU_TESTS)) == {"skipped"}


def test_files_errors_and_programs_of_a_mac_fail_no_test(rerun):
    outcomes = rerun(
        "mac",
        f"{PROBES}::test_the_machine_resembles_a_mac",
        "tests/unit/baselines/adapters/program/test_supervision.py",
        "tests/unit/bench/failures/test_causes.py::test_the_cause_of_an_exception",
        "tests/unit/bench/inputs/test_method_names.py",
        "tests/unit/bench/store/test_file_operations.py",
    )
    assert outcomes["passed"] > outcomes["skipped"]


def test_mypy_finds_no_further_errors_on_macos(tmp_path):
    """Following the imports would take a minute. Without them, both platforms have errors, so they are compared."""
    files = [
        file
        for package in ("baselines", "bench", "generators", "metrics")
        for file in (REPOSITORY / package).rglob("*.py")
        if SYSTEM_INTERFACE.search(file.read_text(encoding="utf-8"))
    ]

    def find_errors(platform):
        options = ["--platform", platform, "--follow-imports", "skip", "--no-site-packages"]
        command = [sys.executable, "-m", "mypy", "--cache-dir", tmp_path / platform, *options, *files]
        result = subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)
        assert f"{len(files)} source files" in result.stdout, result.stdout + result.stderr
        return {line for line in result.stdout.splitlines() if ": error:" in line}

    assert not find_errors("darwin") - find_errors("linux")
