"""Metrics of motion: MAWE and its fast estimate, frozen frames, motion drift and chunk discontinuity."""
