"""LoRAs for diffusers pipelines. A LoRA acts as it was trained, or the user is told.

`settings` parses the profile, `file` reads a header and `scales` the stored alphas. `conversion` renames the tensors
with the rules in `layer_names`. `loading` does all this before the base model loads, and then adds the LoRAs to it.
"""
