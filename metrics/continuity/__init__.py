"""Metrics of continuity: scene cuts, seams between chunks, and repetition."""
