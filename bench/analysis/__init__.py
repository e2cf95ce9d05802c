"""Analyze stored results: score tables, statistics, rankings and the regression gate."""
