"""Draw a command and the faults that it will meet. `stand_ins.py` says what each kind of fault does."""

import random
from typing import NamedTuple

from tests.chaos.stand_ins import PROMPTS

PROGRAMS = ("program", "served")
MODELS = ("mine", "still", *PROGRAMS)
EXTERNAL = "theirs"
"""The model whose videos `score` reads."""

THEMES = ("run", "score", "run", "bad prompts", "run", "time limit", "run")
"""Themes and models take turns, so that any 28 consecutive seeds pair each theme with each model."""

STOPS = ("interrupt_command", "terminate_command", "kill_command")
MACHINE_FAULTS = (
    *("kill", "terminate", "kill_worker", "no_memory", "broken_gpu", "full_disk", "outage", "drive_away"),
    *STOPS,
)
OWN_FAULTS = ("error", "error", "assert", "crash")

TIMEOUT_SECONDS = {"fork": 1, "spawn": 20, "ray": 20}
"""On a busy machine, an intact video may take longer. That counts as one more fault, which the advice must repair."""

SLOW_FACTOR = 1.2
"""A slow video takes this many times the first time limit."""


class Fault(NamedTuple):
    subject: str
    prompt: str
    stage: str
    kind: str


class Schedule(NamedTuple):
    """A command and its faults. With `is_redo`, the folder has the results of an earlier version of every plugin."""

    models: list[str]
    prompts: tuple[str, ...]
    options: list[str]
    is_redo: bool
    faults: list[Fault]

    def list_impossible_videos(self):
        return {(fault.subject, fault.prompt) for fault in self.faults if fault.kind.startswith("always")}


def draw_schedule(seed, launcher):
    rng = random.Random(seed)
    theme = THEMES[seed % len(THEMES)]
    models = rng.sample(MODELS, rng.choice([1, 1, 2])) if theme == "run" else [MODELS[seed % len(MODELS)]]
    prompts = PROMPTS[: rng.choice([1, 2, 2])]
    if theme == "score" or (theme == "time limit" and models == ["still"] and rng.random() < 0.5):
        models, prompts = [EXTERNAL], PROMPTS[: rng.choice([2, 3])]
    options = ["--profile", rng.choice(["small.toml", "large.toml", "large.toml"])]
    options += ["--set", f"run.max_retries={rng.choice([0, 1, 2])}"]
    executors = [["--executor", "serial"], ["--workers", "1"], ["--workers", "2"]]
    options += ["--workers", "1"] if launcher == "ray" else rng.choice(executors)

    faults = []
    if theme == "bad prompts":
        prompts = PROMPTS
        faults += draw_bad_prompts(rng, models[0], launcher)
    if theme == "time limit":
        prompts = PROMPTS[:2]
        has_own_limit = models[0] in PROGRAMS and rng.random() < 0.7
        setting = f"methods.{models[0]}.timeout" if has_own_limit else "run.timeout"
        options += ["--set", f"{setting}={TIMEOUT_SECONDS[launcher]}"]
        kind = rng.choice(["hang", "slow"])
        if has_own_limit:
            faults.append(Fault(models[0], rng.choice(prompts), "generating", kind))
        else:
            faults.append(draw_fault(rng, models, prompts, (kind,)))

    kinds = MACHINE_FAULTS if rng.random() < 0.5 else (*MACHINE_FAULTS, *OWN_FAULTS, *OWN_FAULTS)
    if models == [EXTERNAL] and rng.random() < 0.4:
        faults.append(Fault("level", prompts[0], "scoring", "drive_away"))
    for _ in range(rng.randint(0 if faults else 1, 3)):
        faults += rng.choice([1, 1, 1, 3]) * [draw_fault(rng, models, prompts, kinds)]
    return Schedule(models, prompts, options, rng.random() < 0.3, faults)


def draw_bad_prompts(rng, model, launcher):
    """Return faults that strike the first prompts at every attempt."""
    kinds = ["always"] if model == "still" else ["always", "always_assert", "always_assert"]
    if launcher != "ray":  # A cluster's workers do not belong to the job.
        kinds.append("always_fatal")
    kind = rng.choice(kinds)
    count = rng.choice([1, 2] if kind == "always_fatal" else [1, 3, 4])
    return [Fault(model, prompt, "generating", kind) for prompt in PROMPTS[:count]]


def draw_fault(rng, models, prompts, kinds):
    model, prompt = rng.choice(models), rng.choice(prompts)
    places = [("level", "scoring"), (model, "saving")]
    places += 2 * [("level", "scoring") if model == EXTERNAL else (model, "generating")]
    if model in ("mine", "served"):
        places.append((model, "loading"))
    if model == "still":
        places.append(("first_chunk", "first_chunk"))
    subject, stage = rng.choice(places)

    impossible = set()
    if stage == "saving":
        impossible |= {"error", "assert", "crash", "no_memory", "broken_gpu"}
    if subject in ("level", "still", "first_chunk"):  # Without a real GPU, they cannot share a broken one.
        impossible.add("assert")
    if model != EXTERNAL:
        impossible.add("drive_away")
    return Fault(subject, prompt, stage, rng.choice([kind for kind in kinds if kind not in impossible]))
