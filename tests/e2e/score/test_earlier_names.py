"""The name that a model had before it was renamed keeps working."""

import pytest

from bench.analysis.records.sources import gather
from bench.analysis.regression.runs import open_versions
from bench.store.store import Store
from tests.e2e.score.scoring import score
from tests.e2e.score.test_stored_models import RESULTS, write_videos


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize("name", ["My Samples", "my_samples"])
def test_an_earlier_name_or_title_selects_the_renamed_model(name):
    score(write_videos("a/My Samples", [1, 2]))
    score(write_videos("b/My Samples", [3, 4]))
    assert gather([Store(RESULTS)], name).info.methods == ("a",)
    for argument in (name, f"{RESULTS}:{name}"):
        records = open_versions(argument, "b").records
        assert [record.scores["brightness"].value for record in records] == [1, 2, 3, 4]
