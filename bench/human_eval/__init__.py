"""Import people's answers, and estimate each model's strength from pairwise judgements."""
