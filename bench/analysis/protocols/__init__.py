"""Evaluation protocols of published papers: their tables, totals, and the results of other benchmarks."""
