"""Metrics of motion: MAWE, frozen frames, motion drift and chunk discontinuity."""
