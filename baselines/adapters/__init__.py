"""Adapters that run a diffusers pipeline or an external program as a method."""
