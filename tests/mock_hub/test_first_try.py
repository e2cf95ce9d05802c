"""A user's first steps with pretrained weights, at a small scale: `fetch`, `doctor`, and then `run` or `score`.

A local mock Hub serves every repository in the weights table, in the official layout but with small networks. Each test
starts with an empty cache.
"""

import re
import shlex
import shutil
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import diffusers
import numpy as np
import pytest
from click.testing import CliRunner
from huggingface_hub import constants, snapshot_download
from transformers import AutoTokenizer

import metrics
from bench.cli import cli
from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.pretrained_weights import DREAMSIM
from bench.config.profile import load_profile
from bench.store.records import Record
from bench.store.store import Store
from generators.video_files import write_clip
from generators.weights import find_entry, weights_table
from generators.weights.download import fetch_weights
from metrics.decoding import read_frames
from metrics.registry import GROUPS, resolve_metrics
from tests.conftest import REPOSITORY
from tests.mock_hub.guide import read_commands
from tests.mock_hub.pipelines import checker_files, load_layouts, pipeline_files
from tests.mock_hub.scorers import METRIC_REPOSITORIES, patch_small_metric_models
from tests.mock_hub.table1 import REPOSITORIES, Files, patch_toy_sizes, table1_files
from tests.support import tiny_modern
from tests.support.hub import Hub, accept_mock_files, use_hub

pytestmark = [pytest.mark.filterwarnings("ignore"), pytest.mark.slow]

SMALL_PROFILE = str(Path(__file__).with_name("small.toml"))
TABLE_GUIDE = "docs/guides/paper-table.md"
CATALOG = find_plugins().with_sections(load_profile(SMALL_PROFILE).methods)
CHECKER_REPOSITORIES = [entry.repository for entry in weights_table() if entry.read_by]
WEIGHT_USERS = sorted({name for entry in weights_table() for name in entry.methods} - {"first_chunk"})
UNRELEASED = "streaming_opensora"
ABLATIONS = CATALOG.choose_methods("ablations")
"""The ablations exist only as toy networks, which need the toy base model."""
METHODS = sorted({*WEIGHT_USERS} & CATALOG.methods.keys() - {UNRELEASED, *ABLATIONS, *PAPER_MODELS})
"""The models of Table 1 run together, as in their guide."""
COMMAND = "breaks"
# These metrics accept only the real checkpoints. tests/e2e/score/test_degradation_variants.py downloads them.
FITTED_METRICS = ("degradation", "stable_time", "subject_drift")
METRICS = [name for name in WEIGHT_USERS if name not in (*CATALOG.methods, COMMAND, DREAMSIM, *FITTED_METRICS)]


FIDELITY = ("fidelity", *GROUPS["fidelity"])
"""Metrics that compare a video with another one."""


