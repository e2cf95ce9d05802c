"""Adapter that runs any diffusers video pipeline as a method."""
