"""The study of speed runs through, on small frames."""

import sys

from bench.studies import speed


def test_every_figure_is_printed(monkeypatch, capsys):
    monkeypatch.setattr(speed, "SIZES", ((48, 64),))
    monkeypatch.setattr(speed, "FLOW_SIDE", 72)
    monkeypatch.setattr(speed.torch, "set_num_threads", lambda count: None)  # of the tests that follow
    monkeypatch.setattr(speed.cv2, "setNumThreads", lambda count: None)
    monkeypatch.setattr(sys, "argv", ["speed", "--frames", "4", "--rounds", "1"])
    speed.main()
    printed = capsys.readouterr().out
    for name in (speed.PLAIN, "read, and all metrics without networks", "64×48"):
        assert name in printed
