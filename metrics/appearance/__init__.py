"""Metrics of appearance over time: exposure and color drift."""
