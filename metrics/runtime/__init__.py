"""Support for running pretrained models: availability, weight files, precision and logging."""
