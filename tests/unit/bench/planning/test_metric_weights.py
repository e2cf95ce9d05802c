"""Metrics compute what they can without weights, and find out that weights are missing without importing torch."""

import sys

import numpy as np
import pytest
import torch
from huggingface_hub import constants

from bench.cli import listing
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.config.resolved_settings import metric_settings
from bench.config.settings import with_local_weights
from bench.execution.scorer import Scorer
from bench.planning.metric_weights import explain_missing_models
from bench.planning.readiness import describe_skipped_metrics
from bench.store.cell import Cell
from bench.store.records import Record
from generators.weights.locations import torch_checkpoints
from metrics import score_frames
from metrics.continuity.seams import Seams
from metrics.errors import WeightsError
from metrics.features.flow_statistics import DisStatisticsPass, FlowStatisticsPass
from metrics.flow.estimators import load_estimator
from metrics.motion.stillness import Stillness
from metrics.reference.fidelity import ALEXNET_FILE
from metrics.runtime import availability
from tests.support.planners import build_planner

TEXTURE = np.random.default_rng(0).integers(0, 256, (12, 16, 3), np.uint8).repeat(4, axis=0).repeat(4, axis=1)
FRAMES = np.stack([np.roll(TEXTURE, shift, axis=1) for shift in (0, 1, 2, 2, 9, 10, 11, 13, 14)])


@pytest.fixture(autouse=True)
def empty_caches(tmp_path, monkeypatch):
    monkeypatch.setattr(torch.hub, "get_dir", lambda: str(tmp_path / "torch"))
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path / "hub"))
    monkeypatch.setattr(constants, "HF_HUB_OFFLINE", True)


def settings_of(*overrides):
    return metric_settings(find_plugins(), load_profile("paper", ["run.device=cpu", *overrides]))


def score_with_harness(metrics):
    video = Scorer(find_plugins()).begin(metrics, "", 8.0)
    video.update(FRAMES)
    return video.scores(seams=(4,))


def add_file(path):
    path.parent.mkdir(parents=True)
    path.touch()


def test_stillness_has_its_value_without_raft():
    score = score_frames(FRAMES, 8, metrics=["stillness"])["stillness"]
    assert score.value == 12.5
    assert score.parts["omitted"] == "motion floor"
    assert "omitted" not in score_frames(FRAMES, 8, metrics=[Stillness(flow="")])["stillness"].parts


def test_seams_without_clip_is_marked_in_its_settings():
    settings = settings_of("metrics.seams.flow=dis", "metrics.seams.size=0")["seams"]
    fallback = score_with_harness({"seams": {**settings, "clip_model": "ViT-B-32-quickgelu"}})["seams"]
    explicit = score_with_harness({"seams": settings})["seams"]
    assert fallback.value == explicit.value > 1
    assert fallback.settings["omitted"] == "CLIP signal"
    assert "omitted" not in explicit.settings


@pytest.mark.parametrize("metric", [Stillness(flow_weights="typo.pth"), Seams(flow="dis", clip_weights="typo")])
def test_a_wrong_path_is_an_error_and_not_an_omission(metric):
    with pytest.raises(WeightsError, match="typo"):
        metric.begin("", 8.0)


@pytest.mark.parametrize(
    ("metric", "file"),
    [
        ("stillness", "torch/checkpoints/raft_large_C_T_SKHT_V2-ff5fadd5.pth"),
        ("stillness", "weights/torchvision/raft_large_C_T_SKHT_V2-ff5fadd5.pth"),
        (
            "seams",
            "hub/models--timm--vit_base_patch32_clip_224.openai/snapshots/a6f597a30f7b82c51704746581f9a4e41421e878/"
            "open_clip_model.safetensors",
        ),
    ],
)
def test_an_incomplete_score_is_recomputed_only_once_the_weights_are_there(tmp_path, metric, file):
    with_clip = "metrics.seams.clip_model=ViT-B-32-quickgelu"
    metrics = {metric: settings_of("metrics.seams.flow=dis", "metrics.seams.size=0", with_clip)[metric]}
    prompt = Prompt("p1", "")
    record = Record("a", "ours", "Ours", prompt, 0, "ok", num_frames=len(FRAMES), scores=score_with_harness(metrics))
    cell = Cell(key="a", method="ours", prompt=prompt, seed=0, start_key="")

    def find_stale():
        return build_planner(metrics, weights_dir=str(tmp_path / "weights")).stale(cell, record)

    assert find_stale() == {}
    add_file(tmp_path / file)
    assert "can now be computed" in find_stale()[metric]


