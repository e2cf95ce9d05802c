"""Find and read user input: external videos, manifests, prompt lists and the result files of other benchmarks."""
