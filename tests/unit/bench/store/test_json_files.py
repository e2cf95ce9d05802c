"""The conversion of the store's JSON files."""

import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import msgspec

from bench.store.json_files import parse_as


def test_threads_convert_one_at_a_time(monkeypatch):
    """msgspec can crash the process if two threads convert to a new dataclass together."""
    running = []

    def convert(raw, kind):
        running.append(raw)
        time.sleep(0.01)
        num_running = len(running)
        running.pop()
        return num_running

    monkeypatch.setattr(msgspec, "convert", convert)
    with ThreadPoolExecutor(4) as pool:
        assert list(pool.map(lambda _: parse_as({}, int, Path("run.json")), range(4))) == [1] * 4
