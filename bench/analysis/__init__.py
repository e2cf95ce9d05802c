"""Analyze stored results. `docs/architecture.md` gives the order in which the subpackages build on each other."""
