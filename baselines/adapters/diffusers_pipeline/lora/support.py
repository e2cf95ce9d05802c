"""Explain why a pipeline takes no LoRAs."""

from typing import Any

from baselines.adapters.diffusers_pipeline.modular import is_modular


def describe_missing_lora_loader(pipeline_class: Any) -> str:
    """Return the message for a pipeline that takes no LoRAs, such as HunyuanVideo 1.5, Cosmos 2 or Cosmos 3."""
    if is_modular(pipeline_class):
        return (
            f"lora: the benchmark cannot load LoRAs into a modular pipeline such as {pipeline_class.__name__}. Merge "
            "the LoRA into the model, and set parts.transformer to the merged model's folder"
        )
    return (
        f"lora: diffusers cannot load LoRAs into {pipeline_class.__name__}. Merge the LoRA into the model, and set "
        "weights to the merged pipeline's folder"
    )
