import re
from dataclasses import replace
from pathlib import Path

import pytest
from huggingface_hub import constants

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError
from bench.planning.downloads import find_downloads
from bench.planning.grid import plan
from bench.planning.hardware import Machine
from bench.planning.readiness import describe_load_problems, list_obstacles, skip_reasons
from generators.weights import hub_snapshot, required_weights
from tests.support.weight_files import SHARDS, create_files, write_network

INSTALL_CHECKER = "pip install 'cosmos_guardrail>=0.3.2,<0.4'"
LARGE = Machine(gpu_gb=(80.0,), free_gb=1e6)


def reasons(name: str, profile: str, machine: Machine, *overrides: str) -> tuple[str, ...]:
    return tuple(list_obstacles(name, plan(find_plugins(), load_profile(profile, overrides), methods=name), machine))


def test_a_method_with_all_it_needs_can_run() -> None:
    assert reasons("pan", "mini", Machine((), 1.0)) == ()


def test_missing_requirements_are_reported(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HF_HUB_CACHE", str(tmp_path))
    found = " ".join(reasons("streaming_t2v", "paper", Machine((), 1e-6), f"run.weights_dir={tmp_path}"))
    assert 'no CUDA GPU here for device = "cuda"' in found
    assert "python -m bench fetch" in found
    assert "GB, but only 0.0 GB are free. Choose another disk with --out" in found


def test_weights_of_a_safety_checker_are_required_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path))
    assert any(INSTALL_CHECKER in reason for reason in reasons("cosmos2_2b", "modern", LARGE))
    (tmp_path / "cosmos_guardrail.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    lacking = " ".join(reasons("cosmos2_2b", "modern", LARGE, f"run.weights_dir={tmp_path}"))
    assert "nvidia/Cosmos-1.0-Guardrail" in lacking
    for entry in required_weights("cosmos2_2b"):
        if entry.read_by:
            create_files(hub_snapshot(entry.repository, "main"), entry)
    assert "Guard" not in " ".join(reasons("cosmos2_2b", "modern", LARGE, f"run.weights_dir={tmp_path}"))


def download(name, tmp_path, monkeypatch):
    monkeypatch.setattr(constants, "HF_HUB_CACHE", str(tmp_path))
    for entry in (*required_weights("first_chunk"), *required_weights(name)):
        create_files(hub_snapshot(entry.repository, entry.revision), entry)


def plan_modern(name, *overrides):
    catalog, profile = find_plugins(), load_profile("modern", ['run.metrics=["scuts"]', *overrides])
    return plan(catalog, profile, methods=name), catalog.with_sections(profile.methods)


@pytest.mark.parametrize(
    ("version", "warns"), [("0.1.0", True), ("0.3.1", True), ("0.3.2", False), ("0.3.10", False), ("0.4.0.post1", True)]
)
def test_another_version_of_the_safety_checker_warns_but_is_tried(version, warns, tmp_path, monkeypatch):
    download("cosmos2_2b", tmp_path, monkeypatch)
    (tmp_path / "cosmos_guardrail.py").touch()
    monkeypatch.setattr("bench.planning.readiness.installed_version", {"cosmos_guardrail": version}.get)
    monkeypatch.syspath_prepend(tmp_path)
    grid, catalog = plan_modern("cosmos2_2b")
    for messages in (describe_load_problems(grid.methods, grid), list_obstacles("cosmos2_2b", grid, LARGE)):
        assert (INSTALL_CHECKER in " ".join(messages)) == warns
    assert skip_reasons(grid, catalog) == {}


@pytest.mark.parametrize(
    ("name", "repository", "subfolder", "part"),
    [
        ("wan22_ti2v_5b", "Wan-AI/Wan2.2-TI2V-5B-Diffusers", "transformer", "transformer"),
        ("framepack", "lllyasviel/FramePackI2V_HY", "", "transformer"),
        ("framepack", "lllyasviel/flux_redux_bfl", "image_encoder", "image_encoder"),
    ],
)
def test_an_incomplete_component_is_needed_unless_it_is_replaced(
    name, repository, subfolder, part, tmp_path, monkeypatch
):
    download(name, tmp_path, monkeypatch)
    (hub_snapshot(repository, "main") / subfolder / SHARDS[1]).unlink()
    grid, catalog = plan_modern(name)
    (obstacle,) = list_obstacles(name, grid, LARGE)
    assert SHARDS[1] in obstacle
    assert SHARDS[1] in skip_reasons(grid, catalog)[name]
    assert [entry.repository for entry in find_downloads(grid, catalog, [name], []).entries] == [repository]

    plugin = catalog.methods[name]
    subclass = replace(plugin, cls=type("OwnComponent", (plugin.cls,), {"__module__": "mine"}))
    assert skip_reasons(grid, replace(catalog, methods={name: subclass})) == {}

    write_network(tmp_path / "tuned")
    grid, catalog = plan_modern(name, f"methods.{name}.parts.{part}={tmp_path / 'tuned'}")
    assert list_obstacles(name, grid, LARGE) == []
    assert skip_reasons(grid, catalog) == {}


def test_a_gpu_that_is_too_small_is_named() -> None:
    (found,) = [r for r in reasons("svd", "paper", Machine((2.0, 4.0), 1e6)) if "GPU memory" in r]
    assert "the largest GPU has 4 GB. If the method has an `offload` setting, the run enables it" in found
    assert not [r for r in reasons("svd", "paper", LARGE) if "GPU" in r]


PAPER_MODELS = [name for name, section in load_profile("paper").methods.items() if not section.is_preset]


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in PAPER_MODELS if name != "streaming_opensora"])
def test_every_model_of_the_paper_profile_fits_24_gb_but_not_6(name: str) -> None:
    assert not [reason for reason in reasons(name, "paper", Machine((24.0,), 1e6)) if "GPU" in reason]
    assert [reason for reason in reasons(name, "paper", Machine((6.0,), 1e6)) if "(simulated)" in reason]


