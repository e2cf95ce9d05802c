"""Finds and reads user input: external videos, manifests and prompt lists."""
