"""Isolation of plugins: their exceptions, return values and changes to global state."""

import os
import re
import signal
import subprocess
import sys
import threading
from collections.abc import Callable
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import numpy as np
import pytest
import torch

from bench._system.global_settings import plugin_step
from bench.cli import main
from bench.config.catalog import load_plugin_file
from bench.errors import (
    MAX_MESSAGE_LENGTH,
    ConfigError,
    MethodFailure,
    MetricFailure,
    interruptible,
    sanitize,
    wrap_errors,
)
from bench.execution.isolation import isolated_state
from bench.store.score_validation import validate_score
from metrics.api import Score
from tests.support.fake_gpus import report_gpus


class Mute(Exception):
    def __str__(self) -> str:
        raise RuntimeError


@pytest.mark.parametrize(
    ("raised", "words"),
    [
        (SystemExit(0), "x raised SystemExit: 0"),
        (GeneratorExit(), "x raised GeneratorExit: "),
        (type("Odd", (BaseException,), {})("o"), "x raised Odd: o"),
        (ValueError("a \udcff"), "x raised ValueError: a \\udcff"),
        (ValueError("\x1b[2J"), "x raised ValueError: \\x1b[2J"),
        (KeyError("k"), "x raised KeyError: 'k'"),
        (Mute(), "x raised Mute: <exception str() failed>"),
        (ConfigError("c"), "x raised ConfigError: c"),
    ],
)
def test_any_plugin_exception_is_wrapped_in_one_error_type(raised: BaseException, words: str) -> None:
    with pytest.raises(MethodFailure) as caught, wrap_errors(MethodFailure, "x"):
        raise raised
    assert re.fullmatch(rf"{re.escape(words)} \(test_isolation\.py, line \d+\)", str(caught.value))
    str(caught.value).encode()


def test_benchmark_errors_are_not_wrapped() -> None:
    with pytest.raises(MethodFailure) as caught, wrap_errors(MethodFailure, "x"):
        raise MethodFailure("m")
    assert str(caught.value) == "m"


def test_error_text_has_a_maximum_length() -> None:
    assert (
        sanitize("a" * (MAX_MESSAGE_LENGTH + 1))
        == f"{'a' * MAX_MESSAGE_LENGTH} … ({MAX_MESSAGE_LENGTH + 1} characters)"
    )
    assert sanitize("ä €\n") == "ä €\n"


def test_only_a_signal_is_an_interrupt() -> None:
    with pytest.raises(MethodFailure, match="x raised KeyboardInterrupt"), interruptible():  # noqa: SIM117
        with wrap_errors(MethodFailure, "x"):
            raise KeyboardInterrupt


@pytest.mark.parametrize("answer", [None, SystemExit, RuntimeError])
def test_an_interrupt_ends_the_run_even_if_a_plugin_catches_it(answer: type[BaseException] | None) -> None:
    def plugin() -> None:
        try:
            signal.raise_signal(signal.SIGINT)
        except BaseException:  # noqa: BLE001 - as a plugin would
            if answer is not None:
                raise answer from None

    with pytest.raises(KeyboardInterrupt), interruptible(), wrap_errors(MethodFailure, "x"):
        plugin()
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler


# -- scores ------------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("score", "expected"),
    [
        (Score(np.float32(1.5)), Score(1.5)),  # type: ignore[arg-type]
        (Score(np.array(2)), Score(2.0)),  # type: ignore[arg-type]
        (Score(np.bool_(True)), Score(1.0)),  # type: ignore[arg-type]
        (Score(Fraction(1, 4)), Score(0.25)),  # type: ignore[arg-type]
        (Score(1.0, {"a": np.int64(3), "b": np.bool_(False)}), Score(1.0, {"a": 3, "b": False})),  # type: ignore[dict-item]
        (Score(1.0, {}, {"v": np.array([1.0, np.nan])}), Score(1.0, {}, {"v": [1.0, None]})),  # type: ignore[dict-item]
        (Score(float("nan")), Score(None, reason="the value is nan, not a finite number")),
        (
            Score(float("inf"), {"x": float("inf")}),
            Score(None, {"x": None}, {}, "the value is inf, not a finite number"),
        ),
        (Score(None, {}, {}, "why \udcff"), Score(None, {}, {}, "why \\udcff")),
    ],
)
def test_scores_are_converted_to_plain_values(score: Score, expected: Score) -> None:
    found = validate_score(score, "m")
    assert found == expected
    assert type(found.value) in (float, type(None))
    assert all(type(part) in (float, int, bool, str, type(None)) for part in found.parts.values())


