"""Videos from different checkpoints mix a row, and files that the model selects for each video do not."""

from dataclasses import replace

import pytest

from bench.identity.different_weights import list_different_weights
from bench.store.method_files import WeightOrigins


def compare(row, origins=()):
    """Compare videos such as "fox: a.pt b.pt=a". The content of a file is its name, unless it follows a "="."""
    videos = []
    for video in row.split(";"):
        prompt, _, files = video.partition(":")
        words = (word.partition("=") for word in files.split())
        videos.append((prompt.strip(), {name: content or name.replace("/", "") for name, _, content in words}))
    return list_different_weights(videos, origins)


@pytest.mark.parametrize(
    "row",
    [
        "fox: vae.pt a.pt; fox: vae.pt b.pt",
        "fox: a.pt; kite: a.pt; tram: b.pt",
        "fox: a.pt own/fox.pt; kite: a.pt own/fox.pt own/kite.pt; tram: b.pt own/tram.pt",
    ],
)
def test_two_checkpoints_are_named(row):
    assert compare(row) == ["a.pt", "b.pt"]


def test_a_network_for_some_prompts_hides_no_checkpoint_beside_it():
    row = "fox: own/step_1.pt; kite: own/step_1.pt own/refiner.pt; fox: own/step_2.pt"
    assert compare(row) == ["own/step_1.pt", "own/step_2.pt"]


@pytest.mark.parametrize(
    "row",
    [
        "fox: a.pt; fox: copy.pt=a.pt",
        "fox: a.pt; fox: a.pt refiner.pt; fox:",
        "fox: a.pt fox.pt; kite: a.pt kite.pt",
        "fox: own/fox.pt; kite: own/fox.pt own/kite.pt; kite: own/tram.pt own/kite.pt; tram: own/tram.pt",
        "fox: fox/lora.pt; kite: fox/lora.pt kite/lora.pt; tram: tram/lora.pt; owl: tram/lora.pt owl/lora.pt",
        "fox: own/fox/fox.pt; kite: own/fox/fox.pt own/kite/kite.pt; tram: own/tram/tram.pt",
        "fox: own/0.pt; kite: own/0.pt own/2.pt; tram: own/1.pt; kite: own/1.pt own/2.pt",
        "fox: own/fox.pt; kite: t5.pt own/kite.pt=written; tram: t5.pt own/kite.pt=written own/tram.pt=written",
        "fox: a.pt noise_0.pt; fox: a.pt noise_1.pt",
        "fox: a.pt own/noise_seed0.pt; fox: a.pt own/noise_seed1.pt",
        "fox: a.pt=guess-1-1:a; fox: b.pt=guess-1-1:b",
        "fox: a.pt=fresh:a; fox: b.pt=fresh:b",
    ],
)
def test_other_differences_mix_no_row(row):
    assert compare(row) == []


OLD_FILES = {"1.pt": (1, 1), "2.pt": (1, 1), "ema.pt": (1, 1)}
FIRST = WeightOrigins(started_ns=10, changed_ns=OLD_FILES, variables={"STEP": "a"})


@pytest.mark.parametrize(
    ("file", "facts", "is_mixed"),
    [
        ("2.pt", {}, False),
        ("2.pt", {"changed_ns": {"2.pt": (15, 1)}}, True),
        ("2.pt", {"changed_ns": {"2.pt": (1, 15)}}, True),
        ("2.pt", {"variables": {"STEP": "b"}}, True),
        ("ema.pt", {}, True),
        ("ema.pt", {"accepted": ("1.pt", "ema.pt")}, False),
    ],
    ids=["chosen", "appeared", "vanished", "variable", "other name", "accepted"],
)
def test_other_weights_for_a_second_seed_mix_a_row_only_on_evidence(file, facts, is_mixed):
    second = replace(FIRST, started_ns=20, **facts)
    assert bool(compare(f"fox: 1.pt; fox: {file}", [FIRST, second])) == is_mixed


def test_the_acceptances_of_two_rows_do_not_add_up():
    origins = [WeightOrigins(accepted=(name,)) for name in ("1.pt", "2.pt")]
    assert compare("fox: 1.pt; fox: 2.pt", origins) == ["1.pt", "2.pt"]


def test_accepted_steps_do_not_excuse_a_further_one():
    origins = [WeightOrigins(accepted=("1.pt", "2.pt"))] * 2 + [None]
    assert "3.pt" in compare("fox: 1.pt 2.pt; fox: 2.pt; fox: 3.pt", origins)
