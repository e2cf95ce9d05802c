"""SEINE: the method, its UNet and toy training."""

from baselines.seine.method import Seine

__all__ = ["Seine"]
