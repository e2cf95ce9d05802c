"""A mock Hugging Face Hub on 127.0.0.1 that implements only the requests that `fetch` needs."""

import hashlib
import json
import re
import threading
import time
import urllib.parse
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import ClassVar

import pytest
import torch
from huggingface_hub import constants

COMMIT = "c0ffee" + "0" * 34


@dataclass
class Hub:
    """The contents and behavior of the mock server, and a record of the files that it sent.

    Attributes:
        repositories: maps each repository to its files by name.
        moved: maps old repository names to new ones.
        gated: repositories whose files are denied to everyone.
        stalls: a file whose second half is sent only after `resume` is set.
        blocks: files in the Hub's Xet storage, which denies all requests.
        sizes: file sizes to report instead of the true ones.
        faults: for each next request of a range, an HTTP status to return, or 0 to drop the connection after one byte.
        refuses: HTTP status to return for file listings of known repositories; 0 to list the files.
        intercepts: part of a path whose requests get `page` instead of the hub's response, as from a proxy.
        page: body of intercepted responses; None to leave these requests unanswered.
        commit: the commit of every branch.
        has_real_hashes: whether files have the real Hub's hashes, so that equal files share a blob in the cache.
    """

    repositories: Mapping[str, Mapping[str, bytes]]
    moved: Mapping[str, str] = field(default_factory=dict)
    gated: frozenset[str] = frozenset()
    stalls: str = ""
    blocks: frozenset[str] = frozenset()
    sizes: Mapping[str, int] = field(default_factory=dict)
    faults: list[int] = field(default_factory=list)
    refuses: int = 0
    intercepts: str = ""
    page: bytes | None = None
    commit: str = COMMIT
    has_real_hashes: bool = False
    resume: threading.Event = field(default_factory=threading.Event)
    stalled: threading.Event = field(default_factory=threading.Event)
    sent: list[str] = field(default_factory=list)
    address: str = ""

    def environment(self, home: Path) -> dict[str, str]:
        """Return environment variables that direct the client to this server only, with an empty cache in `home`."""
        return {
            "HF_ENDPOINT": self.address,
            "HF_HOME": str(home),
            "HF_HUB_CACHE": str(home / "hub"),
            "HF_HUB_OFFLINE": "0",
            "HF_HUB_DISABLE_XET": "0" if self.blocks else "1",
            "HF_XET_CLIENT_RETRY_MAX_ATTEMPTS": "1",
            "HF_XET_TELEMETRY_ENABLED": "0",
            "HF_HUB_DISABLE_PROGRESS_BARS": "1",
            "HF_HUB_DISABLE_TELEMETRY": "1",
            "TORCH_HOME": str(home / "torch"),
            "NO_PROXY": "127.0.0.1",
            "no_proxy": "127.0.0.1",
        }


@contextmanager
def use_hub(hub: Hub, home: Path) -> Iterator[Hub]:
    """Run the mock server, and make this process and its children use it instead of the real Hub."""
    with serve(hub), pytest.MonkeyPatch.context() as patch:
        environment = hub.environment(home)
        for name, value in environment.items():
            patch.setenv(name, value)
        patch.setattr(constants, "HF_HOME", environment["HF_HOME"])
        patch.setattr(constants, "HF_HUB_CACHE", environment["HF_HUB_CACHE"])
        patch.setattr(constants, "ENDPOINT", hub.address)
        patch.setattr("huggingface_hub.hf_api.constants.ENDPOINT", hub.address)
        patch.setattr(
            constants, "HUGGINGFACE_CO_URL_TEMPLATE", hub.address + "/{repo_id}/resolve/{revision}/{filename}"
        )
        patch.setattr(constants, "HF_HUB_OFFLINE", False)
        patch.setattr(constants, "HF_HUB_DISABLE_XET", not hub.blocks)
        github_url = hub.address + "/{repository}/resolve/{revision}/{name}"
        patch.setattr("generators.weights.download.GITHUB_FILE_URL", github_url)
        patch.setattr("generators.weights.download.GITHUB_RELEASE_URL", github_url)
        patch.setattr(torch.hub, "get_dir", lambda: str(home / "torch" / "hub"))
        yield hub


def accept_mock_files(patch: pytest.MonkeyPatch) -> None:
    """Let `fetch` accept mock files, which do not have the hashes of the real ones."""
    patch.setattr("generators.weights.download.verify_checksums", lambda path, entry: None)


@contextmanager
def serve(hub: Hub) -> Iterator[Hub]:
    """Run the mock server at `hub.address` inside the block."""
    handler = type("BoundHandler", (HubRequestHandler,), {"hub": hub})
    server = ThreadingHTTPServer(("127.0.0.1", 0), handler)
    thread = threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True)
    thread.start()
    hub.address = f"http://127.0.0.1:{server.server_port}"
    try:
        yield hub
    finally:
        hub.resume.set()
        server.shutdown()
        server.server_close()
        thread.join()


def hash_file(name: str, content: bytes) -> str:
    """Return the Hub's hash of a file: the SHA-256 of a checkpoint, or else Git's object name."""
    if name.endswith((".safetensors", ".ckpt")):
        return hashlib.sha256(content).hexdigest()
    return hashlib.sha1(b"blob %d\0%b" % (len(content), content), usedforsecurity=False).hexdigest()


