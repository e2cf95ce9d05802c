"""Estimate the time and the memory that a command needs."""
