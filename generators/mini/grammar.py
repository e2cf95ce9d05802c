"""Captions of the miniature world: its vocabulary, and the grammar that converts scenes to captions and back.

Properties that a caption does not mention (sizes, phases, the pattern of the background) are drawn from a seed when
the scene is rendered.
"""

from __future__ import annotations

import re
from dataclasses import dataclass

import numpy as np

COLORS = ("red", "yellow", "green", "blue", "purple", "white")
SHAPES = ("circle", "square", "triangle", "cross")
TEXTURES = ("plain", "striped")
MOTIONS = (
    "bouncing up and down",
    "sliding left and right",
    "circling around",
    "spinning",
    "growing and shrinking",
    "standing still",
)
BACKGROUNDS = ("grass", "sea", "sand", "night sky", "snow")
BACKGROUND_PHRASES = {
    "grass": "on grass",
    "sea": "at sea",
    "sand": "on sand",
    "night sky": "in the night sky",
    "snow": "on snow",
}
CAMERA_MOVES = ("stays", "pans left", "pans right", "zooms in and out")

PHRASES = (
    *COLORS,
    *SHAPES,
    *TEXTURES,
    *MOTIONS,
    *CAMERA_MOVES,
    *BACKGROUND_PHRASES.values(),
    "a",
    "an",
    "and",
    "the camera",
)
"""All that captions are put together from: every word in them is a token of the miniature text encoders."""

LOW_CONTRAST_PAIRS = frozenset(
    {("green", "grass"), ("blue", "sea"), ("yellow", "sand"), ("white", "snow"), ("blue", "night sky")}
)
"""(colour, background) pairs with too little contrast to see the object; the grammar excludes them."""


@dataclass(frozen=True)
class SceneObject:
    """One object of a scene; every attribute is one of this module's words."""

    colour: str
    shape: str
    texture: str
    motion: str


@dataclass(frozen=True)
class Scene:
    """What a clip shows: one or two things, a background and a camera move."""

    things: tuple[SceneObject, ...]
    background: str
    camera: str


_OBJECT_PATTERN = (
    rf"an? (?:(?P<texture>striped) )?(?P<colour>{'|'.join(COLORS)}) (?P<shape>{'|'.join(SHAPES)}) "
    rf"(?P<motion>{'|'.join(MOTIONS)})"
)
_CAPTION_PATTERN = re.compile(
    rf"(?P<things>.+?) (?P<where>{'|'.join(BACKGROUND_PHRASES.values())})"
    rf"(?:, the camera (?P<camera>{'|'.join(CAMERA_MOVES[1:])}))?"
)


def caption(scene: Scene) -> str:
    """Returns the sentence that describes a scene."""
    things = " and ".join(_describe_object(thing) for thing in scene.things)
    camera = "" if scene.camera == "stays" else f", the camera {scene.camera}"
    return f"{things} {BACKGROUND_PHRASES[scene.background]}{camera}"


def _describe_object(thing: SceneObject) -> str:
    texture = "" if thing.texture == "plain" else f"{thing.texture} "
    return f"a {texture}{thing.colour} {thing.shape} {thing.motion}"


def parse(text: str) -> Scene:
    """Returns the scene that a caption describes; the inverse of `caption`.

    Raises:
        ValueError: the text is not a sentence of this grammar.
    """
    whole = _CAPTION_PATTERN.fullmatch(text.strip())
    things = [re.fullmatch(_OBJECT_PATTERN, part) for part in _split_objects(whole["things"])] if whole else []
    if whole is None or not things or any(thing is None for thing in things):
        raise ValueError(
            f"not a caption of the miniature world: {text!r}; write it like "
            "'a striped red square spinning on sand, the camera pans left'"
        )
    return Scene(
        tuple(SceneObject(t["colour"], t["shape"], t["texture"] or "plain", t["motion"]) for t in things if t),
        next(background for background, where in BACKGROUND_PHRASES.items() if where == whole["where"]),
        whole["camera"] or "stays",
    )


def _split_objects(text: str) -> list[str]:
    # "and" also occurs inside motions ("up and down"), so only an "and" that opens a new noun phrase splits.
    return re.split(r" and (?=an? )", text)


def random_scene(rng: np.random.Generator, two_things: float = 0.2) -> Scene:
    """Returns a random scene; with probability `two_things` it holds two things of different colour and shape.

    Something always moves: where every thing stands still the camera does not. Circles spin only when striped, since
    a plain one would spin unseen.
    """
    background = str(rng.choice(BACKGROUNDS))
    visible = [colour for colour in COLORS if (colour, background) not in LOW_CONTRAST_PAIRS]
    count = 2 if rng.random() < two_things else 1
    colours = rng.choice(visible, size=count, replace=False)
    shapes = rng.choice(SHAPES, size=count, replace=False)
    things = tuple(_random_object(rng, str(colour), str(shape)) for colour, shape in zip(colours, shapes, strict=True))
    still = all(thing.motion == "standing still" for thing in things)
    cameras = CAMERA_MOVES[1:] if still else CAMERA_MOVES
    weights = np.array([3.0 if camera == "stays" else 1.0 for camera in cameras])
    camera = str(rng.choice(cameras, p=weights / weights.sum()))
    return Scene(things, background, camera)


def _random_object(rng: np.random.Generator, colour: str, shape: str) -> SceneObject:
    motion = str(rng.choice(MOTIONS))
    striped = rng.random() < 0.3 or (shape == "circle" and motion == "spinning")
    return SceneObject(colour, shape, "striped" if striped else "plain", motion)
