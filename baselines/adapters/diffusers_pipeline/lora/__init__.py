"""LoRAs for diffusers pipelines. A LoRA acts as it was trained, or it is refused.

LoRAs from diffusers, PEFT, DiffSynth, ComfyUI, LightX2V and musubi-tuner load. Tensors for a text encoder or for layers
that the model lacks cannot be applied. Only those for an image input that the model lacks are ignored. Convert LoHa,
LoKr, DoRA and full checkpoints with ComfyUI's node "Extract and Save Lora".

`lora_specs` parses the profile, `file` reads a header and `scales` the stored alphas. `tensor_conversion` renames the
tensors with the rules in `layer_names`, and `differences` handles those that are not of low rank. `loading` does all
this before the base model loads, and then adds the LoRAs to it.
"""
