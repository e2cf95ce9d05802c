"""Plant random faults in `run` or `score`, follow the printed advice until the work ends, and check the promises.

1. The exit code is 0 only if every score exists.
2. The advice finishes the work, and never repeats a finished video.
3. The videos and scores equal those of a run without faults.
4. The machine's faults are never the model's, and one prompt's failure does not keep a model from the others.
5. The user sees the first error, and where its traceback is.
6. No process that a model has started survives the command.

To repeat a schedule that has failed, run `python -m tests.chaos.schedules EMPTY_FOLDER fork SEED SEED+1`.
"""

import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import sys
import time
from collections import Counter
from itertools import product
from pathlib import Path

import psutil

from bench.store.file_operations import file_digest
from bench.store.store import Store
from tests.chaos.forking import fork_command, warm_up
from tests.chaos.random_faults import (
    EXTERNAL,
    MACHINE_FAULTS,
    MODELS,
    SLOW_FACTOR,
    TIMEOUT_SECONDS,
    draw_schedule,
)
from tests.chaos.stand_ins import PROMPTS, write_project
from tests.support.commands import override

WITH_MESSAGE = ("error", "assert", "no_memory", "broken_gpu", "full_disk", "outage")

TIMED_OUT = "(?<!Connection )timed out"

MAX_COMMANDS = 30
"""More than any schedule needs, with one command per fault and a few to raise a time limit."""


class Project:
    """The working directory of the schedules. `launcher` is "fork", or "spawn" or "ray" for unchanged commands."""

    def __init__(self, folder, launcher, extra_options=()):
        os.chdir(folder)
        write_project(folder)
        self.launcher = launcher
        self.extra_options = []  # The runs without faults need no cluster.
        self.counts = Counter()
        self.expected = {1: {}, 2: {}}
        Path("slow_seconds").symlink_to(str(SLOW_FACTOR * TIMEOUT_SECONDS[launcher]))
        if launcher == "fork":
            warm_up(self.build_command(MODELS, PROMPTS, ["--profile", "small.toml", "--dry-run"]))
        for version, models in product((1, 2), (MODELS, [EXTERNAL])):
            self.reset(version, PROMPTS, [])
            words = self.build_command(models, PROMPTS, ["--profile", "small.toml"])
            code, output = self.run(words)
            assert code == 0, output
            self.expected[version] |= self.read_results()
            Path("out").rename(f"{words[0]}-{version}")
        self.extra_options = list(extra_options)
        assert not set(self.expected[1].values()) & set(self.expected[2].values())

    def reset(self, version, prompts, faults):
        for name in ("out", "faults", "drive"):
            shutil.rmtree(name, ignore_errors=True)
        Path("drive", EXTERNAL).mkdir(parents=True)
        for prompt in prompts:
            shutil.copy(f"{prompt}.mkv", Path("drive", EXTERNAL))
        Path("faults").mkdir()
        for number, fault in enumerate(faults):
            Path("faults", f"{fault.subject}.{fault.prompt}.{fault.stage}.{number:02}.{fault.kind}").touch()
        Path("version").unlink(missing_ok=True)
        Path("version").symlink_to(str(version))

    def build_command(self, models, prompts, options):
        plugins = ["--plugin", "level.py", *(["--plugin", "mine.py"] if "mine" in models else [])]
        if models == [EXTERNAL]:
            selection = ["score", f"drive/{EXTERNAL}", "--prompts", "prompts.txt", "--metrics", "level", "--no-cache"]
        else:
            selection = ["run", "--methods", ",".join(models), "--prompts", str(len(prompts)), "--quiet"]
        return override(*selection, *plugins, *options, *self.extra_options, "--out", "out")

    def run(self, words):
        """Run a command until it ends, kill what is left of it, and return its exit code and its output."""
        Path("events").write_text("")
        Path("command").unlink(missing_ok=True)
        if self.launcher == "fork":
            command = fork_command(words, Path("output"))
        else:
            with Path("output").open("w") as output:
                argv = [sys.executable, "-m", "bench", *words]
                command = subprocess.Popen(argv, stdout=output, stderr=output, process_group=0)
            Path("command").symlink_to(str(command.pid))
        try:
            return command.wait(300), Path("output").read_text()
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(command.pid, signal.SIGKILL)
            if Path("drive-away").exists():
                Path("drive-away").rename("drive")

    def read_results(self):
        """Return the hash and the score of each video that has both, by model and prompt."""
        store = Store("out")
        results = {}
        for record in store.records():
            assert record.source or record.method != EXTERNAL, "promise 5: an external video has lost its name"
            score = record.scores.get("level")
            if record.status == "ok" and score is not None and score.status == "ok":
                digest = record.key if record.source else file_digest(store.video_path(record))
                results[record.method, record.prompt.text] = digest, score.value
        return results

    def check(self, seed):
        """Return whether a schedule keeps the promises. Otherwise print everything that happened."""
        schedule = draw_schedule(seed, self.launcher)
        transcript = [f"seed {seed}: {schedule}"]
        try:
            self.follow_advice(schedule, transcript)
        except AssertionError as error:
            print(*transcript, f"seed {seed} has failed: {error}\n", sep="\n", file=sys.stderr, flush=True)
            return False
        return True

    def follow_advice(self, schedule, transcript):
        self.reset(2, schedule.prompts, schedule.faults)
        words = self.build_command(schedule.models, schedule.prompts, schedule.options)
        if schedule.is_redo:
            shutil.copytree(f"{words[0]}-1", "out")
            words += ["--redo", "all"]
        videos = {(model, prompt) for model in schedule.models for prompt in schedule.prompts}
        impossible = schedule.list_impossible_videos()
        expected = {video: self.expected[2][video] for video in videos - impossible}
        finished = set()
        is_machine_alone = True  # No model or metric has been at fault so far.
        calm_commands = 0
        work = "measure" if words[0] == "score" else "generate"

        for _ in range(MAX_COMMANDS):
            code, output = self.run(words)
            events = [line.split() for line in Path("events").read_text().splitlines()]
            faults = [event[1:] for event in events if event[0] == "fault"]
            transcript += [f"$ {shlex.join(words)}", output, *map(" ".join, events), f"exit code {code}"]
            self.counts.update([words[0], *(fault[3] for fault in faults)])
            has_timed_out = bool(re.search(TIMED_OUT, output))
            is_machine_alone &= all(fault[3] in MACHINE_FAULTS for fault in faults) and not has_timed_out

            check_servers([int(event[1]) for event in events if event[0] == "server"])
            check_no_crash(output)
            for kind, *video in events:
                if kind == "stored":
                    finished.add(tuple(video))
                assert kind != work or tuple(video) not in finished, "promise 2: a finished video is repeated"
            results = self.read_results()
            is_complete = expected.items() <= results.items()
            assert code != 0 or (is_complete and not impossible), "promises 1 and 3: exit code 0 without all results"
            for video in finished & results.keys():
                assert results[video] == self.expected[2][video], "promise 3: a result differs"
            if code == 4:
                assert any(fault[2] == "saving" for fault in faults), "promise 5: an error is blamed on the storage"
            if code == 1:
                check_first_errors(faults, finished, output)
            if code == 0 or (is_complete and impossible and code in (1, -signal.SIGKILL)):
                return

            # A fatal prompt can take another worker's video with it, so only `MAX_COMMANDS` limits its restarts.
            is_calm = all(fault[3] in ("always", "always_assert") for fault in faults) and not has_timed_out
            calm_commands = calm_commands + 1 if is_calm else 0
            # Bad prompts may have the model set aside once, and a resumed command retries no error of a model.
            assert calm_commands < (1 if is_machine_alone else 3), "promises 2 and 4: the work does not end"
            words = override(*read_advice(words, output, is_machine_alone))
        raise AssertionError("promise 2: the advice does not finish the work")


