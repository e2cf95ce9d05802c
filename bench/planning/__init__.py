"""Plan which videos a command generates or scores, and compute their cache keys."""
