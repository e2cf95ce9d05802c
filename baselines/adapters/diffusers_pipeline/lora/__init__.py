"""LoRAs for diffusers pipelines. A LoRA acts as it was trained, or it is refused.

LoRAs from diffusers, PEFT, DiffSynth, ComfyUI and musubi-tuner load. Tensors for a text encoder or for layers that the
model lacks cannot be applied, and neither can the `.diff` of a normalization layer. Convert LoHa, LoKr, DoRA and full
checkpoints with ComfyUI's node "Extract and Save Lora".

`settings` parses the profile, `file` reads a header and `scales` the stored alphas. `conversion` renames the tensors
with the rules in `layer_names`. `loading` does all this before the base model loads, and then adds the LoRAs to it.
"""
