"""Drive `Monitor` through random restarts. test_step_log.py has an example of each rule."""

import itertools
import random
import sys
import time
from types import SimpleNamespace

import av
import numpy as np
import pytest

from bench import Monitor, load
from bench.monitoring import client, scoring_process
from tests.support.monitoring import score_in_process

PROMPTS = ["rain", "snow", "wind", "hail", "mist"]
LAUNCHERS = {"process group": (), "torchrun": ("RANK", "WORLD_SIZE"), "loop": ("RANK",), "none": ()}
"""The variables that each launcher sets."""


class Training:
    """Plays all processes that log one step. Each video has a gray level of its own."""

    def __init__(self, out, monkeypatch):
        self.out = out
        self.monitor = Monitor(out, profile="mini", metrics="exposure")
        self.prompts = {}  # By gray level.
        self.warnings = []
        self._monkeypatch = monkeypatch
        self._levels = {}  # By the file's content.
        monkeypatch.setattr(scoring_process, "log_message", self.warnings.append)

    def log(self, launcher, started, rank, size, prompts):
        """Log one video per prompt as a rank of the run that began at `started`, and return their gray levels."""
        new = dict(enumerate(prompts, len(self.prompts)))
        self.prompts |= new
        self.warnings.clear()
        with self._monkeypatch.context() as patch:
            for name, value in {"RANK": rank, "WORLD_SIZE": size}.items():
                patch.delenv(name, raising=False)
                if name in LAUNCHERS[launcher]:
                    patch.setenv(name, str(value))
            distributed = SimpleNamespace(
                is_available=lambda: True,
                is_initialized=lambda: launcher == "process group",
                get_rank=lambda: rank,
                get_world_size=lambda: size,
            )
            patch.setitem(sys.modules, "torch.distributed", distributed)
            patch.setattr("bench.monitoring.writer._process_identity", lambda pid: (f"{started}-{rank}", started))
            patch.setattr("bench.monitoring.writer._lock_path", lambda out, name: out.parent)  # Keeps no file open.
            patch.setattr(scoring_process, "check_scoring_device", lambda *_: None)
            patch.setattr(scoring_process, "_score", lambda *_, **__: {})  # The test scores once, at its end.
            self.monitor.log(1, [np.full((2, 16, 16, 3), level, np.uint8) for level in new], prompts)
        return set(new)

    def read_levels(self):
        """Return the gray levels of the stored videos."""
        contents = {path: path.read_bytes() for path in self.out.glob("logged/*/*.mkv")}
        for path, content in contents.items():
            if content not in self._levels:
                with av.open(path) as video:
                    self._levels[content] = int(next(video.decode()).to_ndarray(format="rgb24")[0, 0, 0])
        return {self._levels[content] for content in contents.values()}


def draw_calls(rng, size, is_complete):
    """Return the rank and the prompts of each call of a run."""
    prompts = rng.sample(PROMPTS, len(PROMPTS) if is_complete else rng.randrange(1, len(PROMPTS)))
    batch_size = rng.randint(1, 3)
    calls = []
    for rank, first in itertools.product(range(size), range(0, len(prompts), batch_size)):
        if batch := prompts[rank::size][first : first + batch_size]:
            calls.append((rank, batch))
    return rng.sample(calls, len(calls))


@pytest.mark.parametrize("seed", range(3))
def test_random_restarts_replace_exactly_the_prompts_that_are_logged_again(seed, tmp_path, monkeypatch):
    monkeypatch.setattr(client, "score_in_child", score_in_process)
    rng = random.Random(seed)
    training = Training(tmp_path / "out", monkeypatch)
    latest = set()  # The last video of each prompt.
    stored = set()
    previous = ""  # The launcher of the previous run, if the step has exactly that run's videos of all prompts.
    for _ in range(12):
        launcher = rng.choice(list(LAUNCHERS))
        size = 1 if launcher == "none" else rng.randint(2, 3)
        is_complete = rng.random() < 0.6
        started = time.time()
        before, own = stored, set()
        for rank, prompts in draw_calls(rng, size, is_complete):
            new = training.log(launcher, started, rank, size, prompts)
            own |= new
            latest = new | {level for level in latest if training.prompts[level] not in prompts}
            stored = training.read_levels()
            assert latest <= stored, "a video was lost"
            assert {training.prompts[level] for level in before - stored} <= {training.prompts[level] for level in own}
        is_warned = any("remaining prompts" in warning for warning in training.warnings)
        # After a partial log, only a process group tells a restart from a rank that has started late. Without
        # WORLD_SIZE, a single process looks like rank 0 of the next run.
        is_evident = bool(previous) and (previous, launcher) != ("none", "loop")
        if is_complete and (is_evident or launcher == "process group"):
            assert stored == own, "a stale video stays"
        if is_complete or is_evident:
            assert is_warned == (stored != own), "the warning is wrong"
        previous = launcher if is_complete and stored == own else ""
    training.monitor.log(1, [])
    is_abandoned = any("remaining prompts" in warning for warning in training.warnings)
    assert sorted(load(training.out).prompt) == sorted(training.prompts[i] for i in (own if is_abandoned else stored))
