"""Decide what a failed attempt means. The planner, the workers, the pool and the summary all follow `POLICY`.

A failure has a stage, which says what was being done, and a cause, which `bench.failures.causes` finds. It is stored
in the video's record, and everything later follows from that record. If the results folder itself fails, there is no
record, and the command ends with a `StoreError`.

With several GPUs, a failed video or score is also tried on others, and a GPU that fails twice where others succeed gets
no more videos. Commands that share a folder lock the videos that they work on. A corrupt file never enters a mean, and
`run` regenerates it. An edit to a plugin applies to the next command.

`tests/chaos/` checks these rules with random faults. `docs/guides/scaling.md` says what the storage must provide.
The other limits are:

- A method that uses the calling script's modules is retried in the script's process.
- A crash in a metric can end a `serial` run, and what a metric has started in the calling process is not ended. A
  metric's monkey patches last until its worker exits.
- Causes that are known only from a message depend on its wording. An unknown message counts as an error.
- If a program prints a traceback, recovers, and later fails without one, the old traceback is taken for the cause.
- `run.timeout` does not bound plugin imports during planning. In a Python call with the `serial` executor, it cannot
  interrupt C code.
- Only `verify` finds a corrupt file with its old size and timestamps.
- Daemons that hide their environment or set a process title, such as ssh masters, outlive the model that started them.
- On Ray and Windows, `logs/` lacks the output of metrics and built-in models.

Example:
    >>> decide("scoring", "killed").blame, decide("scoring", "killed").retry_later
    ('machine', 'same command')
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Literal, NamedTuple

from bench.store.records import Cause, Failure, Stage

Remedy = Literal["", "new process", "other metrics", "other worker", "no counting", "offload", "unload model"]
Circumstance = Literal["lost worker", "unsupported size"]


class Decision(NamedTuple):
    """The consequences of a failure.

    Attributes:
        stored: The status of the video or score. An earlier result is always kept.
        process: What becomes of the process of a user's method, or of the worker in which a metric ran.
        retry_now: What changes before this command tries again, or "" if it does not. "new process" applies up to
            `run.max_retries` times. So does "other metrics", if each metric ran alone and some were still waiting.
            "other worker" needs workers with different GPUs or machines. It also follows if any other remedy
            has failed, except after a timeout.
        retry_later: The command that tries again.
        set_aside_after: The number of prompts that must fail in this way to set a large model aside, or 0 for never.
    """

    blame: Literal["model", "metric", "machine", "input", "nobody"]
    stored: Literal["failed", "skipped"]
    process: Literal["kept", "replaced"]
    retry_now: Remedy
    retry_later: Literal["same command", "--redo failed"]
    set_aside_after: int


MODEL: tuple[Stage, ...] = ("first chunk", "loading", "generating")
LOADING: tuple[Stage, ...] = ("loading",)
SCORING: tuple[Stage, ...] = ("scoring",)

GPU_FAULTS: tuple[Cause, ...] = ("out of memory", "broken GPU")
"""The causes that say nothing about the other GPUs of a machine, so that each of them gets its turn."""

# fmt: off
POLICY: tuple[tuple[tuple[Stage, ...], Cause, Decision], ...] = (
    # stages  cause                       blame      stored     process     retry now        retry later      set aside
    (MODEL,   "missing weights", Decision("nobody",  "skipped", "replaced", "",              "same command",  0)),
    (MODEL,   "unsupported",     Decision("nobody",  "skipped", "kept",     "",              "--redo failed", 0)),
    (MODEL,   "invalid input",   Decision("input",   "failed",  "replaced", "",              "--redo failed", 3)),
    (LOADING, "error",           Decision("model",   "failed",  "replaced", "other worker",  "--redo failed", 1)),
    (MODEL,   "error",           Decision("model",   "failed",  "replaced", "other worker",  "--redo failed", 3)),
    (MODEL,   "counting",        Decision("nobody",  "failed",  "replaced", "no counting",   "--redo failed", 0)),
    (MODEL,   "crash",           Decision("model",   "failed",  "replaced", "new process",   "--redo failed", 3)),
    (MODEL,   "timeout",         Decision("model",   "failed",  "replaced", "",              "--redo failed", 3)),
    (MODEL,   "out of memory",   Decision("machine", "failed",  "replaced", "offload",       "same command",  3)),
    (MODEL,   "killed",          Decision("machine", "failed",  "replaced", "new process",   "same command",  3)),
    (MODEL,   "broken GPU",      Decision("machine", "failed",  "replaced", "new process",   "same command",  3)),
    (MODEL,   "full disk",       Decision("machine", "failed",  "replaced", "other worker",  "same command",  0)),
    (MODEL,   "outage",          Decision("machine", "failed",  "replaced", "other worker",  "same command",  3)),

    (SCORING, "missing weights", Decision("nobody",  "skipped", "kept",     "",              "same command",  0)),
    (SCORING, "invalid input",   Decision("input",   "failed",  "kept",     "",              "same command",  0)),
    (SCORING, "error",           Decision("metric",  "failed",  "kept",     "",              "--redo failed", 0)),
    (SCORING, "crash",           Decision("metric",  "failed",  "replaced", "new process",   "--redo failed", 0)),
    (SCORING, "timeout",         Decision("metric",  "failed",  "replaced", "other metrics", "--redo failed", 0)),
    (SCORING, "out of memory",   Decision("machine", "failed",  "kept",     "unload model",  "same command",  0)),
    (SCORING, "killed",          Decision("machine", "failed",  "replaced", "new process",   "same command",  0)),
    (SCORING, "broken GPU",      Decision("machine", "failed",  "replaced", "new process",   "same command",  0)),
    (SCORING, "full disk",       Decision("machine", "failed",  "kept",     "",              "same command",  0)),
    (SCORING, "outage",          Decision("machine", "failed",  "kept",     "",              "same command",  0)),
)
"""The first row that matches a failure applies."""

REVISED_CAUSES: dict[tuple[Circumstance, Cause], Cause] = {
    # A worker survives these faults, unless the machine kills it.
    ("lost worker",      "out of memory"): "killed",
    ("lost worker",      "full disk"):     "killed",
    ("lost worker",      "outage"):        "killed",
    # The plan has warned that the model cannot generate the requested resolution.
    ("unsupported size", "error"):         "invalid input",
}
"""The cause to store, if the circumstances of a failure say more than its error does. It applies at every stage."""
# fmt: on


def revise_cause(failure: Failure, circumstance: Circumstance) -> Failure:
    """Return a failure with the cause that it has under a circumstance."""
    return replace(failure, cause=REVISED_CAUSES.get((circumstance, failure.cause), failure.cause))


def decide(stage: Stage, cause: Cause) -> Decision:
    """Return the consequences of a failure. A pair that only a later release can store counts as an error."""
    for stages, known_cause, decision in POLICY:
        if stage in stages and cause == known_cause:
            return decision
    return decide(stage, "error")


def is_retried(failure: Failure, redo: str) -> bool:
    """Return whether a command tries a stored failure again, given its `--redo` option."""
    return bool(redo) or decide(failure.stage, failure.cause).retry_later == "same command"


def is_loss(failure: Failure) -> bool:
    """Return whether a failure has damaged or ended its process, so that only a new one can finish the work."""
    return failure.was_tried and decide(failure.stage, failure.cause).retry_now in ("new process", "other metrics")


def needs_new_process(failure: Failure, *, has_waiting_metrics: bool = False) -> bool:
    """Return whether this command tries a failure again in a new process, as far as `run.max_retries` allows."""
    remedy = decide(failure.stage, failure.cause).retry_now
    return remedy == "new process" or (remedy == "other metrics" and has_waiting_metrics)


def needs_other_worker(failure: Failure) -> bool:
    """Return whether a failure that its own worker could not remedy is tried on a worker with another GPU."""
    return decide(failure.stage, failure.cause).retry_now not in ("", "other metrics")


def merge_failures(failures: Sequence[Failure]) -> Failure:
    """Return one failure for several attempts. The last cause decides what follows, but the first error comes first."""
    first, last = failures[0], failures[-1]
    if generalize_error(first.reason) == generalize_error(last.reason):
        return last
    return replace(last, reason=f"{first.reason}; then {last.reason}", traceback=first.traceback + last.traceback)


def generalize_error(reason: str) -> str:
    """Return the reason of a failure without numbers such as the free memory, so that equal errors compare equal."""
    return re.sub(r"[\d.]+", "", reason)


class RepeatedFailures:
    """Sets a model aside that has never finished a video, and fails on several prompts in the same way.

    This applies only to runs with large models, whose attempts are expensive. And `--redo failed` tries every video,
    so that no number of failing prompts can hide the others.

    Attributes:
        set_aside: The latest failure of each model that is set aside.
    """

    def __init__(self, working_models: Iterable[str], *, has_large_models: bool, redo: str) -> None:
        self.set_aside: dict[str, Failure] = {}
        self._is_enabled = has_large_models and redo != "failed"
        self._working_models = set(working_models)
        self._failed_prompts: dict[tuple[str, str], set[str]] = defaultdict(set)

    def add(self, model: str, prompt: str, failure: Failure | None) -> bool:
        """Count an attempt at a video, and return whether its model is set aside because of it."""
        if not self._is_enabled or model in self._working_models or model in self.set_aside:
            return False
        if failure is None or failure.stage not in MODEL:
            self._working_models.add(model)
            return False
        prompts = self._failed_prompts[model, generalize_error(failure.reason)]
        prompts.add(prompt)
        limit = decide(failure.stage, failure.cause).set_aside_after
        if not limit or len(prompts) < limit:
            return False
        self.set_aside[model] = failure
        return True
