"""Videos from different checkpoints mix a row, and files that the model selects for each video do not."""

import pytest

from bench.identity.different_weights import list_different_weights


def compare(row):
    """Compare videos such as "fox: a.pt b.pt=a". The content of a file is its name, unless it follows a "="."""
    videos = []
    for video in row.split(";"):
        prompt, _, files = video.partition(":")
        words = (word.partition("=") for word in files.split())
        videos.append((prompt.strip(), {name: content or name.replace("/", "") for name, _, content in words}))
    return list_different_weights(videos)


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
