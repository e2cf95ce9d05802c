"""Compute means, tests and rankings from stored records. `docs/architecture.md` gives the order of the subpackages."""
