"""Video generation: the method interface, the shared first chunk, StreamingT2V and the toy models."""
