"""I2VGen-XL: the method, a correction of diffusers' UNet, and toy training."""

from baselines.i2vgen_xl.method import I2vgenXl

__all__ = ["I2vgenXl"]
