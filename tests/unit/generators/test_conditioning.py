"""`prepare_conditioning` changes only the model's input, with stand-ins for the models."""

from dataclasses import dataclass, field
from types import SimpleNamespace

import numpy as np
import pytest

from baselines.adapters.diffusers_pipeline.method import DiffusersVideo
from baselines.autoregressive import ChunkModel
from generators.api import InitialChunk, Request
from generators.conditioning import build_editor

REQUEST = Request("a ball", 0, 19, 8, 8, 8.0)


def make_start():
    frames = np.broadcast_to(np.arange(100, 116, dtype=np.uint8)[:, None, None, None], (16, 8, 8, 3)).copy()
    return InitialChunk(frames, frames)


def get_levels(frames):
    return frames[:, frames.shape[1] // 2, frames.shape[2] // 2, 0].tolist()


@dataclass(kw_only=True)
class Constant(ChunkModel):
    """Records its conditioning, and adds one frame of level 200 per call."""

    num_frames: int = 4
    conditioning_frames: int = 3
    seen: list = field(default_factory=list)

    def begin(self, prompt):
        def extend(conditioning, seed):
            self.seen.append(conditioning.copy())
            return np.concatenate([conditioning, np.full_like(conditioning[:1], 200)])

        return extend


@dataclass(kw_only=True)
class Brighten(Constant):
    received: list = field(default_factory=list)

    def prepare_conditioning(self, frames, start):
        self.received.append((frames.copy(), start))
        frames += 10
        start.frames[:] = 0
        return frames


def test_changes_in_place_reach_only_the_model_and_do_not_accumulate():
    model, start = Brighten(), make_start()
    video = np.concatenate(list(model.generate(REQUEST, start)))
    assert [get_levels(frames) for frames in model.seen] == [[123, 124, 125], [124, 125, 210], [125, 210, 210]]
    assert get_levels(video) == [200, 200, 200]
    np.testing.assert_array_equal(start.frames, make_start().frames)
    assert len({id(start) for _, start in model.received}) == 1


@pytest.mark.parametrize(("pad", "later_padding"), [("once", 200), ("every_chunk", 0)])
@pytest.mark.parametrize(("height", "width"), [(16, 28), (28, 16)])
def test_the_padding_is_neither_passed_nor_changed(pad, later_padding, height, width):
    model = Brighten(height=height, width=width, pad=pad)
    list(model.generate(REQUEST, make_start()))
    assert [frames.shape for frames, _ in model.received] == [(3, 16, 16, 3)] * 3
    assert model.received[0][0].min() == 113
    assert [frames[-1, 0, 0, 0] for frames in model.seen] == [0, later_padding, later_padding]
    assert (model.seen[0][-1, ..., 0] == 125).sum() == 16 * 16


@pytest.mark.parametrize(
    ("prepare", "message"),
    [
        (lambda frames, start: None, "returned None"),
        (lambda frames, start: list(frames), "returned a list"),
        (lambda frames, start: frames[-1:], r"shape \[1, 8, 8, 3\], but received \[3, 8, 8, 3\]"),
        (lambda frames, start: frames * 0.5, "float64 frames instead of uint8"),
    ],
)
def test_an_invalid_result_is_an_error(prepare, message):
    model = Constant()
    model.prepare_conditioning = prepare
    with pytest.raises(ValueError, match=rf"Constant\.prepare_conditioning .*{message}"):
        list(model.generate(REQUEST, make_start()))


def test_a_model_without_an_override_copies_nothing():
    assert build_editor(Constant(), make_start(), 8, 8) is None


@pytest.mark.parametrize(
    ("pipeline", "num_received", "num_seen"), [("WanVACEPipeline", 13, 13), ("HeliosPipeline", 16, 33)]
)
def test_a_pipelines_override_gets_each_frame_that_the_pipeline_reads_once(pipeline, num_received, num_seen):
    received, seen = [], []

    class Edited(DiffusersVideo):
        def prepare_conditioning(self, frames, start):
            received.append(frames.shape)
            return frames + 10

    def call(video, **_):
        seen.extend(np.asarray(image) for image in video[:num_seen])
        return SimpleNamespace(frames=np.zeros((33, 16, 32, 3), np.float32))

    adapter = Edited(pipeline=pipeline, context_frames=33, height=16, width=32)
    adapter._pipeline, adapter._parameters = call, frozenset()
    list(adapter.generate(REQUEST, make_start()))
    assert received == [(num_received, 16, 16, 3)]
    assert get_levels(np.stack(seen))[-num_received:] == list(range(126 - num_received, 126))
    assert np.stack(seen)[:, :, :8].max() == 0
