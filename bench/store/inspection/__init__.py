"""Find the videos of a results folder that are hidden, mixed, saved too early or damaged."""
