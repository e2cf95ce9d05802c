"""`export --side-by-side`, which shows the videos of one prompt and seed in a grid under their titles."""
