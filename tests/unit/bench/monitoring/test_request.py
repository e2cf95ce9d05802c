"""The stream of videos between the training process and the scoring process."""

import io

import numpy as np
import pytest

from bench.monitoring.request import end_video, read_has_nonfinite, read_video, write_array

CHUNK = np.arange(12, dtype=np.uint8).reshape(1, 2, 2, 3)  # Has the byte of a line break.


def encode(*chunks, has_nonfinite=False):
    stream = io.BytesIO()
    for chunk in chunks:
        write_array(stream, chunk)
    end_video(stream, has_nonfinite=has_nonfinite)
    return stream.getvalue()


def decode(stream):
    return [chunk.tolist() for chunk in read_video(stream)], read_has_nonfinite(stream)


def test_videos_arrive_separately_and_unchanged():
    stream = io.BytesIO(encode(CHUNK, CHUNK[:, ::-1]) + encode(CHUNK, has_nonfinite=True))
    assert decode(stream) == ([CHUNK.tolist(), CHUNK[:, ::-1].tolist()], False)
    assert decode(stream) == ([CHUNK.tolist()], True)


def test_a_stream_that_ends_early_is_never_a_shorter_video():
    content = encode(CHUNK, CHUNK)
    for length in range(len(content)):
        with pytest.raises(EOFError):
            decode(io.BytesIO(content[:length]))
