"""OpenSoraPlan 1.2: the method, its transformer and causal autoencoder, and toy training."""

from baselines.opensora_plan.method import OpenSoraPlan

__all__ = ["OpenSoraPlan"]
