"""A protocol's table in a report: the values of its videos, its rows, their ranking, and the answer and warnings."""