class HubRequestHandler(BaseHTTPRequestHandler):
    """Handler for the requests to a mock Hub."""

    hub: ClassVar[Hub]
    commit: str
    """The commit that the request names."""

    def log_message(self, format: str, *args: object) -> None:
        """Suppress the request log."""

    def do_HEAD(self) -> None:
        self._respond()

    def do_GET(self) -> None:
        self._respond()

    def _respond(self) -> None:
        raw_path = urllib.parse.urlsplit(self.path).path.lstrip("/")
        path = urllib.parse.unquote(raw_path)
        if self.hub.intercepts and self.hub.intercepts in path:
            if self.hub.page is None:
                self.hub.resume.wait()
            else:
                self._send(200, self.hub.page, {"Content-Type": "text/html"})
            return
        for old, new in self.hub.moved.items():
            if old in path:
                self._send(307, b"", {"Location": "/" + self.path.lstrip("/").replace(old, new)})
                return
        if path.startswith("storage/"):
            self._send(403, b"", {})
            return
        if "xet-read-token" in path:
            storage = {"X-Xet-Cas-Url": f"{self.hub.address}/storage", "X-Xet-Access-Token": "anybody"}
            self._send(200, b"{}", {**storage, "X-Xet-Token-Expiration": str(int(time.time()) + 3600)})
            return
        # Slashes inside a revision are escaped, so split the path before unquoting it.
        segments = [urllib.parse.unquote(segment) for segment in raw_path.removeprefix("api/models/").split("/")]
        repository = "/".join(segments[:2])
        rest = segments[2:]
        requested_commit = len(rest) > 1 and re.fullmatch("[0-9a-f]{40}", rest[1])
        self.commit = rest[1] if requested_commit else self.hub.commit
        files = self.hub.repositories.get(repository)
        if files is None:
            self._send(404, b"", {"X-Error-Code": "RepoNotFound"})
        elif self.hub.refuses and rest[:1] == ["tree"]:
            self._send(self.hub.refuses, b"", {})
        elif path.startswith("api/models/"):
            self._list(repository, files, tree=rest[:1] == ["tree"])
        elif repository in self.hub.gated:
            self._send(403, b"", {"X-Error-Code": "GatedRepo"})
        else:
            self._file("/".join(rest[2:]), files)

    def _list(self, repository: str, files: Mapping[str, bytes], *, tree: bool) -> None:
        sizes = {name: self.hub.sizes.get(name, len(content)) for name, content in files.items()}
        entries = [{"type": "file", "oid": "0" * 40, "size": size, "path": name} for name, size in sizes.items()]
        siblings = [{"rfilename": name, "size": size} for name, size in sizes.items()]
        for sibling in siblings if self.hub.has_real_hashes else ():
            digest = hash_file(sibling["rfilename"], files[sibling["rfilename"]])
            lfs = {"sha256": digest, "size": sibling["size"], "pointerSize": 130}
            sibling |= {"blobId": digest} if len(digest) == 40 else {"blobId": "0" * 40, "lfs": lfs}
        model_info = {
            "_id": "0",
            "id": repository,
            "modelId": repository,
            "sha": self.commit,
            "siblings": siblings,
            "tags": [],
        }
        self._send(200, json.dumps(entries if tree else model_info).encode(), {"Content-Type": "application/json"})

    def _file(self, name: str, files: Mapping[str, bytes]) -> None:
        if name not in files:
            self._send(404, b"", {"X-Error-Code": "EntryNotFound"})
            return
        content = files[name]
        digest = hashlib.sha256(name.encode() + content).hexdigest()
        if self.hub.has_real_hashes:
            digest = hash_file(name, content)
        file_headers = {"ETag": f'"{digest}"', "X-Repo-Commit": self.commit}
        if name in self.hub.sizes:
            file_headers["X-Linked-Size"] = str(self.hub.sizes[name])
        if name in self.hub.blocks:
            route = f"{self.hub.address}/api/models/owner/name/xet-read-token/{COMMIT}"
            file_headers |= {"X-Xet-Hash": "a" * 64, "X-Xet-Refresh-Route": route, "X-Linked-Size": str(len(content))}
        if self.command == "GET":
            self.hub.sent.append(name)
        if requested := re.fullmatch(r"bytes=(\d+)-(\d+)", self.headers.get("Range", "")):
            self._send_range(content[int(requested[1]) : int(requested[2]) + 1], file_headers)
            return
        self._send(200, content, file_headers, stalls=name == self.hub.stalls)

    def _send_range(self, content: bytes, headers: Mapping[str, str]) -> None:
        if not self.hub.faults:
            self._send(206, content, headers)
        elif status := self.hub.faults.pop(0):
            self._send(status, b"", {})
        else:
            self.send_response(206)
            self.send_header("Content-Length", str(len(content)))
            self.end_headers()
            self.wfile.write(content[:1])
            self.close_connection = True

    def _send(self, status: int, content: bytes, headers: Mapping[str, str], *, stalls: bool = False) -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        if self.command != "GET":
            return
        half = len(content) // 2 if stalls and not self.hub.resume.is_set() else len(content)
        try:
            self.wfile.write(content[:half])
            if half < len(content):
                self.wfile.flush()
                self.hub.stalled.set()
                self.hub.resume.wait()
                self.wfile.write(content[half:])
        except BrokenPipeError, ConnectionResetError:
            self.close_connection = True  # the test killed the client on purpose
