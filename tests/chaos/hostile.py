"""Misbehaving methods and metrics, each with its expected outcome.

They are combined into plugin files, so that a run loads them like any user's plugin.
"""

from typing import NamedTuple

from tests.support.tiny_grid import BRIGHTNESS, WALK


class HostilePlugin(NamedTuple):
    """One misbehaving plugin.

    `body` is the source code that a method runs before yielding frames, or that a metric runs in `compute`. `status`
    is the expected status of its record or score, and the reason must contain `message`. `warning` is the expected
    warning, or empty. `kills` is true if it ends its process, which must not end the run.
    """

    body: str
    status: str = "failed"
    message: str = ""
    warning: str = ""
    kills: bool = False


METHODS = {
    "exits": HostilePlugin("sys.exit(0)", message="raised SystemExit: 0"),
    "exits_with_a_text": HostilePlugin("raise SystemExit('bye')", message="raised SystemExit: bye"),
    "closes_its_generator": HostilePlugin("raise GeneratorExit", message="raised GeneratorExit"),
    "feigns_an_interrupt": HostilePlugin("raise KeyboardInterrupt", message="raised KeyboardInterrupt"),
    "raises_from_the_base": HostilePlugin("raise type('Odd', (BaseException,), {})('x')", message="raised Odd: x"),
    "raises_half_a_character": HostilePlugin(r"raise ValueError('\udcff')", message=r"raised ValueError: \udcff"),
    "raises_without_a_text": HostilePlugin("raise Mute()", message="raised Mute: <exception str() failed>"),
    "raises_a_book": HostilePlugin("raise ValueError('x' * 10**7)", message="… (10000000 characters)"),
    "raises_control_characters": HostilePlugin(r"raise ValueError('\x1b[2J\x00')", message=r"\x1b[2J\x00"),
    "raises_our_errors": HostilePlugin(
        "from bench.errors import StoreError; raise StoreError('x')", message="raised StoreError: x"
    ),
    "runs_out_of_memory": HostilePlugin("raise MemoryError", message="raised MemoryError"),
    "recurses": HostilePlugin("(f := lambda: f())()", message="raised RecursionError"),
    "moves": HostilePlugin("os.chdir('/')", "ok"),
    "moves_where_nothing_is": HostilePlugin("d = tempfile.mkdtemp(); os.chdir(d); os.rmdir(d)", "ok"),
    "sets_the_device": HostilePlugin("import torch; torch.set_default_device('meta')", "ok"),
    "makes_numpy_strict": HostilePlugin("np.seterr(all='raise')", "ok"),
    "seeds_everything": HostilePlugin("random.seed(1); np.random.seed(1)", "ok"),
    "makes_warnings_errors": HostilePlugin("warnings.simplefilter('error')", "ok"),
    "changes_the_environment": HostilePlugin("os.environ['HOME'] = '/none'", "ok"),
    "prints": HostilePlugin("print('PRINTED')", "ok"),
    "writes_to_standard_output": HostilePlugin("os.write(1, b'PRINTED')", "ok"),
    "closes_everything": HostilePlugin("os.closerange(3, 512)", kills=True),
    "leaves_a_thread": HostilePlugin("threading.Thread(target=time.sleep, args=(1,)).start()", "ok"),
    "ignores_interrupts": HostilePlugin("signal.signal(signal.SIGINT, signal.SIG_IGN)", "ok"),
    "writes_into_the_start": HostilePlugin("start.frames[:] = 0", "ok"),
    "stops_early": HostilePlugin("return iter(())", message="frames short"),
    "never_stops": HostilePlugin("yield from itertools.repeat(frames)", message="too many"),
    "dies": HostilePlugin("os._exit(0)", message="ended with exit code 0", kills=True),
    "kills_itself": HostilePlugin("os.kill(os.getpid(), signal.SIGKILL)", message="killed by SIGKILL", kills=True),
    "crashes": HostilePlugin("ctypes.string_at(0)", message="killed by SIGSEGV", kills=True),
}
"""Code that a method runs before, or instead of, yielding its frames."""

