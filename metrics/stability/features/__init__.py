"""Measurements of single frames, which the stability metrics share and cache.

`sampling` and `picture` select and crop the frames. `image_statistics` and `embeddings` measure them, with the networks
in `texture` and `dinov2`. The modules of the parent package compare these measurements over time.
"""
