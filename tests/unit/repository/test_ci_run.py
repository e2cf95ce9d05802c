"""`.ci/run` runs the core and one part, and together they have every test exactly once."""

import os
import re
import shutil
import subprocess
import sys

import pytest

from tests.conftest import REPOSITORY
from tests.support import tiers
from tests.support.repositories import write

needs_linux = pytest.mark.skipif(sys.platform != "linux", reason="needs GNU tail and Bash 4")

PROGRAMS = {
    "bin/apt-get": "",
    "bin/python3": 'if [ "$1" = --version ]; then echo Python 3.0.0; else cp -R "$VENV" "$3"; fi',
    "venv/bin/pip": "",
    "venv/bin/tox": 'echo called: tox "$@"; case "$*" in *"$FAILING"*) exit 1 ;; esac',
}
"""Stand-ins, so that the script installs and tests nothing."""


def git(*arguments):
    """Run git without the user's configuration, and return its output."""
    author = {"NAME": "test", "EMAIL": "test@example.org"}
    variables = {f"GIT_{role}_{key}": value for role in ("AUTHOR", "COMMITTER") for key, value in author.items()}
    variables |= {"GIT_CONFIG_GLOBAL": os.devnull, "PATH": os.environ["PATH"]}
    return subprocess.run(["git", *arguments], env=variables, capture_output=True, text=True, check=True).stdout.strip()


def commit():
    git("commit", "--allow-empty", "--message", "change")


@pytest.fixture
def run_ci(workdir):
    """Return a function that runs a copy of the script, and returns its exit code, output and calls of tox."""
    shutil.copytree(REPOSITORY / ".ci", ".ci")
    shutil.copy(REPOSITORY / "README.md", ".")
    write({".python-version": "3.0", "tests/browser/install": "", "tests/report/install-tex": ""})
    write({"tests/cluster/install": ""} | {name: f"#!/bin/sh\n{text}\n" for name, text in PROGRAMS.items()})
    for name in PROGRAMS:
        (workdir / name).chmod(0o755)
    git("init")
    git("add", ".ci", "README.md", ".python-version", "tests")
    commit()

    def run(*arguments, failing="no step"):
        variables = {"FAILING": failing, "VENV": str(workdir / "venv")}
        environment = os.environ | variables | {"PATH": f"{workdir / 'bin'}:{os.environ['PATH']}"}
        result = subprocess.run(
            ["bash", ".ci/run", *arguments], env=environment, capture_output=True, text=True, check=False
        )
        return result.returncode, result.stdout, re.findall(r"^called: (.*)$", result.stdout, re.MULTILINE)

    return run


def list_parts_of(environment, calls):
    return re.findall(rf"-e {environment} -- --part=(\w+)", "\n".join(calls))


@needs_linux
@pytest.mark.slow
def test_all_runs_every_step_once_and_continues_after_a_failure(run_ci):
    code, output, calls = run_ci("all", failing="--part=1")
    assert code == 1
    assert output.endswith("Failed: slow-1\n")
    assert len(set(calls)) == len(calls)
    assert list_parts_of("slow", calls) == list(tiers.PARTS)
    pretrained_parts = {part for file in tiers.TESTS.glob("pretrained/test_*.py") for part in tiers.list_parts(file)}
    assert set(list_parts_of("pretrained", calls)) == pretrained_parts
    assert set(",".join(re.findall(r"-e (\S+)", "\n".join(calls))).split(",")) == {
        *("light", "slow", "pretrained", "cluster", "light-newest", "scores-newest", "operators-oldest")
    }
    timed = re.findall(r"^= (?:part )?(\w+) +\d+$", output, re.MULTILINE)
    assert timed == list(tiers.PARTS)


@needs_linux
@pytest.mark.slow
def test_the_printed_command_repeats_the_selected_part_at_another_commit(run_ci):
    code, output, calls = run_ci()
    assert code == 0
    assert calls[:2] == ["tox", "tox -e light"]
    assert list_parts_of("slow", calls) == ["core", "2"]
    commit()
    assert run_ci(*output.rpartition("bash .ci/run ")[2].split())[2] == calls


@needs_linux
@pytest.mark.slow
def test_four_consecutive_commits_run_all_parts_although_they_are_merges(run_ci):
    parts = []
    for number in range(4):
        git("switch", "--create", f"topic-{number}")
        commit()
        git("switch", "-")
        git("merge", "--no-ff", "--no-edit", f"topic-{number}")
        parts += list_parts_of("slow", run_ci()[2])[1:]
    assert sorted(parts) == ["1", "2", "3", "4"]


@needs_linux
@pytest.mark.slow
def test_a_shallow_clone_does_not_always_run_the_same_part(run_ci):
    for _ in range(4):
        commit()
        head = git("rev-parse", "HEAD")
        write({".git/shallow": head + "\n"})  # As after `git clone --depth 1`.
        assert list_parts_of("slow", run_ci()[2]) == ["core", "1234"[int(head[:8], 16) % 4]]


@needs_linux
@pytest.mark.slow
def test_a_part_runs_alone_and_an_unknown_one_is_refused(run_ci):
    code, _, (installation, tests) = run_ci("3")
    assert (code, installation) == (0, "tox --override testenv.commands=")
    assert list_parts_of("slow", [tests]) == ["3"]
    assert run_ci("core", "5") == (2, "", [])


@pytest.mark.slow
def test_a_marked_case_moves_from_the_part_of_its_file_to_the_core():
    def collect(*options):
        command = [sys.executable, "-m", "pytest", "--collect-only", "-q", "-m", "slow", "tests/report/test_folder.py"]
        output = subprocess.check_output([*command, *options], cwd=REPOSITORY, text=True)
        return [line for line in output.splitlines() if "::" in line]

    core = collect("--part=core")
    others = collect(f"--part={tiers.find_part_of_file(tiers.TESTS / 'report/test_folder.py')}")
    assert sorted(core + others) == sorted(collect())


def test_every_path_of_a_part_exists_and_has_one_owner():
    paths = [path for paths in tiers.PARTS.values() for path in paths]
    assert len(set(paths)) == len(paths)
    assert [path for path in paths if not (tiers.TESTS / path).exists()] == []


def test_cluster_and_pretrained_tests_are_in_the_only_folders_that_their_environments_collect():
    for file in tiers.TESTS.rglob("*.py"):
        for marker in re.findall(r"mark\.(cluster|pretrained)\b", file.read_text(encoding="utf-8")):
            assert file.is_relative_to(tiers.TESTS / marker)
