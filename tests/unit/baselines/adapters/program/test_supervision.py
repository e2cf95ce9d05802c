"""One-shot and served programs are supervised alike: their output, their errors, their calls and their descendants."""

import dataclasses
import errno
import json
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import asdict
from pathlib import Path
from typing import Any

import numpy as np
import psutil
import pytest

from baselines.adapters.program.command import Command
from baselines.adapters.program.process_group import ProgramError
from generators.api import InitialChunk, Request
from generators.supervision.output_log import MAX_LOG_BYTES
from generators.supervision.process_tree import ProcessTree
from generators.supervision.video_context import VideoContext, video_context
from generators.weights import MissingWeightsError

WRITE_FRAME = """printf 'P6 2 2 255 %s' "$color" > "$out/0.ppm" """

SERVER = """
while read -r request; do
    out=$(echo "$request" | sed 's/.*"out_dir": "\\([^"]*\\)".*/\\1/')
    prompt=$(echo "$request" | sed 's/.*"prompt": "\\([^"]*\\)".*/\\1/')
    {body}
    echo '{{"done": true}}'
done
"""

both_kinds = pytest.mark.parametrize("serve", [False, True], ids=["one-shot", "served"])


def shell_program(script: str, *arguments: str, serve: bool = False, **settings: Any) -> Command:
    """Return a program that runs a script for each video, and then writes one frame of 2 x 2 pixels."""
    body = f"color=aaaaaaaaaaaa\n{script}\n{WRITE_FRAME}"
    if serve:
        return Command(
            argv=["sh", "-c", SERVER.format(body=body), "sh", *arguments], serve=True, result="out", **settings
        )
    argv = ["sh", "-c", f'out="$1" prompt="$2"\n{body}', "sh", "{out_dir}", "{prompt}", *arguments]
    return Command(argv=argv, result="out", **settings)


def generate(method: Command, log: Path | None = None, prompt: str = "a fox") -> VideoContext:
    start = np.zeros((1, 2, 2, 3), np.uint8)
    with video_context("mine", log, {"timeout": method.timeout}) as context:
        assert sum(map(len, method.generate(Request(prompt, 0, 1, 2, 2, 8.0), InitialChunk(start, start)))) == 1
    return context


@both_kinds
def test_each_video_has_its_own_log_without_secrets(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, serve: bool
) -> None:
    monkeypatch.setenv("HF_TOKEN", "inherited-secret")
    script = 'echo "drawing $prompt"; echo "using $LICENSE and $HF_TOKEN" >&2'
    method = shell_program(script, serve=serve, env={"LICENSE": "own-secret"})
    for prompt in ("fox", "boat"):
        generate(method, tmp_path / f"{prompt}.log", prompt)
    lines = (tmp_path / "boat.log").read_text().splitlines()
    assert sorted(lines[-2:]) == ["drawing boat", "using $LICENSE and $HF_TOKEN"]
    assert "drawing fox" not in lines


@pytest.mark.slow
@both_kinds
def test_an_error_before_much_output_is_quoted_and_kept(tmp_path: Path, serve: bool) -> None:
    noise = f"yes {'x' * 2000} | head -n 600 >&2"
    script = f"{noise}; echo 'KeyError: vae' >&2; {noise}; echo 'Hint: out of memory?' >&2; exit 1"
    with pytest.raises(ProgramError, match=r"exit code 1.*; KeyError: vae .*; last output: Hint") as raised:
        generate(shell_program(script, serve=serve, logs=str(tmp_path / "copies")), tmp_path / "video.log")
    assert (raised.value.returncode, raised.value.evidence.rstrip("x ")) == (1, "KeyError: vae")
    assert "KeyError: vae" in (tmp_path / "video.log").read_text().splitlines()
    (copy,) = (tmp_path / "copies").iterdir()
    assert (tmp_path / "video.log").stat().st_size <= MAX_LOG_BYTES < 2 * 600 * 2000 < copy.stat().st_size


def test_an_error_is_quoted_although_a_wrapper_exits_with_zero() -> None:
    with pytest.raises(ProgramError, match=r"has no images.*; RuntimeError: CUDA out of memory$") as raised:
        generate(shell_program("echo 'RuntimeError: CUDA out of memory'; exit 0"))
    assert raised.value.evidence == "RuntimeError: CUDA out of memory"
    assert tempfile.gettempdir() not in str(raised.value)


def test_a_served_program_is_replaced_after_it_reports_an_error() -> None:
    script = """[ "$prompt" = bad ] && broken=1; [ "$broken" ] && echo '{"error": "an assert"}' && continue"""
    method = shell_program(script, serve=True)
    with pytest.raises(ProgramError, match=r"reported an error \(an assert\)") as raised:
        generate(method, prompt="bad")
    assert raised.value.evidence == "an assert"
    generate(method, prompt="good")


@both_kinds
def test_a_timeout_names_a_higher_limit(serve: bool) -> None:
    method = shell_program("exec sleep 60", serve=serve, timeout=0.1, timeout_per_frame=0.5)
    with pytest.raises(ProgramError, match=r"after 0\.6 s.* --set methods\.mine\.timeout=2 --redo failed$") as raised:
        generate(method)
    assert raised.value.timed_out


@both_kinds
@pytest.mark.skipif(shutil.which("setsid") is None, reason="needs the program setsid")
def test_a_daemon_does_not_survive_its_program(tmp_path: Path, serve: bool) -> None:
    script = f"(setsid sleep 60 & echo $! > {tmp_path}/pid); exit 1"
    with pytest.raises(ProgramError):
        generate(shell_program(script, serve=serve))
    processes = psutil.process_iter(["status"])
    pid = int((tmp_path / "pid").read_text())
    assert not [process for process in processes if process.pid == pid and process.info["status"] != "zombie"]


