"""Write the generated videos of a run as MP4 files, for `export`."""
