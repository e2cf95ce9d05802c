"""Comparison of two versions of a model, and the regression gate."""
