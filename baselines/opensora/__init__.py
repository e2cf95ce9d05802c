"""OpenSora 1.2: the method, its transformer, autoencoder and rectified flow sampler, and toy training."""

from baselines.opensora.method import OpenSora

__all__ = ["OpenSora"]
