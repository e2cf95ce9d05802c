"""What has to be made or scored: cells and their keys."""