@both_kinds
@pytest.mark.parametrize(
    "script", ["mv model.pt away; exit 1", "mv model.pt away; cat model.pt; mv away model.pt; exit 1"]
)
def test_a_checkpoint_that_vanishes_counts_as_missing(tmp_path: Path, script: str, serve: bool) -> None:
    (tmp_path / "model.pt").touch()
    settings = {"cwd": str(tmp_path), "requires": [{"path": "model.pt"}], "env": {"LC_ALL": "C"}}
    with pytest.raises(MissingWeightsError, match=r"model\.pt"):
        generate(shell_program(script, "model.pt", serve=serve, **settings))


def test_a_killed_served_program_keeps_the_output_that_it_flushed() -> None:
    code = "import os; input(); print('loading the encoder', flush=True); os.kill(os.getpid(), 9)"
    with pytest.raises(ProgramError, match="last output: loading the encoder"):
        generate(Command(argv=[sys.executable, "-I", "-S", "-c", code], serve=True))


def test_the_search_for_descendants_is_not_the_time_of_the_program(monkeypatch: pytest.MonkeyPatch) -> None:
    end, clock = ProcessTree.end, time.perf_counter

    def end_after_an_hour(tree: ProcessTree, grace_seconds: float) -> None:
        end(tree, grace_seconds)
        monkeypatch.setattr(time, "perf_counter", lambda: clock() + 3600)

    monkeypatch.setattr(ProcessTree, "end", end_after_an_hour)
    start = np.zeros((1, 2, 2, 3), np.uint8)
    (chunk,) = shell_program("").generate(Request("a fox", 0, 1, 2, 2, 8.0), InitialChunk(start, start))
    assert 0 < chunk.times.seconds < 3600


def test_a_file_that_never_existed_does_not_hide_an_error(tmp_path: Path) -> None:
    with pytest.raises(ProgramError, match="exit code 1"):
        generate(shell_program("exit 1", "output.pt", cwd=str(tmp_path)))


@both_kinds
def test_a_silent_failure_on_a_full_disk_names_the_disk(monkeypatch: pytest.MonkeyPatch, serve: bool) -> None:
    def refuse(**_: object) -> None:
        raise OSError(errno.EDQUOT, "Disk quota exceeded")

    monkeypatch.setattr(tempfile, "TemporaryFile", refuse)
    with pytest.raises(ProgramError, match=f"temporary folder {tempfile.gettempdir()} is full") as raised:
        generate(shell_program("exit 1", serve=serve))
    assert raised.value.evidence == "No space left on device"


def test_a_recorded_call_can_be_repeated_by_hand(tmp_path: Path) -> None:
    script = f'echo "$prompt $3 $SEED $(cat "$4")" >> {tmp_path}/received'
    method = shell_program(
        script, "{seed}", "{file:config}", "--api-key", "key-secret",
        files={"config": "frames: {num_frames}"}, env={"SEED": "{seed}", "LICENSE": "own-secret"},
    )  # fmt: skip
    (call,) = generate(method).calls
    stored = json.dumps(dataclasses.asdict(call))
    assert "-secret" not in stored
    assert "bench_command_" not in stored

    (tmp_path / "out").mkdir()
    for name, content in call.files.items():
        (tmp_path / name).write_text(content)
    subprocess.run([word.replace("{work}", str(tmp_path)) for word in call.argv], env=call.env, check=True)
    assert (tmp_path / "received").read_text().splitlines() == [f"a fox {call.seed} {call.seed} frames: 1"] * 2


def test_each_request_to_a_served_program_is_recorded(tmp_path: Path) -> None:
    method = shell_program(f'echo "$request" > {tmp_path}/received', "{work}", serve=True)
    generate(method)
    (call,) = generate(method, prompt="a boat").calls
    received = (tmp_path / "received").read_text()
    assert call.request == json.loads(received.replace(json.loads(received)["work"], "{work}"))
    assert (call.seed, call.argv[-1]) == (call.request["seed"], "{work}")


@both_kinds
@pytest.mark.parametrize(("script", "code"), [("kill -SEGV $$", -11), ("sh -c 'kill -SEGV $$'; exit $?", 139)])
def test_a_signal_is_named_even_behind_a_shell(script: str, code: int, serve: bool) -> None:
    with pytest.raises(ProgramError, match=rf"ended with exit code {code} \(SIGSEGV\)"):
        generate(shell_program(f"ulimit -c 0; {script}", serve=serve))


LOGGING_SCRIPT = """
echo "saved to $RUN_DIR with $API_KEY"
for number in 0 1; do printf 'P6 2 2 255 aaaaaazzzzzz' > "$1/$number.ppm"; done
"""


@pytest.mark.usefixtures("workdir")
def test_a_programs_own_logs_keep_ordinary_variables_and_its_settings_can_be_saved():
    Path("program.sh").write_text(LOGGING_SCRIPT)
    program = {"argv": ["sh", "program.sh", "{out_dir}"], "cwd": ".", "result": "out"}
    command = Command(**program, logs="logs", env={"RUN_DIR": "/data/run7", "API_KEY": "sk-012345"})
    no_frames = np.zeros((0, 2, 2, 3), np.uint8)
    request = Request(prompt="a cat", num_frames=2, height=2, width=2, fps=8, seed=0)
    assert sum(map(len, command.generate(request, InitialChunk(no_frames, no_frames)))) == 2
    assert [log.read_text() for log in Path("logs").iterdir()] == ["saved to /data/run7 with $API_KEY\n"]
    assert json.loads(json.dumps(asdict(command)))["logs"] == "logs"
