"""Reports of a bundle of external videos."""

from pathlib import Path

import pytest

import bench
from tests.e2e.score.scoring import score

pytestmark = pytest.mark.slow


@pytest.mark.usefixtures("here")
def test_two_reports_of_a_bundle_are_identical():
    score("a.mkv", "b.mkv", metrics="exposure,scuts")
    bench.report("results/scores", bundle="scores.zip")
    contents = []
    for out in map(Path, ("first", "second")):
        bench.report("scores.zip", out=out, xlsx=True)
        contents.append({path.relative_to(out): path.read_bytes() for path in out.rglob("*") if path.is_file()})
    assert [name for name in contents[0] if contents[0][name] != contents[1][name]] == []
    assert b",a.mkv," in contents[0][Path("worst.csv")] or b",b.mkv," in contents[0][Path("worst.csv")]
