"""Prefetching keeps the order of chunks and errors, reads one chunk ahead, and does not change scores."""

import threading
from collections.abc import Callable
from dataclasses import dataclass

import av
import numpy as np
import pytest
import torch

from metrics.alignment.clip import ClipScore
from metrics.api import Score
from metrics.appearance.exposure import Exposure
from metrics.continuity.scuts import SceneCuts
from metrics.decoding import VideoReader
from metrics.decoding.prefetch import read_ahead
from metrics.errors import VideoError
from metrics.features.base import FeatureReader, PreparingPass
from metrics.files import score_file
from metrics.motion.mawe import Mawe
from metrics.scoring import VideoScorer
from tests.support.small_metrics import CLIP
from tests.support.video_files import picture_frames, write_video

METRICS = {
    "scuts": SceneCuts(),
    "exposure": Exposure(),
    "mawe": Mawe(flow="dis", size=72),
    "clip": ClipScore(weights=CLIP),
}


def test_reader_stays_one_chunk_ahead():
    taken = []

    def chunks():
        for number in range(5):
            taken.append((number, threading.get_ident()))
            yield number

    for number in read_ahead(chunks()):
        assert len(taken) <= number + 2
    assert [n for n, _ in taken] == list(range(5))
    assert {thread for _, thread in taken}.isdisjoint({threading.get_ident()})
    assert len({thread for _, thread in taken}) == 1


def test_error_is_raised_after_earlier_chunks():
    def chunks():
        yield from range(3)
        raise VideoError("truncated", "cut off")

    seen = []
    with pytest.raises(VideoError, match="cut off"):
        seen.extend(number for number in read_ahead(chunks()) if seen.append(number) or False)
    assert seen == [0, 1, 2]


def test_stopping_early_ends_the_thread_and_closes_the_file():
    closed = []

    def chunks():
        try:
            yield from range(100)
        finally:
            closed.append(threading.get_ident())

    running, ahead = threading.active_count(), read_ahead(chunks())
    assert next(ahead) == 0
    ahead.close()
    assert len(closed) == 1
    assert threading.active_count() == running


@pytest.fixture(params=[1, 8])
def threads(request):
    before = torch.get_num_threads()
    torch.set_num_threads(request.param)
    yield
    torch.set_num_threads(before)


@pytest.mark.slow
@pytest.mark.usefixtures("threads")
def test_corrupt_file_gets_the_same_scores_as_without_threads(tmp_path):
    path = write_video(tmp_path / "a.mp4", picture_frames(40), codec="mpeg4", pixels="yuv420p")
    data = bytearray(path.read_bytes())
    middle = data.index(b"mdat") + len(data) // 3
    data[middle : middle + 40] = bytes(40)
    path.write_bytes(data)
    reader = VideoReader(path)
    frames = np.concatenate(list(reader.frames()))
    assert reader.condition.damaged
    scorer = VideoScorer(METRICS, "a red disc", 8.0)
    for at in range(0, len(frames), 7):
        scorer.update(frames[at : at + 7])
    scored = score_file(path, METRICS, "a red disc")
    assert scored.condition == reader.condition
    assert scored.scores == scorer.compute()


def test_a_video_is_opened_once(tmp_path, monkeypatch):
    path, opened, really_open = write_video(tmp_path / "a.mp4", picture_frames(4)), [], av.open
    monkeypatch.setattr(av, "open", lambda *words, **options: opened.append(words) or really_open(*words, **options))
    assert score_file(path, {"scuts": SceneCuts()}).num_frames == 4
    assert len(opened) == 1


@dataclass
class InstrumentedMetric(FeatureReader):
    """A metric whose feature pass calls the given hooks."""

    prepare: Callable[[int], object]
    take: Callable[[int], object]

    def features(self):
        return ("watched",)

    def open(self, feature, prompt):
        return InstrumentedPass(self)

    def read(self, tables, video):
        return Score(float(video.num_frames))

    def window(self, series, start, stop):
        return None


class InstrumentedPass(PreparingPass):
    def __init__(self, metric):
        self.metric, self.count = metric, 0

    def prepare(self, frames):
        self.count += 1
        self.metric.prepare(self.count)
        return self.count

    def take(self, prepared):
        self.metric.take(prepared)

    def arrays(self):
        return {}


def test_next_chunk_is_preprocessed_while_the_model_runs(tmp_path):
    path = write_video(tmp_path / "a.mkv", picture_frames(48))
    prepared, taken = [threading.Event() for _ in range(4)], []

    def take(chunk):
        assert prepared[min(chunk, 2)].wait(timeout=60)  # by then the next one is there
        taken.append(chunk)

    scored = score_file(path, {"watched": InstrumentedMetric(lambda chunk: prepared[chunk - 1].set(), take)})
    assert (scored.num_frames, taken) == (48, [1, 2, 3])


def test_preprocessing_error_is_raised_in_the_scoring_thread(tmp_path):
    path, taken = write_video(tmp_path / "a.mkv", picture_frames(48)), []

    def prepare(chunk):
        if chunk == 2:
            raise ZeroDivisionError("chunk 2")

    running = threading.active_count()
    with pytest.raises(ZeroDivisionError, match="chunk 2"):
        score_file(path, {"watched": InstrumentedMetric(prepare, taken.append)})
    assert taken == [1]
    assert threading.active_count() == running