@pytest.mark.parametrize(
    ("score", "words"),
    [
        (None, "m returned NoneType; return a metrics.api.Score"),
        ((1.0, {}), "m returned tuple"),
        (Score(1j), "m returned the value complex 1j"),  # type: ignore[arg-type]
        (Score("abc"), "m returned the value str 'abc'"),  # type: ignore[arg-type]
        (Score(10**400), "too large"),
        (Score(torch.ones(())), "m returned the value Tensor"),  # type: ignore[arg-type]
        (Score(1.0, {"p": [1]}), "m returned parts['p'] list [1]"),  # type: ignore[dict-item]
        (Score(1.0, {"p": 10**400}), "m returned parts['p'] int"),
        (Score(1.0, {1: 1}), "with the key 1"),  # type: ignore[dict-item]
        (Score(1.0, [1]), "m returned list for parts or series"),  # type: ignore[arg-type]
        (Score(1.0, {}, {"v": np.ones((2, 2))}), "an array of shape [2, 2]"),  # type: ignore[dict-item]
        (Score(1.0, {}, {"v": ["a"]}), "m returned series['v'] str 'a'"),  # type: ignore[list-item]
        (Score(1.0, {}, {"v": "abc"}), "m returned series['v'] as str 'abc'"),  # type: ignore[dict-item]
    ],
)
def test_invalid_scores_name_the_metric(score: Any, words: str) -> None:
    with pytest.raises(MetricFailure) as refused:
        validate_score(score, "m")
    assert words in str(refused.value)


# -- the process -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("change", "name"),
    [
        (lambda: np.seterr(all="raise"), "NumPy's error handling"),
        (lambda: torch.set_default_dtype(torch.float64), "torch's default dtype"),
        (lambda: torch.set_default_device("meta"), "torch's default device"),
        (lambda: torch.set_num_threads(torch.get_num_threads() + 1), "torch's number of threads"),
        (lambda: torch.set_grad_enabled(False), "torch's gradient mode"),
        (lambda: torch.use_deterministic_algorithms(True), "torch's deterministic algorithms"),
        (lambda: setattr(torch.backends.cudnn, "benchmark", True), "torch's cuDNN settings"),
        (lambda: torch.set_float32_matmul_precision("high"), "torch's float32 precision"),
        (lambda: setattr(torch.backends.cudnn, "allow_tf32", False), "torch's float32 precision"),
        (lambda: setattr(torch.backends.cuda.matmul, "fp32_precision", "tf32"), "torch's float32 precision"),
    ],
)
def test_changed_global_settings_are_reported_and_restored(change: Callable[[], object], name: str) -> None:
    with isolated_state(0, 1, []):
        for _ in range(2):  # a repeated change is reported again
            with plugin_step() as changed:
                change()
            assert list(changed) == [name]


