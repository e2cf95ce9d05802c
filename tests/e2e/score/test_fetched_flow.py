"""`fetch mawe_fast` does not turn on the exact metrics that share its weights."""

from pathlib import Path

import pytest
from click.testing import CliRunner

from bench.cli import cli
from bench.config.settings import with_local_weights
from bench.inputs.manifest import VideoEntry
from bench.planning.prepare import prepare_scoring
from bench.planning.run_options import ScoreOptions
from metrics.motion.stillness import Stillness
from tests.support.hub import accept_mock_files


@pytest.mark.usefixtures("here", "without_downloaded_weights")
@pytest.mark.parametrize("weights_dir", ["", "weights"])
@pytest.mark.parametrize(
    ("commands", "is_default"),
    [
        (["mawe_fast"], False),
        (["mawe_fast", "mawe_fast"], False),
        (["mawe_fast", "mawe"], True),
        (["mawe", "mawe_fast"], True),
        (["mawe_fast mawe"], True),
    ],
)
def test_the_exact_metrics_are_defaults_only_if_they_were_fetched(monkeypatch, commands, is_default, weights_dir):
    accept_mock_files(monkeypatch)
    monkeypatch.setattr("torch.hub.download_url_to_file", lambda url, path, **_: Path(path).touch())
    for names in commands:
        assert CliRunner().invoke(cli, ["fetch", *names.split(), "--weights-dir", weights_dir]).exit_code == 0

    def plan(**options):
        options = ScoreOptions(out="out", overrides={"run.weights_dir": weights_dir}, **options)
        return prepare_scoring([VideoEntry("a.mkv")], options).grid.metrics.keys() & {"mawe", "seams"}

    assert plan() == ({"mawe", "seams"} if is_default else set())
    assert plan(metrics=["mawe"]) == {"mawe"}
    assert plan(profile="paper") == plan(flow="dis") == {"mawe", "seams"}
    stillness = Stillness(**with_local_weights("stillness", {"flow": "raft_large", "flow_weights": ""}, weights_dir))
    assert stillness.omits_optional_part() != is_default
