"""The errors of a failing program are quoted, and only the last one decides the cause."""

import re
import subprocess
import sys

import pytest

from baselines.adapters.program.process_group import ProgramError
from bench.errors import sanitize
from bench.failures.causes import find_cause
from generators.supervision.first_error import ErrorFinder
from generators.supervision.hints import MAX_EVIDENCE_LENGTH, remove_hints

OUT_OF_MEMORY = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 2.00 GiB."


def traceback(message: str, function: str = "<module>", prefix: str = "") -> str:
    lines = ["Traceback (most recent call last):", f'  File "infer.py", line 3, in {function}', "    main()", message]
    return "".join(f"{prefix}{line}\n" for line in lines)


def torchrun_summary(root_cause: str, exit_code: int = 1) -> str:
    """Return the outline of torchrun's last output, in which it has terminated a second rank."""
    return (
        "W0101 12:00:00.000 7 torch/distributed/elastic/api.py:900] Sending process 9 closing signal SIGTERM\n"
        f"E0101 12:00:00.000 7 api.py:874] failed (exitcode: {exit_code}) local_rank: 0 (pid: 8) of binary: python\n"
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
def test_the_real_error_is_quoted_and_is_the_evidence(output: str) -> None:
    assert OUT_OF_MEMORY in read(output).describe()
    assert read(output).evidence().startswith(OUT_OF_MEMORY)
    assert not re.search("ImportError|KeyError|peer|SIGTERM", read(output).evidence())


def test_the_harmless_libavdevice_warning_of_macos_is_not_quoted() -> None:
    warning = (
        "objc[7]: Class AVFFrameReceiver is implemented in both av/libavdevice.dylib (0x1) and cv2/libavdevice.dylib "
        "(0x2). This may cause spurious casting failures and mysterious crashes.\n"
    )
    assert read(f"{warning}loading\n").describe() == "last output: loading"


@pytest.mark.parametrize(
    ("code", "shown", "cause"),
    [
        (r"raise ImportError('\nThis needs\n\nthe package ftfy')", "the package ftfy", "error"),
        (r"raise RuntimeError('NCCL\nncclCudaError: failed\nLast error:\nout of memory')", "NCCL", "out of memory"),
        ("try: raise MemoryError\nexcept MemoryError: traceback.print_exc()\n{}['vae']", "KeyError: 'vae'", "error"),
        ("try: raise MemoryError\nexcept MemoryError: traceback.print_exc()\nnext(iter(()))", "StopIteration", "error"),
        ("try: raise MemoryError\nexcept MemoryError: raise OSError('no model')", "no model", "out of memory"),
        ("try: import ftfx\nexcept ImportError: traceback.print_exc()\nsys.exit('wrong size')", "wrong size", "error"),
        ("raise subprocess.CalledProcessError(-9, ['infer'])", "SIGKILL", "killed"),
        ("raise subprocess.CalledProcessError(137, ['sh'])", "137", "killed"),
        ("raise subprocess.CalledProcessError(-11, ['infer'])", "SIGSEGV", "crash"),
        ("raise subprocess.CalledProcessError(1, ['infer', 'a robot is out of memory'])", "infer", "error"),
    ],
)
def test_a_program_and_a_method_get_the_same_cause(code: str, shown: str, cause: str) -> None:
    code = f"import subprocess, sys, traceback\n{code}"
    output = subprocess.run(
        [sys.executable, "-I", "-S", "-c", code], capture_output=True, text=True, check=False
    ).stderr
    with pytest.raises((Exception, SystemExit)) as raised:
        exec(code, {})
    assert find_cause(raised.value) == cause
    for errors in (read(output), read(output + torchrun_summary("see the manual"))):
        assert shown in errors.describe()
        assert find_cause(ProgramError("", 1, evidence=errors.evidence())) == cause


def test_a_crashed_rank_is_no_network_outage() -> None:
    lost_peer = traceback("RuntimeError: [gloo/pair.cc:545] Read error: Connection reset by peer", prefix="[rank0]: ")
    errors = read(lost_peer + torchrun_summary("Signal 11 (SIGSEGV) received by PID 8", -11))
    assert find_cause(ProgramError("", 1, evidence=errors.evidence())) == "crash"


def test_long_output_does_not_push_a_quote_out_of_the_stored_message() -> None:
    first, second = ("".join(f"{number} {letter * 900}\n" for number in range(40)) for letter in "ab")
    output = traceback("KeyError: 1") + first + traceback("KeyError: 2") + second + "the end\n"
    assert re.fullmatch("KeyError: 1.*; then KeyError: 2.*; last output: .*the end", sanitize(read(output).describe()))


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
        (torchrun_summary("Signal 9 (SIGKILL) received by PID 8", -9), "exitcode: -9"),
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


def test_only_the_ends_of_a_huge_message_are_evidence():
    evidence = remove_hints(f"RuntimeError: {'0.5 ' * MAX_EVIDENCE_LENGTH}out of memory")
    assert evidence.startswith("RuntimeError")
    assert evidence.endswith("out of memory")
    assert len(evidence) < 2 * MAX_EVIDENCE_LENGTH
