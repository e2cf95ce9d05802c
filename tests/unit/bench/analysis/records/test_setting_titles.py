"""The titles of a sweep's rows are distinct and true, and the titles of earlier releases still select the rows."""

from dataclasses import replace

import pytest

from bench.analysis.records.sources import gather
from tests.support.stores import PROMPTS, info, record, run

LONG = "blurry, low quality, distorted, watermark, oversaturated, static"


def store_sweep(folder, sections, title="Ours"):
    """Store one row of the method `ours` for each section of settings."""
    settings = {f"row{number}": {"class": "ours", **section} for number, section in enumerate(sections)}
    run_info = info("sweep", list(settings), prompts=PROMPTS[:1])
    store = run(folder, replace(run_info, settings={**run_info.settings, "methods": settings}), {})
    for name in settings:
        store.save(record(name, PROMPTS[0], 1.0, title=title))
    return store


def list_titles(store):
    return [record.title for record in gather([store]).records]


@pytest.mark.parametrize(
    ("values", "labels"),
    [
        (["/a/early.pt", "/b/late.pt"], ["early.pt", "late.pt"]),
        (["/logs/500/ema/m.pt", "/logs/1000/ema/m.pt"], ["500/…/m.pt", "1000/…/m.pt"]),
        ([r"C:\logs\a\m.pt", r"C:\logs\b\m.pt"], ["a/m.pt", "b/m.pt"]),
        (["/home/ada/m.pt", "/data/m.pt"], ["~/m.pt", "data/m.pt"]),
        (["/home/ada/m.pt", "/home/ada/old/m.pt"], ["m.pt", "old/m.pt"]),
        (["/logs/m.pt", "m.pt"], ["'…/m.pt'", "'m.pt'"]),
        (["4:3", "5:3"], ["4:3", "5:3"]),
        ([1, "1"], ["1", "'1'"]),
        ([False, "False", None, ""], ["False", "'False'", "None", "''"]),
        ([[1, 2], [], [[1], [2]]], ["1 2", "[]", "[[1], [2]]"]),
        ([["a b"], ["a", "b"]], ["['a b']", "['a', 'b']"]),
        ([["gen.py", "/x/a/m.pt"], ["gen.py", "/x/b/m.pt"]], ["gen.py a/m.pt", "gen.py b/m.pt"]),
        ([{"file": "/home/ada/m.pt"}, None], ["{file='…/m.pt'}", "None"]),
    ],
)
def test_different_values_look_different(tmp_path, values, labels):
    store = store_sweep(tmp_path, [{"x": value} for value in values])
    assert list_titles(store) == [f"Ours (x={label})" for label in labels]


@pytest.mark.parametrize(
    ("values", "endings"),
    [
        ([f"{LONG}, red", f"{LONG}, blue"], [" red)", " blue)"]),
        ([[*range(100, 120), last] for last in (5, 500)], [" 5)", " 500)"]),
    ],
)
def test_long_values_keep_the_part_that_differs(tmp_path, values, endings):
    titles = list_titles(store_sweep(tmp_path, [{"x": value} for value in values]))
    for title, ending in zip(titles, endings, strict=True):
        assert "…" in title
        assert title.endswith(ending)


def test_a_missing_argument_is_not_none(tmp_path):
    store = store_sweep(tmp_path, [{"arguments": {}}, {"arguments": {"eta": None}}])
    assert list_titles(store) == ["Ours (arguments.eta=default)", "Ours (arguments.eta=None)"]


def test_a_later_setting_is_named_if_only_it_tells_two_rows_apart(tmp_path):
    ones = dict.fromkeys("abcde", 1)
    store = store_sweep(tmp_path, [ones, {**ones, "e": 2}, dict.fromkeys("abcde", 3)])
    assert list_titles(store)[:2] == [f"Ours (a=1, b=1, c=1, e={value} and 1 more)" for value in (1, 2)]


def test_a_value_in_the_given_title_does_not_stand_for_a_shorter_one(tmp_path):
    store = store_sweep(tmp_path, [{"steps": 4}, {"steps": 40}], title="Ours (steps=40)")
    assert list_titles(store) == ["Ours (steps=40) (steps=4)", "Ours (steps=40)"]


def test_rows_that_nothing_else_tells_apart_show_their_names(tmp_path):
    assert list_titles(store_sweep(tmp_path, [{}, {}])) == ["Ours (row0)", "Ours (row1)"]
