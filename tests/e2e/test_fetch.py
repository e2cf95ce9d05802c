"""End-to-end tests of `fetch` against a local mock of the Hugging Face Hub."""

import os
import re
import signal
import socket
import subprocess
import sys
import time
import urllib.error
from email.message import Message
from pathlib import Path

import huggingface_hub
import numpy as np
import pytest
import torch
from click.testing import CliRunner
from huggingface_hub import constants
from msgspec.structs import replace

from baselines.svd import Svd
from bench.cli import cli, main
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.config.settings import with_local_weights
from bench.errors import ConfigError
from bench.planning.readiness import missing_weights
from generators.api import InitialChunk, Request
from generators.weights import MissingWeightsError, Weights, find_weights, required_weights, resolve_weights
from generators.weights.download import fetch_weights
from generators.weights.large_files import download_in_ranges
from generators.weights.locations import hub_snapshot
from tests.mock_hub.table1 import table1_files
from tests.support.commands import call
from tests.support.hub import COMMIT, Hub, use_hub

(SVD,) = required_weights("svd")
(CLIP,) = required_weights("clip")
(FLOW,) = required_weights("mawe")
LARGEST_FILE = "unet/diffusion_pytorch_model.fp16.safetensors"
TIMEOUT_SECONDS = 240.0
"""Time for a download to reach its largest file. Starting a command is slow on a busy machine."""


def bench(*arguments: str) -> list[str]:
    return [sys.executable, "-m", "bench", *arguments]


def wait_until_downloaded(name: str, folder: Path, *, in_cache: bool) -> bool:
    """Return whether the hub's client records a file as complete within some minutes.

    In the cache, the link to the file is created last. In a folder, the file's metadata is written after the file.
    """
    record = name if in_cache else f"{name}.metadata"
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        if any(path.read_bytes().endswith(b"\n") or in_cache for path in folder.rglob(record)):
            return True
        time.sleep(0.1)
    return False


def generate_frames(weights_dir: str) -> np.ndarray:
    """Generate frames with SVD from the downloaded weights."""
    method = Svd(
        variant="fp16", weights_dir=weights_dir, num_frames=3, height=64, width=64, parts={},
        arguments={"num_inference_steps": 1, "decode_chunk_size": 3},
    )  # fmt: skip
    start = InitialChunk(np.full((16, 64, 64, 3), 90, np.uint8), np.full((16, 64, 64, 3), 90, np.uint8))
    return np.concatenate([*method.generate(Request("a ball", 0, 18, 64, 64, 10.0), start)])


@pytest.mark.slow
@pytest.mark.parametrize("place", ["", "weights of mine"])
def test_interrupted_fetch_resumes_and_the_weights_are_usable(place: str, tmp_path: Path) -> None:
    folder = str(tmp_path / place) if place else ""
    dir_option = ["--weights-dir", folder] if folder else []
    hub = Hub({SVD.repository: table1_files(SVD.repository)}, stalls=LARGEST_FILE)
    with use_hub(hub, tmp_path / "home"):
        killed = subprocess.Popen(bench("fetch", "svd", *dir_option), stderr=subprocess.DEVNULL, start_new_session=True)
        stalled = hub.stalled.wait(TIMEOUT_SECONDS) and wait_until_downloaded(
            "model_index.json", tmp_path, in_cache=not place
        )
        os.killpg(killed.pid, signal.SIGKILL)
        killed.wait()
        assert stalled, "the download never reached the largest file"
        assert find_weights(SVD, folder) is None
        with pytest.raises(MissingWeightsError, match=re.escape(LARGEST_FILE)):
            resolve_weights(f"hub:{SVD.repository}", folder)

        hub.resume.set()
        hub.sent.clear()
        again = subprocess.run(bench("fetch", "svd", *dir_option), capture_output=True, text=True, check=False)
        assert again.returncode == 0, again.stderr
        assert LARGEST_FILE in hub.sent
        assert "README.md" not in hub.sent
        assert "svd_xt.safetensors" not in hub.sent
        assert "model_index.json" not in hub.sent, "complete files must not be downloaded again"

        num_downloads = len(hub.sent)
        weights_path = find_weights(SVD, folder)
        assert weights_path is not None
        assert str(weights_path) in again.stdout
        assert weights_path == (Path(folder) / SVD.repository if folder else weights_path)
        assert resolve_weights(f"hub:{SVD.repository}/unet", folder) == weights_path / "unet"
        doctor = CliRunner().invoke(cli, ["doctor", "--all", *dir_option], catch_exceptions=False).stdout
        (row,) = (line for line in doctor.splitlines() if line.startswith(SVD.repository))
        assert row.endswith("present")
        frames = generate_frames(folder)
        assert frames.shape == (2, 64, 64, 3)
        assert frames.std() > 0
        assert len(hub.sent) == num_downloads, "only `fetch` may contact the Hub"


