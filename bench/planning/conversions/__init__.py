"""Conversions between the models' own formats and the format of a run."""
