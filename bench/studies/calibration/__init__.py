"""Measure how often the confidence intervals and the tests are right, and what few prompts can find."""
