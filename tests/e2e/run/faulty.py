"""A method and a metric that fail on request, and a wrapper that calls `run` with them."""

from pathlib import Path
from typing import Any

from bench.store.store import Store
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, WALK, arguments, write_first_chunks

PLUGIN = (
    WALK
    + BRIGHTNESS
    + """
import os
from generators.api import UnsupportedRequestError
from generators.weights import MissingWeightsError

@method(name="faulty", title="Faulty", paper="", licence="none", continues_start=False, group="faults")
@dataclass
class Faulty:
    '''Breaks the contract in the way `fault` says, on the prompts that contain a word.'''
    fault: str = "none"
    word: str = ""

    def generate(self, request, start):
        shape = (request.num_frames, request.height, request.width, 3)
        frames = np.zeros(shape, np.uint8)
        if self.word in request.prompt:
            if self.fault == "raises":
                yield frames[:4]
                raise ZeroDivisionError("half way")
            if self.fault == "weights" and not os.path.exists("fetched"):
                raise MissingWeightsError("no weights: run `fetch faulty`")
            if self.fault == "refuses":
                raise UnsupportedRequestError("no such video")
            if self.fault == "dies":
                os._exit(9)
            frames = {
                "float": frames + 200.0,
                "few": frames[:-1],
                "many": np.concatenate([frames, frames]),
                "size": frames[:, :-1],
                "grey": frames[..., 0],
                "empty": frames[:0],
                "list": frames.tolist(),
            }.get(self.fault, frames)
        yield frames

@metric(name="darkness", title="Darkness", unit="0..255", better="lower", version="1")
@dataclass
class Darkness(Brightness):
    '''A metric that breaks where `breaks` says.'''
    breaks: str = "update"

    def begin(self, prompt, fps):
        if self.breaks == "begin":
            raise KeyError("begin")
        if self.breaks == "weights" and not os.path.exists("fetched"):
            raise MissingWeightsError("no weights: run `fetch darkness`")
        return BreakingSum(self)

class BreakingSum(Sum):
    def update(self, frames):
        super().update(frames)
        if self.metric.breaks == "update" and len(self.grey) > 10:
            raise KeyError("update")

    def compute(self, seams=()):
        if self.metric.breaks == "compute":
            raise KeyError("compute")
        return super().compute(seams)
"""
)


def command(*options: str, out: str = "out", methods: str = "walk") -> int:
    write_first_chunks(Path(), out)
    return call(*arguments(*options, out=out, methods=methods))


def scores(out: str) -> list[tuple[str, str, dict[str, Any]]]:
    return [(r.method, r.prompt.id, {n: s.value for n, s in r.scores.items()}) for r in Store(out).records()]
