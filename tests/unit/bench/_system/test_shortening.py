"""Shortened titles fit, stay distinct, and show no value that the whole title lacks."""

import random
import re

import pytest
from rich.cells import cell_len

from bench._system.shortening import shorten_titles

VALUES = ["1", "10", "100", "1000", "-1.5", "1.5", "1.55", "1e-05", "5e-05", "True", "False", "base", "baseline"]
NAMES = ["lr", "ema", "guidance_scale", "num_inference_steps"]


def draw_sweep(rng: random.Random) -> list[str]:
    names = sorted(rng.sample(NAMES, rng.randint(1, 4)))
    rows = [", ".join(f"{name}={rng.choice(VALUES)}" for name in names) for _ in range(rng.randint(1, 6))]
    return [f"{rng.choice(['Ours', 'StreamingT2V', '我们的模型'])} ({row})" for row in rows]


@pytest.mark.slow
def test_random_sweeps_stay_distinct_and_true():
    rng = random.Random(0)
    for _ in range(300):
        titles, width = draw_sweep(rng), rng.randint(8, 60)
        short_titles = shorten_titles(titles, width)
        assert len(set(short_titles)) == len(set(titles))
        for title, short in zip(titles, short_titles, strict=True):
            assert cell_len(short) <= width
            assert short == title if cell_len(title) <= width else "…" in short
            for name, value in re.findall(r"([^\s(]*)=([^\s,)]+)", short):
                name_pattern = ".*".join(map(re.escape, name.split("…")))
                settings = re.findall(r"(\w+)=([^,)]+)", title)
                assert any(re.fullmatch(name_pattern, own) and value == whole for own, whole in settings), short


@pytest.mark.parametrize(
    ("pattern", "parts"),
    [
        ("Ours (checkpoint=checkpoint_model_{}/model.pt)", ["000500", "001000", "002000"]),
        ("a long name that has {} in its middle, and then goes on and on", ["red", "green"]),
        ("wan_14b_base_step{}_ema_cfg5_with_a_long_suffix", ["100", "1000", "10000"]),
        ("一只红色的狐狸在雪地里{}然后停下来看着镜头很久很久", ["跑", "走"]),
    ],
)
def test_the_part_that_differs_is_kept(pattern, parts):
    short_titles = shorten_titles([pattern.format(part) for part in parts], 20)
    for part, short in zip(parts, short_titles, strict=True):
        assert re.search(rf"(?<!\d){part}(?!\d)", short)
        assert "#" not in short


def test_titles_that_the_width_cannot_tell_apart_are_numbered():
    assert shorten_titles(["1234567890123", "1234567890124", "… #1"], 8) == ("… #2", "… #3", "… #1")
