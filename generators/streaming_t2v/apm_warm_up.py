"""Warm-up of APM, which teaches it to supply from the anchor frame what a caption omits.

The denoising loss alone does not open APM's gates within a small training budget: while a gate is shut, the layers
behind it get almost no gradient. The warm-up opens the gates and distills each text attention layer separately. Given a
shortened caption and the anchor, the layer must reproduce its original output for the complete caption. A step runs no
U-Net, so it is cheap. The warm-up is our addition, and the paper does not use it.
"""

import copy
from collections.abc import Iterator
from dataclasses import dataclass, field

import torch
from diffusers import DDIMScheduler
from diffusers.models.attention_processor import Attention
from torch import Tensor, nn
from torch.nn.functional import mse_loss

from generators.streaming_t2v.denoising import WindowPredictor, denoising_loss, is_apm_parameter
from generators.streaming_t2v.network import StreamingNetwork
from generators.streaming_t2v.training_samples import Sample, SampleSource
from generators.streaming_t2v.unet import text_attentions
from generators.training import StepRandom

OPEN_GATE = 0.7
"""The value of α at the start of the warm-up. SiLU(α) is then about one half."""

LEARNING_RATE = 6e-3
"""Initial learning rate, which decays linearly to zero."""

BATCH_SIZE = 12

RECORDED_PASSES = 16
"""Number of U-Net passes from which the inputs of the attention layers are recorded."""

QUERIES_PER_SAMPLE = 64
"""Number of recorded inputs that each sample is evaluated on, per layer."""

ANCHOR_NOISE = 0.1
"""Standard deviation of the noise on the anchor embeddings, relative to theirs. It prevents memorizing the scenes."""


@dataclass
class RecordedLayer:
    """A text attention layer, and the hidden states [tokens, C] that it received in each U-Net pass."""

    attention: Attention
    inputs: list[Tensor] = field(default_factory=list)

    def record(self, module: nn.Module, arguments: tuple[Tensor, ...]) -> None:
        """Store the hidden states of a call. This is a forward pre-hook."""
        self.inputs.append(arguments[0].flatten(0, 1))

    def draw_queries(self, count: int, random: StepRandom) -> Tensor:
        """Return random recorded hidden states [count, QUERIES_PER_SAMPLE, C]."""
        passes = [self.inputs[index] for index in random.scenes.integers(len(self.inputs), size=count)]
        rows = [random.scenes.integers(len(states), size=QUERIES_PER_SAMPLE).tolist() for states in passes]
        return torch.stack([states[chosen] for states, chosen in zip(passes, rows, strict=True)])


@dataclass(frozen=True)
class OriginalApm:
    """Copies of the anchor's MLP and of the text attention layers from before the warm-up. They give the targets."""

    anchor_tokens: nn.Module
    attentions: list[Attention]


def warm_up_apm(
    network: StreamingNetwork, data: SampleSource, scheduler: DDIMScheduler, steps: int, seed: int
) -> Iterator[float]:
    """Open APM's gates, train APM alone, and yield the relative error of each step.

    For a network without APM, or with `steps` = 0, nothing is changed or yielded.
    """
    if network.anchor_tokens is None or steps == 0:
        return
    layers = _record_layers(network, data, scheduler, seed)
    original = OriginalApm(copy.deepcopy(network.anchor_tokens), [copy.deepcopy(layer.attention) for layer in layers])
    for layer in layers:
        nn.init.constant_(layer.attention.processor.alpha, OPEN_GATE)
    parameters = [parameter for name, parameter in network.named_parameters() if is_apm_parameter(name)]
    optimizer = torch.optim.Adam(parameters, lr=LEARNING_RATE)
    for step in range(steps):
        for group in optimizer.param_groups:
            group["lr"] = LEARNING_RATE * (1 - step / steps)
        random = StepRandom.of("apm_warm_up", step, seed=seed)
        samples = [data.sample(random.scenes) for _ in range(BATCH_SIZE)]
        loss = _distillation_loss(network.anchor_tokens, layers, original, samples, random)
        loss.backward(inputs=parameters)  # type: ignore[no-untyped-call]
        optimizer.step()
        optimizer.zero_grad()
        yield float(loss.detach())


@torch.no_grad()
def _record_layers(
    network: StreamingNetwork, data: SampleSource, scheduler: DDIMScheduler, seed: int
) -> list[RecordedLayer]:
    """Run the network on noisy training windows, and return the U-Net's text attention layers with their inputs."""
    layers = [RecordedLayer(attention) for _, attention in text_attentions(network.unet)]
    hooks = [layer.attention.register_forward_pre_hook(layer.record) for layer in layers]
    for number in range(RECORDED_PASSES):
        random = StepRandom.of("apm_queries", number, seed=seed)
        denoising_loss(WindowPredictor(network), [data.sample(random.scenes)], scheduler, random.noise)
    for hook in hooks:
        hook.remove()
    return layers


def _distillation_loss(
    anchor_tokens: nn.Module,
    layers: list[RecordedLayer],
    original: OriginalApm,
    samples: list[Sample],
    random: StepRandom,
) -> Tensor:
    """Return the layers' mean squared error, relative to the variance of their outputs for the complete captions."""
    device = next(anchor_tokens.parameters()).device
    text = torch.stack([sample.text for sample in samples]).to(device)
    full_text = torch.stack([sample.with_full_text().text for sample in samples]).to(device)
    anchors = torch.stack([sample.anchor for sample in samples]).to(device)
    noise = torch.randn(anchors.shape, generator=random.noise, device=random.noise.device).to(device)
    noisy_anchors = anchors + ANCHOR_NOISE * anchors.std() * noise
    tokens = torch.cat([text, anchor_tokens(noisy_anchors[:, None])], dim=1)
    with torch.no_grad():
        original_tokens = torch.cat([full_text, original.anchor_tokens(anchors[:, None])], dim=1)

    errors = []
    for layer, original_attention in zip(layers, original.attentions, strict=True):
        queries = layer.draw_queries(len(samples), random)
        with torch.no_grad():
            target = original_attention(queries, encoder_hidden_states=original_tokens)
        output = layer.attention(queries, encoder_hidden_states=tokens)
        errors.append(mse_loss(output, target) / target.var())
    return torch.stack(errors).mean()
