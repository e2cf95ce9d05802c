"""Rows of brought videos are tested against each other, whatever seeds their names hold."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

from bench.analysis.dataframes.seeds import match_seeds, with_paired_seeds
from bench.analysis.scores import load_scores
from bench.analysis.sources import gather
from bench.store.records import Record
from tests.support.reports import report_of
from tests.support.stores import PROMPTS, info, record, run


def made(method: str, *seeds: int, source: str = "") -> list[Record]:
    return [replace(record(method, prompt, 1.0), seed=seed, source=source) for seed in seeds for prompt in PROMPTS]


def seeds_of(records: tuple[Record, ...], method: str) -> list[int]:
    return sorted({one.seed for one in records if one.method == method})


def test_seeds_of_other_programs_stand_beside_those_of_the_first_row() -> None:
    records, notes = with_paired_seeds([*made("a", 0, source="a.mp4"), *made("b", 42, source="b.mp4")])
    assert seeds_of(records, "a") == seeds_of(records, "b") == [0]
    assert notes == ("B: seed 42 is paired with seed 0.",)


def test_methods_that_ran_here_keep_their_seeds() -> None:
    records, _ = with_paired_seeds([*made("a", 7, 9, source="a.mp4"), *made("svd", 0, 1), *made("seine", 2)])
    assert [seeds_of(records, name) for name in ("a", "svd", "seine")] == [[0, 1], [0, 1], [2]]


def test_rows_that_share_a_seed_stay_as_they_are() -> None:
    rows = [*made("a", 0, 1, source="a.mp4"), *made("b", 1, 2, source="b.mp4")]
    assert with_paired_seeds(rows) == (tuple(rows), ())


def test_a_new_seed_for_every_video_pairs_by_prompt(tmp_path: Path) -> None:
    drawn = [replace(one, seed=seed) for one, seed in zip(made("b", 1, source="b.mp4"), (0, 885440, 7), strict=True)]
    for rows in ([*made("a", 0, source="a.mp4"), *drawn], [*drawn, *made("a", 0, source="a.mp4")]):
        records, notes = with_paired_seeds(rows)
        seeds = {name: [one.seed for one in records if one.method == name] for name in "ab"}
        assert seeds["a"] == seeds["b"]
        assert "seeds differ from prompt to prompt" in notes[0]
    data = report_of(replace(info("run", ["a", "b"]), seeds=(0, 7, 885440)), [*made("a", 0), *drawn])
    assert data.comparisons["prompts"].tolist() == [len(PROMPTS)]
    assert data.results.seeds == (0,)
    assert not any(flag for row in data.rows for flag in row.flags)


def test_files_and_programs_see_the_seeds_that_people_gave(tmp_path: Path) -> None:
    store = run(tmp_path / "a", replace(info("a", ["a", "b"]), seeds=(0, 42)), {"a": 1.0})
    for one in made("b", 42, source="b.mp4"):
        store.save(one)
    sources = gather([store])
    data = report_of(sources.info, sources.records)
    assert seeds_of(data.results.sources.records, "b") == [42]
    assert data.comparisons["prompts"].tolist() == [len(PROMPTS)]
    assert sorted(load_scores([store.path]).seed.unique()) == [0, 42]


def test_seeds_without_a_counterpart_stay() -> None:
    assert match_seeds({5, 6, 7}, {0}) == {5: 0}
