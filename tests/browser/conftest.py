"""Fixtures for headless Chromium and a small report with HTML in its prompts, a trivial baseline, seams and a cut."""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from importlib import import_module
from pathlib import Path
from threading import Event, Thread
from typing import TYPE_CHECKING

import numpy as np
import pytest

from bench.config.prompt import Prompt
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.interchange.blind_archives import COMPARISON_ARCHIVE, REVIEW_ARCHIVE
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.records import Record, StoredScore
from bench.store.run_info import SCHEMA, RunInfo
from bench.store.store import Store
from generators.api import MethodInfo
from metrics.api import MetricInfo
from tests.support import sample_run
from tests.support.curve_runs import describe_run, make_video
from tests.support.stable_runs import stability_run, stability_scores

if TYPE_CHECKING:
    from selenium.webdriver import Chrome

HERE = Path(__file__).resolve().parent
AXE = HERE / "node_modules" / "axe-core" / "axe.min.js"
FRAMES, FPS, SHARED = 48, 8.0, 16
PROMPTS = (
    Prompt(
        "alert",
        "<script>document.title = 'pwned'</script> & \"quotes\" 'too' <img src=x onerror=\"document.title='pwned'\">",
    ),
    Prompt("rtl", "قطة تركض \u202e123\u202c 纸鹤在雪中飞"),
    Prompt("plain", "A paper crane over the sea"),
)
LONG_DESCRIPTION = ". The camera follows a red balloon that drifts along an abandoned street" * 9
METHODS = ("streaming_t2v", "freenoise", "mine", "still")
STAMPS = {
    "streaming_t2v": MethodInfo("streaming_t2v", "StreamingT2V", "", "none", True),
    "freenoise": MethodInfo("freenoise", "FreeNoise", "", "none", False),
    "mine": MethodInfo("mine", "<b>Mine</b>", "", "none", True),
    "still": MethodInfo("still", "Still", "", "none", True, "floor"),
}
METRICS = (
    MetricInfo("clip", "CLIP", "100 × cosine", "higher", "1", "How well the frames fit."),
    MetricInfo("scuts", "SCuts", "cuts", "lower", "1", "Cuts."),
)

UNUSED_FEATURES = (
    *("InitialWebUI", "PreloadTopChromeWebUI", "WebUIOmniboxAimPopup", "WebUIOmniboxPopup", "WebUIReloadButton"),
    *("BackForwardCache", "ProactivelySwapBrowsingInstance", "RenderDocument", "SpareRendererForSitePerProcess"),
    *("MediaRouter", "OptimizationHints", "Translate"),
)
"""Chromium's own interface, a new process for each page, and its services. They take a third of its CPU time."""


def skip_or_fail(what: str) -> None:
    """Skip the test because a tool is missing. With `CI=true`, fail instead."""
    sentence = (
        f"{what} is not here: run tests/browser/install (Debian: chromium, chromium-driver, poppler-utils, axe-core)"
    )
    if os.environ.get("CI") == "true":
        pytest.fail(sentence)
    pytest.skip(sentence)


def write_page(store: Store, **arguments: object) -> Path:
    """Write a report with placeholders for the plots' PDF files, which take long and to which the page only links."""
    import_module("bench.reporting.write")  # A module that imported `save_pdf` below would keep the placeholder.
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("bench.reporting.figures.saving.save_pdf", lambda _, name, folder: folder.write_text(name, "PDF"))
        return write_report(store, **arguments)


@pytest.fixture(scope="session")
def run(tmp_path_factory: pytest.TempPathFactory) -> Store:
    """A finished run of four methods on three prompts, with synthetic videos."""
    store = Store(tmp_path_factory.mktemp("browser") / "run")
    cells = tuple(f"{method}/{method}-{prompt.id}" for method in METHODS for prompt in PROMPTS)
    store.open(
        RunInfo(
            SCHEMA, "run", "2026-01-01", "made up", METHODS, METRICS, PROMPTS, (0,), "mini",
            {"video": {"num_frames": FRAMES}}, {"commit": None}, (), cells, STAMPS,
        )
    )  # fmt: skip
    for number, method in enumerate(METHODS):
        for position, prompt in enumerate(PROMPTS):
            store.save(write_video(store, create_record(method, number, prompt, position), number))
    return store


