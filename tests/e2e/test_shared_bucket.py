"""A bucket with other writers, restricted credentials or an older server. A loopback moto server simulates S3."""

import logging
import secrets
import threading
from dataclasses import replace
from functools import partial

import pytest

from bench.store.records import StoredScore
from bench.store.run_info import merge_run_info
from bench.store.store import open_store
from tests.support import stores
from tests.support.quick_runs import RUN, QuickRuns

moto_server = pytest.importorskip("moto.server", reason="the extra `dev` brings moto")
s3fs = pytest.importorskip("s3fs", reason="the extra `remote` is not installed")

STATUSES = {"AccessDenied": 403, "NotImplemented": 501, "PreconditionFailed": 412, "InvalidToken": 400}


class Server:
    """Calls `before(method, path, environ)` for each request. If that returns an error code, the request fails."""

    def __init__(self):
        self.url = f"s3://test-{secrets.token_hex(4)}/run"
        self.requests = []
        self.before = lambda *_: None
        self._application = moto_server.DomainDispatcherApplication(moto_server.create_backend_app)

    def __call__(self, environ, start_response):
        self.requests.append((environ["REQUEST_METHOD"], environ["PATH_INFO"]))
        if code := self.before(environ["REQUEST_METHOD"], environ["PATH_INFO"], environ):
            start_response(f"{STATUSES[code]} Error", [])
            return [f"<Error><Code>{code}</Code><Message>{code}</Message></Error>".encode()]
        return self._application(environ, start_response)

    def once_before(self, method, part, action):
        first = threading.Lock()

        def before(actual, path, _):
            if actual == method and part in path and first.acquire(blocking=False):
                action()

        self.before = before


@pytest.fixture
def server(monkeypatch, tmp_path):
    from werkzeug.serving import make_server

    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    application = Server()
    http = make_server("127.0.0.1", 0, application, threaded=True)
    threading.Thread(target=http.serve_forever, args=[0.01], daemon=True).start()
    variables = {"ACCESS_KEY_ID": "key", "SECRET_ACCESS_KEY": "secret", "DEFAULT_REGION": "us-east-1"}
    variables |= {"EC2_METADATA_DISABLED": "true", "ENDPOINT_URL": f"http://127.0.0.1:{http.server_port}"}
    for name, value in variables.items():
        monkeypatch.setenv(f"AWS_{name}", value)
    monkeypatch.chdir(tmp_path)
    s3fs.S3FileSystem.clear_instance_cache()
    application.files = s3fs.S3FileSystem(use_listings_cache=False)
    application.files.mkdir(application.url.removesuffix("/run"))
    yield application
    s3fs.S3FileSystem.clear_instance_cache()
    http.shutdown()


@pytest.fixture
def bench(monkeypatch, capsys):
    return QuickRuns(monkeypatch, capsys)


def format_run(server):
    return f"{RUN} --methods still,pan --prompts 1 --quiet --out {server.url}"


def save_records(store):
    return [store.save(stores.record("mine", prompt, 1.0, source="/a.mp4", scores={})) for prompt in stores.PROMPTS]


@pytest.mark.core
@pytest.mark.slow
def test_updates_between_a_read_and_its_write_are_kept(server):
    slow, quick = open_store(server.url), open_store(server.url)
    base, _, _ = save_records(slow)

    def add_score(store, name):
        store.save_changes(base.with_scores({name: StoredScore(1.0)}), base)

    def add_model(store, name):
        store.update_info(lambda stored: merge_run_info(stored, stores.info("run", [name])))

    for add, first, second in ((add_score, "a", "b"), (add_model, "a", "b"), (add_model, "c", "d")):
        server.once_before("PUT", ".json", partial(add, quick, first))
        add(slow, second)
    assert sorted(open_store(server.url).find(base).scores) == ["a", "b"]
    assert sorted(open_store(server.url).info().methods) == ["a", "b", "c", "d"]


def test_records_may_change_or_vanish_after_the_listing(server, monkeypatch):
    monkeypatch.setattr("bench.store.storage_retries.RETRY_DELAYS", ())
    monkeypatch.setattr("bench.store.backends.DOWNLOAD_THREADS", 1)
    writer = open_store(server.url)
    deleted, *others = save_records(writer)

    def change():
        server.files.rm_file(f"{server.url}/cells/mine/{deleted.key}.json")
        for record in others:
            writer.save(replace(record, title="A longer title"))

    server.once_before("GET", "/cells/", change)
    assert [record.title for record in open_store(server.url).records_of_methods(["mine"])] == 2 * ["A longer title"]


@pytest.mark.slow
@pytest.mark.parametrize("conditions", ["supported", "ignored", "refused", "never matching"])
def test_shards_work_with_any_server_and_warn_without_exclusive_creation(server, bench, conditions):
    def before(method, path, environ):
        headers = environ.keys() & {"HTTP_IF_MATCH", "HTTP_IF_NONE_MATCH"} if method == "PUT" else set()
        for header in headers if conditions == "ignored" else ():
            del environ[header]
        if conditions == "never matching" and "HTTP_IF_MATCH" in headers:
            return "PreconditionFailed"
        return "NotImplemented" if conditions == "refused" and headers else None

    server.before = before
    output = bench(f"{format_run(server)} --shard 1/2")
    assert ("no conditional writes" in output) == (conditions in ("ignored", "refused"))
    assert ("unconditional" in output) == (conditions == "never matching")
    assert "warning" not in bench(format_run(server))


