"""The steps of `.ci/run` run beside each other, keep their output apart, and cannot fail unnoticed."""

import re
import signal
import subprocess
import sys

import psutil
import pytest

from tests.conftest import REPOSITORY
from tests.support.ray_cluster import until

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs GNU tail and Bash 4")]


def start_script(text):
    command = ["bash", "-euo", "pipefail", "-c", f'source "$0"\n{text}', REPOSITORY / ".ci/steps.sh"]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def read_exit_codes(output):
    """Return each step's exit code from the closing table."""
    return {name: int(code) for name, code in re.findall(r"^(\w+) +(\d+) +[\d-]+ +[\d-]+$", output, re.MULTILINE)}


def has_ended(pid):
    try:
        return psutil.Process(int(pid)).status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_steps_run_at_once_and_print_in_turn():
    script = start_script("""
        mkfifo "$scratch/pipe"
        send() { echo a1; echo b2 >"$scratch/pipe"; echo a2 >&2; }
        receive() { echo b1; cat "$scratch/pipe"; }
        start sender send
        start receiver receive
        finish sender receiver
    """)
    output, _ = script.communicate(timeout=60)
    assert script.returncode == 0, output
    assert re.findall(r"^[ab]\d$", output, re.MULTILINE) == ["a1", "a2", "b1", "b2"]
    assert read_exit_codes(output) == {"sender": 0, "receiver": 0}
    assert re.search(r"^sender +0 +\d+ +\d+$", output, re.MULTILINE)  # its seconds and CPU seconds


def test_a_failed_command_ends_its_step_and_fails_the_script_after_the_other_steps():
    script = start_script("""
        fail() { sh -c 'exit 3' | cat; echo unreachable; }
        start failing fail
        start beside sleep 0.3
        finish beside failing
        start later true
        finish later
    """)
    output, _ = script.communicate(timeout=60)
    assert script.returncode == 1, output
    assert "unreachable" not in output
    assert read_exit_codes(output) == {"beside": 0, "failing": 3, "later": 0}


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM], ids=["SIGINT", "SIGTERM"])
def test_an_interrupt_ends_every_step_and_prints_its_output(number):
    script = start_script("""
        mkfifo "$scratch/pipe"
        hidden() { sh -c 'echo "hidden $$"; echo >"$0"; exec sleep 600' "$scratch/pipe"; }
        shown() { read -r <"$scratch/pipe"; sh -c 'echo "shown $$"; exec sleep 600'; }
        start hidden hidden
        start shown shown
        finish shown hidden
    """)
    assert script.stdout.readline() == "===== shown =====\n"
    shown = script.stdout.readline()
    script.send_signal(number)
    output, _ = script.communicate(timeout=60)
    assert script.returncode == 128 + number, output
    assert read_exit_codes(output) == {"shown": 143, "hidden": 143}
    sleepers = re.findall(r"^(?:shown|hidden) (\d+)$", shown + output, re.MULTILINE)
    assert len(sleepers) == 2
    until(lambda: all(map(has_ended, sleepers)), seconds=60)
