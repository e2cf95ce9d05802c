"""Videos are paired with prompts by their file names, either correctly or not at all."""

import random
from collections.abc import Callable, Sequence

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.errors import ConfigError
from bench.inputs.pairing import Pairing, PromptList, VideoNames, pair_videos

Names = Callable[[str, int, int, random.Random], str]
"""A function that builds a video name from its prompt, line number, sample index and a random source."""


def pair_names(names: Sequence[str], prompts: Sequence[str], ids: Sequence[int] = (), pattern: str = "") -> Pairing:
    cells = [{"id": str(number)} for number in ids]
    return pair_videos(VideoNames("ours", tuple(names)), PromptList("list", prompts, cells), pattern)


def stamp(rng: random.Random) -> str:
    return f"2025{rng.randint(1, 12):02}{rng.randint(1, 28):02}_{rng.randint(0, 23):02}{rng.randint(0, 59):02}11"


def with_text(cut: int) -> dict[str, Names]:
    """Return the schemes that write the first `cut` characters of a prompt."""
    return {
        "text and sample": lambda text, line, sample, rng: f"{text[:cut].replace('/', '')}-{sample}",
        "rank, text, sample, weights": lambda text, line, sample, rng: (
            f"rank{rng.randint(0, 7)}-{text[:cut].replace('/', '_')}-{sample}_ema"
        ),
        "size, text, time": lambda text, line, sample, rng: (
            f"t2v-1.3B_832*480_1_1_{text.replace(' ', '_').replace('/', '_')[:cut]}_{stamp(rng)}"
        ),
        "time, seed, text": lambda text, line, sample, rng: (
            f"2025-03-{rng.randint(1, 28):02}-10-{rng.randint(0, 59):02}-11_seed{sample}_{text[:cut].replace('/', '')}"
        ),
        "text and clock": lambda text, line, sample, rng: (
            f"{text[:cut].replace(' ', '_').replace('/', '_')}_{rng.randint(0, 23):02}_45_02_{rng.randint(0, 999999)}"
        ),
        "line and text": lambda text, line, sample, rng: f"{line:04}_{text[:cut].replace('/', ' ')}_{sample}",
    }


BY_NUMBER: dict[str, Names] = {
    "line and sample": lambda text, line, sample, rng: f"{line}-{sample}_ema",
    "rank, line and sample": lambda text, line, sample, rng: f"rank{rng.randint(0, 7)}-{line}-{sample}_regular",
    "from one": lambda text, line, sample, rng: f"video_{line + 1:04}_{sample}",
    "seed first": lambda text, line, sample, rng: f"seed{sample}_prompt{line}",
    "sample first": lambda text, line, sample, rng: f"s{sample}_p{line}",
    "line only": lambda text, line, sample, rng: f"{line:05}-{sample}",
}

TEXT = "a cat dog red blue sleeps runs over snow 3 24 é naïve 猫 が 走る Привет and/or it's — , . the"
WORDS = st.sampled_from(TEXT.split())
PROMPTS = st.lists(
    st.lists(WORDS, min_size=1, max_size=30).map(" ".join).filter(lambda text: any(map(str.isalpha, text))),
    min_size=2,
    max_size=12,
)


def written(prompts: Sequence[str], scheme: Names, samples: int, seed: int) -> dict[str, str]:
    """Return prompts by the names of their videos, shuffled; a later video replaces one of the same name."""
    rng = random.Random(seed)
    files = {scheme(text, line, sample, rng): text for line, text in enumerate(prompts) for sample in range(samples)}
    names = list(files)
    rng.shuffle(names)
    return {name: files[name] for name in names}


def find_mispaired(names: Sequence[str], files: dict[str, str], prompts: Sequence[str]) -> list[tuple[str, str]]:
    """Return the names that are paired with a wrong prompt. Rejected and uninformative names do not count."""
    try:
        pairing = pair_names(names, prompts)
    except ConfigError:
        return []
    return [(name, text) for name, text in zip(names, pairing.texts, strict=True) if files[name] != text]


@pytest.mark.slow
@settings(max_examples=300)
@given(PROMPTS, st.integers(12, 120), st.data())
def test_no_video_gets_the_prompt_of_another(prompts: list[str], cut: int, data: st.DataObject) -> None:
    schemes = with_text(cut) | BY_NUMBER
    scheme = schemes[data.draw(st.sampled_from(sorted(schemes)))]
    files = written(prompts, scheme, data.draw(st.integers(1, 3)), data.draw(st.integers(0, 99)))
    names = data.draw(st.lists(st.sampled_from(sorted(files)), min_size=1, unique=True))
    assert find_mispaired(names, files, prompts) == []


def test_truncated_name_matches_every_prompt_with_that_prefix() -> None:
    """Punctuation collapses into one dash, so other names contain more of their prompts."""
    prompts = ["skyscrapers — restaurants", "a man in red armor is singing", "a man in red armor flying"]
    slugs = ["-".join(text.replace("—", "").split())[:19] for text in prompts]
    assert slugs[1:] == ["a-man-in-red-armor-"] * 2
    with pytest.raises(ConfigError, match="which start with the same words"):
        pair_names([f"{slugs[0]}_0", f"{slugs[1]}_0"], prompts)


