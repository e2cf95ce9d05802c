"""Tests of the rendered toy dataset and of sampling clips from it."""

from multiprocessing import get_context
from pathlib import Path

import numpy as np
import pytest
import torch

from generators.mini import rendered_dataset as rendered
from generators.mini.denoiser_training import consecutive_frames, sample_clips_with_embeddings
from generators.mini.latent_dataset import EMBEDDING_STRIDE, LatentDataset
from generators.training import StepRandom


@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_frames_match_their_seeds_and_are_cached(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for name, count in (("NUM_CLIPS", 3), ("CLIP_FRAMES", 4), ("NUM_STILLS", 2)):
        monkeypatch.setattr(rendered, name, count)
    monkeypatch.setattr(rendered, "get_context", lambda method: get_context("fork"))  # saves importing PyTorch twice
    frames = rendered.load_rendered_dataset(tmp_path)
    assert (frames.clips.shape, frames.stills.shape) == ((3, 4, 64, 64, 3), (2, 64, 64, 3))
    clip, caption, start_time = rendered.dataset_clip(1)
    assert np.array_equal(frames.clips[1].numpy(), clip.render_at(start_time + np.arange(4)))
    assert frames.clip_captions[1] == caption
    assert not torch.equal(frames.stills[0], frames.clips[0, 0])
    monkeypatch.setattr(rendered, "parallel_map_ranges", None)  # the second call must not render anything
    assert torch.equal(rendered.load_rendered_dataset(tmp_path).clips, frames.clips)


def test_consecutive_frames_selects_ranges() -> None:
    clips = torch.arange(30).view(3, 10)
    assert consecutive_frames(clips, np.array([2, 0]), np.array([7, 1]), 3).tolist() == [[27, 28, 29], [1, 2, 3]]


def test_sampled_clips_start_at_frames_with_an_embedding() -> None:
    time = torch.arange(51.0).view(1, -1, 1, 1, 1).expand(2, -1, 4, 8, 8)
    embeddings = EMBEDDING_STRIDE * torch.arange(11.0).view(1, -1, 1).expand(2, -1, 96)
    dataset = LatentDataset(time, ["a", "b"], embeddings, time[:, 0], ["a", "b"], 1.0)
    clips, captions, rows, columns = sample_clips_with_embeddings(dataset, StepRandom.of("test", 0), 50, 25)
    assert torch.equal(clips[:, 0, 0, 0, 0], embeddings[rows, columns, 0])
    assert captions == ["ab"[row] for row in rows]
    assert columns.max() == (51 - 25) // EMBEDDING_STRIDE