@pytest.fixture
def small_entry() -> Weights:
    return replace(SVD, repository="owner/name", files=("config.json", "networks/one.bin"), sha256={})


FILES = {"config.json": b"{}", "networks/one.bin": b"12345678", "other.bin": b"87654321"}


def test_missing_repository_file_is_reported_before_downloading(small_entry: Weights, tmp_path: Path) -> None:
    with use_hub(Hub({"owner/name": FILES}), tmp_path) as hub:
        with pytest.raises(
            MissingWeightsError, match=r"owner/name \(revision main\) has no file for \*/\*\.txt\. It contains conf"
        ):
            fetch_weights(replace(small_entry, files=("config.json", "*/*.txt")))
        assert hub.sent == []


def test_a_moved_repository_is_followed(small_entry: Weights, tmp_path: Path) -> None:
    with use_hub(Hub({"new/place": FILES}, moved={"owner/name": "new/place"}), tmp_path):
        weights_path = fetch_weights(small_entry)
        assert find_weights(small_entry) == weights_path
        assert weights_path.name == COMMIT


def test_weights_loaded_by_a_package_go_to_the_hub_cache(small_entry: Weights, tmp_path: Path) -> None:
    entry = replace(small_entry, read_by="a_package")
    with use_hub(Hub({"owner/name": FILES}), tmp_path / "home"):
        weights_path = fetch_weights(entry, str(tmp_path / "weights"))
        assert weights_path.is_relative_to(constants.HF_HUB_CACHE)
        assert find_weights(entry, str(tmp_path / "weights")) == weights_path


def test_gated_repository_error_explains_how_to_get_access(small_entry: Weights, tmp_path: Path) -> None:
    with (
        use_hub(Hub({"owner/name": FILES}, gated=frozenset({"owner/name"})), tmp_path),
        pytest.raises(MissingWeightsError, match=r"denied .*owner/name: .*accept its license.*auth login.*fetch svd"),
    ):
        fetch_weights(small_entry)


def test_unknown_repository_and_unreachable_hub_give_clear_errors(small_entry: Weights, tmp_path: Path) -> None:
    with use_hub(Hub({}), tmp_path), pytest.raises(MissingWeightsError, match=r"could not fetch owner/name: .*404"):
        fetch_weights(small_entry)
    with use_hub(Hub({}), tmp_path), pytest.MonkeyPatch.context() as patch, socket.socket() as closed_port:
        closed_port.bind(("127.0.0.1", 0))  # reserved but not listening, so connections are refused
        patch.setattr(constants, "ENDPOINT", f"http://127.0.0.1:{closed_port.getsockname()[1]}")
        with pytest.raises(MissingWeightsError, match=r"could not fetch owner/name: .*check the connection"):
            fetch_weights(small_entry)


