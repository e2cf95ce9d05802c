"""The download of the real videos, from a local server."""

import hashlib
import json
import re
import threading
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest

from bench.studies.real_videos.__main__ import main
from bench.studies.real_videos.addresses import Address, RemoteVideo, list_videos_for_tests, list_videos_of_splits
from bench.studies.real_videos.github_files import GitHub, download_videos
from bench.studies.stability.labels import SPLITS

FILES = "/raw/lab/page/abc"
LISTING = "/api/repos/lab/page/contents/demo?ref=abc"


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.requests.append(self.path)
        self.send_response(200 if self.path in self.server.pages else 404)
        self.end_headers()
        self.wfile.write(self.server.pages.get(self.path, b""))

    def log_message(self, *arguments):
        pass


@pytest.fixture
def server(monkeypatch):
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}"
        server.github = GitHub(f"{url}/raw", f"{url}/api")
        server.pages = {}
        server.requests = []
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        yield server
        server.shutdown()
        thread.join()


def remote(path, source, content):
    return RemoteVideo(path, Address("lab/page", "abc", source), hashlib.sha256(content).hexdigest())


def read_folder(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_a_file_is_downloaded_once(server, tmp_path):
    server.pages[f"{FILES}/take%20%231.mp4"] = b"one"
    videos = [remote(path, "take #1.mp4", b"one") for path in ("real/a.mp4", "copy.mp4")]
    for _ in range(2):
        assert download_videos(videos, tmp_path, server.github) == {}
    assert read_folder(tmp_path) == {"real/a.mp4": b"one", "copy.mp4": b"one"}
    assert len(server.requests) == 1


def test_files_in_a_folder_are_found_by_their_hashes(server, tmp_path):
    files = [{"path": f"demo/{name}", "type": "file"} for name in "wxyz"]
    server.pages[LISTING] = json.dumps([{"path": "demo/more", "type": "dir"}, *files]).encode()
    server.pages |= {f"{FILES}/demo/{name}": name.encode() for name in "wxyz"}
    videos = [remote("a.mp4", "demo/", b"y"), remote("b.mp4", "demo/", b"w")]
    assert download_videos(videos, tmp_path, server.github) == {}
    assert read_folder(tmp_path) == {"a.mp4": b"y", "b.mp4": b"w"}
    assert f"{FILES}/demo/z" not in server.requests


def test_only_the_files_that_match_a_pattern_are_read(server, tmp_path):
    server.pages[LISTING] = json.dumps(
        [{"path": f"demo/{name}", "type": "file"} for name in ("x.png", "y.mp4")]
    ).encode()
    server.pages[f"{FILES}/demo/y.mp4"] = b"y"
    assert download_videos([remote("a.mp4", "demo/*.mp4", b"y")], tmp_path, server.github) == {}
    assert server.requests == [LISTING, f"{FILES}/demo/y.mp4"]


def test_a_playlist_gives_its_header_and_segments(server, tmp_path):
    playlist = b'#EXTM3U\n#EXT-X-MAP:URI="init.mp4"\n#EXTINF:2,\nb.m4s\n#EXTINF:2,\na.m4s\n#EXT-X-ENDLIST\n'
    files = {"0.m3u8": playlist, "init.mp4": b"0", "b.m4s": b"1", "a.m4s": b"2"}
    server.pages |= {f"{FILES}/demo/{name}": content for name, content in files.items()}
    assert download_videos([remote("a.mp4", "demo/0.m3u8", b"012")], tmp_path, server.github) == {}
    assert read_folder(tmp_path) == {"a.mp4": b"012"}


@pytest.mark.parametrize(
    ("source", "reason"), [("gone", "HTTP 404"), ("truncated", "expected SHA-256"), ("demo/", "not a folder listing")]
)
def test_a_failure_leaves_no_file_and_does_not_stop_the_others(server, tmp_path, source, reason):
    server.pages |= {f"{FILES}/truncated": b"on", f"{FILES}/good": b"two", LISTING: b"<html>"}
    videos = [remote("a.mp4", source, b"one"), remote("b.mp4", "good", b"two")]
    assert reason in download_videos(videos, tmp_path, server.github)["a.mp4"]
    assert read_folder(tmp_path) == {"b.mp4": b"two"}


def test_an_existing_file_with_another_hash_is_reported_and_kept(server, tmp_path):
    server.pages[f"{FILES}/a"] = b"one"
    (tmp_path / "a.mp4").write_bytes(b"mine")
    assert "delete it" in download_videos([remote("a.mp4", "a", b"one")], tmp_path, server.github)["a.mp4"]
    assert read_folder(tmp_path) == {"a.mp4": b"mine"}


def test_the_command_fails_if_videos_are_missing(server, tmp_path, capsys):
    with pytest.raises(SystemExit, match="1"):
        main([str(tmp_path), "--split", "fit"], server.github)
    output = capsys.readouterr()
    assert output.out.startswith("0 of 186 files")
    assert output.err.count("HTTP 404") == 186


def test_every_shipped_address_names_a_commit_and_a_hash():
    videos = {*list_videos_for_tests(), *list_videos_of_splits(SPLITS)}
    assert len({video.path for video in videos}) == len(videos)
    for video in videos:
        assert re.fullmatch(r"[\w-]+/[\w.-]+/[0-9a-f]{40}/.+", str(video.address))
        assert re.fullmatch("[0-9a-f]{64}", video.sha256)
