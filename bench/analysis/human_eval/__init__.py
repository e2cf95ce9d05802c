"""Pairwise human evaluation: import judgements of video pairs and estimate each model's strength."""
