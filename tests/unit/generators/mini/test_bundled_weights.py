"""The bundled weights do what the manual says: CAM keeps its order, APM uses its anchor, and the refiner sharpens."""

from functools import partial
from statistics import mean

import pytest
import torch

from bench.config.profile import load_profile
from bench.studies import refiner
from bench.studies.anchor import CONDITIONS, draw_trials
from generators.frames import to_tensor
from generators.mini.denoiser_training import WEIGHTS_DIR
from generators.mini.grammar import BACKGROUND_PHRASES, parse
from generators.mini.renderer import Clip, random_clip
from generators.streaming_t2v.method import StreamingT2V
from generators.training import StepRandom


@pytest.fixture(scope="module")
def model():
    return StreamingT2V(**load_profile("mini").methods["streaming_t2v"])


def test_window_repeats_its_conditioning_frames_in_their_order(model):
    """Otherwise the new frames continue an earlier frame than the last one, and the video jumps back at the seam."""
    stage = model._stage
    errors = []
    for number, background in enumerate(BACKGROUND_PHRASES.values()):
        random = StepRandom.of("test", number)
        prompt = f"a red square circling around {background}"  # It never rests, so all of its frames differ.
        frames = to_tensor(Clip(parse(prompt), number).render(0, 8))
        with torch.no_grad():
            anchor = stage.encode_image(frames[:1])[:, None]
            conditioning = stage.network.prepare(stage.encode_text([prompt]), anchor, frames[None])
        window = stage.denoise(conditioning, (1, 4, 16, 8, 8), partial(torch.randn, generator=random.noise))
        repeated = window[0, :, :8].transpose(0, 1)
        nearest = torch.cdist(repeated.flatten(1), stage.codec.encode(frames).flatten(1)).argmin(dim=1)
        errors.append(float((nearest - torch.arange(8)).abs().float().mean()))
    assert mean(errors) < 0.5, errors


@pytest.mark.slow
@pytest.mark.parametrize("condition", CONDITIONS)
def test_object_takes_its_color_from_the_anchor_unless_the_prompt_names_one(model, condition):
    """The first two conditions differ only in the anchor frame, so weights that ignore it fail one of them."""
    (trial,) = draw_trials(condition, count=1)
    assert trial.has_expected_color(trial.generate(model))


@pytest.mark.slow
def test_refiner_sharpens_without_harm():
    """The limit of 0.7 dB applies to the mean. Single scenes lose more than 1 dB."""
    model = refiner.load_toy_refiner()
    psnr_losses, sharpness_gains = [], []
    for number in range(8):
        random = StepRandom.of("test", number)
        clip, prompt = random_clip(random.scenes)
        frames, truth = refiner.render_input(clip, 2, random), clip.render(0, 2, 128)
        refined, bilinear = refiner.refine(model, frames, prompt), refiner.upscale_bilinear(frames)
        psnr_losses.append(refiner.psnr(bilinear, truth) - refiner.psnr(refined, truth))
        sharpness_gains.append(refiner.measure_sharpness(refined) / refiner.measure_sharpness(bilinear))
    assert mean(psnr_losses) < 0.7
    assert mean(sharpness_gains) > 1.2


def test_weights_stay_within_their_budget_and_name_no_local_path():
    files = [path for path in WEIGHTS_DIR.rglob("*") if path.is_file()]
    assert sum(path.stat().st_size for path in files) < 58e6
    assert not [path for path in files if path.name == "config.json" and '": "/' in path.read_text(encoding="utf-8")]
