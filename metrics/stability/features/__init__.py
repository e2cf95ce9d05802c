"""Measurements of single frames, which the stability metrics share and cache.

`sampling` selects the frames. `picture` crops them, with the help of `bars`, `still_images` and `grids`.
`image_statistics` and `embeddings` measure them, with the networks in `texture` and `dinov2`. The modules of the parent
package compare these measurements over time.
"""
