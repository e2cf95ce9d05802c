"""The style phrase of a prompt, from the prompt list to the score."""

import json
from pathlib import Path

import pytest

from bench import score
from bench.config.prompt import Prompt, serialize_prompt
from bench.errors import ConfigError
from bench.inputs.prompt_lists import load_prompts
from metrics.api import StyledPrompt
from tests.conftest import golden

TEXT, STYLE = "A boat at sea, Van Gogh style", "Van Gogh style"
PROMPT_FILES = {
    "list.jsonl": json.dumps({"text": TEXT, "style": STYLE}),
    "list.csv": f'prompt,style\n"{TEXT}",{STYLE}\n',
    "VBench_full_info.json": json.dumps(
        [
            {
                "prompt_en": TEXT,
                "dimension": ["appearance_style"],
                "auxiliary_info": {"appearance_style": {"appearance_style": STYLE}},
            },
            {"prompt_en": "a red bicycle", "dimension": ["color"], "auxiliary_info": {"color": {"color": "red"}}},
        ]
    ),
}


@pytest.mark.parametrize("name", PROMPT_FILES)
def test_style_is_read_from_every_list_format(tmp_path: Path, name: str) -> None:
    (tmp_path / name).write_text(PROMPT_FILES[name])
    first, *others = load_prompts(str(tmp_path / name)).prompts
    assert isinstance(first.scored_text, StyledPrompt)
    assert (first.scored_text, first.scored_text.style) == (TEXT, STYLE)
    assert [prompt.style for prompt in others] == [""] * len(others)


def test_duplicate_prompts_merge_their_tags_and_style(tmp_path: Path) -> None:
    entries = json.loads(PROMPT_FILES["VBench_full_info.json"])[:1]
    entries.append({"prompt_en": TEXT, "dimension": ["imaging_quality"]})
    (tmp_path / "list.json").write_text(json.dumps(entries))
    (prompt,) = load_prompts(str(tmp_path / "list.json")).prompts
    assert prompt.tags == ("dimension:appearance_style", "dimension:imaging_quality")
    assert prompt.style == STYLE


def test_style_does_not_change_the_prompt_identity() -> None:
    plain, styled = Prompt("a", TEXT), Prompt("a", TEXT, style=STYLE)
    assert (plain.identity, plain.text_hash) == (styled.identity, styled.text_hash)
    assert serialize_prompt(plain.scored_text) != serialize_prompt(styled.scored_text)


def test_prompt_schedule_with_a_style_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "list.jsonl").write_text(json.dumps({"prompts": ["rain", "sun"], "style": STYLE}))
    with pytest.raises(ConfigError, match="`style` is not supported"):
        load_prompts(str(tmp_path / "list.jsonl"))


@pytest.mark.slow
def test_adding_a_style_triggers_rescoring(tmp_path: Path) -> None:
    clip = golden("metrics", "clips", "zoom.mkv")
    manifest = tmp_path / "videos.jsonl"
    options = {"metrics": "appearance_style", "profile": "mini", "out": str(tmp_path / "run"), "method": "ours"}
    options["executor"] = "serial"
    manifest.write_text(json.dumps({"path": str(clip), "prompt": TEXT}))
    before = score(manifest=str(manifest), frames=4, **options)
    assert before.value.isna().all()
    assert "the prompt has no style" in before.reason.iloc[0]
    manifest.write_text(json.dumps({"path": str(clip), "prompt": TEXT, "style": STYLE}))
    assert score(manifest=str(manifest), frames=4, **options).value.notna().all()
