"""Tests of the motion classifier on rendered clips, whose true motion is known."""

import numpy as np
import pytest

from bench.studies.mini_motion import classify_motion, segment_color
from generators.mini.grammar import CAMERA_MOVES, MOTIONS, parse
from generators.mini.renderer import Clip

FRAMES = 16


def classify_rendered_clip(prompt: str, seed: int) -> tuple[str, str]:
    """Render a prompt and classify its object and camera motion from the ground-truth flow."""
    scene = parse(prompt)
    clip = Clip(scene, seed)
    flow = np.stack([clip.flow(t)[0] for t in range(FRAMES - 1)]).astype(float)
    return classify_motion(clip.render(0, FRAMES), flow, scene)


@pytest.mark.slow
@pytest.mark.parametrize("motion", MOTIONS)
def test_object_motion_is_classified(motion: str) -> None:
    names = [classify_rendered_clip(f"a striped red square {motion} on grass", seed)[0] for seed in range(8)]
    assert names.count(motion) >= 7


@pytest.mark.slow
@pytest.mark.parametrize("camera", CAMERA_MOVES)
def test_camera_motion_is_classified(camera: str) -> None:
    tail = "" if camera == "stays" else f", the camera {camera}"
    names = [
        classify_rendered_clip(f"a purple circle bouncing up and down on sand{tail}", seed)[1] for seed in range(8)
    ]
    assert names.count(camera) >= 7


def test_missing_object_has_no_motion() -> None:
    background = Clip(parse("a red circle standing still on snow"), 0).render(0, 2)[:, :4, :4]
    frames = np.tile(background, (1, 16, 16, 1))
    assert classify_motion(frames, np.zeros((1, 2, 64, 64)), parse("a green circle spinning on snow"))[0] == "nothing"


def test_color_mask_selects_only_the_matching_object() -> None:
    scene = parse("a red circle standing still and a striped white cross standing still at sea")
    clip = Clip(scene, 5)
    frame, layers = clip.render(0, 1)[0], clip.layers(0.0)
    for number, scene_object in enumerate(scene.things, start=1):
        other = scene.things[2 - number].colour
        mask = segment_color(frame, scene_object.colour, scene.background, [other])
        assert (mask & (layers == number)).sum() > 0.9 * (layers == number).sum()
        misclassified = (mask & (layers == 3 - number)).sum()  # edges, which blend with the background
        assert misclassified < 0.1 * (layers == 3 - number).sum()
