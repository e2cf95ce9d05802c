"""`score` with other RAFT checkpoints, and its predictions of the time that RAFT needs."""

import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import torch
from torchvision.models.optical_flow import raft_large

from bench.cli import main
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.scoring_settings import with_flow
from metrics.flow.raft import RELEASES
from metrics.runtime.weights import file_sha256
from tests.e2e.score.scoring import load_records, score

SMALL_FLOW = [f"--set=metrics.mawe_fast.{setting}" for setting in ("flow_size=128", "size=128", "pairs=1")]


@pytest.fixture(scope="module")
def checkpoints(tmp_path_factory: pytest.TempPathFactory) -> list[str]:
    """Two RAFTs with random weights, in torchvision's layout."""
    paths = [str(tmp_path_factory.mktemp("raft") / "raft.pth") for _ in range(2)]
    for seed, path in enumerate(paths):
        torch.manual_seed(seed)
        torch.save(raft_large(weights=None).state_dict(), path)
    return paths


def dry_run(capsys: pytest.CaptureFixture[str], *words: str) -> Any:
    capsys.readouterr()
    main(["score", "[ab].mkv", "--plugin", "plugin.py", "--dry-run", "--set", "run.threads=1", "--workers=1", *words])
    return capsys.readouterr()


def read_expected_seconds(output: str) -> int:
    match = re.search(r"expected: (?:at least )?([\d:]+)", output)
    assert match, output
    return sum(int(number) * 60**power for power, number in enumerate(reversed(match[1].split(":"))))


@pytest.mark.slow
def test_scores_identify_their_weights_by_hash(
    here: Path, checkpoints: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    score("a.mkv", "--flow-weights", checkpoints[0], *SMALL_FLOW, metrics="mawe_fast")
    stored = load_records()[0]["scores"]["mawe_fast"]["settings"]["flow_weights"]
    assert stored == f"sha256:{file_sha256(Path(checkpoints[0]))[:16]}"

    words = ["--metrics", "mawe_fast", "--flow-weights", "moved.pth"]
    shutil.copy(checkpoints[0], "moved.pth")
    assert "0 to score again" in dry_run(capsys, *words).out
    shutil.copy(checkpoints[1], "moved.pth")
    assert "1 to score again" in dry_run(capsys, *words).out


def test_vbench_metrics_take_the_weights_unless_they_are_those_of_mawe(
    checkpoints: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    def list_changed_metrics() -> list[str]:
        profile = load_profile("paper", {"run.metrics": ["mawe", "mawe_fast", "dynamic_degree"]})
        sections = with_flow(find_plugins(), profile, "", checkpoints[0], ()).metrics
        assert sections["seams"]["flow_weights"] == checkpoints[0]  # It may be added later.
        return sorted(name for name in profile.run.metrics if sections.get(name, {}).get("flow_weights"))

    assert list_changed_metrics() == ["dynamic_degree", "mawe", "mawe_fast"]
    monkeypatch.setattr("metrics.flow.raft.fingerprint_files", lambda file: RELEASES["raft_large"].sha256_prefix)
    assert list_changed_metrics() == ["mawe", "mawe_fast"]


@pytest.mark.slow
def test_a_dry_run_counts_a_shared_pass_once(
    here: Path, checkpoints: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bench.planning.estimates.time_estimate.measure_cpu_speed", lambda: 80.0)
    score("[ab].mkv")
    pairs = sum(record["num_frames"] - 1 for record in load_records())
    mawe, shared = (
        read_expected_seconds(dry_run(capsys, "--metrics", names, "--flow-weights", checkpoints[0]).out)
        for names in ("mawe", "mawe,stillness")
    )
    assert 3 * pairs < mawe < 6 * pairs  # A pair takes about 4 s on such a core.
    assert shared == mawe


def test_only_a_long_job_gets_a_warning(
    here: Path, checkpoints: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("bench.planning.estimates.time_estimate.measure_cpu_speed", lambda: 80.0)

    def is_warned(*words: str) -> bool:
        return "mawe_fast in --metrics" in dry_run(capsys, "--metrics", "mawe", *words).err

    large = ["--set", "metrics.mawe.size=8000"]
    assert is_warned("--flow-weights", checkpoints[0], *large)
    assert not is_warned("--flow-weights", checkpoints[0])
    assert not is_warned("--flow-weights", checkpoints[0], "--device", "cuda", *large)
    assert not is_warned("--flow", "dis", *large)


@pytest.mark.slow
def test_dis_is_not_suggested_to_a_command_that_passes_it(
    here: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TORCH_HOME", str(here))  # It has no weights.
    score("a.mkv", "--executor", "serial", metrics="brightness,mawe", code=1)
    assert "or else --flow dis" in capsys.readouterr().err
    score("a.mkv", "--executor", "serial", "--flow", "dis", metrics="brightness,mawe_fast", code=1)
    messages = capsys.readouterr().err
    assert "mawe_fast ignores --flow dis" in messages
    assert messages.count("--flow dis") == 1
