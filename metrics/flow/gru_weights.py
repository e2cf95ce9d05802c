"""Rearrange the weights of RAFT's convolutional GRUs, so that each iteration does less work.

A convolution of concatenated inputs is the sum of the convolutions of each input. The context is the same in every
iteration, so its contribution is needed only once. The update and reset gates have the same input, so they are fused
into one convolution.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import torch
from torch import Tensor, nn

if TYPE_CHECKING:
    from torchvision.models.optical_flow import RAFT


class GruWeights(NamedTuple):
    """The convolutions of one GRU.

    Attributes:
        context: From the context to the update gate, the reset gate and the candidate state, in this order.
        bias: The biases of these three.
        gates: From the hidden state and the motion features to the update gate and the reset gate.
        candidate: From the reset hidden state and the motion features to the candidate state.
        padding: The zero padding of all convolutions.
    """

    context: Tensor
    bias: Tensor
    gates: Tensor
    candidate: Tensor
    padding: tuple[int, int]


def split_gru_weights(model: RAFT) -> list[GruWeights]:
    """Return the weights of a RAFT's one or two GRUs."""
    block = model.update_block
    hidden, motion = block.hidden_state_size, block.motion_encoder.out_channels
    grus = [block.recurrent_block.convgru1]
    if isinstance(block.recurrent_block.convgru2, nn.Module):
        grus.append(block.recurrent_block.convgru2)
    result = []
    for gru in grus:
        convolutions = (gru.convz, gru.convr, gru.convq)
        weights = torch.cat([convolution.weight.detach() for convolution in convolutions])
        bias = torch.cat([convolution.bias.detach() for convolution in convolutions])
        context = weights[:, hidden:-motion].contiguous()
        recurrent = torch.cat([weights[:, :hidden], weights[:, -motion:]], dim=1)
        result.append(GruWeights(context, bias, recurrent[: 2 * hidden], recurrent[2 * hidden :], gru.convz.padding))
    return result