def test_prompts_that_differ_only_in_case_or_punctuation_are_distinguished() -> None:
    prompts = [
        "the bund, oil painting",
        "the bund, oil painting.",
        "The bund, oil painting",
        f"a boat{' and a boat' * 5}",
    ]
    pairing = pair_names([f"{text.replace(' ', '_')}-0" for text in reversed(prompts)], prompts)
    assert pairing.texts == tuple(reversed(prompts))


TEXTS = ["a long road", "this cake is the best", "an owl", *(f"text {letter}" for letter in "abcdefg")]


@pytest.mark.parametrize(
    ("names", "count", "lines"),
    [
        ([f"{line:04}-seed{seed}" for line in range(5) for seed in (0, 1)], 10, (0, 0, 1, 1, 2, 2, 3, 3, 4, 4)),
        ([f"{line}_sample{sample}" for line in (0, 1) for sample in (0, 1)], 4, (0, 0, 1, 1)),
        ([f"rank{line % 2}-{line}-seed{seed}" for line in (0, 1) for seed in (0, 1)], 4, (0, 0, 1, 1)),
        (["rank0-0-0_ema", "rank0-2-0_ema", "rank0-4-0_ema"], 6, (0, 2, 4)),
        (["rank0_clip_0", "rank0_clip_2", "rank0_clip_4"], 6, (0, 2, 4)),
        (["0", "2", "4"], 6, (0, 2, 4)),
        (["ours_long_1", "ours_long_2", "ours_long_3"], 3, (0, 1, 2)),
        ([f"{line:06}_{seed}" for line in range(3) for seed in (0, 1)], 6, (0, 0, 1, 1, 2, 2)),
        ([f"{line}-{seed}_ema" for line in range(3) for seed in (0, 1)], 6, (0, 0, 1, 1, 2, 2)),
        ([f"batch_{line}_seed42" for line in range(9)], 10, (*range(9),)),
        ([f"set{line}_seed{seed}" for line in range(4) for seed in (0, 1)], 10, (0, 0, 1, 1, 2, 2, 3, 3)),
        (["ComfyUI_00004_", "ComfyUI_00005_", "ComfyUI_00006_"], 6, (3, 4, 5)),
        (["video_1", "video_2", "video_4", "video_5"], 5, (0, 1, 3, 4)),
        (["clip (1)", "clip (3)"], 3, (0, 2)),
        ([f"long_{line}" for line in range(9)], 10, (*range(9),)),
    ],
)
def test_names_with_model_names_and_incomplete_runs_are_paired(
    names: list[str], count: int, lines: tuple[int, ...]
) -> None:
    assert pair_names(names, TEXTS[:count]).texts == tuple(TEXTS[line] for line in lines)


@pytest.mark.parametrize(
    ("names", "count", "pattern", "lines"),
    [
        (["the_best_1", "the_best_2", "the_best_3"], 3, "the_best_{n}", (0, 1, 2)),
        ([f"{line}_{seed}" for line in range(3) for seed in (0, 1)], 6, "{n0}_{seed}", (0, 0, 1, 1, 2, 2)),
        ([f"{line // 3}_{line % 3}" for line in range(8)], 8, "*", (*range(8),)),
        ([f"gpu{line // 4}_{line % 4}_seed{line}" for line in range(4)], 4, "gpu{_}_{n0}_seed{seed}", (*range(4),)),
        (["x1-a long r", "x2-an owl"], 3, "x{_}-{prompt}", (0, 2)),
        (["1-0", "2-0"], 3, "{n}-{seed}", (0, 1)),
    ],
)
def test_ambiguous_names_are_rejected_and_resolved_by_a_pattern(
    names: list[str], count: int, pattern: str, lines: tuple[int, ...]
) -> None:
    if "prompt" not in pattern and "gpu" not in pattern:
        with pytest.raises(ConfigError, match="add the file names to the list"):
            pair_names(names, TEXTS[:count])
    pairing = pair_names(names, TEXTS[:count], pattern=pattern)
    assert pairing.texts == tuple(TEXTS[line] for line in lines)
    assert bool(pairing.seeds and pairing.seeds[0]) == ("{seed}" in pattern)


@pytest.mark.parametrize(
    ("pattern", "sentence"),
    [
        ("clip_{n}", "does not match 'x_1'"),
        ("x_{number}", r"Use \{n\}, \{n0\} or \{prompt\}"),
        ("x_{_}", r"Use \{n\}, \{n0\} or \{prompt\}"),
        ("x_{n}", "'x_4' refers to prompt 4, but the list has 3 prompts"),
        ("*", "3 prompts for 2 videos"),
    ],
)
def test_non_matching_pattern_is_rejected(pattern: str, sentence: str) -> None:
    with pytest.raises(ConfigError, match=sentence):
        pair_names(["x_1", "x_4"], TEXTS[:3], pattern=pattern)


