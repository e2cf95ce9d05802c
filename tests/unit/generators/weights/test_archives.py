"""Weights in a ZIP archive, from a server on loopback. A failed download leaves no file."""

import errno
import hashlib
import io
import os
import shutil
import tracemalloc
import zipfile
from types import SimpleNamespace

import pytest
from click.testing import CliRunner
from msgspec.structs import replace

from bench.cli.fetch import fetch
from bench.config.pretrained_weights import find_weight_files
from generators.weights import MissingWeightsError, find_entry, find_weights
from generators.weights.download import fetch_weights
from tests.support.hub import Hub, HubRequestHandler, use_hub

PUBLISHED = find_entry("ssundaram21/dreamsim")
MEMBERS = {name: name.encode() * 100 for name in PUBLISHED.files}
FIRST, *_, LAST = MEMBERS


def describe(members):
    return replace(PUBLISHED, size_gb=0.05, sha256={n: hashlib.sha256(data).hexdigest() for n, data in members.items()})


def pack(members):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as file:
        for name, content in members.items():
            file.writestr(name, content)
    return archive.getvalue()


def list_files(folder):
    return {file.relative_to(folder).as_posix(): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


ENTRY = describe(MEMBERS)


@pytest.fixture
def hub(tmp_path):
    with use_hub(Hub({ENTRY.repository: {ENTRY.archive: pack(MEMBERS)}}), tmp_path) as hub:
        yield hub


def serve(hub, content):
    hub.repositories[ENTRY.repository][ENTRY.archive] = content


@pytest.mark.parametrize("place", ["", "weights"])
def test_only_the_named_members_are_unpacked_once(hub, tmp_path, place):
    serve(hub, pack({**MEMBERS, "dino_vitb16_pretrain.pth": b"unused", "../outside": b"unused"}))
    weights_dir = place and str(tmp_path / place)
    folder = fetch_weights(ENTRY, weights_dir)
    assert folder == fetch_weights(ENTRY, weights_dir) == find_weights(ENTRY, weights_dir)
    assert hub.sent == [ENTRY.archive]
    assert list_files(folder) == MEMBERS
    assert len(list_files(tmp_path)) == len(MEMBERS)
    found = find_weight_files("background_consistency_long", {"between": "dreamsim", "long_weights": ""}, weights_dir)
    assert found == ({"long_weights": str(folder / FIRST)} if place else {})


def test_a_missing_file_is_restored_and_a_changed_one_is_reported(hub):
    folder = fetch_weights(ENTRY)
    (folder / LAST).unlink()
    assert find_weights(ENTRY) is None
    assert list_files(fetch_weights(ENTRY)) == MEMBERS
    (folder / LAST).write_bytes(b"mine")
    with pytest.raises(MissingWeightsError, match="has SHA-256"):
        fetch_weights(ENTRY)
    assert (folder / LAST).read_bytes() == b"mine"


@pytest.mark.parametrize(
    ("content", "problem"),
    [
        (pack({**MEMBERS, LAST: b"other"}), "has SHA-256"),
        (pack({FIRST: MEMBERS[FIRST]}), "lacks ensemble_lora/adapter_config.json"),
        (b"<html>Log in</html>", "not a valid ZIP archive"),
        (pack(MEMBERS).replace(MEMBERS[LAST], MEMBERS[LAST].upper()), "not a valid ZIP archive"),
    ],
    ids=["wrong hash", "missing member", "login page", "damaged"],
)
def test_a_wrong_archive_leaves_no_file(hub, tmp_path, content, problem):
    serve(hub, content)
    with pytest.raises(MissingWeightsError, match=problem):
        fetch_weights(ENTRY)
    assert list_files(tmp_path) == {}


def test_an_interrupted_download_leaves_no_file_and_can_be_repeated(hub, tmp_path, monkeypatch):
    def send_half(handler, status, content, headers, stalls):
        handler.send_response(status)
        handler.send_header("Content-Length", str(len(content)))
        handler.end_headers()
        handler.wfile.write(content[: len(content) // 2])

    with monkeypatch.context() as patch:
        patch.setattr(HubRequestHandler, "_send", send_half)
        with pytest.raises(MissingWeightsError, match=r"sent only \d+ of \d+ bytes"):
            fetch_weights(ENTRY)
    assert list_files(tmp_path) == {}
    assert list_files(fetch_weights(ENTRY)) == MEMBERS


@pytest.mark.parametrize(
    ("error", "expected", "message"),
    [
        (OSError(errno.ENOSPC, os.strerror(errno.ENOSPC)), MissingWeightsError, "Free some space"),
        (KeyboardInterrupt("pressed"), KeyboardInterrupt, "pressed"),
    ],
)
def test_a_fault_while_unpacking_leaves_no_file(hub, tmp_path, monkeypatch, error, expected, message):
    def write_until_fault(source, target, length):
        target.write(source.read())
        if source.name == LAST:
            raise error

    monkeypatch.setattr(shutil, "copyfileobj", write_until_fault)
    with pytest.raises(expected, match=message):
        fetch_weights(ENTRY)
    assert list_files(tmp_path) == {}


def test_a_full_disk_is_reported_before_the_download(hub, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=1.5e9))
    with pytest.raises(MissingWeightsError, match="not enough disk space"):
        fetch_weights(PUBLISHED)
    assert hub.sent == []


def test_an_oversized_download_is_stopped(hub):
    with pytest.raises(MissingWeightsError, match="larger than the published archive"):
        fetch_weights(replace(ENTRY, size_gb=1e-6))


@pytest.mark.slow
def test_memory_does_not_grow_with_the_archive(hub):
    members = {**MEMBERS, LAST: bytes(40_000_000)}
    entry = describe(members)
    serve(hub, pack(members))
    fetch_weights(entry, "").joinpath(LAST).unlink()  # The first call imports the libraries.
    with pytest.MonkeyPatch.context() as patch:  # The server's own copies of the archive must not count.
        patch.setattr(HubRequestHandler, "_file", lambda handler, name, files: handler._send(200, files[name], {}))
        tracemalloc.start()
        try:
            fetch_weights(entry)
            _, peak = tracemalloc.get_traced_memory()
        finally:
            tracemalloc.stop()
    assert peak < 8_000_000


def test_fetch_names_the_way_out(hub, monkeypatch):
    monkeypatch.setattr(shutil, "disk_usage", lambda path: SimpleNamespace(free=1e12))
    message = str(CliRunner().invoke(fetch, ["dreamsim"]).exception)
    assert "has SHA-256" in message
    assert 'between = "clip"' in message
