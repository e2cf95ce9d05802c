"""The first real error is found in the output of failing programs."""

import subprocess
import sys

import pytest

from generators.supervision.first_error import ErrorFinder

OUT_OF_MEMORY = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.00 GiB."


def traceback(message: str, function: str = "<module>", prefix: str = "") -> str:
    lines = ["Traceback (most recent call last):", f'  File "infer.py", line 3, in {function}', "    main()", message]
    return "".join(f"{prefix}{line}\n" for line in lines)


def torchrun_summary(root_cause: str) -> str:
    """Return the outline of torchrun's last output, in which it has terminated a second rank."""
    return (
        "W0101 12:00:00.000 7 torch/distributed/elastic/api.py:900] Sending process 9 closing signal SIGTERM\n"
        "E0101 12:00:00.000 7 api.py:874] failed (exitcode: 1) local_rank: 0 (pid: 8) of binary: python\n"
        + traceback("torch.distributed.elastic.multiprocessing.errors.ChildFailedError: ")
        + "=====\ninfer.py FAILED\n-----\nFailures:\n[1]:\n  traceback : Signal 15 (SIGTERM) received by PID 9\n-----\n"
        + f"Root Cause (first observed failure):\n[0]:\n  traceback : {root_cause}\n=====\n"
    )


def read(output: str) -> ErrorFinder:
    finder = ErrorFinder()
    finder.read(output)
    return finder


def interleave(first: str, second: str) -> str:
    return "".join(a + b for a, b in zip(first.splitlines(True), second.splitlines(True), strict=True))


LOST_PEER = "RuntimeError: Connection closed by peer [127.0.0.1]:5000"
SPAWN = "torch.multiprocessing.spawn.ProcessRaisedException: \n\n-- Process 1 terminated with the following error:"


@pytest.mark.parametrize(
    "output",
    [
        traceback(OUT_OF_MEMORY) + torchrun_summary("see the manual"),
        traceback(OUT_OF_MEMORY) + "step\n" * 5000,
        interleave(traceback(LOST_PEER, prefix="[rank0]: "), traceback(OUT_OF_MEMORY, prefix="[rank1]: ")),
        traceback(OUT_OF_MEMORY) + traceback("subprocess.CalledProcessError: Command 'x' returned 1"),
        traceback("ImportError: no triton", "_has_triton") + traceback(OUT_OF_MEMORY),
        traceback("ImportError: no flash_attn") + "Falling back to SDPA\n" + traceback(OUT_OF_MEMORY),
        traceback("KeyError: 3", prefix="W0101 12:00:00.000 7 convert_frame.py:1] ") + traceback(OUT_OF_MEMORY),
        traceback(OUT_OF_MEMORY) + "Exception ignored in: <function __del__>\n" + traceback("KeyError: 3"),
        " 40%|####  |\r" + traceback(f"\x1b[31m{OUT_OF_MEMORY}\x1b[0m"),
    ],
    ids=["torchrun", "noise", "ranks", "wrapper", "handled", "recovered", "warning", "destructor", "colors"],
)
def test_only_the_real_error_is_reported(output: str) -> None:
    assert read(output).describe() == read(output).evidence() == OUT_OF_MEMORY


@pytest.mark.parametrize(
    ("output", "expected"),
    [
        (traceback(SPAWN) + traceback(OUT_OF_MEMORY, "_wrap"), OUT_OF_MEMORY),
        (
            "terminate called after throwing an instance of 'c10::Error'\n  what():  bad thing\n" + "#1\n" * 50,
            "bad thing",
        ),
        ("Indexing.cu:1: block: [0,0,0] Assertion `i < n` failed.\n" + traceback("RuntimeError: CUDA error"), "i < n"),
        ("usage: x\n" + "x.py: error: unrecognized arguments: --seed\n", "unrecognized arguments"),
        (traceback(OUT_OF_MEMORY, "main") + "cleaning up\n" * 50, OUT_OF_MEMORY),
        ("no such checkpoint\n" + torchrun_summary("see the manual"), "no such checkpoint"),
        (torchrun_summary("Signal 9 (SIGKILL) received by PID 8"), "Signal 9 (SIGKILL) received"),
        (traceback("spawn.ProcessExitedException: process 0 terminated with signal SIGKILL"), "with signal SIGKILL"),
        ("cp: error writing 'info.txt': No space left on device\n", "No space left on device"),
    ],
    ids=["spawn", "abort", "kernel", "argparse", "printed", "exit", "killed rank", "killed child", "shell"],
)
def test_errors_without_a_plain_traceback(output: str, expected: str) -> None:
    assert expected in read(output).describe()
    assert expected in read(output).evidence()
    assert "SIGTERM" not in read(output).describe()


@pytest.mark.parametrize(
    "hint",
    [
        "Hint: out of memory? Lower the resolution",
        "Loading the model. Tip: out of memory errors need --offload",
        "Out of memory? Lower the resolution",
        "Pass --offload if you run out of memory",
        "model.py:3: UserWarning: long videos run out of memory",
        "2025-01-01 12:00:00 INFO the cache prevents out of memory errors",
        "CUDA out of memory, retrying with tiles",
    ],
)
@pytest.mark.parametrize("error", ["bad checkpoint\n", traceback("KeyError: 'checkpoint'")], ids=["exit", "exception"])
def test_a_hint_is_no_evidence(hint: str, error: str) -> None:
    for output in (f"{hint}\n{error}", f"{error}{hint}\n" if "retrying" not in hint else error):
        assert "checkpoint" in read(output).evidence()
        assert "memory" not in read(output).evidence()


def test_a_chain_of_exceptions_is_one_error() -> None:
    program = "def load():\n try: {}['vae']\n except KeyError as error: raise OSError('cannot load') from error\nload()"
    output = subprocess.run([sys.executable, "-I", "-S", "-c", program], capture_output=True, text=True, check=False)
    assert read(output.stderr).describe() == "KeyError: 'vae' | OSError: cannot load"


def test_the_first_and_the_last_of_many_errors_are_reported() -> None:
    output = "".join(traceback(f"ValueError: {number}") for number in range(1000))
    assert read(output).describe() == "ValueError: 0; then ValueError: 999"
