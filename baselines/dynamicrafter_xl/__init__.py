"""DynamiCrafter-XL: the method, its UNet and image projection, and toy training."""

from baselines.dynamicrafter_xl.method import DynamiCrafterXl

__all__ = ["DynamiCrafterXl"]
