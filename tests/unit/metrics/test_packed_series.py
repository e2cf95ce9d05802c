"""Reports hold series as arrays. That saves memory, and neither results nor plugins can tell the difference."""

import tracemalloc
from dataclasses import dataclass, replace

import numpy as np

from bench.analysis.records.first_frames import keep_first_frames
from bench.analysis.records.sources import gather
from bench.analysis.results import Results
from bench.store.records import StoredScore, write_record
from bench.store.store import Store
from metrics.api import Score, metric
from metrics.packed_series import PackedSeries, count_values, has_values, is_complete, to_array
from tests.support.reports import make_sources
from tests.support.stable_runs import stability_run


def make_run(values):
    """Return a run of one video, whose metric "mine" has the given value for each frame."""
    info, records = stability_run({"model": [{"mine": StoredScore(1.0, series={"value": values}, version="1")}]})
    return info, replace(records[0], num_frames=len(values), seams=(), video_bytes=1)


def test_packed_series_equal_the_lists():
    series = {"gaps": [None, 0.1, None], "plain": [-0.0, 1e300], "empty": []}
    packed = PackedSeries(series)
    assert packed == series
    assert repr(dict(packed)) == repr(series)
    assert count_values(packed) == count_values(series) == {"gaps": 3, "plain": 2, "empty": 0}
    assert [has_values(packed, name) for name in ("gaps", "empty", "absent")] == [True, False, False]
    assert not is_complete(packed)
    assert is_complete(PackedSeries({"plain": [0.0]}))


def test_callers_cannot_change_packed_series():
    packed = PackedSeries({"value": [1.0]})
    packed["value"].append(2.0)
    to_array(packed, "value")[0] = 3.0
    assert packed == {"value": [1.0]}


def test_a_shortened_score_shares_only_the_series_that_are_unchanged():
    whole = StoredScore(1.0, series=PackedSeries({"cut": [1.0, None, 3.0], "changed": [1.0, 2.0, 3.0]}))
    series = {"cut": [1.0, None], "changed": [1.0, 5.0], "new": [7.0]}
    shortened = whole.with_score(Score(2.0, {}, series))
    assert shortened.series == series
    assert np.shares_memory(shortened.series.arrays["cut"], whole.series.arrays["cut"])


def test_a_loaded_run_takes_little_more_than_eight_bytes_per_value(tmp_path):
    info, record = make_run([0.5] * 100_000)
    store = Store(tmp_path)
    store.open(replace(info, settings={}))
    write_record(store.record_path(record), record)
    tracemalloc.start()
    sources = gather([store])
    size, _ = tracemalloc.get_traced_memory()
    tracemalloc.stop()
    assert len(sources.records[0].scores["mine"].series["value"]) == 100_000
    assert size < 12 * 100_000


def test_plugins_receive_dicts_of_lists():
    received = []

    @metric(name="mine", title="Mine", unit="", better="lower", version="1")
    @dataclass
    class Mine:
        def window(self, series, start, stop):
            received.append(series)
            return 1.0

        def score_prefix(self, prefix):
            received.extend([prefix.series, prefix.full_score.series])
            return Score(prefix.value, {}, prefix.series)

    info, record = make_run([None, *[0.5] * 39])
    sources = make_sources(replace(info, metrics=(Mine.info,)), [record.with_packed_series()])
    scores = Results(keep_first_frames(sources, 20, {"mine": Mine}), {"mine": Mine}).scores

    assert "sliding" in set(scores["reading"])
    assert {(type(series), type(series["value"])) for series in received} == {(dict, list)}
    assert all(series["value"][:2] == [None, 0.5] for series in received)
