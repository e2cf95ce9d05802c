"""Scores over time: windows, curves, drifts, segments, seams, cuts and breaks."""
