"""A prompt that an editor wrapped over two lines is noticed."""

from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect

pytestmark = pytest.mark.usefixtures("workdir")


BEFORE, AFTER = ["A fox runs."], ["A cook slices an onion.", "A tram climbs a street."]


def pair(lines: list[str], names: list[object], pattern: str = "") -> list[str]:
    Path("p.txt").write_text("\n".join(lines))
    Path("m").mkdir()
    for name in names:
        Path(f"m/{name}.mp4").touch()
    return [video.prompt for video in collect(["m"], "p.txt", "", names=pattern)]


@pytest.mark.parametrize(
    ("lines", "names"),
    [
        ([*BEFORE, "Waves rock small", "fishing boats.", *AFTER], [0, 1, 2, 3]),
        ([*BEFORE, "Waves rock small", "fishing boats.", *AFTER], [1, 2, 3, 4]),
        ([*BEFORE, "Waves rock small", "fishing boats.", *AFTER], ["a", "b", "c", "d"]),
        ([*BEFORE, "A view of", "Mount Fuji.", *AFTER], [f"{n}-{seed}_ema" for n in range(4) for seed in (0, 1)]),
        (["a fox runs", "waves rock the", "fishing boats", "a cook", "a tram"], [0, 1, 2, 3]),
        ([*BEFORE, "Waves rock", "boats and", "gulls.", *AFTER], [0, 1, 2, 3]),
    ],
)
def test_a_wrapped_prompt_that_explains_the_missing_videos_is_rejected(lines, names):
    with pytest.raises(ConfigError, match=r"p\.txt, line 3: .* seems to continue the previous line"):
        pair(lines, names)


@pytest.mark.parametrize(
    ("wrapped", "num_videos"),
    [
        (["Waves rock the boats.", "The camera pans left."], 4),
        (["Snow covers", "Mount Fuji."], 4),
        (["Snow covers Kyoto,", "Japan."], 4),
        (["Waves rock boats,", "and gulls circle."], 3),
        (["Waves rock small", "fishing boats."], 3),  # a partial run
    ],
)
def test_weaker_evidence_of_a_wrapped_prompt_is_rejected_with_the_pattern_that_overrules_it(wrapped, num_videos):
    with pytest.raises(ConfigError, match=r"p\.txt, line 3: .*one line; or pass --names '\{n0\}'"):
        pair([*BEFORE, *wrapped, *AFTER], list(range(num_videos)))


@pytest.mark.parametrize(
    ("middle", "names", "pattern"),
    [
        (["Waves rock small", "fishing boats."], [0, 1, 2, 3, 4], ""),  # The generator read the same five lines.
        (["Waves rock small", "fishing boats."], [0, 1, 2, 3], "{n0}"),
        (["Waves rock boats.", "Gulls circle."], [0, 1, 2, 3], ""),
        (["Waves rock boats, 4k,", "Gulls circle."], [0, 1, 2], ""),
        (["The camera follows a car.", "The camera rises."], [0, 1, 2, 3], ""),
    ],
)
def test_lists_that_fit_their_videos_are_accepted_silently(capsys, middle, names, pattern):
    lines = [*BEFORE, *middle, *AFTER]
    assert pair(lines, names, pattern) == lines[: len(names)]
    assert not capsys.readouterr().err
