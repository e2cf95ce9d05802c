"""Simultaneous writers on SeaweedFS. `tests/e2e/test_shared_bucket.py` has more cases, on a mock server."""

from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

import numpy as np
import pytest

from bench.store.records import StoredScore
from bench.store.run_info import merge_run_info
from bench.store.store import open_store
from generators.api import InitialChunk
from tests.cluster.programs import require_programs
from tests.support import stores

pytestmark = pytest.mark.cluster

WRITERS = range(6)


@pytest.fixture(scope="module")
def bucket(tmp_path_factory):
    require_programs("weed")
    import s3fs

    from tests.cluster.s3_server import S3Server

    with S3Server(tmp_path_factory.mktemp("s3")) as server, pytest.MonkeyPatch.context() as monkeypatch:
        for name, value in server.environment.items():
            monkeypatch.setenv(name, value)
        s3fs.S3FileSystem.clear_instance_cache()
        yield "s3://results"


def write_together(url, write):
    opened = [open_store(url) for _ in WRITERS]
    with ThreadPoolExecutor(len(WRITERS)) as pool:
        return list(pool.map(write, opened, WRITERS))


@pytest.mark.parametrize("trial", range(5))
def test_all_writers_continue_one_first_chunk(bucket, trial):
    def write(store, number):
        frames = np.full((2, 16, 16, 3), number, np.uint8)
        store.first_chunks.publish("key", InitialChunk(frames, frames[:, ::2, ::2]), 8.0, {})
        chunk, _ = store.first_chunks.load("key")
        return chunk.frames.max(), chunk.base.max()

    ((frames, base),) = set(write_together(f"{bucket}/chunks-{trial}", write))
    assert frames == base


@pytest.mark.parametrize("trial", range(5))
def test_no_score_or_model_is_lost(bucket, trial):
    url = f"{bucket}/scores-{trial}"
    record = replace(stores.record("mine", stores.PROMPTS[0], 1.0), source="/videos/a.mp4", scores={})

    def write(store, number):
        store.update_info(lambda stored: merge_run_info(stored, stores.info("run", [f"model{number}"])))
        store.save_changes(record.with_scores({f"metric{number}": StoredScore(number)}), base=None)

    write_together(url, write)
    store = open_store(url)
    assert len(store.info().methods) == len(store.find(record).scores) == len(WRITERS)
    assert store.coordination.describe_unsafe_storage() == ""
