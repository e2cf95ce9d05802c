"""Shared fixtures, and the lookup of test data.

Golden data (outputs of the reference implementations) is searched for in `$LONGVIDEO_GOLDEN`, then in `tests/golden`,
then in `golden` in the data folder. Third-party files, such as real videos, are never committed and are read from the
data folder: `$LONGVIDEO_TEST_DATA`, by default `../shared`. `python -m bench.studies.real_videos` downloads the videos.

A test whose data is missing is skipped. With `CI=true`, missing golden data fails the test instead, if the data should
be in the repository or if an external folder of golden data exists.
"""

import gc
import hashlib
import os
import signal
import sys
import tempfile
from collections import defaultdict
from collections.abc import Generator
from pathlib import Path
from types import SimpleNamespace

import cv2
import hypothesis  # must precede `gc.freeze()`: on import it looks up referrers, which misses frozen objects
import pytest
from hypothesis.internal.conjecture import providers
from hypothesis.internal.entropy import deterministic_PRNG

from bench._system.garbage_collection import collect_less_often, keep_freed_memory
from bench._system.resources import available_memory, count_usable_cores
from bench.config.importing.scopes import list_plugin_folders
from bench.identity import program_libraries
from tests.support import tiers
from tests.support.commands import CommandRunner

TESTS = Path(__file__).resolve().parent
REPOSITORY = TESTS.parent
SHARED_DATA = Path(os.environ.get("LONGVIDEO_TEST_DATA") or REPOSITORY.parent / "shared").expanduser().resolve()

BYTES_PER_WORKER = 3 * 10**9
MAX_WORKERS = 8
"""Each worker imports all tests, so more workers would gain little."""

LONGEST_FILES = (TESTS / "e2e/test_ray.py", TESTS / "unit/bench/config/test_inheritance.py", TESTS / "unit/repository")

BENCHMARK_CACHE = pytest.StashKey[Path]()
"""The benchmark's folder in the isolated cache, where `fetch degradation` writes its marker."""

DRIVER_WARNING_FILTER = "ignore:CUDA initialization:UserWarning"
"""PyTorch warns of an old or broken NVIDIA driver when a library asks for a GPU, even if all GPUs are hidden."""

TEST_HARNESS = frozenset({"_pytest", "execnet", "pluggy", "pytest", "tests", "xdist"})
"""The packages whose functions call a test, and the helpers."""

# Use the same examples in every run, and do not fail because the machine is busy.
hypothesis.settings.register_profile(
    "tests", derandomize=True, deadline=None, suppress_health_check=[hypothesis.HealthCheck.too_slow]
)
hypothesis.settings.load_profile("tests")
# Hypothesis also draws from the literals of all imported modules, so its examples would depend on which tests ran
# earlier in the process. It has no setting for this.
providers.is_local_module_file = lambda path: False
# Hypothesis registers its random generator on first use, and warns if it finds no object that refers to it. After
# `gc.freeze()`, it would find none.
with deterministic_PRNG():
    pass


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--part", choices=tiers.PARTS, help="select only the tests of CI's core, or of one of its parts")


