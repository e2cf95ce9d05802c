"""Find and read user input: external videos, manifests and prompt lists."""
