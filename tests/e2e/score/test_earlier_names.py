"""The name that a model had before it was renamed keeps working."""

import pytest

from bench.analysis.records.sources import gather
from bench.analysis.regression.runs import open_versions
from bench.store.store import Store
from tests.e2e.score.scoring import score
from tests.support.stores import SCORES_FOLDER
from tests.support.video_files import write_gray_videos


@pytest.mark.usefixtures("here")
@pytest.mark.parametrize("name", ["My Samples", "my_samples"])
def test_an_earlier_name_or_title_selects_the_renamed_model(name):
    score(write_gray_videos("a/My Samples", [1, 2]))
    score(write_gray_videos("b/My Samples", [3, 4]))
    assert gather([Store(SCORES_FOLDER)], name).info.methods == ("a",)
    for argument in (name, f"{SCORES_FOLDER}:{name}"):
        records = open_versions(argument, "b").records
        assert [record.scores["brightness"].value for record in records] == [1, 2, 3, 4]