def create_record(method: str, number: int, prompt: Prompt, place: int) -> Record:
    cosines = [0.3 - 0.02 * number * (place + 1) - 0.001 * t * number for t in range(FRAMES)]
    scores = {
        "clip": StoredScore(100 * float(np.mean(cosines)), series={"cosine": cosines}, version="1"),
        "scuts": StoredScore(float(number), series={"cuts": [20.0] * (number > 0)}, version="1"),
    }
    return Record(
        f"{method}-{prompt.id}", method, STAMPS[method].title, prompt, 0, "ok", start=prompt.id, num_frames=FRAMES,
        height=32, width=32, fps=FPS, seams=(SHARED, 32), scores=scores,
    )  # fmt: skip


def write_video(store: Store, record: Record, number: int) -> Record:
    path = store.video_path(record)
    with VideoWriter(path, FPS) as video:
        for t in range(FRAMES):
            frame = np.full((1, 32, 32, 3), 40 + 20 * number, np.uint8)
            frame[0, :, : 1 + t * 31 // FRAMES, 0] = 220
            video.write(frame)
    digest, size = file_digest(path), path.stat().st_size
    return Record(**{**vars(record), "video_sha256": digest, "video_bytes": size})


@pytest.fixture(scope="session")
def report(run: Store) -> Path:
    """The report's page. A bundle is written next to the results folder."""
    return write_page(run, options=ReportOptions(bundle=run.path.parent / "run.zip"))


@pytest.fixture(scope="session")
def study(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The page of two models with failures, on three prompts of a real length. Both blind archives are beside it."""
    store = Store(tmp_path_factory.mktemp("study") / "run")
    steady = [stability_scores(), *[stability_scores(stagnation=4.0)] * 2]
    info, records = stability_run({"blurry": [stability_scores(3.0)] * 3, "steady": steady})
    prompts = {prompt.id: replace(prompt, text=prompt.text + LONG_DESCRIPTION) for prompt in info.prompts}
    store.open(replace(info, prompts=tuple(prompts.values())))
    for number, record in enumerate(records):
        store.save(sample_run.write_video(store, replace(record, prompt=prompts[record.prompt.id]), blue=10 * number))
    return write_page(store, options=ReportOptions(review_prompts=3))


@pytest.fixture(scope="session")
def table_1_page(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The page of three models that opens with Table 1."""
    store = Store(tmp_path_factory.mktemp("table-1") / "run")
    methods = ("svd", "dynamicrafter_xl", "a_model_of_the_user_with_a_long_name")
    videos = [make_video(method, error=10.0**number, num_frames=FRAMES) for number, method in enumerate(methods)]
    outliers = zip(sample_run.PROMPTS[1:], (1.0, 500.0), strict=True)
    videos += [make_video("svd", error=error, num_frames=FRAMES, prompt=prompt) for prompt, error in outliers]
    videos += [make_video(methods[1], num_frames=FRAMES, prompt=prompt) for prompt in sample_run.PROMPTS[1:]]
    store.open(replace(describe_run(videos), plugins=(), settings={}))
    for number, video in enumerate(videos):
        store.save(write_video(store, replace(video, fps=FPS, height=32, width=32), number))
    return write_page(store)


@pytest.fixture(scope="session")
def archives(study: Path, tmp_path_factory: pytest.TempPathFactory) -> dict[str, Path]:
    """The pages of the unpacked blind archives."""
    folder = tmp_path_factory.mktemp("archives")
    names = {"review": REVIEW_ARCHIVE, "comparison": COMPARISON_ARCHIVE}
    for name, archive in names.items():
        shutil.unpack_archive(study.parent / archive, folder / name)
    return {name: folder / name / "index.html" for name in names}


@pytest.fixture(params=["file", "served"])
def locate(request: pytest.FixtureRequest) -> Iterator[Callable[[Path], str]]:
    """A function that returns the URL of a page. The test runs once on files, and once on a server."""
    with ExitStack() as servers:
        yield Path.as_uri if request.param == "file" else lambda page: servers.enter_context(serve(page))


@pytest.fixture(scope="module")  # A page that stays open keeps playing, and slows down all later tests.
def browser(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Chrome]:
    with launch_browser(tmp_path_factory.mktemp("profile")) as chrome:
        yield chrome


def launch_browser(profile: Path) -> Chrome:
    """Start a headless browser that reaches only servers on this machine."""
    selenium = pytest.importorskip("selenium.webdriver")
    binary, driver = shutil.which("chromium"), shutil.which("chromedriver")
    if binary is None or driver is None:
        skip_or_fail("Chromium or its driver")
    options = selenium.ChromeOptions()
    options.binary_location = binary
    for switch in (
        *("headless=new", "no-sandbox", "disable-gpu", "no-first-run", "disable-background-networking"),
        *("disable-component-update", "disable-sync", "autoplay-policy=no-user-gesture-required"),
        *("disable-extensions", "disable-component-extensions-with-background-pages", "disable-software-rasterizer"),
        *("disable-site-isolation-trials", f"disable-features={','.join(UNUSED_FEATURES)}"),
        *(
            f"user-data-dir={profile}",
            "host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            "window-size=1400,1000",
        ),
    ):
        options.add_argument(f"--{switch}")
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    chrome = selenium.Chrome(options=options, service=selenium.ChromeService(driver))
    chrome.set_script_timeout(115)  # axe is slow on a busy machine. Selenium itself gives up after 120 s.
    return chrome


@pytest.fixture
def page(browser: Chrome, report: Path) -> Chrome:
    """The report, opened from disk at desktop width with the light color scheme."""
    return open_page(browser, report)


@contextmanager
def serve(report: Path, handler_class: type[SimpleHTTPRequestHandler] = SimpleHTTPRequestHandler) -> Iterator[str]:
    """Serve a page as `python -m http.server` does, which is without range requests, and yield its URL."""
    handler = partial(handler_class, directory=report.parent)
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}/{report.name}"
        finally:
            server.shutdown()


@contextmanager
def serve_without_videos(report: Path, folder: Path) -> Iterator[tuple[str, Callable[[], object]]]:
    """Serve a copy of a page in `folder`. Yield its URL, and a function that adds its videos."""
    with serve(Path(shutil.copy(report, folder))) as url:
        yield url, partial(shutil.copytree, report.parent / "videos", folder / "videos")


@contextmanager
def serve_with_stalled_videos(report: Path) -> Iterator[tuple[str, Callable[[], None]]]:
    """Serve a page, but answer no request for a video. Yield its URL, and a function that lets later requests pass."""
    has_recovered, is_finished = Event(), Event()

    class StallingHandler(SimpleHTTPRequestHandler):
        def do_GET(self) -> None:
            if self.path.endswith(".mp4") and not has_recovered.is_set():
                is_finished.wait()
            else:
                super().do_GET()

    with serve(report, StallingHandler) as url:
        try:
            yield url, has_recovered.set
        finally:
            is_finished.set()


def open_page(
    browser: Chrome, report: Path | str, hash_: str = "", width: int = 1400, dark: bool = False, height: int = 1000
) -> Chrome:
    """Open a file or a URL at the given size and color scheme, and return the browser."""
    metrics = {"width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}
    browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", metrics)
    scheme = [{"name": "prefers-color-scheme", "value": "dark" if dark else "light"}]
    browser.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": scheme})
    browser.get("about:blank")
    browser.get_log("browser")  # Reading the log clears the errors of earlier pages.
    browser.get((report.as_uri() if isinstance(report, Path) else report) + hash_)
    return browser


def open_study(browser: Chrome, report: Path | str, hash_: str = "", **window: int) -> Chrome:
    """Open a page as `open_page` does, but without the answers and names of earlier tests."""
    open_page(browser, report).execute_script("localStorage.clear(); sessionStorage.clear()")
    return open_page(browser, report, hash_, **window)