class LazyRepositories(dict[str, Files]):
    """The repositories of the mock Hub, each built on first access."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self._folder = folder

    def get(self, name: str, default: object = None) -> Files | None:  # type: ignore[override]
        if name not in self and name in {entry.repository for entry in weights_table()}:
            self[name] = self._build(name)
        return super().get(name)

    def _build(self, name: str) -> Files:
        if name in load_layouts():
            return pipeline_files(name, self._folder)
        if name in CHECKER_REPOSITORIES:
            return checker_files(name, self._folder)
        return table1_files(name) if name in REPOSITORIES else METRIC_REPOSITORIES[name]()


class CosmosSafetyChecker(tiny_modern.CosmosSafetyChecker):
    """A safety checker that loads the same files as the one in cosmos_guardrail 0.3."""

    def __init__(self) -> None:
        super().__init__()
        faces = "face_blur_filter/Resnet50_Final.pth"
        for pattern, file in (("blocklist", "blocklist/custom/words"), (faces, faces)):
            assert Path(snapshot_download("nvidia/Cosmos-1.0-Guardrail", allow_patterns=[pattern]), file).is_file()
        assert AutoTokenizer.from_pretrained("Qwen/Qwen3Guard-Gen-0.6B")("word").input_ids


@pytest.fixture(scope="module")
def mock_repositories(tmp_path_factory: pytest.TempPathFactory) -> LazyRepositories:
    return LazyRepositories(tmp_path_factory.mktemp("tiny"))


@pytest.fixture(scope="module")
def first_chunks(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return tmp_path_factory.mktemp("starts")


@pytest.fixture
def results(first_chunks: Path, tmp_path: Path) -> Iterator[str]:
    """Yield a new results folder. The tests share the first chunk, so that it is generated only once."""
    starts = shutil.copytree(first_chunks, tmp_path / "results/starts")
    yield str(starts.parent)
    shutil.copytree(starts, first_chunks, dirs_exist_ok=True)


@pytest.fixture
def hub(mock_repositories: LazyRepositories, tmp_path: Path) -> Iterator[Hub]:
    with use_hub(Hub(mock_repositories), tmp_path / "home") as hub, ExitStack() as stack:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        patch_toy_sizes(patch)
        patch_small_metric_models(patch)
        accept_mock_files(patch)
        patch.setattr("baselines.adapters.diffusers_pipeline.method.move_to_device", tiny_modern.offload)
        (tmp_path / "cosmos_guardrail.py").touch()
        patch.syspath_prepend(tmp_path)
        for pipeline in ("Cosmos2VideoToWorldPipeline", "Cosmos2_5_PredictBasePipeline", "Cosmos3OmniPipeline"):
            stack.enter_context(tiny_modern.stub_safety_checker(getattr(diffusers, pipeline), CosmosSafetyChecker))
        yield hub


def bench(*arguments: str, code: int = 0) -> str:
    result = CliRunner().invoke(cli, arguments)
    assert result.exit_code == code, result.output + repr(result.exception)
    return result.output


def find_record(results: str, method: str) -> Record:
    (record,) = [record for record in Store(results).records() if record.method == method]
    return record


@pytest.mark.parametrize("name", METHODS)
def test_method_generates_a_video_from_fetched_weights(
    name: str, hub: Hub, results: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench("fetch", "first_chunk", name)
    num_downloads = len(hub.sent)
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    assert f"{name}: can run here" in bench("doctor", name, "--profile", SMALL_PROFILE)
    bench("run", "--profile", SMALL_PROFILE, "--methods", name, "--out", results, "--quiet")
    record = find_record(results, name)
    assert (record.status, record.reason) == ("ok", "")
    frames = np.concatenate(list(read_frames(Store(results).path / "cells" / name / f"{record.key}.mkv")))
    assert frames.shape == (40, 64, 64, 3)
    assert frames[16:].std() > 0
    assert len(hub.sent) == num_downloads, "only `fetch` may contact the Hub"


def test_the_guide_leads_from_fetch_to_a_video_of_each_model_of_table_1(
    hub: Hub, workdir: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Follow step 2, with small frames and few steps on the CPU, and without workers, which would lack the patches."""
    fetch, run, report = (command[2:] for command in read_commands(2))
    bench(*fetch)
    num_downloads = len(hub.sent)
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    readiness = bench("doctor", *PAPER_MODELS, "--profile", SMALL_PROFILE)
    assert [name for name in PAPER_MODELS if f"{name}: can run here" not in readiness] == []
    run[run.index("--profile") + 1] = SMALL_PROFILE
    bench(*run, "--metrics", "scuts,clip", "--executor", "serial")
    store = Store(report[1])
    assert {record.method: record.status for record in store.records()} == dict.fromkeys(PAPER_MODELS, "ok")
    for record in store.records():
        frames = np.concatenate(list(read_frames(store.path / "cells" / record.method / f"{record.key}.mkv")))
        assert frames.shape == (48, 64, 64, 3)
        assert frames[16:].std() > 0
    bench(*report)
    assert Path(report[-1]).is_file()
    assert len(hub.sent) == num_downloads, "only `fetch` may contact the Hub"


def test_method_without_published_weights_is_skipped_with_a_reason(hub: Hub, results: str) -> None:
    bench("fetch", "first_chunk")  # the method itself has nothing to download
    output = bench("doctor", UNRELEASED, "--profile", SMALL_PROFILE)
    bench("run", "--profile", SMALL_PROFILE, "--methods", UNRELEASED, "--out", results, code=1)
    record = find_record(results, UNRELEASED)
    assert record.status == "skipped"
    assert record.reason.startswith("nobody has released")
    assert record.reason in output


