"""FreeNoise on VideoCrafter2 and on AnimateDiff: the methods, windowed attention and toy training."""

from baselines.freenoise.method import FreeNoise

__all__ = ["FreeNoise"]