def pytest_configure(config: pytest.Config) -> None:
    """Isolate the user's cache, and restore the SIGINT handler, which a shell disables for background jobs.

    Subprocesses would inherit the ignored signal, and some tests interrupt their subprocesses.
    """
    if os.environ.get("LONGVIDEO_TEST_DATA") and not SHARED_DATA.is_dir():
        raise pytest.UsageError(f"LONGVIDEO_TEST_DATA names {SHARED_DATA}, which is not a folder. Correct or unset it.")
    collect_less_often()
    keep_freed_memory()
    _cache_bytecode()
    _isolate_user_cache(config)
    _hide_gpus(config)
    _ignore_driver_warning(config)
    os.fsync = lambda descriptor: None  # No test survives a power failure. Subprocesses still make the real call.
    os.environ["HF_HUB_OFFLINE"] = "1"  # A command sets this too late when a test calls it in this process.
    if signal.getsignal(signal.SIGINT) is signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_auto_num_workers() -> int:
    """Start one worker more than there are cores, because many tests wait for other processes."""
    return max(1, min(count_usable_cores() + 1, available_memory() // BYTES_PER_WORKER, MAX_WORKERS))


def _cache_bytecode() -> None:
    """Write bytecode even if `PYTHONDONTWRITEBYTECODE` is set, as it is in many containers.

    uv installs packages without bytecode, so every process that a test starts would compile its imports again.
    """
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
    sys.dont_write_bytecode = False


def _isolate_user_cache(config: pytest.Config) -> None:
    """Hide the benchmark's folder in the user's cache from the tests and their subprocesses.

    That folder holds cached features, and the marker with which `fetch degradation` changes the default of `score`.
    The caches of other libraries, such as pretrained weights and fonts, stay available through symbolic links.
    """
    user_cache = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")).absolute()  # noqa: PTH111 - Path.expanduser raises without a home
    folder = tempfile.TemporaryDirectory(prefix="longvideo-bench-tests-")
    config.add_cleanup(folder.cleanup)
    for entry in user_cache.glob("*"):
        if entry.name != "longvideo-bench":
            Path(folder.name, entry.name).symlink_to(entry)
    patch = pytest.MonkeyPatch()
    config.add_cleanup(patch.undo)
    patch.setenv("XDG_CACHE_HOME", folder.name)
    config.stash[BENCHMARK_CACHE] = Path(folder.name, "longvideo-bench")


def _hide_gpus(config: pytest.Config) -> None:
    """Hide the machine's GPUs from the default tier and its subprocesses. They may be busy, or too old for PyTorch.

    CUDA reads its variable once per process, so this cannot be decided for each test. Only slow tests need a real GPU.
    """
    if "not slow" in config.getoption("markexpr").split(" and "):
        os.environ["CUDA_VISIBLE_DEVICES"] = ""
        for name in ("HIP_VISIBLE_DEVICES", "ROCR_VISIBLE_DEVICES"):  # On AMD's GPUs, these would take precedence.
            os.environ.pop(name, None)


def _ignore_driver_warning(config: pytest.Config) -> None:
    """Keep PyTorch's warning from failing a test, and out of the output of subprocesses."""
    config.addinivalue_line("filterwarnings", DRIVER_WARNING_FILTER)
    os.environ["PYTHONWARNINGS"] = ",".join(filter(None, [os.environ.get("PYTHONWARNINGS"), DRIVER_WARNING_FILTER]))


def pytest_ignore_collect(collection_path: Path, config: pytest.Config) -> bool | None:
    """With `--part`, do not import the other parts' files. None leaves the decision to `--ignore`."""
    part = config.getoption("part")
    if part and collection_path.match("test_*.py") and part not in tiers.list_parts(collection_path):
        return True
    return None


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Apply `--part`, and start with the longest files. At the end, they would keep the other workers waiting."""
    if part := config.getoption("part"):
        config.hook.pytest_deselected(items=[item for item in items if tiers.find_part(item) != part])
        items[:] = [item for item in items if tiers.find_part(item) == part]
    items.sort(key=lambda item: not any(map(item.path.is_relative_to, LONGEST_FILES)))


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """With `CI=true`, list the test files that took at least a second, including their fixtures."""
    if os.environ.get("CI") != "true":
        return
    seconds = defaultdict(float)
    for reports in terminalreporter.stats.values():
        for report in reports:
            if isinstance(report, pytest.TestReport):
                seconds[report.fspath] += report.duration
    if files := [file for file in seconds if seconds[file] >= 1]:
        terminalreporter.section(f"seconds per file, {sum(seconds.values()):.0f} in total")
        for file in sorted(files, key=seconds.get, reverse=True):
            terminalreporter.line(f"{seconds[file]:6.0f} {file}")


def pytest_unconfigure() -> None:
    """Undo `gc.freeze()`. Otherwise libraries warn at exit about objects that were never collected."""
    gc.unfreeze()


@pytest.fixture(scope="session", autouse=True)
def _hide_test_harness() -> Generator[None]:
    """Let only the running test count as the user's program, and not pytest or the helpers.

    The benchmark warns if its caller refers to a library and a plugin imports an unknown module. Whether a module is
    unknown depends on the earlier tests.
    """
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(program_libraries, "NOT_LIBRARIES", program_libraries.NOT_LIBRARIES | TEST_HARNESS)
        yield


@pytest.fixture(scope="module", autouse=True)
def _quick_collections() -> None:
    """Exclude existing objects from garbage collection. Scanning PyTorch's objects takes a second each time."""
    gc.collect()
    gc.freeze()


@pytest.fixture(scope="module", autouse=True)
def _single_threaded_opencv() -> None:
    """Keep OpenCV's idle threads from spinning while the other workers need the cores. Subprocesses keep theirs."""
    cv2.setNumThreads(1)


@pytest.fixture(scope="module", autouse=True)
def _forget_earlier_plugin_folders() -> None:
    """Take the plugins of earlier test files off `sys.path`. Every search for a module or entry point visits them."""
    for folder in list_plugin_folders():
        sys.path.remove(folder)


@pytest.fixture(scope="module", autouse=True)
def _default_torch_settings() -> None:
    """Undo the device and the float32 precision that earlier test files have set, as a training command does."""
    torch = sys.modules.get("torch")
    if torch is None:
        return
    torch.set_default_device(None)  # Even "cpu" intercepts every operation.
    torch.set_float32_matmul_precision("highest")
    for backend in (torch.backends, torch.backends.cuda.matmul, torch.backends.mkldnn.matmul):
        backend.fp32_precision = "none"  # torch's default, which "highest" does not restore


@pytest.fixture(scope="module", autouse=True)
def _ask_driver_early() -> None:
    """Make PyTorch's only query of the driver before a test records warnings or changes `CUDA_VISIBLE_DEVICES`."""
    if torch := sys.modules.get("torch"):
        torch.cuda.is_available()


@pytest.fixture(scope="module", autouse=True)
def _quick_seeding() -> None:
    """Keep `torch.manual_seed` from formatting pytest's deep stack, which it saves in case a GPU fails to start."""
    for name in ("torch.cuda", "torch.xpu"):
        if name in sys.modules:
            sys.modules[name].traceback = SimpleNamespace(format_stack=list)


@pytest.fixture(autouse=True)
def _forget_earlier_fetch(pytestconfig: pytest.Config) -> None:
    """Keep a test that runs `fetch degradation` from changing the default variant of later tests."""
    for marker in pytestconfig.stash[BENCHMARK_CACHE].glob("degradation-*"):
        marker.unlink()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown() -> Generator[None]:
    """Fail a test that leaves the Hub client online. Later tests would download weights, and fail in its place."""
    yield
    constants = sys.modules.get("huggingface_hub.constants")
    if constants is not None and not constants.HF_HUB_OFFLINE:
        constants.HF_HUB_OFFLINE = True
        pytest.fail("the test left the Hub client online. Undo patches in the reverse order of applying them")


@pytest.fixture
def workdir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Make an empty folder the current directory."""
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def run_command(capsys: pytest.CaptureFixture[str]) -> CommandRunner:
    """Run commands in this process, as in `run_command("verify out", code=4)`."""
    return CommandRunner(capsys)


@pytest.fixture(scope="session")
def fork_client():
    from tests.support.fork_server import start_server

    with start_server() as client:
        yield client


@pytest.fixture
def shared_imports(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let commands in this process fork their workers and methods. `tests/support/fork_server.py` has the limits."""
    if sys.platform == "linux":
        request.getfixturevalue("fork_client").install(monkeypatch.setattr)


@pytest.fixture(scope="session")
def network_fork_client():
    from tests.support.fork_server import NETWORK_LIBRARIES, start_server

    with start_server(NETWORK_LIBRARIES) as client:
        yield client


@pytest.fixture
def shared_network_imports(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    """Like `shared_imports`, but the processes also start with PyTorch, diffusers and transformers."""
    if sys.platform == "linux":
        request.getfixturevalue("network_fork_client").install(monkeypatch.setattr)


@pytest.fixture(scope="module")
def shared_image_features() -> Generator[None]:
    """Measure equal frames only once per test file."""
    from tests.support.memoizing import memoize_image_features

    with pytest.MonkeyPatch.context() as patch:
        memoize_image_features(patch)
        yield


@pytest.fixture
def no_retry_delays(monkeypatch: pytest.MonkeyPatch) -> None:
    """Retry failed storage operations without waiting."""
    monkeypatch.setattr("bench.store.storage_retries.RETRY_DELAYS", (0.0, 0.0, 0.0))


@pytest.fixture
def without_downloaded_weights(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> None:
    """Hide the pretrained weights that this machine may have, so that no default metric loads them."""
    empty = str(tmp_path_factory.mktemp("cache"))
    for name in ("HF_HOME", "HF_HUB_CACHE", "TORCH_HOME"):
        monkeypatch.setenv(name, empty)
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", empty)


@pytest.fixture(scope="session")
def laid_out_figures() -> set[str]:
    """The fingerprints of the figures that `blank_figures` has laid out without an error."""
    return set()


@pytest.fixture
def blank_figures(monkeypatch: pytest.MonkeyPatch, laid_out_figures: set[str]) -> None:
    """Lay out each figure but write empty files, because rendering takes most of a report's time.

    The layout raises the errors and warnings of a real drawing. It runs once per figure, for the PDF. Many tests
    report the same results, so a figure that has passed is not laid out again.
    """
    from matplotlib.layout_engine import ConstrainedLayoutEngine

    lay_out = ConstrainedLayoutEngine.execute
    postponed = {}

    def postpone_layout(engine, figure):
        postponed[figure] = engine

    def save_blank(figure, path, **options):
        if options.get("format") == "pdf" and (fingerprint := _fingerprint_figure(figure)) not in laid_out_figures:
            engine = postponed.pop(figure, figure.get_layout_engine())
            if isinstance(engine, ConstrainedLayoutEngine):
                lay_out(engine, figure)
            figure.draw_without_rendering()
            laid_out_figures.add(fingerprint)
        path.write_text("<svg/>")

    monkeypatch.setattr(ConstrainedLayoutEngine, "execute", postpone_layout)
    monkeypatch.setattr("matplotlib.figure.Figure.savefig", save_blank)


def _fingerprint_figure(figure) -> str:
    """Return a hash of a figure's size, limits and kinds of artists, and of its texts and lines."""
    from matplotlib.lines import Line2D
    from matplotlib.text import Text

    parts = [figure.get_size_inches().tolist(), [axes.axis() for axes in figure.axes]]
    for artist in figure.findobj():
        parts.append(type(artist).__name__)
        if isinstance(artist, Text):
            parts.append((artist.get_text(), artist.get_position(), artist.get_fontweight()))
        elif isinstance(artist, Line2D):
            parts.append((artist.get_xydata().tobytes(), artist.get_markevery()))
    return hashlib.sha256(repr(parts).encode()).hexdigest()


@pytest.fixture
def without_figures(monkeypatch: pytest.MonkeyPatch, blank_figures: None) -> None:
    """Write reports without plots, contact sheets and filmstrips. The curves of result files become placeholders."""
    monkeypatch.setattr("matplotlib.figure.Figure.savefig", lambda figure, path, **options: path.write_text("<svg/>"))
    for name in ("draw_plots", "draw_sheets", "draw_filmstrip"):
        monkeypatch.setattr(f"bench.reporting.write.{name}", lambda *arguments: {})


@pytest.fixture
def without_previews(monkeypatch: pytest.MonkeyPatch) -> None:
    """Write reports without previews and clips, for tests that read only the tables of a run with long videos."""
    from bench.reporting.html.previews import Previews

    monkeypatch.setattr("bench.reporting.write.write_previews", lambda *arguments: Previews({}, ()))
    monkeypatch.setattr("bench.reporting.write.write_evidence", lambda *arguments, every: ({}, []))


def golden(*parts: str, bundled: bool = True) -> Path:
    """Return the path of golden data, such as `golden("metrics", "mawe")`. Skip or fail the test if it is missing.

    Args:
        *parts: Path components below a folder of golden data.
        bundled: True if the data is committed to the repository, False if it is too large for that.
    """
    roots = golden_roots()
    for root in roots:
        if (path := root.joinpath(*parts)).exists():
            return path
    missing = f"golden data {'/'.join(parts)} was not found: set LONGVIDEO_GOLDEN to the folder that holds it"
    if os.environ.get("CI") == "true" and (bundled or len(roots) > 1):
        pytest.fail(missing)
    return pytest.skip(missing, allow_module_level=True)


def golden_folders(pattern: str) -> list[Path]:
    """Return the folders with a file that matches `pattern`, such as "streamingt2v*/blending.safetensors".

    Only the first root with a match is used. If there is no match, skip or fail the test as `golden` does.
    """
    for root in golden_roots():
        if folders := sorted(path.parent for path in root.glob(pattern)):
            return folders
    return [golden(pattern)]


def golden_roots() -> list[Path]:
    """Return the existing folders of golden data, in search order."""
    configured = os.environ.get("LONGVIDEO_GOLDEN", "")
    folders = [Path(configured)] if configured else []
    return [folder for folder in [*folders, TESTS / "golden", SHARED_DATA / "golden"] if folder.is_dir()]


def shared_data(*parts: str) -> Path:
    """Return the path of third-party data in the data folder. Skip the test if it is missing."""
    path = SHARED_DATA.joinpath(*parts)
    if not path.exists():
        pytest.skip(f"{path} was not found: see LONGVIDEO_TEST_DATA in tests/golden/README.md", allow_module_level=True)
    return path
