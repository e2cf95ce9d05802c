"""Names what videos of the miniature world show, by the word whose caption the CLIP scorer finds most similar.

Example:
    >>> from generators.mini.renderer import Clip
    >>> scene = grammar.parse("a red circle bouncing up and down on grass")
    >>> named_rightly(Clip(scene, seed=1).render(0, 10), scene, ["colour", "shape"])
    {'colour': True, 'shape': True}
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace
from functools import cache
from typing import Any

import torch
from torch.nn.functional import normalize

from generators.api import Frames
from generators.mini import grammar
from generators.mini.grammar import Scene, caption
from generators.weights import resolve_weights
from metrics.features.clip import ClipFeatures
from metrics.features.clip_network import ClipNetwork

ATTRIBUTE_WORDS = {
    "colour": grammar.COLORS,
    "shape": grammar.SHAPES,
    "texture": grammar.TEXTURES,
    "background": grammar.BACKGROUNDS,
    "motion": grammar.MOTIONS,
    "camera": grammar.CAMERA_MOVES,
}
"""All words of the grammar by attribute."""


@cache
def _load_clip() -> ClipNetwork:
    return ClipFeatures(weights=str(resolve_weights("mini:clip_score"))).load()


def check_attributes(frames: Frames, scene: Scene, attributes: Iterable[str] = ATTRIBUTE_WORDS) -> dict[str, bool]:
    """Returns by attribute whether the scene's own word fits the frames best, all other words being told."""
    look, right = normalize(_load_clip().images(frames), dim=-1).mean(0), {}
    for attribute in attributes:
        options = [_replace_attribute(scene, attribute, word) for word in ATTRIBUTE_WORDS[attribute]]
        texts = torch.stack([_load_clip().text(caption(option))[0] for option in options])
        right[attribute] = options[int((normalize(texts, dim=-1) @ look).argmax())] == scene
    return right


def _replace_attribute(scene: Scene, attribute: str, word: str) -> Scene:
    """Returns the scene with another word for its place, its camera, or an attribute of its first thing."""
    changed: dict[str, Any] = {attribute: word}
    if attribute in ("background", "camera"):
        return replace(scene, **changed)
    return replace(scene, things=(replace(scene.things[0], **changed), *scene.things[1:]))
