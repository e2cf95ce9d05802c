"""The study of scoring on a GPU, with the CPU in its place, and with small frames and networks."""

import math

import open_clip
import pytest
import torch

from bench.studies import speed
from bench.studies.gpu_speed import comparisons, peers, random_weights
from tests.support.moving_texture import make_moving_frames

TINY_CLIP = {
    "embed_dim": 16,
    "vision_cfg": {"image_size": 224, "layers": 1, "width": 64, "patch_size": 32},
    "text_cfg": {"context_length": 77, "vocab_size": 49408, "width": 8, "heads": 1, "layers": 1},
}


@pytest.mark.slow
def test_every_program_runs_and_the_peers_compute_our_mawe(tmp_path, monkeypatch):
    for name in ("reset_peak_memory_stats", "max_memory_allocated"):
        monkeypatch.setattr(torch.cuda, name, lambda device: 0)
    monkeypatch.setattr(torch.cuda, "mem_get_info", lambda device: (0, 0))
    monkeypatch.setattr(open_clip, "get_model_config", lambda name: TINY_CLIP)
    monkeypatch.setattr(random_weights, "DINO_SIZE", {"width": 64, "depth": 1, "heads": 1, "mlp": 64})
    peers.write_clip(tmp_path / "a.mp4", make_moving_frames(3, 128), 8)
    settings = random_weights.write_weights(tmp_path, speed.save_random_raft(tmp_path / "raft.pth"))

    mawe, *commands = comparisons.compare_all([tmp_path / "a.mp4"], settings, "cpu", 128)

    assert len(mawe) == 3
    assert mawe["difference from the CPU"].max(skipna=False) < 1e-3
    for table in commands:
        ours, peer = table.to_dict("records")
        assert ours["difference from the CPU"] == 0
        assert math.isclose(peer["× ours"], peer["seconds"] / ours["seconds"])
    assert len(commands) == 2
