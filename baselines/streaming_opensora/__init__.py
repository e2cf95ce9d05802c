"""StreamingT2V on OpenSora's transformer (section 6 of the StreamingT2V paper)."""
