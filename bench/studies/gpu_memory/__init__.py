"""The GPU memory and time of the models in Table 1, without their weights: measured on a GPU, or else simulated."""
