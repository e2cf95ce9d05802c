"""Metrics for the two typical failures of long video generation: degradation and stagnation.

`degradation` and `stable_time` compare a video with its own beginning. `stagnation` finds segments without progress.
All three read a few small frames per second, and none needs a prompt. Only DINOv2 and SigLIP need PyTorch.
"""
