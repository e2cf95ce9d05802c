"""After running out of memory, a video is retried with the next memory-saving option.

The frames stay the same, and the record states the option.
"""

import sys
from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest
import torch

from bench._system.garbage_collection import gc_disabled
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.config.settings import cache_key_settings
from bench.errors import ConfigError
from bench.execution.methods import next_offload
from bench.execution.worker import Worker
from bench.failures.causes import find_cause
from bench.planning.grid import Grid, plan
from bench.planning.task import Task
from bench.store.json_files import read_json
from bench.store.records import Record
from bench.store.store import Store
from generators.api import InitialChunk
from generators.first_chunk import FirstChunk
from generators.loading_memory import RAM_ADVICE

PLUGIN = """
import weakref
from dataclasses import dataclass
import numpy as np
import torch
from generators.api import method
from generators.loading_memory import loading_from

TRIES = []
HELD = []

class Tensor:
    '''Stands for what a network holds while it runs.'''

class Hungry:
    def generate(self, request, start):
        TRIES.append(self.offload)
        assert all(held() is None for held in HELD), "the first try still holds its memory"
        tensor = Tensor()
        HELD.append(weakref.ref(tensor))
        if self.offload in self.too_much.split():
            tensor.hook = tensor  # Offloading puts every network into a reference cycle.
            if self.error == "torch":
                raise torch.OutOfMemoryError("CUDA out of memory. Tried to allocate 9 GiB. GPU 0 has a long story.")
            if self.error == "weights":
                with loading_from("weights"):
                    torch.empty(2**60, dtype=torch.uint8)
            raise {"python": MemoryError, "other": RuntimeError}[self.error]("no room")
        yield np.full((request.num_frames, request.height, request.width, 3), request.seed, np.uint8)

@method(name="hungry", title="Hungry", paper="", licence="none", continues_start=False)
@dataclass
class Offloads(Hungry):
    offload: str = "none"
    too_much: str = "none"
    error: str = "torch"

@method(name="counted", title="Counted", paper="", licence="none", continues_start=False)
@dataclass
class LargeUnderACounter:
    '''Its attention is compiled, and torch compiles nothing while operations are counted.'''
    offload: str = "none"
    device: str = "cpu"

    def generate(self, request, start):
        if torch._C._dispatch_tls_is_dispatch_key_included("TESTING_ONLY_GenericMode"):
            raise torch.OutOfMemoryError("CUDA out of memory.")
        yield np.full((request.num_frames, request.height, request.width, 3), request.seed, np.uint8)

@method(name="bare", title="Bare", paper="", licence="none", continues_start=False)
@dataclass
class Bare(Hungry):
    offload = "none"
    too_much: str = "none"
    error: str = "torch"

@method(name="stubborn", title="Stubborn", paper="", licence="none", continues_start=False)
@dataclass
class Stubborn(Offloads):
    def __post_init__(self):
        if self.offload != "none":
            raise ValueError("it keeps its networks on the device")
"""


@pytest.fixture
def file(tmp_path: Path) -> str:
    path = tmp_path / "hungry.py"
    path.write_text(PLUGIN)
    return str(path)


def worker(file: str, tmp_path: Path, method: str, *overrides: str) -> tuple[Worker, Grid]:
    """A worker for three prompts whose first chunks are already stored."""
    small = ["video.num_frames=12", "video.height=16", "video.width=16", "run.metrics=[]"]
    spec = plan(
        find_plugins([file]), load_profile("mini", [*small, *overrides]), methods=method, prompts="3", plugins=[file]
    )
    store = Store(tmp_path / "results")
    (store.path / "starts").mkdir(parents=True, exist_ok=True)
    (store.path / "cells" / method).mkdir(parents=True, exist_ok=True)
    frames = np.zeros((8, 16, 16, 3), np.uint8)
    for cell in spec.cells:
        store.first_chunks.publish(cell.start_key, InitialChunk(frames, frames), 10.0, {})
    return Worker(spec, store), spec


def records(worker: Worker, spec: Grid) -> list[Record]:
    with gc_disabled():  # The worker must not rely on an automatic collection between attempts.
        made = [worker.run(Task("video", cell)).record for cell in spec.cells]
    return [record for record in made if record is not None]


def tries(worker: Worker, method: str = "hungry") -> list[str]:
    module = sys.modules[worker._catalog.methods[method].cls.__module__]
    return list(module.TRIES)


@pytest.mark.parametrize("error", ["torch", "python"])
def test_a_video_that_does_not_fit_is_tried_with_the_next_option(file: str, tmp_path: Path, error: str) -> None:
    run, spec = worker(file, tmp_path, "hungry", f"methods.hungry.error={error}")
    first, *later = records(run, spec)
    assert first.status == "ok"
    assert first.memory.startswith('offload = "model", because with "none" hungry raised ')
    assert ("Tried to allocate" in first.memory, "long story" in first.memory) == (False, False)
    assert tries(run) == ["none", "model", "model", "model"]  # later videos start with the option that worked
    assert [record.memory for record in later] == [first.memory] * 2
    stored = run.store.find(spec.cells[0])
    assert stored is not None
    assert stored.memory == first.memory