def test_the_first_chunk_can_be_what_does_not_fit() -> None:
    (found,) = [reason for reason in reasons("seine", "paper", Machine((9.0,), 1e6)) if "GPU" in reason]
    assert found.startswith("for the first chunk, it needs")


def test_toy_models_are_not_given_the_memory_of_the_pretrained_ones() -> None:
    assert reasons("freenoise", "mini", Machine((2.0,), 1e6), "run.device=cuda") == ()


def test_required_gpu_memory_is_reported_without_a_gpu() -> None:
    for name, profile, memory in (("helios_base", "modern", "at least 33.1 GB"), ("svd", "paper", "offloading")):
        assert any("no CUDA GPU" in reason and memory in reason for reason in reasons(name, profile, Machine((), 1e6)))


@pytest.mark.parametrize(
    ("name", "gpu", "sentence"),
    [
        ("echo", 24.0, r"at least 44\.2 GB .* 24\.0 GB, so it does not fit"),
        ("wan21_vace_14b", 16.0, r'20\.9 GB with offload = "sequential".* Lower its `num_frames`'),
        ("framepack", 24.0, ""),  # A retry is no obstacle.
        ("helios_base", 24.0, ""),
        ("wan21_i2v_14b", 48.0, ""),
        ("ltx2_19b", 24.0, ""),
    ],
)
def test_networks_incompatible_with_a_preset_are_reported(name: str, gpu: float, sentence: str) -> None:
    said = [reason for reason in reasons(name, "modern", Machine((gpu,), 1e6)) if "the largest GPU" in reason]
    assert len(said) == bool(sentence)
    assert re.search(sentence, " ".join(said))


def test_an_unknown_method_is_refused() -> None:
    with pytest.raises(ConfigError, match="stil"):
        reasons("stil", "mini", LARGE)


@pytest.mark.parametrize("name", find_plugins().choose_methods("ablations"))
def test_toy_weights_are_rejected_with_a_pretrained_base_model(name: str) -> None:
    found = reasons(name, "paper", LARGE)
    assert any("no such weights have been released. Run it with --profile mini" in reason for reason in found)


def test_another_pipeline_is_tried_with_an_incomplete_download(tmp_path, monkeypatch):
    repository = "Wan-AI/Wan2.2-TI2V-5B-Diffusers"
    download("wan22_ti2v_5b", tmp_path, monkeypatch)
    (hub_snapshot(repository, "main") / "text_encoder" / SHARDS[1]).unlink()
    section = ("class=diffusers_video", "pipeline=WanPipeline", f"weights=hub:{repository}")
    grid, catalog = plan_modern("mine", *(f"methods.mine.{setting}" for setting in section))
    assert SHARDS[1] in " ".join(list_obstacles("mine", grid, LARGE))
    assert skip_reasons(grid, catalog) == {}
