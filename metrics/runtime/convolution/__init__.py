"""Fast float32 convolutions for inference on a CPU. `layers` chooses between `direct` and `winograd`."""