def test_working_directory_and_environment_are_restored_but_new_variables_stay(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/mine")
    folder = Path.cwd()
    with isolated_state(0, 1, []):
        os.environ.update(HOME="/none", LONGVIDEO_ADDED="1")
        os.chdir("/")
    assert (os.environ["HOME"], os.environ.pop("LONGVIDEO_ADDED"), Path.cwd()) == ("/mine", "1", folder)


def test_plugin_output_goes_to_stderr(capfd: pytest.CaptureFixture[str]) -> None:
    with isolated_state(0, 1, []):
        print("one")
        os.write(1, b"two\n")
    print("three")
    assert capfd.readouterr() == ("three\n", "one\ntwo\n")


def test_a_generator_keeps_its_own_settings_between_steps() -> None:
    theirs: dict[str, Any] = {}
    with plugin_step(theirs):
        torch.set_grad_enabled(False)
    assert torch.is_grad_enabled()
    with plugin_step(theirs):
        assert not torch.is_grad_enabled()
        torch.set_grad_enabled(True)
    assert theirs == {}


@pytest.mark.parametrize("level", ["high", "medium"])
def test_precision_set_with_the_old_torch_api_is_readable_at_the_next_step(level: str) -> None:
    theirs: dict[str, Any] = {}
    with plugin_step(theirs):
        torch.set_float32_matmul_precision(level)
    assert torch.get_float32_matmul_precision() == "highest"
    with plugin_step(theirs):
        assert torch.get_float32_matmul_precision() == level


def test_precision_set_with_the_new_torch_api_is_isolated() -> None:
    theirs: dict[str, Any] = {}
    with plugin_step(theirs):
        torch.backends.cuda.matmul.fp32_precision = "tf32"
        torch.backends.cudnn.conv.fp32_precision = "ieee"
        with pytest.raises(RuntimeError):  # this is why the old getters are never called
            torch.get_float32_matmul_precision()
    assert (torch.get_float32_matmul_precision(), torch.backends.cudnn.allow_tf32) == ("highest", True)
    with plugin_step(theirs):
        assert torch.backends.cuda.matmul.fp32_precision == "tf32"
        assert torch.backends.cudnn.conv.fp32_precision == "ieee"


PRECISION_PROBE = """
import contextlib, sys, torch
from bench._system.global_settings import plugin_step
from bench.execution.isolation import isolated_state

backends, settings = torch.backends, {}
step = (lambda: plugin_step(settings)) if sys.argv[1] == "inside" else contextlib.nullcontext
with isolated_state(0, 1, []) if sys.argv[1] == "inside" else contextlib.nullcontext():
    for parent in (backends, backends.cudnn):
        for precision in ("ieee", "tf32", "none"):
            with step():
                parent.fp32_precision = precision
            with step():
                print(backends.cuda.matmul.fp32_precision, backends.cudnn.conv.fp32_precision, file=sys.stderr)
"""


@pytest.mark.slow
def test_a_methods_tf32_switches_work_as_in_any_other_process() -> None:
    inside, outside = (
        subprocess.check_output([sys.executable, "-c", PRECISION_PROBE, where], text=True, stderr=subprocess.STDOUT)
        for where in ("inside", "outside")
    )
    assert inside == outside
    assert outside.splitlines()[1] == "tf32 tf32"


def test_each_task_selects_its_gpu_and_restores_the_callers(monkeypatch: pytest.MonkeyPatch) -> None:
    """Source: `MaybeExchangeDevice` in PyTorch's c10/cuda/CUDAFunctions.cpp, which defers the choice of a new GPU."""
    assert callable(torch.cuda._maybe_exchange_device)
    report_gpus(monkeypatch, [24] * 4)
    cuda = SimpleNamespace(active=0, deferred=None, contexts=set())

    def set_device(index: int) -> None:
        cuda.active, cuda.deferred = index, None
        cuda.contexts.add(index)

    def maybe_exchange(index: int) -> None:
        if index != cuda.active:
            setattr(cuda, "active" if index in cuda.contexts else "deferred", index)

    monkeypatch.setattr("torch.cuda.set_device", set_device)
    monkeypatch.setattr("torch.cuda._maybe_exchange_device", maybe_exchange)
    monkeypatch.setattr("torch.cuda.current_device", lambda: cuda.active if cuda.deferred is None else cuda.deferred)
    monkeypatch.setattr("torch._C._cuda_hasPrimaryContext", cuda.contexts.__contains__)
    for _ in range(3):
        with isolated_state(0, 1, [], "cuda:2"):
            set_device(torch.cuda.current_device())  # As a kernel's launch does.
        assert (torch.cuda.current_device(), cuda.contexts) == (0, {2})


def test_leftover_threads_are_reported() -> None:
    go_on = threading.Event()
    threads = [threading.Thread(target=go_on.wait, name="t", daemon=daemon) for daemon in (False, True)]
    with isolated_state(0, 1, warned := []):
        for thread in threads:
            thread.start()
    assert warned == ["a plugin left the thread t running; the command waits for it"]
    go_on.set()
    for thread in threads:
        thread.join()


def test_global_random_generators_do_not_depend_on_earlier_tasks() -> None:
    def drawn() -> tuple[float, float]:
        with isolated_state(3, 1, []):
            return float(np.random.rand()), float(torch.rand(()))  # noqa: NPY002

    first = drawn()
    np.random.rand()  # noqa: NPY002
    assert drawn() == first


def test_importing_a_plugin_leaves_no_trace(tmp_path: Path) -> None:
    before = Path.cwd()
    source = """
import os, torch
from metrics.api import metric
os.chdir("/")
torch.set_default_dtype(torch.float64)
@metric(name="m", title="M", unit="u", better="lower", version="1")
class M:
    def begin(self, prompt, fps): ...
    def window(self, series, start, stop): ...
"""
    (tmp_path / "plugin.py").write_text(source)
    try:
        load_plugin_file(str(tmp_path / "plugin.py"))
        assert Path.cwd() == before
        with isolated_state(0, 1, []):
            assert torch.get_default_dtype() == torch.float32
    finally:
        torch.set_default_dtype(torch.float32)


@pytest.mark.parametrize(
    ("command", "offline"), [("report", True), ("verify", True), ("check", True), ("fetch", False)]
)
def test_only_fetch_may_touch_the_network(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str, offline: bool
) -> None:
    monkeypatch.setenv("HF_HUB_OFFLINE", "0")
    monkeypatch.chdir(tmp_path)
    with pytest.raises(SystemExit):
        main([command, "--out" if command == "report" else "no_such_thing", *(["none"] if command == "report" else [])])
    assert (os.environ["HF_HUB_OFFLINE"] == "1") == offline
