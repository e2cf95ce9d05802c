"""Operators for NVIDIA GPUs. Only `metrics.ops.cuda.kernels` imports Triton."""