@pytest.mark.parametrize("name", METRICS)
def test_metric_scores_a_video_with_fetched_weights(
    name: str, hub: Hub, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench("fetch", name)
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    noise = np.random.default_rng(0).integers(0, 256, (16, 128, 128, 3))
    write_clip(tmp_path / "video.mp4", noise.astype(np.uint8), 8)
    (tmp_path / "reference").mkdir()
    write_clip(tmp_path / "reference" / "video.mp4", (noise // 2).astype(np.uint8), 8)
    reference_option = ["--reference", str(tmp_path / "reference")] if name in FIDELITY else []
    (tmp_path / "texts.jsonl").write_text('{"prompt": "a red ball", "style": "Van Gogh style"}\n')
    bench(
        "score", str(tmp_path / "video.mp4"), "--prompts", str(tmp_path / "texts.jsonl"), "--metrics", name,
        "--profile", SMALL_PROFILE, "--out", str(tmp_path / "run"), "--chunk", "8", "--no-cache",
        *reference_option,
    )  # fmt: skip
    (record,) = (r for r in Store(str(tmp_path / "run")).records() if Path(r.source) == tmp_path / "video.mp4")
    assert record.scores
    assert {metric: score.reason for metric, score in record.scores.items() if score.value is None} == {}


@pytest.mark.parametrize("name", [name for name in METRICS if name in metrics.BUILT_IN and name not in FIDELITY])
def test_score_in_python_finds_fetched_weights(name: str, hub: Hub, monkeypatch: pytest.MonkeyPatch) -> None:
    bench("fetch", name)
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    (metric,) = resolve_metrics(name).values()
    metric.begin("a red ball", 8.0)  # This loads the networks, or raises WeightsError.


def test_the_guide_leads_from_videos_to_a_table(hub: Hub, workdir: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Follow "From the videos alone". Only the device differs, and no worker process, which would lack the patches."""
    Path("prompts.txt").write_text("a red ball\n")
    for seed, model in enumerate(("base", "ours")):
        Path("videos", model).mkdir(parents=True)
        blocks = np.random.default_rng(seed).integers(0, 256, (8, 16, 16, 3), np.uint8)
        write_clip(Path("videos", model, "0.mp4"), blocks.repeat(8, 1).repeat(8, 2), 2)
    page = (REPOSITORY / TABLE_GUIDE).read_text(encoding="utf-8")
    block = re.search(r"From the videos alone.*?```bash\n(.*?)```", page, re.DOTALL)[1]
    block = block.replace("videos/*", "videos/base videos/ours").replace("--device cuda", "--executor serial")
    fetch, score, report = (shlex.split(line)[3:] for line in block.replace("\\\n", "").splitlines())
    bench(*fetch)
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)
    bench(*score)
    assert "we use CLIP" not in bench(*report, "--details")
    for record in Store(report[1]).records():
        assert record.scores["background_consistency_long"].settings["between"] == "dreamsim"
        assert record.scores["background_consistency_long"].parts["clip_to_clip"] is not None
    table = Path(report[1], "report", "protocol.tex").read_text(encoding="utf-8")
    for model in ("base", "ours"):
        (row,) = (line for line in table.splitlines() if line.lstrip().startswith(model))
        assert len(re.findall(r"\d\.\d\d", row)) >= row.count("&") >= 8, row  # seven columns and their total


def estimate_served_gb(repository: str, sent: list[str]) -> float:
    """Return the size of the sent checkpoints with real networks, given each network's parameters and precision."""
    layout = load_layouts()[repository]
    parameters = find_entry(repository).parameters
    folders = {name.rpartition("/")[0] or layout["root"] for name in sent if name.endswith(".safetensors")}
    return sum(parameters.get(folder, 0) * (4 if folder in layout.get("float32", ()) else 2) for folder in folders)


@pytest.mark.parametrize("repository", load_layouts())
def test_fetch_downloads_the_size_that_the_plan_announces(repository: str, hub: Hub) -> None:
    entry = find_entry(repository)
    fetch_weights(entry)
    assert set(hub.sent).isdisjoint(load_layouts()[repository].get("beside", ()))
    # Small networks, such as vocoders, have no parameter count.
    assert estimate_served_gb(repository, hub.sent) == pytest.approx(entry.size_gb, rel=0.15)
