"""The scoring process, run inside the test's process."""

import io
import sys

import msgspec
import numpy as np
import pytest

from bench import Monitor, load
from bench.monitoring import client, scoring_process
from bench.monitoring.request import Reply

PICTURE = np.random.default_rng(0).integers(40, 215, (4, 12, 3), np.uint8).repeat(8, 0).repeat(8, 1)
PAN = np.stack([PICTURE[:, frame : frame + 32] for frame in range(40)])
CUT = np.concatenate([PAN[:20], 255 - PAN[20:]])


@pytest.fixture(autouse=True)
def _return_the_reply(tmp_path, monkeypatch):
    def serve(request, videos):
        stream = io.BytesIO()
        client._send(stream, request, videos)
        stream.seek(0)
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(stream))
        scoring_process.serve(str(tmp_path / "reply.json"))
        return msgspec.json.decode((tmp_path / "reply.json").read_bytes(), type=Reply)

    monkeypatch.setattr(client, "score_in_child", serve)
    monkeypatch.setattr(scoring_process, "stay_offline", lambda: None)  # It would change the variables of later tests.


def test_the_reply_has_the_mean_of_all_videos_so_far(tmp_path):
    monitor = Monitor(tmp_path / "out", metrics="scuts")
    assert monitor.log(1, []) == Reply({})
    assert monitor.log(1, CUT, "cut") == Reply({"scuts": 1.0})
    assert monitor.log(1, PAN, "pan") == Reply({"scuts": 0.5})
    assert load(tmp_path / "out").set_index("prompt")["value"].to_dict() == {"cut": 1.0, "pan": 0.0}


def test_broken_videos_are_counted_with_one_warning(tmp_path, capsys):
    reply = Monitor(tmp_path / "out", metrics="scuts").log(1, [PAN, PAN * np.nan], ["pan", "diverged"])
    assert reply.means["broken"] == 0.5
    assert capsys.readouterr().err.count("warning:") == 1


def test_failed_videos_are_counted_by_cause(tmp_path):
    monitor = Monitor(tmp_path / "out", metrics="time_to_failure", fps=4)
    frozen = PAN[np.minimum(np.arange(40), 12)]
    means = monitor.log(1, [PAN, frozen], ["pan", "frozen"]).means
    fractions = {name: mean for name, mean in means.items() if "failed" in name}
    assert fractions == {"failed": 1.0, "failed_freeze": 0.5, "failed_moving_still": 0.5}


def test_an_error_is_sent_back_by_its_public_name(tmp_path):
    reply = Monitor(tmp_path / "out", metrics="no_such_metric").log(1, PAN)
    assert (reply.error, reply.means) == ("ConfigError", {})
    assert "no_such_metric" in reply.arguments[-1]
