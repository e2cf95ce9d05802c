"""Without a prompt list, file names give prompts and samples, and samples never count as prompts."""

import pytest

from bench.errors import ConfigError
from bench.inputs.result_files.samples_in_names import (
    Sample,
    align_prompts,
    describe_shifted_numbers,
    number_samples,
    read_names,
)

TEXTS = ("A fox runs", "Line 5 stops, at last", "An owl")


def read_samples(model, names, pattern=""):
    return number_samples(read_names(model, names, pattern))


@pytest.mark.parametrize(
    "form",
    [
        "{text}-{seed}",
        "{text}-{seed}_ema",
        "{text}_{seed}",
        "{text}_seed{seed}",
        "{slug}-{seed}",
        "{index:03}_{text}",
        "rank{rank}-{text}-{seed}",
        "{text}/{seed}",
        "{text}/sample_{seed}",
        "seed{seed}/{text}",
        "{n}-{seed}",
        "{n:04}_{seed}_ema",
        "rank{rank}-{n}-{seed}_ema",
        "prompt_{n}_sample_{seed}",
        "sample_{seed}_{n}",
        "seed{seed}_{n}",
        "seed{seed}/{n}",
        "step500_{n}_{seed}_480p",
        "{n}_20260301_1007{index:02}",
        "A tram passes stop {n}-{seed}",
    ],
)
def test_three_prompts_with_two_samples_are_found(form):
    videos = [(n, seed) for n in range(3) for seed in range(2)]
    names = [
        form.format(n=n, seed=seed, text=TEXTS[n], slug=TEXTS[n].replace(" ", "_"), index=index, rank=index % 4)
        for index, (n, seed) in enumerate(videos)
    ]
    samples = read_samples("ours", names)
    prompts = list(dict.fromkeys(sample.prompt for sample in samples))
    assert [(prompts.index(sample.prompt), sample.seed) for sample in samples] == videos


@pytest.mark.parametrize("form", ["{}", "{:04}", "video-{}", "ours-{}", "sample_{}", "{}-0_ema", "A tram at stop {}"])
def test_a_single_number_counts_the_prompts(form):
    assert len({sample.prompt for sample in read_samples("ours", [form.format(n) for n in range(4)])}) == 4


@pytest.mark.parametrize("form", ["fox-{}", "A fox-{}", "3_{}", "fox_seed{}"])
def test_the_samples_of_a_single_prompt_are_one_prompt(form):
    assert len({sample.prompt for sample in read_samples("ours", [form.format(n) for n in range(4)])}) == 1


def test_models_pair_by_number_or_by_text_but_not_by_the_number_in_other_texts():
    assert read_samples("a", ["0-0_ema", "1-0_ema"]) == read_samples("b", ["video_000", "video_001"])
    texts = align_prompts(
        {"a": read_samples("a", ["a_fox", "an_owl"]), "b": read_samples("b", ["A fox-0", "An owl-0"])}
    )
    assert texts["a"] == texts["b"] == [("A fox", 0), ("An owl", 0)]
    trams, buses = (read_samples("a", [f"A {word} at stop {n}-0" for n in range(2)]) for word in ("tram", "bus"))
    assert set(trams).isdisjoint(buses)


@pytest.mark.parametrize(
    ("names", "pattern"),
    [(["0_0", "1_0", "2_1", "3_1"], "{_}_{n0}"), (["0_0_0", "0_0_1", "1_1_0", "1_1_1"], "{n0}_{_}")],
)
def test_ambiguous_numbers_need_a_pattern(names, pattern):
    with pytest.raises(ConfigError, match="--names"):
        read_samples("ours", names)
    assert read_samples("ours", names, pattern) == [("0", 0), ("0", 1), ("1", 0), ("1", 1)]


@pytest.mark.parametrize(("numbers", "num_warnings"), [((1, 2, 3), 1), ((0, 1, 2), 0), ((1, 2), 0)])
def test_numbers_from_one_beside_numbers_from_zero_get_a_warning(numbers, num_warnings):
    samples = {"a": [Sample(str(n), 0) for n in range(3)], "b": [Sample(str(n), 0) for n in numbers]}
    assert align_prompts(samples) == samples
    assert len(list(describe_shifted_numbers(samples))) == num_warnings


