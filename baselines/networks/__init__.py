"""Models, samplers, checkpoint readers and text encoders that several baselines share."""
