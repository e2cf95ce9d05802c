"""A disc stays round on every route from a model to the metrics. Only the networks are replaced."""

import sys
from dataclasses import dataclass
from functools import partial
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from PIL import Image, ImageOps

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.adapters.program.command import Command
from baselines.autoregressive import ChunkModel
from baselines.naive import Naive
from generators.api import InitialChunk, Request
from generators.frames import to_tensor
from generators.streaming_t2v import method as streaming
from generators.streaming_t2v.refiner import Placement
from metrics.decoding import FrameFormat, read_frames
from tests.support.tiers import slow_except

OWN_SIZE = {"height": 160, "width": 208}
FORMATS = {"square": (120, 120), "wide": (98, 176), "tall": (176, 98)}

PROGRAM = """
import sys
from PIL import Image, ImageOps
source, out, operation, width, height = sys.argv[1:]
convert = Image.Image.resize if operation == "resize" else getattr(ImageOps, operation)
for number in range(3):
    convert(Image.open(source), (int(width), int(height))).save(out + "/%d.png" % number)
"""


def draw_disc(height, width, num_frames=1):
    rows, columns = np.ogrid[:height, :width]
    is_inside = np.hypot(rows + 0.5 - height / 2, columns + 0.5 - width / 2) < min(height, width) / 4
    return np.tile((40 + 200 * is_inside[..., None]).astype(np.uint8), (num_frames, 1, 1, 3))


def generate(model, request):
    start = InitialChunk(draw_disc(request.height, request.width), draw_disc(256, 256))
    return np.concatenate(list(model.generate(request, start)))


def refine(frames, prompt, height, width, seed, known=None):
    placement = Placement(height, width, 720, 1280)
    yield (placement.crop(placement.enlarge(torch.stack(list(frames)))) + 1) / 2


def run_first_chunk_model(request, refiner=""):
    model = Naive(refiner=refiner)
    model.clips = lambda *_, **__: iter([[draw_disc(256, 256, 4)]])
    model._refiner = SimpleNamespace(refine=refine)
    return np.concatenate([model.draw(request).frames, generate(model, request)])


def run_streaming(request, cls=streaming.StreamingT2V):
    model = cls()
    model._stage = SimpleNamespace(begin=lambda *_: None)
    model._refiner = SimpleNamespace(refine=refine)
    window = SimpleNamespace(frames=(to_tensor(draw_disc(256, 256, 4)) + 1) / 2)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(streaming, "_stream_windows", lambda *_: iter([window]))
        return generate(model, request)


def run_program(request, operation="resize", source="disc.png", size=(208, 160), **settings):
    argv = [sys.executable, "-c", PROGRAM, source, "{out_dir}", operation, *map(str, size)]
    return generate(Command(argv=argv, cwd=".", result="out", num_frames=3, **settings), request)


def run_program_with_imageio(request):
    Image.fromarray(draw_disc(request.height, request.width)[0]).save("disc.png")
    return run_program(request, size=[side + -side % 16 for side in (request.width, request.height)])


def build_pipeline(name, convert=ImageOps.fit, **size):
    """Return an adapter whose pipeline chooses its own resolution."""

    def call(image=None):
        frame = draw_disc(**OWN_SIZE)[0] if image is None else np.asarray(convert(image, (208, 160)))
        return SimpleNamespace(frames=np.stack([frame / 255] * 3))

    adapter = DiffusersVideo(pipeline=name, size_multiple=1, start_frames=2, **size)
    adapter._pipeline, adapter._parameters = call, frozenset()
    return adapter


@dataclass(kw_only=True)
class Hold(ChunkModel):
    conditioning_frames: int = 1

    def begin(self, prompt):
        return lambda frames, seed: frames.repeat(self.num_frames, axis=0)


continue_image = partial(run_program, source="{start_image}", takes="image")

ROUTES = {
    "first chunk": run_first_chunk_model,
    "refined first chunk": partial(run_first_chunk_model, refiner="stub"),
    "pipeline's first chunk": lambda request: build_pipeline("WanPipeline").draw(request).frames,
    "StreamingT2V": run_streaming,
    "refined StreamingT2V": partial(run_streaming, cls=streaming.StreamingT2VRefined),
    "program": run_program,
    "program with a stated size": partial(run_program, **OWN_SIZE),
    "program with a misstated size": partial(run_program, height=208, width=160),
    "program with imageio": run_program_with_imageio,
    "program that ignores its input": partial(run_program, source="other.png", takes="image"),
    "program that stretches its input": continue_image,
    "program that crops its input": partial(continue_image, operation="fit"),
    "program that pads its input": partial(continue_image, operation="pad"),
    "program with a padded input": partial(continue_image, **OWN_SIZE),
    "pipeline": partial(generate, build_pipeline("WanPipeline")),
    "pipeline with a stated size": partial(generate, build_pipeline("WanPipeline", **OWN_SIZE)),
    "pipeline that crops": partial(generate, build_pipeline("WanImageToVideoPipeline")),
    "pipeline that stretches": partial(generate, build_pipeline("WanImageToVideoPipeline", Image.Image.resize)),
    "plugin": partial(generate, Hold(**OWN_SIZE)),
    "score --size": lambda request: next(read_frames("disc.png", wanted=FrameFormat(request.width, request.height))),
}


@pytest.mark.parametrize("shape", slow_except(FORMATS, "wide"))
@pytest.mark.parametrize("route", ROUTES)
def test_a_disc_stays_round_and_keeps_its_size(route, shape, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Image.fromarray(draw_disc(**OWN_SIZE)[0]).save("disc.png")
    Image.fromarray(np.pad(draw_disc(80, 208)[0], [(10, 70), (0, 0), (0, 0)])).save("other.png")

    frames = ROUTES[route](Request("a disc", 0, 5, *FORMATS[shape], 8.0))

    assert frames.shape[1:3] == FORMATS[shape]
    discs = frames[..., 0] > 140
    diameters = np.array([discs.any(axis=1).sum(axis=1), discs.any(axis=2).sum(axis=1)])
    assert diameters.min() > 20
    assert np.ptp(diameters) <= 2  # One pixel of rounding on each side.
