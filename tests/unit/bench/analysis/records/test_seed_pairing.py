"""External videos are paired for tests even if their seeds differ."""

from dataclasses import replace
from pathlib import Path

from bench.analysis.records.seed_pairing import match_seeds, with_paired_seeds
from bench.analysis.records.sources import gather
from bench.analysis.scores import load_scores
from bench.store.records import Record
from tests.support.reports import make_report
from tests.support.stores import PROMPTS, info, record, run


def make_records(method: str, *seeds: int, source: str = "") -> list[Record]:
    return [replace(record(method, prompt, 1.0), seed=seed, source=source) for seed in seeds for prompt in PROMPTS]


def list_seeds(records: tuple[Record, ...], method: str) -> list[int]:
    return sorted({one.seed for one in records if one.method == method})


def test_external_seeds_are_paired_with_those_of_the_first_model() -> None:
    records, notes = with_paired_seeds([*make_records("a", 0, source="a.mp4"), *make_records("b", 42, source="b.mp4")])
    assert list_seeds(records, "a") == list_seeds(records, "b") == [0]
    assert notes == ("B: seed 42 is paired with seed 0.",)


def test_generated_videos_keep_their_seeds() -> None:
    records, _ = with_paired_seeds(
        [*make_records("a", 7, 9, source="a.mp4"), *make_records("svd", 0, 1), *make_records("seine", 2)]
    )
    assert [list_seeds(records, name) for name in ("a", "svd", "seine")] == [[0, 1], [0, 1], [2]]


def test_models_that_share_a_seed_are_unchanged() -> None:
    rows = [*make_records("a", 0, 1, source="a.mp4"), *make_records("b", 1, 2, source="b.mp4")]
    assert with_paired_seeds(rows) == (tuple(rows), ())


def test_a_new_seed_for_every_video_pairs_by_prompt(tmp_path: Path) -> None:
    drawn = [
        replace(one, seed=seed) for one, seed in zip(make_records("b", 1, source="b.mp4"), (0, 885440, 7), strict=True)
    ]
    for rows in ([*make_records("a", 0, source="a.mp4"), *drawn], [*drawn, *make_records("a", 0, source="a.mp4")]):
        records, notes = with_paired_seeds(rows)
        seeds = {name: [one.seed for one in records if one.method == name] for name in "ab"}
        assert seeds["a"] == seeds["b"]
        assert "seeds differ from prompt to prompt" in notes[0]
    data = make_report(replace(info("run", ["a", "b"]), seeds=(0, 7, 885440)), [*make_records("a", 0), *drawn])
    assert data.comparisons["prompts"].tolist() == [len(PROMPTS)]
    assert data.results.seeds == (0,)
    assert not any(flag for row in data.rows for flag in row.flags)


def test_data_files_and_the_api_show_the_original_seeds(tmp_path: Path) -> None:
    store = run(tmp_path / "a", replace(info("a", ["a", "b"]), seeds=(0, 42)), {"a": 1.0})
    for one in make_records("b", 42, source="b.mp4"):
        store.save(one)
    sources = gather([store])
    data = make_report(sources.info, sources.records)
    assert list_seeds(data.results.sources.records, "b") == [42]
    assert data.comparisons["prompts"].tolist() == [len(PROMPTS)]
    assert sorted(load_scores([store.path]).seed.unique()) == [0, 42]


def test_seeds_without_a_counterpart_are_unchanged() -> None:
    assert match_seeds({5, 6, 7}, {0}) == {5: 0}
