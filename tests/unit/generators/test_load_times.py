"""Check that the one-time import of a method's libraries counts as loading time and not as generation time."""

import subprocess
import sys
from importlib import import_module
from pathlib import Path

import pytest

from generators.load_times import load_times, timed_imports

FIRST_CHUNK = """
import gc; gc.disable()
import contextlib, multiprocessing, sys, types
import numpy as np
import diffusers, peft, scipy.stats, torch, torch._dynamo, torchvision, transformers.modeling_utils
import generators.load_times as times
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.planning.grid import plan
from generators.api import Request, InitialChunk

times.time = types.SimpleNamespace(perf_counter=lambda: float("diffusers.models" in sys.modules))

def stop_once_imported(module, inputs):
    if "diffusers.models" in sys.modules:
        raise InterruptedError

def print_loading_time(name):
    catalog, loading = find_plugins(), []
    method = catalog.methods[name].cls(**plan(catalog, load_profile("mini"), methods=name).methods[name])
    frames = np.zeros((16, 64, 64, 3), np.uint8)
    torch.nn.modules.module.register_module_forward_pre_hook(stop_once_imported)
    with times.load_times(loading), contextlib.suppress(InterruptedError):
        next(method.generate(Request("a red circle", 0, 17, 64, 64, 10.0), InitialChunk(frames, frames)))
    print(name, sum(loading))

for name in sys.argv[1:]:
    process = multiprocessing.get_context("fork").Process(target=print_loading_time, args=(name,))
    process.start()
    process.join()
"""
"""Script that prints the loading times, with a fake clock on which only importing diffusers' models takes a second.

Each method runs in a forked process, so that the other libraries are imported only once.
"""


def test_only_the_first_import_counts_as_loading(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "slow_to_import.py").touch()
    monkeypatch.syspath_prepend(tmp_path)
    loading: list[float] = []
    for _ in range(2):
        with load_times(loading), timed_imports():
            import_module("slow_to_import")
    del sys.modules["slow_to_import"]
    assert len(loading) == 1


@pytest.mark.slow
def test_importing_diffusers_counts_as_loading() -> None:
    names = ["freenoise", "freenoise_animatediff", "opensora", "opensora_plan", "seine", "svd"]
    result = subprocess.run([sys.executable, "-c", FIRST_CHUNK, *names], capture_output=True, text=True, check=True)
    assert result.stdout.splitlines() == [f"{name} 1.0" for name in names], result.stderr
