"""Read the videos and captions that a model is trained on."""