def test_offload_does_not_change_the_cache_key(file: str, tmp_path: Path) -> None:
    keys = []
    for option in ("none", "sequential"):
        _, spec = worker(file, tmp_path, "hungry", f"methods.hungry.offload={option}")
        keys.append([cell.key for cell in spec.cells])
    assert keys[0] == keys[1]
    assert cache_key_settings({"offload": "model", "steps": 4}) == {"steps": 4}


def test_offloading_is_not_tried_if_the_weights_do_not_fit_into_ram(file: str, tmp_path: Path) -> None:
    run, spec = worker(file, tmp_path, "hungry", "methods.hungry.error=weights")
    made = records(run, spec)
    assert tries(run) == ["none"] * 3
    assert made[0].failure is not None
    assert made[0].failure.cause == "out of memory"
    assert RAM_ADVICE in made[0].reason
    assert "cannot retry" not in made[0].reason


def test_video_is_retried_until_the_memory_options_are_exhausted(file: str, tmp_path: Path) -> None:
    run, spec = worker(file, tmp_path, "hungry", 'methods.hungry.too_much="none model sequential"')
    made = records(run, spec)
    assert [record.status for record in made] == ["failed"] * 3
    assert tries(run) == ["none", "model", "sequential", "sequential", "sequential"]
    assert "hungry raised OutOfMemoryError" in made[0].reason
    assert 'cannot retry: offload = "sequential" already saves the most memory' in made[2].reason


@pytest.mark.parametrize(
    ("method", "why"),
    [("bare", "bare has no `offload` setting"), ("stubborn", "it keeps its networks on the device")],
)
def test_methods_that_cannot_save_memory_say_so(file: str, tmp_path: Path, method: str, why: str) -> None:
    run, spec = worker(file, tmp_path, method)
    made = records(run, spec)[0]
    assert made.status == "failed"
    assert f"{method} raised OutOfMemoryError: CUDA out of memory" in made.reason
    assert why in made.reason
    assert made.memory == ""
    assert tries(run, method) == ["none"] * 3


def test_out_of_memory_while_counting_flops_does_not_enable_offload(file: str, tmp_path: Path) -> None:
    run, spec = worker(file, tmp_path, "counted")
    assert [(record.status, record.memory) for record in records(run, spec)] == [("ok", "")] * 3


@pytest.mark.slow
@pytest.mark.parametrize("together", [False, True])
def test_a_method_is_unloaded_before_the_next_one_unless_all_fit(file: str, tmp_path: Path, together: bool) -> None:
    _, spec = worker(file, tmp_path, "hungry,counted", "methods.hungry.too_much=''")
    built_in = {name: replace(source, owner="benchmark") for name, source in spec.sources.items()}
    run = Worker(replace(spec, keeps_methods_loaded=together, sources=built_in), Store(tmp_path / "results"))
    made = [run.run(Task("video", spec.cells[position])).record for position in (0, 1, 3, 2)]
    assert [record.cost["cold"] for record in made] == [1.0, 0.0, 1.0, 0.0 if together else 1.0]


def test_other_errors_are_not_tried_again(file: str, tmp_path: Path) -> None:
    run, spec = worker(file, tmp_path, "hungry", "methods.hungry.error=other")
    assert records(run, spec)[0].reason.startswith("hungry raised RuntimeError: no room (")
    assert tries(run) == ["none"] * 3


def test_the_first_chunk_is_tried_again_too(file: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def draw(self: FirstChunk, request: object) -> InitialChunk:
        if self.offload == "none":
            raise torch.OutOfMemoryError("CUDA out of memory.")
        frames = np.ones((16, 16, 16, 3), np.uint8)
        return InitialChunk(frames, frames)

    monkeypatch.setattr(FirstChunk, "draw", draw)
    run, spec = worker(file, tmp_path, "hungry", "first_chunk.device=cuda")
    (run.store.path / f"starts/{spec.cells[0].start_key}.json").unlink()
    assert run.run(Task("start", spec.cells[0])).status == "ok"
    path = run.store.path / f"starts/{spec.cells[0].start_key}.mkv"
    stored = read_json(path.with_suffix(".json"))
    assert stored["cost"]["generation_seconds"] > 0
    because = 'offload = "model", because with "none" first chunk raised OutOfMemoryError: CUDA out of memory'
    assert stored["memory"] == because


def test_out_of_memory_errors_are_recognized() -> None:
    assert find_cause(torch.cuda.OutOfMemoryError()) == "out of memory"
    assert find_cause(MemoryError()) == "out of memory"
    assert find_cause(RuntimeError("CUDA out of luck")) != "out of memory"
    assert find_cause(None) != "out of memory"
    assert next_offload({"offload": "model"}, "x") == {"offload": "sequential"}
    with pytest.raises(ConfigError, match="x has no `offload` setting"):
        next_offload({"offload": "a little"}, "x")
