"""The captions of the toy dataset: their vocabulary, and the grammar that converts between scenes and captions.

Properties that a caption does not mention (sizes, phases, the background pattern) are sampled from a seed when the
scene is rendered.
"""

import re
from dataclasses import dataclass, replace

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
"""All phrases that captions consist of. Each of their words is a single token of the toy text encoders."""

ATTRIBUTE_WORDS = {
    "colour": COLORS,
    "shape": SHAPES,
    "texture": TEXTURES,
    "background": BACKGROUNDS,
    "motion": MOTIONS,
    "camera": CAMERA_MOVES,
}
"""The values that the grammar allows for each attribute."""

LOW_CONTRAST_PAIRS = frozenset(
    {("green", "grass"), ("blue", "sea"), ("yellow", "sand"), ("white", "snow"), ("blue", "night sky")}
)
"""Pairs (color, background) in which an object would be hard to see. Random scenes exclude them."""


@dataclass(frozen=True)
class SceneObject:
    """One object in a scene. Every attribute is a phrase from this module's vocabulary."""

    colour: str
    shape: str
    texture: str
    motion: str


@dataclass(frozen=True)
class Scene:
    """The content of a clip: one or two objects, a background and a camera move."""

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


def caption(scene: Scene, *, colors: bool = True, background: bool = True) -> str:
    """Return the caption that describes a scene, optionally without the objects' colors or the background.

    Example:
        >>> caption(parse("a striped red square spinning on sand"), colors=False)
        'a striped square spinning on sand'
    """
    objects = " and ".join(_describe_object(scene_object, colors) for scene_object in scene.things)
    place = f" {BACKGROUND_PHRASES[scene.background]}" if background else ""
    camera = "" if scene.camera == "stays" else f", the camera {scene.camera}"
    return f"{objects}{place}{camera}"


def _describe_object(scene_object: SceneObject, with_color: bool) -> str:
    texture = "" if scene_object.texture == "plain" else f"{scene_object.texture} "
    color = f"{scene_object.colour} " if with_color else ""
    return f"a {texture}{color}{scene_object.shape} {scene_object.motion}"


def parse(text: str) -> Scene:
    """Parse a caption into a scene. This is the inverse of `caption`.

    Raises:
        ValueError: the text is not a sentence of this grammar.
    """
    match = _CAPTION_PATTERN.fullmatch(text.strip())
    objects = [re.fullmatch(_OBJECT_PATTERN, part) for part in _split_objects(match["things"])] if match else []
    if match is None or not objects or any(scene_object is None for scene_object in objects):
        raise ValueError(
            f"not a caption of the toy dataset: {text!r}; write it like "
            "'a striped red square spinning on sand, the camera pans left'"
        )
    return Scene(
        tuple(
            SceneObject(groups["colour"], groups["shape"], groups["texture"] or "plain", groups["motion"])
            for groups in objects
            if groups
        ),
        next(background for background, phrase in BACKGROUND_PHRASES.items() if phrase == match["where"]),
        match["camera"] or "stays",
    )


def _split_objects(text: str) -> list[str]:
    # "and" also occurs inside motions ("up and down"), so split only where it starts a new noun phrase.
    return re.split(r" and (?=an? )", text)


def random_scene(rng: np.random.Generator, two_object_rate: float = 0.2) -> Scene:
    """Sample a scene. With probability `two_object_rate`, it has two objects of different colors and shapes.

    Every scene has motion: if all objects stand still, the camera moves. A spinning circle is always striped, because
    the rotation of a plain circle is invisible.
    """
    background = str(rng.choice(BACKGROUNDS))
    count = 2 if rng.random() < two_object_rate else 1
    colors = rng.choice(_visible_colors(background), size=count, replace=False)
    shapes = rng.choice(SHAPES, size=count, replace=False)
    objects = tuple(_random_object(rng, str(color), str(shape)) for color, shape in zip(colors, shapes, strict=True))
    still = all(scene_object.motion == "standing still" for scene_object in objects)
    cameras = CAMERA_MOVES[1:] if still else CAMERA_MOVES
    weights = np.array([3.0 if camera == "stays" else 1.0 for camera in cameras])
    camera = str(rng.choice(cameras, p=weights / weights.sum()))
    return Scene(objects, background, camera)


def recolor(scene: Scene, rng: np.random.Generator) -> Scene:
    """Return the scene with a random color for its first object that no object has yet."""
    used = {scene_object.colour for scene_object in scene.things}
    color = str(rng.choice([color for color in _visible_colors(scene.background) if color not in used]))
    return replace(scene, things=(replace(scene.things[0], colour=color), *scene.things[1:]))


def _visible_colors(background: str) -> list[str]:
    return [color for color in COLORS if (color, background) not in LOW_CONTRAST_PAIRS]


def _random_object(rng: np.random.Generator, color: str, shape: str) -> SceneObject:
    motion = str(rng.choice(MOTIONS))
    striped = rng.random() < 0.3 or (shape == "circle" and motion == "spinning")
    return SceneObject(color, shape, "striped" if striped else "plain", motion)
