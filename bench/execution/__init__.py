"""Generate and score the videos of a grid: workers, scorers and executors."""
