"""Statistics: confidence intervals, paired significance tests and survival curves."""