METRICS = {
    "gives_float32": HostilePlugin("return Score(np.float32(1.5))", "ok"),
    "gives_an_array": HostilePlugin("return Score(1.0, {}, {'v': np.arange(3.0)})", "ok"),
    "gives_a_numpy_bool": HostilePlugin("return Score(1.0, {'b': np.bool_(True)})", "ok"),
    "gives_an_array_of_one": HostilePlugin("return Score(np.array(2.0))", "ok"),
    "gives_nan": HostilePlugin("return Score(float('nan'))", "ok", "not a finite number"),
    "gives_infinity": HostilePlugin(
        "return Score(np.inf, {'x': np.inf}, {'v': [np.nan]})", "ok", "not a finite number"
    ),
    "gives_complex": HostilePlugin("return Score(1j)", message="returned the value complex 1j"),
    "gives_none": HostilePlugin("return None", message="returned NoneType; return a metrics.api.Score"),
    "gives_a_dict": HostilePlugin("return {'value': 1.0}", message="returned dict"),
    "gives_text": HostilePlugin("return Score('abc')", message="returned the value str 'abc'"),
    "gives_a_tensor": HostilePlugin("import torch; return Score(torch.ones(()))", message="returned the value Tensor"),
    "gives_a_huge_number": HostilePlugin("return Score(10**400)", message="too large"),
    "gives_a_table": HostilePlugin("return Score(1.0, {}, {'v': np.ones((2, 2))})", message="an array of shape [2, 2]"),
    "gives_texts": HostilePlugin("return Score(1.0, {}, {'v': ['a']})", message="series['v'] str 'a'"),
    "gives_lists_as_parts": HostilePlugin("return Score(1.0, {'p': [1]})", message="parts['p'] list [1]"),
    "gives_numbered_parts": HostilePlugin("return Score(1.0, {1: 1})", message="with the key 1; keys must be strings"),
    "gives_half_a_character": HostilePlugin(r"return Score(1.0, {'p': '\udcff'}, {}, '\udcff')", "ok"),
    "exits_too": HostilePlugin("sys.exit(0)", message="raised SystemExit: 0"),
    "feigns_an_interrupt_too": HostilePlugin("raise KeyboardInterrupt", message="raised KeyboardInterrupt"),
    "closes_a_generator": HostilePlugin("raise GeneratorExit", message="raised GeneratorExit"),
    "raises_odd_text": HostilePlugin(r"raise ValueError('\udcff')", message=r"\udcff"),
    "has_no_text": HostilePlugin("raise Mute()", message="<exception str() failed>"),
    "sets_dtype_too": HostilePlugin(
        "import torch; torch.set_default_dtype(torch.float64); return Score(1.0)",
        "ok",
        warning="sets_dtype_too changed torch's default",
    ),
    "sets_device_too": HostilePlugin(
        "import torch; torch.set_default_device('meta'); return Score(1.0)",
        "ok",
        warning="sets_device_too changed torch's",
    ),
    "moves_too": HostilePlugin("os.chdir('/'); return Score(1.0)", "ok"),
    "prints_too": HostilePlugin("print('PRINTED'); return Score(1.0)", "ok"),
    "paints_over_the_frames": HostilePlugin("return Score(1.0)", "ok"),
    "begins_with_nothing": HostilePlugin("return Score(1.0)", message="begins_with_nothing raised AttributeError"),
    "exits_at_the_beginning": HostilePlugin("return Score(1.0)", message="raised SystemExit"),
}
"""Code that a metric runs in `compute`. The last three misbehave elsewhere; see `SOURCE`."""

SOURCE = '''
import ctypes, itertools, os, random, signal, sys, tempfile, threading, time, warnings
from dataclasses import dataclass
import numpy as np
import bench.errors
from generators.api import method
from metrics.api import Score, mean_or_none, metric

class Mute(Exception):
    def __str__(self):
        raise RuntimeError("no text")

@metric(name="brightness", title="Brightness", unit="0..255", better="higher", version="1")
@dataclass
class Brightness:
    """Sees if anyone changed the frames or torch's settings before it."""
    def begin(self, prompt, fps):
        return Sum()
    def window(self, series, start, stop):
        return mean_or_none(series["grey"][start:stop])

class Sum:
    def __init__(self):
        self.grey = []
    def update(self, frames):
        import torch
        self.grey += [float(torch.tensor(float(f.mean()) / 3)) for f in frames]
    def compute(self, seams=()):
        return Score(sum(self.grey) / len(self.grey), {}, {"grey": self.grey})

class Idle:
    def update(self, frames):
        pass
'''

METHOD = """
@method(name="{name}", title="{name}", paper="", licence="none", continues_start=True, group="hostile")
@dataclass
class Method_{name}:
    def generate(self, request, start):
        frames = np.repeat(start.frames[-1:], request.num_frames - len(start.frames), axis=0)
        {body}
        yield frames
"""

METRIC = """
@metric(name="{name}", title="{name}", unit="1", better="lower", version="1")
@dataclass
class Metric_{name}:
    def begin(self, prompt, fps):
        return {begin}
    def window(self, series, start, stop):
        return None

class State_{name}(Idle):
    {update}
    def compute(self, seams=()):
        {body}
"""


def killing_plugin_source() -> str:
    """Return the source of a plugin file with the methods that end their process. It does not import PyTorch."""
    methods = [METHOD.format(name=name, body=case.body) for name, case in METHODS.items() if case.kills]
    return "import ctypes, os, signal\n" + WALK + BRIGHTNESS + "".join(methods)


def plugin_source() -> str:
    """Return the source of a plugin file that defines all other methods, and the metrics."""
    methods = [METHOD.format(name=name, body=case.body) for name, case in METHODS.items() if not case.kills]
    begins = {"begins_with_nothing": "None", "exits_at_the_beginning": "sys.exit(0)"}
    paints = "def update(self, frames): frames[:] = 0"
    metrics = [
        METRIC.format(
            name=name,
            body=case.body,
            begin=begins.get(name, f"State_{name}()"),
            update=paints if name == "paints_over_the_frames" else "",
        )
        for name, case in METRICS.items()
    ]
    return SOURCE + "".join(methods + metrics)
