"""The scorecard that opens every report: one sentence, one row per model, and at most three notes."""
