"""Evaluation protocols of published papers: their tables and totals, and how a run deviates from them."""
