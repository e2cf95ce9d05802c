"""The request that `Monitor.log` builds from its arguments."""

import sys
from types import SimpleNamespace

import numpy as np
import pytest

from bench import Monitor
from bench.errors import ConfigError
from bench.monitoring import client

VIDEO = np.zeros((4, 16, 16, 3), np.uint8)


@pytest.fixture(autouse=True)
def _return_the_request(monkeypatch):
    monkeypatch.setattr(client, "score_in_child", lambda request, videos: request)


def test_the_arguments_reach_the_scoring_process(tmp_path):
    request = Monitor(tmp_path, metrics="scuts, exposure", fps=16).log(3, [VIDEO, VIDEO], "rain", seed=5)
    assert (request.step, request.prompts, request.seed) == (3, ["rain", "rain"], 5)
    assert (request.out, request.metrics, request.fps) == (str(tmp_path), ["scuts", "exposure"], 16.0)


@pytest.mark.parametrize("prompts", [["a"], ["a", "b"]])
def test_the_prompts_decide_whether_an_iterator_yields_chunks_or_videos(tmp_path, prompts):
    assert Monitor(tmp_path).log(0, iter([VIDEO, VIDEO]), prompts).prompts == prompts


@pytest.mark.parametrize(
    ("step", "prompt", "problem"), [(-1, "", "got -1"), (0, [3], "got 3"), (0, ["a", "b"], "2 prompts")]
)
def test_invalid_arguments_are_rejected_before_anything_is_written(tmp_path, step, prompt, problem):
    with pytest.raises(ConfigError, match=problem):
        Monitor(tmp_path / "out").log(step, VIDEO, prompt)
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(("settings", "executor"), [({}, "serial"), ({"run.workers": 2}, None)])
def test_one_process_scores_unless_workers_are_requested(tmp_path, settings, executor):
    assert Monitor(tmp_path, set=settings).log(0, []).overrides.get("run.executor") == executor


@pytest.mark.parametrize(("device", "expected"), [("cuda", "cuda:3"), ("cuda:1", "cuda:1"), ("cpu", "cpu")])
def test_cuda_means_the_gpu_of_the_training_process(tmp_path, monkeypatch, device, expected):
    cuda = SimpleNamespace(is_initialized=lambda: True, current_device=lambda: 3)
    with monkeypatch.context() as patch:
        patch.setitem(sys.modules, "torch", SimpleNamespace(cuda=cuda))
        assert Monitor(tmp_path, device=device).log(0, []).device == expected
