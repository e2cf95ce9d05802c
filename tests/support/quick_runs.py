"""Commands of the default profile that finish at once, because a stand-in draws their first chunks."""

import signal
import zlib

import numpy as np

from baselines.still import Still
from generators.api import InitialChunk
from generators.first_chunk import FirstChunk
from tests.support.commands import CommandRunner

RUN = "run --frames 20 --metrics scuts --executor serial --set video.height=32 --set video.width=32"


class QuickRuns:
    """Runs commands in this process.

    `gpu` changes one pixel of each new first chunk. `generated` has the seed of each video that Still has finished in
    the latest command, and Still ends the command at the seed `fatal_seed`.
    """

    def __init__(self, monkeypatch, capsys):
        self.gpu = 0
        self.generated = []
        self.fatal_seed = None
        self._run_command = CommandRunner(capsys)
        original = Still.generate

        def draw(model, request):
            rng = np.random.default_rng([request.seed, zlib.crc32(request.prompt.encode())])
            image = rng.integers(40, 200, (8, 8, 3), np.uint8).repeat(4, 0).repeat(4, 1)
            frames = np.stack([np.roll(image, shift, 1) for shift in range(model.num_frames)])
            frames[0, 0, 0] += self.gpu
            return InitialChunk(frames, frames)

        def generate(method, request, start):
            if request.seed == self.fatal_seed:
                signal.raise_signal(signal.SIGTERM)
            self.generated.append(request.seed)
            yield from original(method, request, start)

        monkeypatch.setattr(FirstChunk, "draw", draw)
        monkeypatch.setattr(Still, "generate", generate)

    def __call__(self, command, code=0):
        """Run a command, check its exit code, and return its messages followed by its output."""
        self.generated.clear()
        stdout, stderr = self._run_command(command, code=code)
        return stderr + stdout


STILL = f"{RUN} --methods still --prompts 1 --seeds 0,1,2,3,4,5 --out out --quiet"
