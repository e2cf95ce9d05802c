"""The rows and columns of the results table and the order of the models."""
