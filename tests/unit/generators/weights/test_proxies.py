"""Downloads outside the Hub use the proxy of the Hub's client, or name the variable that they cannot use."""

import hashlib
import io
import os
import socket
import threading
import urllib.request
import zipfile
from http.server import BaseHTTPRequestHandler, HTTPServer
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from bench.studies.real_videos.addresses import Address
from bench.studies.real_videos.github_files import GitHub
from generators.weights import MissingWeightsError, download, find_entry


def zip_one_file():
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as members:
        members.writestr("weights.pth", b"weights")
    return archive.getvalue()


CONTENT = zip_one_file()


@pytest.fixture(autouse=True)
def closed_address(monkeypatch):
    """Return a local address that nobody serves, and let all downloads start there."""
    for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("no_proxy", "other.invalid")  # With any such variable, macOS ignores the system's proxies.
    monkeypatch.setattr(urllib.request, "_opener", None)
    monkeypatch.setattr(download, "TIMEOUT_SECONDS", 5.0)
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        address = f"127.0.0.1:{unused.getsockname()[1]}"
    monkeypatch.setattr(download, "GITHUB_FILE_URL", f"http://{address}/file")
    monkeypatch.setattr(download, "GITHUB_RELEASE_URL", f"http://{address}/release")
    monkeypatch.setattr("torchvision.models.get_weight", lambda name: SimpleNamespace(url=f"http://{address}/raft"))
    return address


@pytest.fixture
def proxy():
    """Serve `CONTENT` for every URL, and refuse every tunnel."""
    requests = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self):
            requests.append(self.path)
            self.send_response(200)
            self.send_header("Content-Length", str(len(CONTENT)))
            self.end_headers()
            self.wfile.write(CONTENT)

        def do_CONNECT(self):
            requests.append(self.path)
            self.send_error(407)

        def log_message(self, *arguments):
            pass

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        yield SimpleNamespace(address=f"127.0.0.1:{server.server_port}", requests=requests)
        server.shutdown()


def fetch(source, folder):
    digest = hashlib.sha256(b"weights" if source == "archive" else CONTENT).hexdigest()
    entry = find_entry("ssundaram21/dreamsim")
    entry = replace(entry, source=source, files=("weights.pth",), sha256={"weights.pth": digest}, size_gb=0.001)
    return download.fetch_weights(entry, str(folder))


@pytest.mark.parametrize("source", ["archive", "github", "torchvision"])
@pytest.mark.parametrize(("variable", "scheme"), [("ALL_PROXY", "http://"), ("all_proxy", "")])
def test_every_source_uses_all_proxy(source, variable, scheme, proxy, tmp_path, monkeypatch):
    monkeypatch.setenv(variable, scheme + proxy.address)
    assert fetch(source, tmp_path).exists()
    assert len(proxy.requests) == 1
    assert urllib.request._opener is None


def test_videos_of_the_studies_use_all_proxy(proxy, closed_address, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    assert GitHub(f"http://{closed_address}").read_file(Address("owner/name", "0" * 40, "a.mp4")) == CONTENT


def test_https_is_tunneled_through_all_proxy(proxy, closed_address, tmp_path, monkeypatch):
    monkeypatch.setattr(download, "GITHUB_FILE_URL", f"https://{closed_address}/file")
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    with pytest.raises(MissingWeightsError, match=r"407.*check the proxy in ALL_PROXY"):
        fetch("github", tmp_path)
    assert proxy.requests == [closed_address]


def test_the_proxy_of_a_scheme_takes_precedence(proxy, closed_address, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", closed_address)
    monkeypatch.setenv("HTTP_PROXY", proxy.address)
    assert fetch("github", tmp_path).exists()


def test_no_proxy_exempts_a_host(proxy, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with pytest.raises(MissingWeightsError, match="check the connection"):
        fetch("github", tmp_path)
    assert proxy.requests == []


@pytest.mark.parametrize("source", ["archive", "github", "torchvision"])
@pytest.mark.parametrize("variable", ["ALL_PROXY", "http_proxy"])
@pytest.mark.parametrize("address", ["socks5://me:secret@{}", "127.0.0.1:secret"])
def test_unusable_proxy_is_named_without_its_address(source, variable, address, closed_address, tmp_path, monkeypatch):
    monkeypatch.setenv(variable, address.format(closed_address))
    with pytest.raises(MissingWeightsError, match=f"the proxy in {variable} cannot be used") as error:
        fetch(source, tmp_path)
    assert "secret" not in str(error.value)


@pytest.mark.parametrize("password", ["se#cret", "se?cret", "se/cret"])
def test_a_proxy_with_an_unescaped_password_is_usable(password, proxy, closed_address, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", f"http://me:{password}@{closed_address}")
    with pytest.raises(MissingWeightsError, match="check the proxy in ALL_PROXY") as error:
        fetch("github", tmp_path)
    assert "cret" not in str(error.value)
    monkeypatch.setenv("ALL_PROXY", f"http://me:{password}@{proxy.address}")
    assert fetch("github", tmp_path).exists()


@pytest.mark.parametrize("source", ["archive", "github", "torchvision"])
def test_a_folder_that_cannot_be_created_is_not_blamed_on_the_proxy(source, proxy, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    (tmp_path / "file").touch()
    with pytest.raises(MissingWeightsError, match="Check this path and its permissions"):
        fetch(source, tmp_path / "file")


def test_a_wrong_download_of_torchvision_is_not_blamed_on_the_hub(proxy, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    with pytest.raises(MissingWeightsError, match=r"is incomplete or was changed.*check the proxy in ALL_PROXY"):
        download.fetch_weights(find_entry("Raft_Large_Weights.C_T_SKHT_V2"), str(tmp_path))


@pytest.mark.parametrize("source", ["archive", "github", "torchvision"])
def test_every_source_keeps_a_file_of_the_user(source, proxy, tmp_path, monkeypatch):
    monkeypatch.setenv("ALL_PROXY", proxy.address)
    fetch(source, tmp_path)
    (file,) = tmp_path.rglob("weights.pth")
    file.write_bytes(b"fine-tuned")
    with pytest.raises(MissingWeightsError, match="To get the original, move this file away"):
        fetch(source, tmp_path)
    assert file.read_bytes() == b"fine-tuned"
