"""Seeds from 0 to 2^64 - 1, as used by torch and ComfyUI, work from the command line to every table."""

from dataclasses import replace
from pathlib import Path

import pandas as pd
import pytest

from bench import load
from bench.analysis.dataframes.videos import seed_type
from bench.errors import CorruptFileError
from bench.reporting import write_report
from bench.store.records import Record, write_record
from bench.store.store import Store
from generators.seeds import LARGEST_SEED, parse_seed
from tests.support.reports import report_from_scores

SEEDS = (LARGEST_SEED - 1, LARGEST_SEED)


@pytest.fixture
def store(tmp_path: Path) -> Store:
    data = report_from_scores({"svd": [1.0, 2.0]})
    store = Store(tmp_path / "run")
    records = [
        replace(record, prompt=data.info.prompts[0], seed=seed, video_bytes=1, height=8, width=8)
        for record, seed in zip(data.results.sources.records, SEEDS, strict=True)
    ]
    store.open(replace(data.info, seeds=SEEDS))
    for record in records:
        store.video_path(record).parent.mkdir(parents=True, exist_ok=True)
        store.save(record)
    return store


@pytest.mark.slow
def test_largest_seeds_round_trip_and_stay_distinct(store: Store) -> None:
    assert [record.seed for record in store.records()] == list(SEEDS)
    assert load(store.path).seed.tolist() == list(SEEDS)
    report = write_report(store).parent
    assert pd.read_parquet(report / "scores.parquet").seed.drop_duplicates().tolist() == list(SEEDS)
    assert pd.read_csv(report / "videos.csv").seed.tolist() == list(SEEDS)


def test_small_seeds_keep_the_column_dtype() -> None:
    assert (seed_type([0, 7]), seed_type([]), seed_type([0, LARGEST_SEED])) == ("int64", "int64", "uint64")


def test_too_large_seed_is_rejected(tmp_path: Path) -> None:
    record = Record(
        "a", "svd", "SVD", report_from_scores({"svd": [1.0]}).info.prompts[0], LARGEST_SEED + 1, "skipped", "none"
    )
    with pytest.raises(CorruptFileError, match="`seed` is above 18446744073709551615"):
        write_record(tmp_path / "svd" / "a.json", record)


@pytest.mark.parametrize("word", [str(LARGEST_SEED + 1), "9" * 5000, "-1", "", "²", "1.0"])
def test_only_integers_in_range_parse_as_seeds(word: str) -> None:
    assert parse_seed(str(LARGEST_SEED)) == LARGEST_SEED
    assert parse_seed(word) is None


def test_the_seeds_are_the_unsigned_64_bit_integers() -> None:
    assert [parse_seed(str(seed)) for seed in (0, 2**64 - 1, 2**64)] == [0, 2**64 - 1, None]