@pytest.mark.parametrize(
    ("status", "remedy"),
    [(404, "login.* missing from this network's mirror.* copy its .*hub here"), (503, "wait a while")],
)
def test_http_errors_are_not_reported_as_connection_errors(
    small_entry: Weights, tmp_path: Path, status: int, remedy: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("time.sleep", lambda seconds: None)  # the client retries with backoff
    with (
        use_hub(Hub({"owner/name": FILES}, refuses=status), tmp_path),
        pytest.raises(MissingWeightsError, match=rf'fetch owner/name: the server responded with "{status} .*{remedy}'),
    ):
        fetch_weights(small_entry)


@pytest.mark.parametrize("status", [429, 503])
@pytest.mark.parametrize("place", ["", "weights"])
def test_partial_download_is_not_accepted_when_the_hub_is_busy(
    small_entry: Weights, tmp_path: Path, place: str, status: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("time.sleep", lambda seconds: None)
    folder = str(tmp_path / place) if place else ""
    hub = Hub({"owner/name": FILES}, refuses=status)
    with use_hub(hub, tmp_path / "home"):
        partial = Path(folder) / "owner/name" if place else hub_snapshot("owner/name", COMMIT)
        (partial / "networks").mkdir(parents=True)
        (partial / "config.json").write_bytes(b"{}")
        (partial / "networks/one.bin").write_bytes(b"1234")
        with pytest.raises(MissingWeightsError, match=rf'with "{status} .*": it is busy, so wait a while'):
            fetch_weights(small_entry, folder)
        hub.refuses = 0
        assert (fetch_weights(small_entry, folder) / "networks/one.bin").read_bytes() == b"12345678"


def test_repository_cannot_touch_files_outside_its_folder(
    small_entry: Weights, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    outside_file = tmp_path / "w" / "owner" / "own.json"
    outside_file.parent.mkdir(parents=True)
    outside_file.write_text("mine")
    with use_hub(Hub({"owner/name": {**FILES, "../own.json": b"{}"}}), tmp_path / "home"):
        monkeypatch.setattr(huggingface_hub, "snapshot_download", lambda *names, **options: None)
        with pytest.raises(MissingWeightsError, match="could not be downloaded completely"):
            fetch_weights(replace(small_entry, files=("*.json",)), str(tmp_path / "w"))
    assert outside_file.read_text() == "mine"


@pytest.mark.parametrize("link", ["file", "parent folder", "repository folder", "file in the cache"])
@pytest.mark.parametrize("content", [b"a fine-tuned checkpoint", b"samesize"])
def test_fetch_never_changes_a_file_that_the_user_linked(small_entry, tmp_path, link, content):
    fine_tuned = tmp_path / "mine" / "networks" / "one.bin"
    fine_tuned.parent.mkdir(parents=True)
    fine_tuned.write_bytes(content)
    weights_dir = "" if link == "file in the cache" else str(tmp_path / "weights")
    with use_hub(Hub({"owner/name": FILES}), tmp_path / "home"):
        folder = Path(weights_dir) / "owner/name" if weights_dir else hub_snapshot("owner/name", COMMIT)
        linked = {"parent folder": "networks", "repository folder": "."}.get(link, "networks/one.bin")
        (folder / linked).parent.mkdir(parents=True)
        (folder / linked).symlink_to(tmp_path / "mine" / linked)
        if len(content) == len(FILES["networks/one.bin"]):
            assert (fetch_weights(small_entry, weights_dir) / "config.json").read_bytes() == b"{}"
        else:
            with pytest.raises(MissingWeightsError, match=r"links to .*mine.*Nothing was changed"):
                fetch_weights(small_entry, weights_dir)
    assert fine_tuned.read_bytes() == content
    assert (folder / linked).is_symlink()


def test_a_truncated_file_in_the_cache_is_downloaded_again(small_entry, tmp_path):
    with use_hub(Hub({"owner/name": FILES}), tmp_path):
        file = fetch_weights(small_entry) / "networks/one.bin"
        file.resolve().chmod(0o644)
        file.write_bytes(b"1234")
        fetch_weights(small_entry)
    assert file.read_bytes() == FILES["networks/one.bin"]


@pytest.mark.parametrize("path", ["/revision/", "/tree/"])
def test_a_silent_hub_times_out(small_entry, tmp_path, monkeypatch, path):
    monkeypatch.setattr("generators.weights.download.TIMEOUT_SECONDS", 0.2)
    monkeypatch.setattr("time.sleep", lambda seconds: None)
    with (
        use_hub(Hub({"owner/name": FILES}, intercepts=path), tmp_path),
        pytest.raises(MissingWeightsError, match=r"could not fetch owner/name: .*check the connection"),
    ):
        fetch_weights(small_entry)


@pytest.mark.parametrize(
    ("path", "page"),
    [
        ("/revision/", b"<html>Sign in</html>"),
        ("/revision/", b"<html>Acc\xe8s refus\xe9</html>"),
        ("/revision/", b'{"message": "sign in"}'),
        ("/tree/", b"<html>Sign in</html>"),
    ],
)
def test_a_proxy_page_is_reported_as_such(small_entry, tmp_path, path, page):
    with (
        use_hub(Hub({"owner/name": FILES}, intercepts=path, page=page), tmp_path),
        pytest.raises(MissingWeightsError, match="A proxy or a login page"),
    ):
        fetch_weights(small_entry)


@pytest.mark.parametrize(
    ("name", "advice"),
    [("https://huggingface.co/owner/name/tree/main", "hub:owner/name"), ("two words/name", "hub:OWNER/NAME")],
)
def test_an_invalid_repository_name_is_rejected_with_the_right_form(tmp_path, capsys, name, advice):
    with use_hub(Hub({}), tmp_path), pytest.raises(SystemExit):
        main(["fetch", "clip", "--set", f"metrics.clip.model=hub:{name}"])
    assert f"Write it as {advice}" in capsys.readouterr().err


def test_xet_storage_error_suggests_disabling_xet(small_entry: Weights, tmp_path: Path) -> None:
    hub = Hub({"owner/name": FILES}, blocks=frozenset({"networks/one.bin"}))
    with (
        use_hub(hub, tmp_path),
        pytest.raises(MissingWeightsError, match=r"could not fetch owner/name: .*HF_HUB_DISABLE_XET=1.*same command"),
    ):
        fetch_weights(small_entry)
    assert "networks/one.bin" not in hub.sent


@pytest.mark.parametrize("place", ["", "weights"])
def test_without_xet_a_file_above_the_limit_of_the_client_is_downloaded_in_ranges(
    small_entry: Weights, place: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(constants, "MAX_HTTP_DOWNLOAD_SIZE", 5)
    monkeypatch.setattr("generators.weights.large_files.RANGE_BYTES", 3)
    monkeypatch.setattr("generators.weights.large_files.RETRY_SECONDS", (0,))
    weights_dir = str(tmp_path / place) if place else ""
    name = "networks/one.bin"
    files = {**FILES, name: FILES[name][:4]}
    with use_hub(Hub({"owner/name": files}, sizes={name: len(FILES[name])}), tmp_path / "home") as hub:
        with pytest.raises(MissingWeightsError, match=r"sent only 4 of the 8 bytes of one\.bin.*same command"):
            fetch_weights(small_entry, weights_dir)
        assert find_weights(small_entry, weights_dir) is None

        files[name] = b"lost" + FILES[name][4:]  # The first bytes must not be requested again.
        folder = fetch_weights(small_entry, weights_dir)
        assert (folder / name).read_bytes() == FILES[name]
        assert find_weights(small_entry, weights_dir) == folder

        hub.sent.clear()
        assert fetch_weights(small_entry, weights_dir) == folder
        assert hub.sent == []


@pytest.mark.parametrize(
    ("faults", "finishes"), [([0, 503, 0, 429, 0, 0], True), ([503, 503, 503], False), ([403], False)]
)
def test_a_large_download_is_repeated_while_it_makes_progress(faults, finishes, tmp_path, monkeypatch):
    monkeypatch.setattr("generators.weights.large_files.RETRY_SECONDS", (0, 0))
    file = tmp_path / "weights" / "one.bin"
    with use_hub(Hub({"owner/name": FILES}, faults=list(faults)), tmp_path) as hub:
        url = f"{hub.address}/owner/name/resolve/main/networks/one.bin"
        if finishes:
            download_in_ranges(url, file, 8)
            assert file.read_bytes() == FILES["networks/one.bin"]
        else:
            with pytest.raises(OSError, match=str(faults[0])):
                download_in_ranges(url, file, 8)
        assert len(hub.sent) == len(faults) + finishes


def test_simultaneous_downloads_of_a_large_file_do_not_damage_it(tmp_path, monkeypatch):
    file = tmp_path / "one.bin"
    content = b"12345678"
    overtakers = [lambda: download_in_ranges("", file, len(content))]

    def receive_half(url, stream, *_):
        start = stream.tell()
        if start and overtakers:
            overtakers.pop()()
        stream.write(content[start : start + 4])
        stream.flush()

    monkeypatch.setattr("generators.weights.large_files._append_range", receive_half)
    download_in_ranges("", file, len(content))
    assert file.read_bytes() == content
    assert list(tmp_path.iterdir()) == [file]


def test_a_large_file_with_another_hash_is_removed(tmp_path: Path) -> None:
    file = tmp_path / "weights" / "one.bin"
    with use_hub(Hub({"owner/name": FILES}), tmp_path) as hub, pytest.raises(OSError, match=r"SHA-256.*was removed"):
        download_in_ranges(f"{hub.address}/owner/name/resolve/main/networks/one.bin", file, 8, sha256="abc")
    assert list(file.parent.iterdir()) == []


def test_offline_fetch_rejects_a_truncated_copy(small_entry: Weights, tmp_path: Path) -> None:
    with use_hub(Hub({"owner/name": FILES}), tmp_path / "home"), pytest.MonkeyPatch.context() as patch:
        (fetch_weights(small_entry, str(tmp_path)) / "networks/one.bin").write_bytes(b"")
        patch.setattr(constants, "HF_HUB_OFFLINE", True)
        with pytest.raises(MissingWeightsError, match=r"one\.bin is empty"):
            fetch_weights(small_entry, str(tmp_path))


@pytest.mark.parametrize("place", ["", "weights"])
def test_full_disk_is_reported_before_downloading(small_entry: Weights, place: str, tmp_path: Path) -> None:
    folder = str(tmp_path / place) if place else ""
    with use_hub(Hub({"owner/name": FILES}, sizes={"networks/one.bin": 10**18}), tmp_path / "home") as hub:
        with pytest.raises(MissingWeightsError, match=r"GB free in .*1000000000\.0 GB needed"):
            fetch_weights(small_entry, folder)
        assert hub.sent == []


def test_complete_files_need_no_free_disk_space(
    small_entry: Weights, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with use_hub(Hub({"owner/name": FILES}), tmp_path):
        path = fetch_weights(small_entry)
        monkeypatch.setattr("shutil.disk_usage", lambda path: type("Usage", (), {"free": 0}))
        assert fetch_weights(small_entry) == path


@pytest.mark.parametrize("place", ["", "weights"])
def test_interrupted_download_does_not_satisfy_a_wildcard_pattern(
    small_entry: Weights, place: str, tmp_path: Path
) -> None:
    folder = str(tmp_path / place) if place else ""
    entry = replace(small_entry, files=("config.json", "networks/*"))
    files = {**FILES, "networks/two.bin": b"2"}
    real_download = huggingface_hub.snapshot_download

    def interrupted_download(repository: str, **options: object) -> object:
        if options.get("dry_run"):
            return real_download(repository, **options)  # type: ignore[call-overload]
        real_download(repository, **{**options, "allow_patterns": ["config.json", "networks/one.bin"]})  # type: ignore[call-overload]
        raise OSError("connection lost")

    with use_hub(Hub({"owner/name": files}), tmp_path / "home"), pytest.MonkeyPatch.context() as patch:
        patch.setattr(huggingface_hub, "snapshot_download", interrupted_download)
        with pytest.raises(MissingWeightsError, match="connection lost"):
            fetch_weights(entry, folder)
        assert find_weights(entry, folder) is None
        patch.setattr(huggingface_hub, "snapshot_download", real_download)
        assert fetch_weights(entry, folder) == find_weights(entry, folder)


def test_checksum_mismatch_is_rejected(small_entry: Weights, tmp_path: Path) -> None:
    with (
        use_hub(Hub({"owner/name": FILES}), tmp_path),
        pytest.raises(MissingWeightsError, match=r"has SHA-256 [0-9a-f]{64}, not abc"),
    ):
        fetch_weights(replace(small_entry, sha256={"networks/one.bin": "abc"}))


def test_flow_weights_download_to_the_cache_or_the_weights_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    requests = []

    def download(url: str, file: str, hash_prefix: str, progress: bool) -> None:
        requests.append((url.rsplit("/", 1)[-1], hash_prefix))
        Path(file).write_bytes(b"flow")

    monkeypatch.setattr(torch.hub, "download_url_to_file", download)
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))
    monkeypatch.setattr("generators.weights.download.verify_checksums", lambda path, entry: None)
    for place in ("", str(tmp_path / "w")):
        assert fetch_weights(FLOW, place) == find_weights(FLOW, place)
    assert requests == [(FLOW.files[0], "ff5fadd5")] * 2


def test_http_error_for_flow_weights_is_not_a_connection_error(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def download(url: str, *rest: object, **options: object) -> None:
        raise urllib.error.HTTPError(url, 403, "Forbidden", Message(), None)

    monkeypatch.setattr(torch.hub, "download_url_to_file", download)
    with pytest.raises(MissingWeightsError, match=r'with "403 Forbidden"\. .* copy its .*torchvision here'):
        fetch_weights(FLOW, str(tmp_path))


@pytest.mark.parametrize("error", [MissingWeightsError, ConfigError, PermissionError, KeyError])
def test_one_failed_repository_does_not_stop_the_others(
    error: type[Exception], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def download(entry: Weights, weights_dir: str) -> Path:
        if entry == CLIP:
            raise error("the hub says no")
        return tmp_path

    monkeypatch.setattr("generators.weights.download.fetch_weights", download)
    with pytest.raises(SystemExit) as exit_info:
        main(["fetch", "clip", "mawe"])
    output = capsys.readouterr()
    assert exit_info.value.code != 0
    assert f"{FLOW.repository}: {tmp_path}" in output.out
    assert re.fullmatch("error: .*the hub says no.*", output.err.splitlines()[-1])


@pytest.mark.parametrize(("name", "suggests_dis"), [("mawe", True), ("dynamic_degree", False)])
def test_failed_flow_download_suggests_another_checkpoint_before_dis(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], name: str, suggests_dis: bool
) -> None:
    def download(entry: Weights, weights_dir: str) -> Path:
        raise MissingWeightsError("no network")

    monkeypatch.setattr("generators.weights.download.fetch_weights", download)
    with pytest.raises(SystemExit):
        main(["fetch", name])
    before, suggestion, after = capsys.readouterr().err.partition("--flow-weights FILE")
    assert suggestion
    assert "--flow dis" not in before
    assert ("--flow dis" in after) is suggests_dis


def test_fetch_moviegen_128_downloads_the_weights_of_its_metrics(monkeypatch, capsys):
    fetched = []
    monkeypatch.setattr("generators.weights.download.fetch_weights", lambda entry, _: fetched.append(entry))
    assert call("fetch", "moviegen-128") == 0
    needed = [entry for metric in load_profile("moviegen-128").run.metrics for entry in required_weights(metric)]
    assert fetched == needed
    assert f"about {sum(entry.size_gb for entry in fetched):.0f} GB" in capsys.readouterr().err


@pytest.mark.parametrize(("profile", "num_downloads"), [("vbench-long", 8), ("vbench-long-quality", 9)])
def test_fetch_of_a_profile_leaves_no_weights_missing(profile, num_downloads, monkeypatch, tmp_path):
    fetched = []
    with use_hub(Hub({}), tmp_path):
        monkeypatch.setattr("generators.weights.download.fetch_weights", lambda entry, _: fetched.append(entry))
        assert call("fetch", profile) == 0
        settings = metric_settings(find_plugins(), load_profile(profile))
        needed = {error.entry.repository for name in settings for _, error in missing_weights(name, settings[name], "")}
    assert sorted(entry.repository for entry in fetched) == sorted(needed)
    assert len(needed) == num_downloads


@pytest.mark.usefixtures("without_downloaded_weights")
@pytest.mark.parametrize(("others", "has_note"), [([], True), (["overall_consistency"], False)])
def test_fetch_vbench_names_what_its_profile_still_lacks(others, has_note, monkeypatch, capsys):
    monkeypatch.setattr("generators.weights.download.fetch_weights", lambda entry, _: Path("weights"))
    assert call("fetch", "vbench", *others) == 0
    assert ("`python -m bench fetch overall_consistency`" in capsys.readouterr().err) == has_note


def test_metrics_load_pretrained_weights_from_the_weights_dir(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "empty"))
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "empty"))
    flow = {"flow": "raft_large", "flow_weights": ""}
    clip = {"model": "ViT-B-32-quickgelu", "pretrained": "openai", "weights": ""}
    folder = str(tmp_path / "w")
    assert with_local_weights("mawe", flow, folder) == flow
    for entry in (FLOW, CLIP):
        place = tmp_path / "w" / ("torchvision" if entry is FLOW else entry.repository)
        place.mkdir(parents=True)
        for name in entry.files:
            (place / name).touch()
    assert with_local_weights("mawe", flow, folder)["flow_weights"] == f"{folder}/torchvision/{FLOW.files[0]}"
    file = f"{folder}/{CLIP.repository}/open_clip_model.safetensors"
    assert with_local_weights("clip", clip, folder)["pretrained"] == file
    assert (
        with_local_weights("clip", {**clip, "pretrained": "laion2b_s34b_b79k"}, folder)["pretrained"]
        == "laion2b_s34b_b79k"
    )
    seams = {**flow, **{f"clip_{name}": value for name, value in clip.items()}}
    assert with_local_weights("seams", seams, folder)["clip_pretrained"] == file
    assert with_local_weights("seams", {**seams, "clip_model": ""}, folder)["clip_pretrained"] == "openai"
    assert with_local_weights("mawe", {**flow, "flow": "dis"}, folder)["flow_weights"] == ""


@pytest.mark.parametrize(
    ("variable", "address"), [("ALL_PROXY", "socks://me:secret@127.0.0.1:1"), ("https_proxy", "127.0.0.1:secret")]
)
def test_rejected_proxy_is_named_without_its_address(tmp_path, monkeypatch, variable, address):
    with use_hub(Hub({}), tmp_path), monkeypatch.context() as patch:
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            patch.delenv(name)
        patch.setenv("HTTP_PROXY", constants.ENDPOINT)
        patch.setenv(variable, address)
        huggingface_hub.close_session()
        with pytest.raises(MissingWeightsError, match=rf"proxy address in {variable}\.") as error:
            fetch_weights(SVD)
    assert "secret" not in str(error.value)
