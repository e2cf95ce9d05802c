"""Metrics of the alignment between a video and its prompt."""