def check_no_crash(output):
    """Check that the command prints no traceback of its own."""
    # Python prints and ignores the exception of a signal that arrives in a finalizer.
    tracebacks = len(re.findall(r"^Traceback \(most", output, re.MULTILINE))
    assert tracebacks <= output.count("Exception ignored in"), "the command has crashed"


def check_servers(pids):
    """Check promise 6, and end the servers that break it. After SIGKILL, ending them may take a moment."""
    deadline = time.monotonic() + 30
    while (running := [pid for pid in pids if is_running(pid)]) and time.monotonic() < deadline:
        time.sleep(0.01)
    for pid in running:
        os.kill(pid, signal.SIGKILL)
    assert not running, "promise 6: a model's server has survived"


def is_running(server):
    with contextlib.suppress(psutil.NoSuchProcess):
        return psutil.Process(server).cmdline() == ["sleep", "601"]
    return False


def check_first_errors(faults, finished, output):
    """Check promise 5 for each video that a command has left unfinished after exceptions."""
    if re.search(f"worker was lost|retrying in a new process|{TIMED_OUT}", output):
        return  # The worker took along the errors that it had already overcome.
    by_video = {}
    for subject, prompt, stage, kind, token in faults:
        if stage in ("loading", "generating"):
            by_video.setdefault((subject, prompt), []).append((kind, token))
    for video, errors in by_video.items():
        if video not in finished and all(kind in WITH_MESSAGE for kind, _ in errors):
            _, first_token = errors[0]
            assert first_token in output, "promise 5: the first error is not shown"
            assert first_token in Path(re.search("Tracebacks: (.*)", output)[1]).read_text(), "promise 5: no traceback"


def read_advice(words, output, is_machine_alone):
    """Return the next command. After faults of the machine alone, no option may be needed, as in a requeued job."""
    advised = re.search(r"To (?:resume|retry after these errors), run: python -m bench (.*)", output)
    if advised:
        words = shlex.split(advised[1])
        if is_machine_alone and "failed" in words:
            del words[words.index("--redo") : words.index("--redo") + 2]
    elif "pass --redo failed" in output and not is_machine_alone:
        words = [*words, "--redo", "failed"]
    without_commands = re.sub("python -m bench .*", "", output)  # They repeat the earlier limits.
    higher_limits = re.findall(r"--set ([\w.]+\.timeout)=([\d.]*\d)", without_commands)
    for setting, seconds in sorted(set(higher_limits), key=lambda limit: float(limit[1])):
        words = [*words, "--set", f"{setting}={seconds}"]
    return words


def main(folder, launcher, first_seed, stop_seed, *extra_options):
    signal.signal(signal.SIGINT, signal.default_int_handler)
    project = Project(Path(folder).resolve(), launcher, extra_options)
    seeds = range(int(first_seed), int(stop_seed))
    failed = [seed for seed in seeds if not project.check(seed)]
    print(f"{len(seeds)} schedules ({launcher}): {dict(project.counts.most_common())}", flush=True)
    sys.exit(f"these seeds have failed: {failed}" if failed else 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
