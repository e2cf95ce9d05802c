"""The paper profile has a working section for every model in StreamingT2V's Table 1."""

from pathlib import Path

import huggingface_hub
import numpy as np
import pytest

from baselines.opensora.method import OpenSora
from baselines.opensora_plan.method import OpenSoraPlan
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.settings import construct, resolve_settings, shared_settings
from bench.execution.worker import Worker
from bench.planning.grid import Grid, plan
from bench.planning.task import Task
from bench.store.store import Store
from generators.api import InitialChunk

PROFILE = load_profile("paper")
METHODS = sorted(name for name, section in PROFILE.methods.items() if not section.is_preset)
UNRELEASED = "streaming_opensora"
"""Models from section 6 of the paper that have no released weights."""


def spec_of(method: str) -> Grid:
    """Return the paper profile's settings of a method, for one short, small video."""
    small = ["video.num_frames=20", "video.height=64", "video.width=64", "run.metrics=[]"]
    profile = load_profile("paper", small)
    return plan(find_plugins(), profile, methods=method, prompts="1")


@pytest.fixture(autouse=True)
def _empty_hub(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """Give every test an empty Hub cache, and fail it on network access."""
    real = huggingface_hub.snapshot_download

    def local(repository: str, **options: object) -> str:
        assert options.get("local_files_only"), "a run must not touch the network"
        return real(repository, cache_dir=tmp_path / "hub", **options)  # type: ignore[arg-type]

    monkeypatch.setattr(huggingface_hub, "snapshot_download", local)


def test_every_model_of_table_1_has_a_section() -> None:
    ours = {"naive", "freenoise_animatediff", "streaming_t2v_refined", UNRELEASED}
    assert {method for method in METHODS if find_published_row(method).values} == {*METHODS} - ours


@pytest.mark.parametrize("method", METHODS)
def test_every_section_builds_its_method(method: str) -> None:
    cls = find_plugins().methods[method].cls
    settings = resolve_settings(cls, PROFILE.methods[method], shared_settings(PROFILE.run), method)
    built = construct(cls, settings, method)
    assert built.device == "cuda"
    assert {name: getattr(built, name) for name in PROFILE.methods[method]} == PROFILE.methods[method]
    assert not [value for value in settings.values() if isinstance(value, str) and value.startswith("mini:")]


def test_t5_uses_the_official_dtype() -> None:
    text = {method: settings.get("text_dtype") for method, settings in PROFILE.methods.items()}
    assert text["opensora"] == text["streaming_opensora"] == OpenSora().text_dtype == "float32"
    assert OpenSoraPlan().text_dtype == "bfloat16"


def test_streaming_t2v_uses_the_official_dtypes() -> None:
    section = PROFILE.methods["streaming_t2v"]
    assert (section["dtype"], section["refiner_dtype"]) == ("float32", "float16")


def test_openclip_pads_short_prompts_with_token_0() -> None:
    filled = {method: settings["text_fill"] for method, settings in PROFILE.methods.items() if "text_fill" in settings}
    assert filled == dict.fromkeys(["i2vgen_xl", "dynamicrafter_xl", "freenoise"], "zero")
    trained = {name: load_profile("mini").methods[name]["text_fill"] for name in filled}
    assert set(trained.values()) == {"tokenizer"}


@pytest.mark.slow
@pytest.mark.parametrize("method", METHODS)
def test_model_without_weights_is_skipped_with_the_fetch_command(method: str, tmp_path: Path) -> None:
    spec, store = spec_of(method), Store(tmp_path / "results")
    (store.path / "starts").mkdir(parents=True)
    (store.path / "cells" / method).mkdir(parents=True)
    frames, base = np.zeros((16, 64, 64, 3), np.uint8), np.zeros((16, 256, 256, 3), np.uint8)
    store.first_chunks.publish(spec.cells[0].start_key, InitialChunk(frames, base), spec.profile.video.fps, {})
    record = Worker(spec, store).run(Task("video", spec.cells[0])).record
    assert record is not None
    assert record.status == "skipped", record.reason
    command = f"`python -m bench fetch {method}`"
    if method == UNRELEASED:
        assert record.reason.startswith("nobody has released weights of StreamingT2V on OpenSora")
        assert command not in record.reason
    else:
        assert command in record.reason


def test_first_chunk_without_weights_reports_the_fetch_command(tmp_path: Path) -> None:
    spec, store = spec_of("still"), Store(tmp_path / "results")
    (store.path / "starts").mkdir(parents=True)
    outcome = Worker(spec, store).run(Task("start", spec.cells[0]))
    assert outcome.status == "skipped"
    assert "`python -m bench fetch first_chunk`" in outcome.reason