@pytest.mark.parametrize("stray", ["demo", "demo_1", "A fox-0", "1", "20260301"])
@pytest.mark.parametrize("pattern", ["", "{n0}-{seed}"])
def test_a_stray_name_does_not_change_the_numbered_ones(stray, pattern):
    names = [f"{prompt}-{seed}" for prompt in range(3) for seed in (42, 43)]
    assert read_samples("ours", [stray, *names], pattern)[1:] == read_samples("ours", names)
    assert [reading.is_stray for reading in read_names("ours", [stray, *names], pattern)] == [True] + [False] * 6
    assert len(set(read_samples("ours", [stray, *names], pattern))) == 7


@pytest.mark.parametrize("form", ["video_{n}", "{text}-42", "{n}-0_ema", "{n}_{text}"])
@pytest.mark.parametrize("stray", ["demo", "7"])
def test_a_stray_name_does_not_change_other_forms(form, stray):
    names = [form.format(n=n, text=text) for n, text in enumerate(TEXTS)]
    assert read_samples("ours", [stray, *names])[1:] == read_samples("ours", names)


def test_many_stray_names_leave_plain_numbers_as_they_are():
    names = ["0-0", "1-0", "2-0", "3-0", "demo", "teaser", "trial"]
    assert [reading.prompt for reading in read_names("ours", names) if not reading.is_stray] == list("0123")


def test_a_pattern_that_fits_few_names_is_refused():
    with pytest.raises(ConfigError, match="does not match 'a'"):
        read_samples("ours", ["0-0", "a", "b"], "{n0}-{seed}")


@pytest.mark.parametrize("suffix", ["-0", "_0", "-0_ema", "-0-71500000"])
@pytest.mark.parametrize(
    "prompts",
    [
        ["a_photo_of_2_cats", "a_photo_of_3_dogs", "a_photo_of_4_owls", "a_photo_of_2_red_cats"],
        ["a_photo_of_2_cats", "a_photo_of_3_cats", "a_photo_of_2_dogs", "a_photo_of_3_dogs"],
        ["a-photo-of-2-cats", "a-photo-of-3-cats", "a-photo-of-2-dogs", "a-photo-of-3-dogs"],
        ["room_101", "room_102", "a_fox", "an_owl"],
        ["2_cats", "3_cats", "a_fox", "an_owl"],
        ["they_take_2_steps", "they_take_3_steps", "a_fox", "an_owl"],
    ],
)
def test_a_prompt_keeps_its_numbers(prompts, suffix):
    assert read_samples("ours", [prompt + suffix for prompt in prompts]) == [(prompt, 0) for prompt in prompts]


def test_variants_behind_the_sample_stay_samples_of_their_prompt():
    names = [f"{text}-0{variant}" for text in TEXTS for variant in ("_ema", "_raw")]
    assert read_samples("ours", names) == [(text, seed) for text in TEXTS for seed in range(2)]


@pytest.mark.parametrize(
    ("names", "num_prompts"),
    [
        ([*(f"red_fox_{n}" for n in range(5)), "owl_0", "owl_1"], 2),
        ([f"{text}_{n}_{variant}" for text in TEXTS for n in range(2) for variant in ("ema", "raw", "old")], 3),
        (["A fox-0_day", "A fox-0_dusk", "An owl-0_night", "An owl-0_dawn"], 2),
        (["000_A fox-0", "A fox-1", "001_An owl-0", "An owl-1"], 2),
    ],
)
def test_samples_of_unequal_form_do_not_become_prompts(names, num_prompts):
    assert len({sample.prompt for sample in read_samples("ours", names)}) == num_prompts


def test_a_stray_name_causes_no_error_among_ambiguous_numbers():
    assert len(read_samples("ours", ["clip_0_0_0", "clip_1_2_1", "clip_2_1_0", "test"])) == 4
