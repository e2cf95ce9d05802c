"""A synthetic dataset of captioned 64x64 clips, and the toy models that are trained on it."""
