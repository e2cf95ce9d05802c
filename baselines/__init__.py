"""Baseline methods: the models in StreamingT2V's Table 1, trivial baselines and adapters for other models."""
