"""The inputs that the autoregressive loop gives a model, and the frames that it keeps, for non-square videos."""

from dataclasses import dataclass, field, replace

import numpy as np
import pytest

from baselines.autoregressive import ChunkModel, continue_video
from baselines.padding import letterbox, zero_padding
from generators.api import InitialChunk, Request, TextChange
from generators.frames import resize
from generators.native_format import content_box
from generators.seeds import chunk_seed

REQUEST = Request("rain", seed=3, num_frames=9, height=4, width=6, fps=8.0)


def make_noise(num_frames, height=4, width=6):
    return np.random.default_rng(num_frames).integers(1, 256, (num_frames, height, width, 3), np.uint8)


def make_gray(*levels):
    return np.ones((len(levels), 4, 6, 3), np.uint8) * np.uint8(levels)[:, None, None, None]


def list_levels(frames):
    return frames[:, 0, 0, 0].tolist()


@dataclass
class NoiseModel(ChunkModel):
    """Returns the same noise in every call, and records its inputs."""

    conditioning_frames: int = 1
    prompts: list = field(default_factory=list)
    conditionings: list = field(default_factory=list)

    def begin(self, prompt):
        self.prompts.append(prompt)

        def extend(conditioning, seed):
            self.conditionings.append(conditioning)
            return make_noise(self.num_frames, *conditioning.shape[1:3])

        return extend


def generate(model, request=REQUEST):
    start = make_noise(2, request.height, request.width)
    return list(model.generate(request, InitialChunk(start, start)))


def test_by_default_a_call_makes_16_frames_of_the_requested_size_even_if_that_is_odd():
    request = replace(REQUEST, num_frames=17, height=3, width=5)
    NoiseModel().check_resolution(3, 5)
    np.testing.assert_array_equal(generate(NoiseModel(), request), [make_noise(16, 3, 5)[1:]])


def test_a_call_may_use_the_whole_first_chunk_and_add_a_single_frame():
    assert [len(chunk) for chunk in generate(NoiseModel(2, num_frames=3))] == [1] * 7
    with pytest.raises(ValueError, match="a value from 1 to 2"):
        generate(NoiseModel(0))


@pytest.mark.parametrize(
    ("size", "box"), [((8, 6), np.s_[:, 2:6]), ((4, 12), np.s_[:, :, 3:9])], ids=["taller", "wider"]
)
def test_padding_is_added_for_the_model_and_cropped_afterwards(size, box):
    model = NoiseModel(num_frames=5, height=size[0], width=size[1], pad="every_chunk")
    output = make_noise(5, *size)
    np.testing.assert_array_equal(generate(model)[0], output[1:][box])
    expected = np.zeros((2, *size, 3), np.uint8)
    expected[box] = [make_noise(2)[-1], output[box][-1]]
    np.testing.assert_array_equal(np.concatenate(model.conditionings), expected)
    np.testing.assert_array_equal(generate(replace(model, unpad=False))[0], resize(output[1:], 4, 6))


@pytest.mark.parametrize(
    ("frame", "native", "box"),
    [((4, 6), (13, 10), (3, 0, 7, 10)), ((6, 4), (10, 12), (0, 2, 10, 7)), ((4, 6), (8, 12), (0, 0, 8, 12))],
)
def test_the_content_box_is_rounded_to_the_nearest_pixel(frame, native, box):
    assert content_box(*frame, *native) == box
    top, left, height, width = box
    expected = np.zeros((2, *native, 3), np.uint8)
    expected[:, top : top + height, left : left + width] = resize(make_noise(2, *frame), height, width)
    np.testing.assert_array_equal(letterbox(make_noise(2, *frame), *native), expected)
    np.testing.assert_array_equal(zero_padding(expected, *frame), expected)


@pytest.mark.parametrize(("height", "width"), [(0, 6), (6, 0)])
def test_the_size_multiple_applies_to_the_native_size_where_there_is_one(height, width):
    model = NoiseModel(height=height, width=width)
    model.size_multiple = 3
    fitting, other = ((3, 4), (4, 3)) if width else ((4, 3), (3, 4))
    model.check_resolution(*fitting)
    with pytest.raises(ValueError, match="multiple"):
        model.check_resolution(*other)
    with pytest.raises(ValueError, match="multiple"):
        generate(model, replace(REQUEST, height=other[0], width=other[1]))


def test_a_prompt_is_encoded_once_and_only_the_current_one_is_kept():
    model = NoiseModel(num_frames=2)
    generate(model, replace(REQUEST, changes=(TextChange(4, "sun"), TextChange(6, "rain"))))
    assert model.prompts == ["rain", "sun", "rain"]


@pytest.mark.parametrize(("keep", "histories"), [(0, [[], [], []]), (3, [[1, 2], [2, 10, 11], [11, 12, 20]])])
def test_a_call_gets_its_prompt_the_latest_frames_its_seed_and_the_number_of_missing_frames(keep, histories):
    calls = []
    outputs = iter([make_gray(10, 11), make_gray(12, 20, 21), make_gray(30, 31, 32, 33)])

    def make(prompt, history, seed, num_missing):
        assert history.shape[1:] == (4, 6, 3)
        calls.append((prompt, list_levels(history), seed, num_missing))
        return next(outputs)

    request = replace(REQUEST, changes=(TextChange(6, "sun"),))
    chunks = continue_video(make, request, make_gray(1, 2), (4, 6), keep=keep, pad="once", unpad=True)
    assert [list_levels(chunk) for chunk in chunks] == [[10, 11], [12, 20], [30, 31, 32]]
    seeds = [chunk_seed(3, "rain", chunk) for chunk in (1, 2, 3)]
    assert calls == list(zip(("rain", "rain", "sun"), histories, seeds, (4, 2, 3), strict=True))


def test_an_empty_chunk_is_skipped_but_a_call_must_add_a_frame():
    outputs = iter([iter([make_gray(10), make_gray(), make_gray(11)]), make_gray()])
    chunks = continue_video(lambda *_: next(outputs), REQUEST, make_gray(1), (4, 6), keep=1, pad="once", unpad=True)
    assert [list_levels(next(chunks)), list_levels(next(chunks))] == [[10], [11]]
    with pytest.raises(ValueError, match="call 2 of the model generated no new frame"):
        next(chunks)
