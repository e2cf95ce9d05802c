"""A protocol selects some prompts of a longer list, for generating and for scoring."""

import re
from collections.abc import Iterable
from pathlib import Path

import pytest

from bench.config.profile import load_profile
from bench.config.prompt import prompts_fingerprint
from bench.config.protocol import VideoRequirements, get_requirements
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.known_lists import load_known_lists
from bench.planning.prompt_selection import choose_prompts

PROMPTS = [f"a {animal} runs" for animal in ("fox", "dog", "cat", "elk", "hen", "yak", "pig", "ram")]
LINES = (0, 3, 6)
SELECTED = [PROMPTS[line] for line in LINES]
REQUIREMENTS = VideoRequirements(selected_from=prompts_fingerprint(PROMPTS), selected_lines=LINES)


@pytest.fixture
def prompt_file(tmp_path: Path) -> str:
    (tmp_path / "prompts.txt").write_text("\n".join(PROMPTS))
    return str(tmp_path / "prompts.txt")


def test_run_selects_only_from_the_list_of_the_protocol(prompt_file: str) -> None:
    selection = {"table.asked.selected_from": REQUIREMENTS.selected_from, "table.asked.selected_lines": LINES}
    profile = load_profile("rolling-forcing", selection)
    assert [prompt.text for prompt in choose_prompts(prompt_file, profile).prompts] == SELECTED
    assert len(choose_prompts(prompt_file, load_profile("rolling-forcing")).prompts) == len(PROMPTS)


@pytest.mark.parametrize(
    ("names", "expected"),
    [
        pytest.param(range(3), SELECTED, id="numbered by the selection"),
        pytest.param(LINES, SELECTED, id="numbered by the whole list"),
        pytest.param(SELECTED, SELECTED, id="named by prompt"),
        pytest.param("abc", SELECTED, id="in the order of the selection"),
        pytest.param((0, 4, 7), [PROMPTS[0], PROMPTS[4], PROMPTS[7]], id="other lines of the whole list"),
        pytest.param(range(8), SELECTED, id="all prompts"),
        pytest.param(range(4), PROMPTS[:4], id="the first prompts of the whole list"),
        pytest.param(PROMPTS[:3], PROMPTS[:3], id="as many other prompts"),
    ],
)
def test_score_pairs_videos_with_the_selection(
    names: Iterable[int | str], expected: list[str], prompt_file: str, tmp_path: Path
) -> None:
    (tmp_path / "model").mkdir()
    for name in names:
        (tmp_path / "model" / f"{name}-0.mp4").write_bytes(b"video")
    videos = collect([str(tmp_path / "model")], prompt_file, "", requirements=REQUIREMENTS)
    assert [video.prompt for video in videos] == expected


def test_rolling_forcing_selects_200_of_the_extended_moviegen_prompts() -> None:
    requirements = get_requirements(load_profile("rolling-forcing").table)
    known = {known.sha256: known for known in load_known_lists()}
    assert known[requirements.selected_from].name == "MovieGen, extended by Self-Forcing"
    (accepted,) = requirements.prompts
    assert len(set(requirements.selected_lines)) == len(known[accepted].short_hashes) == requirements.number == 200


@pytest.mark.parametrize(("numbers", "names"), [(LINES, ""), (range(6), ""), (range(12), "AABB"), ((21, 23, 24), "*")])
def test_only_the_chosen_pairing_must_have_one_reading(numbers, names, prompt_file, tmp_path, capsys):
    (tmp_path / "model").mkdir()
    for number in numbers:
        (tmp_path / "model" / f"{number}.mp4").touch()
    if names:
        with pytest.raises(ConfigError, match=f"--names '?{re.escape(names)}"):
            collect([str(tmp_path / "model")], prompt_file, "", requirements=REQUIREMENTS)
    assert collect([str(tmp_path / "model")], prompt_file, "", names=names, requirements=REQUIREMENTS)
    assert "warning" not in capsys.readouterr().err
