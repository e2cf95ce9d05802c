"""The rows and columns of the results table, their flags, and the order of the models."""