def test_updates_stay_conditional_if_the_server_rejects_a_quoted_etag(server):
    store = open_store(server.url)
    record, *_ = save_records(store)
    etags = []

    def before(method, path, environ):
        if method != "PUT":
            return None
        etags.append(environ.get("HTTP_IF_MATCH", ""))
        return "PreconditionFailed" if '"' in etags[-1] else None

    server.before = before
    store.save(replace(record, title="Changed"))
    assert open_store(server.url).find(record).title == "Changed"
    assert all(etags)
    assert store.coordination.describe_unsafe_storage() == ""


@pytest.mark.slow
def test_credentials_may_be_limited_to_reading_and_writing_the_run(server, bench):
    def before(method, path, environ):
        is_listing = "list-type" in environ["QUERY_STRING"]
        return None if is_listing or (method in ("GET", "HEAD", "PUT") and "/run/" in path) else "AccessDenied"

    server.before = before
    for options in ("", "--redo all", "--redo all"):
        assert "note" not in bench(f"{format_run(server)} {options}")
        assert bench.generated == [0]


@pytest.mark.slow
def test_errors_name_the_address_and_the_remedy(server, bench):
    bench(format_run(server))
    for name in (*server.files.glob(f"{server.url}/starts/*.mkv"), *server.files.glob(f"{server.url}/cells/pan/*.mkv")):
        server.files.pipe_file(name, server.files.cat_file(name)[::-1])
    server.files.pipe_file(server.files.glob(f"{server.url}/cells/still/*.json")[0], b"torn")
    for command in ("verify {}", "verify {}-typo", "report {}-typo"):
        assert all(server.url in line for line in bench(command.format(server.url), code=4).splitlines())
    assert "Create the bucket" in bench(f"{RUN} --methods still --dry-run --out s3://missing/run")
    server.before = lambda method, *_: "AccessDenied" if method == "PUT" else None
    assert bench(f"report {server.url}", code=4).endswith("add --out DIR\n")
    server.before = lambda *_: "InvalidToken"
    server.requests.clear()
    assert bench(format_run(server), code=4).endswith("InvalidToken\n")
    assert len(server.requests) == 1


@pytest.mark.core
@pytest.mark.slow
def test_a_second_report_downloads_no_video_and_removes_only_its_own_files(server, bench):
    bench(format_run(server))
    bench(f"report {server.url}")
    server.files.pipe_file(f"{server.url}/report/videos/notes.txt", b"mine")
    first = set(server.files.find(f"{server.url}/report"))
    filmstrip = server.files.cat_file(f"{server.url}/report/filmstrip.pdf")
    server.requests.clear()
    bench(f"report {server.url}")
    assert not [path for method, path in server.requests if method == "GET" and path.endswith((".mkv", "notes.txt"))]
    assert set(server.files.find(f"{server.url}/report")) == first
    bench(f"report {server.url} --methods pan")
    removed = first - set(server.files.find(f"{server.url}/report"))
    assert {name.rpartition(".")[2] for name in removed if "/videos/" in name} == {"mp4", "jpg"}
    assert server.files.cat_file(f"{server.url}/report/filmstrip.pdf") != filmstrip


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_report_keeps_the_users_objects_even_if_its_upload_fails(server, bench):
    def read_report():
        server.files.invalidate_cache()
        paths = server.files.find(f"{server.url}/report")
        return {path.partition("/report/")[2]: server.files.cat_file(path) for path in paths}

    bench(format_run(server))
    bench(f"report {server.url}")
    clean = read_report()
    own = {"scores.tex": b"edited", "scores.saved-1.tex": b"earlier", "tables.xlsx": b"mine", "notes.txt": b"notes"}
    for name, content in own.items():
        server.files.pipe_file(f"{server.url}/report/{name}", content)
    server.before = lambda method, path, _: "AccessDenied" if method == "PUT" and "/table1.txt" in path else None
    assert "/run/report is incomplete" in bench(f"report {server.url} --methods pan --xlsx", code=4)
    server.before = lambda *_: None
    server.requests.clear()
    bench(f"report {server.url} --xlsx")
    assert not [path for method, path in server.requests if method == "PUT" and path.endswith("notes.txt")]
    assert "warning" not in bench(f"report {server.url}")
    after = read_report()
    assert {name: after[name] for name in after.keys() - clean.keys()} == {
        "scores.saved-1.tex": b"earlier",
        "scores.saved-2.tex": b"edited",
        "tables.saved-1.xlsx": b"mine",
        "notes.txt": b"notes",
    }


@pytest.mark.slow
@pytest.mark.parametrize("num_prompts", [2, 50])
def test_resuming_takes_one_request_per_record_and_first_chunk(server, bench, num_prompts):
    sections = " ".join(f"--set methods.{name}.class=still" for name in "abcdefghi")
    command = f"{RUN} {sections} --methods {','.join('abcdefghi')} --prompts {num_prompts}"
    bench(f"{command} --out local --quiet")
    server.files.put("local", server.url, recursive=True)
    server.requests.clear()
    bench(f"{command} --out {server.url}")
    print(len(server.requests), "requests")
    assert len(server.requests) - 10 * num_prompts < 60