@pytest.mark.parametrize("part", ["gpu", "rank", "worker", "batch", "chunk"])
@pytest.mark.parametrize(("videos", "numbers"), [(11, []), (12, range(12))])
def test_numbering_that_restarts_in_each_part_is_rejected(part: str, videos: int, numbers: Sequence[int]) -> None:
    with pytest.raises(ConfigError, match="add the file names to the list"):
        pair_names(
            [f"{part}{line // 4}_{line % 4}" for line in range(videos)], [f"text {n}" for n in "abcdefghijkl"], numbers
        )


def test_number_in_a_model_name_is_not_a_prompt_id() -> None:
    with pytest.raises(ConfigError, match="file names do not identify the prompts"):
        pair_names([f"wan2_1_{number:05}" for number in (1, 2, 3)], ["a cat", "a dog", "an owl"], [2, 1, 0])


def test_repeated_prompts_mean_samples_not_batches() -> None:
    pairing = pair_names([f"{line}_{sample}" for line in (0, 1) for sample in (0, 1)], ["a cat", "a dog"] * 2)
    assert pairing.texts == ("a cat", "a cat", "a dog", "a dog")


@pytest.mark.parametrize("listed", ["abcabc", "aabbcc"])
@pytest.mark.parametrize("videos", [4, 5, 6])
@pytest.mark.parametrize("numbers", [[], range(6)])
def test_list_with_one_line_per_seed_is_paired(listed: str, videos: int, numbers: Sequence[int]) -> None:
    prompts = [f"text {letter}" for letter in listed]
    pairing = pair_names([f"{line:03}_{seed}" for line in range(3) for seed in (0, 1)][:videos], prompts, numbers)
    assert "".join(text[-1] for text in pairing.texts) == "aabbcc"[:videos]


def test_zero_based_list_with_one_based_names_is_rejected() -> None:
    prompts = [f"text {letter}" for letter in "abcdefghijkl"]
    with pytest.raises(
        ConfigError, match="could have the prompt 'text b' by the number in their names, from 0, and 'text a'"
    ):
        pair_names([f"ComfyUI_{number:05}_" for number in range(1, 7)], prompts, range(12))


def test_numbering_that_restarts_on_each_machine_is_rejected() -> None:
    with pytest.raises(ConfigError, match="file names do not identify the prompts"):
        pair_names(["gpu0_0_seed7", "gpu0_1_seed8", "gpu1_0_seed9", "gpu1_1_seed5"], TEXTS[:4])


def test_number_distinguishes_prompts_with_the_same_prefix() -> None:
    prompts = ["a cat on a sofa sleeps", "a cat on a sofa eats", "an owl"]
    pairing = pair_names([f"{line:04}_{text[:15]}_7" for line, text in enumerate(prompts)], prompts)
    assert (pairing.texts, pairing.seeds) == (tuple(prompts), ("7",) * 3)


def test_truncated_names_without_punctuation_and_digits_are_paired() -> None:
    prompts = [
        "A stylish woman strolls down a bustling street",
        "Extraordinarily beautiful mountainous landscapes",
        "In 1950, 1960, 1970, 1980: an old man and a dog walk home alone",
    ]
    slugs = ["-".join("".join(c if c.isalpha() else " " for c in text.lower()).split())[:38] for text in prompts]
    assert pair_names(slugs, prompts) == Pairing(tuple(prompts), (), "the prompts in their names")


def test_names_may_be_line_numbers_of_a_list_with_other_ids() -> None:
    assert pair_names(["0", "1", "2"], TEXTS[:3], [17, 5, 230]).texts == tuple(TEXTS[:3])


def test_suggested_list_line_has_the_most_likely_prompt() -> None:
    with pytest.raises(ConfigError, match=r"bedroom\.mp4\|children in a bedroom"):
        pair_names(["bedroom", "dog"], ["a dog runs", "children in a bedroom", "bikes in a street"])


@pytest.mark.parametrize(("first_batch", "first_index"), [(0, 0), (1, 1), (1, 0)])
def test_partial_last_batch_is_paired(first_batch: int, first_index: int) -> None:
    names = [f"{line // 4 + first_batch}_{line % 4 + first_index}" for line in range(10)]
    assert pair_names(names, TEXTS).texts == tuple(TEXTS)


@pytest.mark.parametrize(
    "template",
    [
        "20250301_10{}722",
        "20250301_10{}7",
        "2025-03-01_10-{}7-22.791931",
        "output_173000000{}.37",
        "2025-03-01_10-{}7-22",
        "wan_20250301-10{}722",
        "20250301_10{0}722_{0}31",
        "v2_20250301T10{}722",
    ],
)
def test_dates_with_times_give_the_order(template: str) -> None:
    assert pair_names([template.format(minute) for minute in (0, 2, 5)], TEXTS[:3]).texts == tuple(TEXTS[:3])


def test_a_counter_that_continues_from_an_earlier_run_gives_the_order() -> None:
    assert pair_names(["video17", "video18", "video19"], TEXTS[:3]).texts == tuple(TEXTS[:3])
