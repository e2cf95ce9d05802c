"""Videos are matched with their references by identity, never by position."""

from dataclasses import replace

import pytest

from bench.inputs.reference_matching import VideoIdentity, match_references


def row(name, files, prompt="kite", by_position=("seed",)):
    """Return videos of one prompt whose seeds are their file positions."""
    return [
        VideoIdentity(f"{name}/{file}", name, prompt, seed if prompt else 0, f"/videos/{name}/{file}.mp4", by_position)
        for seed, file in enumerate(files)
    ]


def match_names(videos, references):
    pairs = match_references(videos, references)
    return {key.removeprefix("fast/"): partner.removeprefix("base/") for key, partner in pairs.items()}


@pytest.mark.parametrize("prompt", ["kite", ""])
@pytest.mark.parametrize(
    ("fast", "base", "pairs"),
    [
        (["a", "c"], ["a", "b", "c"], {"a": "a", "c": "c"}),
        (["a", "b"], ["b", "c"], {"b": "b"}),
        (["p0/0", "p1/0"], ["p0/0", "p1/0", "p2/0"], {"p0/0": "p0/0", "p1/0": "p1/0"}),
        (["p1/0", "p1/1"], ["p0/0", "p0/1", "p1/0"], {"p1/0": "p1/0"}),
        (["p0/0", "p1/1"], ["p0/1", "p1/0"], {}),
        (["a", "b"], ["animals/a", "boats/b"], {"a": "animals/a", "b": "boats/b"}),
        (["100722", "100801"], ["113002", "113040"], {}),
        (["a_seed1", "b_seed1"], ["a_seed2", "b_seed2"], {}),
    ],
)
def test_videos_without_stated_seeds_match_by_name(fast, base, pairs, prompt):
    assert match_names(row("fast", fast, prompt), row("base", base, prompt)) == pairs


def test_names_may_contain_the_model():
    pairs = match_names(row("fast", ["kite_0_int4", "kite_2_int4"]), row("base", [f"kite_{n}_bf16" for n in range(3)]))
    assert pairs == {"kite_0_int4": "kite_0_bf16", "kite_2_int4": "kite_2_bf16"}


def test_stated_seeds_outrank_names():
    assert match_names(row("fast", ["a", "b"], by_position=()), row("base", ["b", "a"], by_position=())) == {
        "a": "b",
        "b": "a",
    }


def test_the_only_video_of_a_prompt_matches_unless_samples_may_be_lost():
    fast = row("fast", ["kite_x"])
    base = row("base", ["kite_y"])
    assert match_names(fast, base) == {"kite_x": "kite_y"}
    assert match_names(fast, [*base, *row("base", ["tram_x", "tram_y"], "tram")]) == {}


def test_prompts_paired_by_position_do_not_outrank_names():
    def in_order(name, files):
        return [row(name, [file], f"prompt {line}", ("prompt", "seed"))[0] for line, file in enumerate(files)]

    assert match_names(in_order("fast", "acd"), in_order("base", "abc")) == {"a": "a"}


def test_positional_seeds_of_earlier_releases_are_not_used_for_matching():
    fast = row("fast", ["a", "c"], by_position=None)
    assert match_names(fast, row("base", ["a", "b", "c"], by_position=None)) == {"a": "a", "c": "c"}


def test_folders_of_frames_keep_the_dots_in_their_names():
    def folders(name):
        return [replace(video, path=video.path.removesuffix(".mp4")) for video in row(name, ["cfg7.0", "cfg7.5"], "")]

    assert match_names(folders("fast"), folders("base")) == {"cfg7.0": "cfg7.0", "cfg7.5": "cfg7.5"}


@pytest.mark.parametrize(("folder", "pairs"), [("seed_1", 2), ("seed_2", 0), ("samples", 2)])
def test_subfolders_with_different_seeds_do_not_match_without_prompts(folder, pairs):
    fast = row("fast", [f"{folder}/0", f"{folder}/1"], prompt="")
    assert len(match_references(fast, row("base", ["seed_1/0", "seed_1/1"], prompt=""))) == pairs


def test_models_may_be_named_after_their_seeds():
    assert match_references(row("seed_2", "a", prompt=""), row("seed_1", "a", prompt="")) == {"seed_2/a": "seed_1/a"}
