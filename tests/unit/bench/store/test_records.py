"""Records and run.json are validated field by field on read and write, and means cover the right videos."""

import csv
import io
import json
import math
import shutil
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import fmean
from typing import Any, ClassVar

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.config.prompt import Prompt
from bench.errors import StoreError
from bench.reporting.interchange.csv_text import format_csv
from bench.reporting.interchange.data_files import tabulate_results, tabulate_summaries
from bench.store.records import Record, StoredScore, read_record, write_record
from bench.store.run_info import SCHEMA, RunInfo
from bench.store.store import Store
from metrics.api import MetricInfo, mean_or_none
from tests.support.reports import make_report

OLD = Path(__file__).with_name("record_of_d6e5b39.json")
"""A record exactly as an earlier version wrote it."""


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "run" / "cells" / "still" / "dec4b32ad1af297e.json"
    path.parent.mkdir(parents=True)
    shutil.copyfile(OLD, path)
    return path


def test_records_of_an_earlier_version_are_read(path: Path) -> None:
    record = read_record(path)
    assert (record.method, record.status, record.num_frames, record.seams) == ("still", "ok", 64, (16, 32, 48))
    assert list(record.scores) == ["mawe", "scuts", "clip", "seams", "stillness"]
    assert record.scores["clip"].value == json.loads(OLD.read_text())["scores"]["clip"]["value"]
    assert record.lost == ()


def test_a_record_round_trips_unchanged(path: Path) -> None:
    record = read_record(path)
    write_record(path, record)
    before, after = json.loads(OLD.read_text()), json.loads(path.read_text())
    before["prompt"] |= {"changes": [], "score_prompt": "", "style": ""}  # fields added since then
    before["prompt"] |= {"cuts": [], "exact_switches": [], "nominal_starts": []}
    for score in before["scores"].values():
        score |= {"traceback": "", "text": "", "stated_fps": 0.0, "profile": "", "reference": "", "switches": ""}
        score |= {"fingerprints": {}, "cause": ""}
    assert {name: after[name] for name in before} == before


def test_changed_digit_is_detected(path: Path) -> None:
    record = read_record(path)
    write_record(path, record)
    text = path.read_text()
    path.write_text(text.replace('"num_frames": 64', '"num_frames": 65'))
    with pytest.raises(StoreError, match="checksum mismatch"):
        read_record(path)