def test_one_note_names_everything_that_one_command_provides():
    note, covered = explain_missing_models(settings_of(), "", ["mawe", "clip", "seams"], {"stillness": "motion floor"})
    assert note == (
        "skipped mawe, clip and seams: pretrained weights are missing. Run `python -m bench fetch mawe clip`."
    )
    assert covered == ["mawe", "clip", "seams"]


def test_the_note_does_not_hide_a_wrong_path():
    assert explain_missing_models(settings_of("metrics.mawe.flow_weights=typo.pth"), "", ["mawe"], {}) == ("", [])


def test_a_dry_run_does_not_announce_that_stillness_is_skipped():
    (message,) = describe_skipped_metrics({"stillness": settings_of()["stillness"]}, "")
    assert message.startswith("stillness is scored without its motion floor")


def test_the_list_of_metrics_names_raft_for_every_metric_that_runs_it():
    catalog = find_plugins()
    weights = {row[0]: row[-1] for row in listing.list_metrics(catalog)}
    for name in ("mawe", "seams", "dynamic_degree", "motion_drift", "chunk_discontinuity"):
        assert weights[name].endswith("RAFT")
    assert weights["stillness"].endswith("RAFT (optional)")


@pytest.mark.parametrize("size", [0, 40])
def test_dis_without_torch_equals_dis_with_torch(size):
    with_numpy, with_torch = DisStatisticsPass(size), FlowStatisticsPass(load_estimator("dis"), size)
    with_numpy.update(FRAMES[:2])
    with_numpy.update(FRAMES[2:])
    with_torch.update(FRAMES)
    found, expected = with_numpy.arrays(), with_torch.arrays()
    assert {name: array.dtype for name, array in found.items()} == {n: array.dtype for n, array in expected.items()}
    for name in ("warp_error", "known", "cells"):
        np.testing.assert_array_equal(found[name], expected[name])
    np.testing.assert_allclose(found["motion_squared"], expected["motion_squared"], rtol=1e-14)
    for name in ("motion", "flow_change"):  # torch's square root is not correctly rounded on every CPU
        np.testing.assert_array_max_ulp(np.nan_to_num(found[name], nan=-1), np.nan_to_num(expected[name], nan=-1))


@pytest.mark.parametrize("variables", [{}, {"XDG_CACHE_HOME": "/x"}, {"XDG_CACHE_HOME": "/x", "TORCH_HOME": "~/t"}])
def test_torch_checkpoints_are_found_without_torch(monkeypatch, variables):
    for name in ("XDG_CACHE_HOME", "TORCH_HOME"):
        monkeypatch.delenv(name, raising=False)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    expected = f"{torch.hub._get_torch_home()}/hub/checkpoints"
    monkeypatch.delitem(sys.modules, "torch")
    assert str(availability.find_torch_checkpoints()) == str(torch_checkpoints()) == expected


def test_every_returned_name_has_a_curve_even_if_it_was_skipped_or_not_requested():
    frames = np.tile(FRAMES, (8, 1, 1, 1))
    with pytest.warns(UserWarning, match="clip is not scored"):
        scores = score_frames(
            frames, 8, "a wall", "degradation,stillness,exposure,collapse,stable_time,clip", profile="gate"
        )
    curves = {name: scores.over_time(name) for name in scores}
    assert curves["clip"].empty
    for name in ("time_to_failure", "stable_time"):
        assert len(curves[name]) == len(frames)
        assert curves[name]["value"].iloc[-1] == scores[name].value


def test_lpips_finds_its_network_in_weights_dir(tmp_path):
    file = tmp_path / "torchvision" / ALEXNET_FILE
    file.parent.mkdir()
    file.write_text("weights")
    assert with_local_weights("lpips", {"weights": ""}, str(tmp_path)) == {"weights": str(file)}
