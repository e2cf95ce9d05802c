"""Check whether a toy video shows the attributes of its prompt, by zero-shot classification with the toy CLIP model.

Example:
    >>> from generators.mini.grammar import parse
    >>> from generators.mini.renderer import Clip
    >>> scene = parse("a red circle bouncing up and down on grass")
    >>> check_attributes(Clip(scene, seed=1).render(0, 10), scene, ["colour", "shape"])
    {'colour': True, 'shape': True}
"""

from collections.abc import Iterable
from dataclasses import replace
from functools import cache
from typing import Any

import torch
from torch.nn.functional import normalize

from generators.api import Frames
from generators.mini.grammar import ATTRIBUTE_WORDS, Scene, caption
from generators.weights import resolve_weights
from metrics.features.clip import ClipFeatures
from metrics.features.clip_network import ClipNetwork


@cache
def _load_clip() -> ClipNetwork:
    return ClipFeatures(weights=str(resolve_weights("mini:clip_score"))).load()


def check_attributes(frames: Frames, scene: Scene, attributes: Iterable[str] = ATTRIBUTE_WORDS) -> dict[str, bool]:
    """Return, for each attribute, whether CLIP prefers the scene's value to every alternative.

    The candidate captions differ in that attribute only. They are compared with the mean embedding of the frames.
    """
    video_embedding = normalize(_load_clip().images(frames), dim=-1).mean(0)
    is_correct = {}
    for attribute in attributes:
        candidates = [_replace_attribute(scene, attribute, word) for word in ATTRIBUTE_WORDS[attribute]]
        text_embeddings = torch.stack([_load_clip().text(caption(candidate))[0] for candidate in candidates])
        is_correct[attribute] = (
            candidates[int((normalize(text_embeddings, dim=-1) @ video_embedding).argmax())] == scene
        )
    return is_correct


def _replace_attribute(scene: Scene, attribute: str, word: str) -> Scene:
    """Return the scene with a different background, camera motion, or attribute of its first object."""
    changed: dict[str, Any] = {attribute: word}
    if attribute in ("background", "camera"):
        return replace(scene, **changed)
    return replace(scene, things=(replace(scene.things[0], **changed), *scene.things[1:]))