def test_record_is_read_without_reserializing_it(path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    record = read_record(path)
    write_record(path, record)
    monkeypatch.delattr("bench.store.records._compute_checksum")  # takes ten times as long as reading
    assert read_record(path) == record


def test_no_bit_flip_silently_changes_a_record(path: Path) -> None:
    record = replace(read_record(path), scores={})
    write_record(path, record)
    text = path.read_bytes()
    for position in range(0, len(text), 3):
        path.write_bytes(text[:position] + bytes([text[position] ^ 1 << position % 8]) + text[position + 1 :])
        with suppress(StoreError):
            assert read_record(path) == record, text[:position]


def change(path: Path, field: str, value: Any) -> None:
    content = json.loads(path.read_text())
    inner = content
    *steps, last = field.split(".")
    for step in steps:
        inner = inner[step]
    inner[last] = value
    path.write_text(json.dumps(content))


WRONG = [
    ("key", 3),
    ("key", "another"),
    ("method", "../../evil"),
    ("method", "pan"),
    ("title", None),
    ("prompt", "a red circle"),
    ("prompt.text", ["a"]),
    ("prompt.tags", "camera"),
    ("seed", -1),
    ("seed", 0.5),
    ("seed", 2**64),
    ("status", "great"),
    ("reason", 0),
    ("num_frames", "64"),
    ("num_frames", 0),
    ("height", True),
    ("fps", "fast"),
    ("fps", -8.0),
    ("seams", [16, 16]),
    ("seams", [16, 64]),
    ("seams", ["16"]),
    ("video_sha256", None),
    ("video_bytes", 10**400),
    ("cost", []),
    ("cost.generation_seconds", "long"),
    ("scores", []),
    ("memory", {}),
    ("lost", "9"),
]


@pytest.mark.parametrize(("field", "value"), WRONG)
def test_an_invalid_field_is_reported_as_corruption(path: Path, field: str, value: Any) -> None:
    change(path, field, value)
    with pytest.raises(StoreError) as refused:
        read_record(path)
    message = str(refused.value)
    assert str(path) in message
    assert "regenerates" in message
    assert field.split(".")[0] in message or "it is the record of" in message


@pytest.mark.parametrize(
    ("field", "value"),
    [
        ("value", "abc"),
        ("value", True),
        ("value", 10**400),
        ("parts", {"a": [1]}),
        ("parts", {"a": 10**400}),
        ("series", {"w": [1, "b"]}),
        ("series", {"w": 3}),
        ("version", 1),
        ("settings", []),
        ("status", "great"),
        ("reason", None),
    ],
)
def test_an_invalid_score_is_reported_as_corruption(path: Path, field: str, value: Any) -> None:
    change(path, f"scores.mawe.{field}", value)
    with pytest.raises(StoreError, match=rf"{path.name}: .*at `scores\[...\]\.{field}"):
        read_record(path)


@pytest.mark.parametrize(
    "change",
    [
        {"scores": {"m": StoredScore("abc")}},  # type: ignore[arg-type]
        {"scores": {"m": StoredScore(None, {"a": 10**400})}},
        {"scores": {"m": StoredScore(None, {}, {"w": [1j]})}},  # type: ignore[list-item]
        {"status": "great"},
        {"seed": -1},
        {"num_frames": 0},
        {"reason": None},
    ],
)
def test_invalid_records_are_not_written(path: Path, change: dict[str, Any]) -> None:
    record = read_record(path)
    before = path.read_bytes()
    with pytest.raises(StoreError, match=r"dec4b32ad1af297e\.json"):
        write_record(path, replace(record, **change))
    assert path.read_bytes() == before


@pytest.mark.parametrize("cell", ["../../evil/k", "still/../../evil", "still", "still/", "/etc/passwd", "a/b/c"])
def test_cell_names_cannot_be_paths(tmp_path: Path, cell: str) -> None:
    with pytest.raises(StoreError, match="cells"):
        Store(tmp_path).open(info([Prompt("p001", "a")], (cell,)))


# -- means -------------------------------------------------------------------------------------------------------------

METHODS = ("first", "second")
TEXTS = "ABCDEF"


def info(prompts: Sequence[Prompt], cells: Sequence[str], seeds: Sequence[int] = (0,)) -> RunInfo:
    metrics = (Mean.info,)
    return RunInfo(
        SCHEMA, "run", "", "s", METHODS, metrics, tuple(prompts), tuple(seeds), "mini", {}, {}, (), tuple(cells)
    )


@dataclass
class Mean:
    info: ClassVar = MetricInfo("m", "M", "u", "lower", "1")

    def begin(self, prompt: str, fps: float) -> Any:
        raise NotImplementedError

    def window(self, series: Any, start: int, stop: int) -> float | None:
        return mean_or_none(series["v"][start:stop])


@st.composite
def commands(draw: st.DrawFn) -> list[tuple[list[str], list[int]]]:
    """Return the prompts and seeds of several commands that share a folder."""
    texts = st.lists(st.sampled_from(TEXTS), min_size=1, max_size=6, unique=True)
    seeds = st.lists(st.sampled_from([0, 1]), min_size=1, max_size=2, unique=True)
    return draw(st.lists(st.tuples(texts, seeds), min_size=1, max_size=3))


def run_tasks(store: Store, commands: list[tuple[list[str], list[int]]], values: Any) -> None:
    """Imitate `run`: open the folder with a grid and create the missing videos."""
    for texts, seeds in commands:
        prompts = [Prompt(f"p{number:03d}", text) for number, text in enumerate(texts, 1)]
        grid = [(m, p, s) for m in METHODS for p in prompts for s in seeds]
        store.open(info(prompts, [f"{m}/{p.text}-{s}" for m, p, s in grid], seeds))
        for method, prompt, seed in grid:
            key = f"{prompt.text}-{seed}"
            if not (store.path / "cells" / method / f"{key}.json").exists():
                value = values(method, prompt.text, seed)
                series = [value, value, value, value]
                scores = {"m": StoredScore(value, {}, {"v": series}, "1")}
                new_record = Record(
                    key, method, method, prompt, seed, "ok", "", "", 4, 8, 8, 2.0, (), "ab", 3, {}, scores
                )
                store.save(new_record)


def from_json_alone(folder: Path) -> dict[str, dict[tuple[str, int], float | None]]:
    """Return each method's values by (text, seed), read directly from the JSON files of the latest grid."""
    found: dict[str, dict[tuple[str, int], float | None]] = {method: {} for method in METHODS}
    for cell in json.loads((folder / "run.json").read_text())["cells"]:
        content = json.loads((folder / "cells" / f"{cell}.json").read_text())
        found[content["method"]][content["prompt"]["text"], content["seed"]] = content["scores"]["m"]["value"]
    return found


def count_lost_as_worst(found):
    """Replace each undefined score with the highest of all, if its model has a value and a rival has its prompt."""
    defined = {
        method: {video: value for video, value in own.items() if value is not None} for method, own in found.items()
    }
    worst = max((value for own in defined.values() for value in own.values()), default=None)
    counted = {}
    for method, own in found.items():
        rival_prompts = {text for other in defined if other != method for text, _ in defined[other]}
        lost = [(text, seed) for text, seed in own if defined[method] and text in rival_prompts]
        counted[method] = own | dict.fromkeys(lost, worst) | defined[method]
    return counted


def mean(values: Sequence[float | None]) -> float | None:
    known = [value for value in values if value is not None]
    return fmean(known) if known else None


def number(text: str) -> float | None:
    return float(text) if text else None


def close(a: float | None, b: float | None) -> bool:
    return a == b or (a is not None and b is not None and math.isclose(a, b, rel_tol=1e-12, abs_tol=1e-12))


@pytest.mark.slow
@settings(max_examples=25)
@given(commands(), st.randoms(use_true_random=False))
def test_every_mean_matches_the_stored_records(
    tmp_path_factory: pytest.TempPathFactory, commands: list[tuple[list[str], list[int]]], random: Any
) -> None:
    store = Store(tmp_path_factory.mktemp("run"))
    run_tasks(store, commands, lambda *_: random.choice([None, random.random(), random.random(), random.random()]))
    found = count_lost_as_worst(from_json_alone(store.path))
    data = make_report(store.info(), store.records(), classes={"m": Mean})
    for row in csv.DictReader(io.StringIO(format_csv(tabulate_results(data)))):
        values = found[row["method"]]
        assert close(number(row["m_mean"]), mean(list(values.values())))
        assert int(row["m_n"]) + int(row["m_undefined"]) == len(values) == int(row["ok"]) == int(row["planned"])
    for line in csv.DictReader(io.StringIO(format_csv(tabulate_summaries(data)["curves.csv"]))):
        assert close(number(line["mean"]), mean(list(found[line["method"]].values())))
    tests = list(csv.DictReader(io.StringIO(format_csv(data.comparisons))))
    assert len(tests) == len(data.comparisons)
    for line in tests:
        pairs: dict[str, list[float]] = {}
        for (text, seed), value in found[line["first"]].items():
            other = found[line["second"]][text, seed]
            if value is not None and other is not None:
                pairs.setdefault(text, []).append(value - other)
        assert close(number(line["difference"]), mean([fmean(differences) for differences in pairs.values()]))


def test_a_moved_list_of_prompts_keeps_every_video_in_the_mean(tmp_path: Path) -> None:
    store = Store(tmp_path)
    run_tasks(store, [(list("ABCD"), [0]), (list("BCDE"), [0])], lambda _, text, __: float(ord(text)))
    row = make_report(store.info(), store.records()).rows[0]
    assert (row.scores["m"].n, row.scores["m"].mean) == (4, fmean(map(ord, "BCDE")))
    assert [record.prompt.id for record in store.records()[:4]] == ["p001", "p002", "p003", "p004"]


def test_a_grid_that_lists_a_cell_twice_counts_it_once(tmp_path: Path) -> None:
    store = Store(tmp_path)
    run_tasks(store, [(list("AB"), [0])], lambda *_: 1.0)
    path = tmp_path / "run.json"
    content = json.loads(path.read_text())
    path.write_text(json.dumps({**content, "cells": content["cells"] * 2}))
    assert len(store.records()) == 4
