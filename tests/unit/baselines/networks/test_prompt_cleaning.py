"""Prompt cleaning of OpenSora and OpenSoraPlan removes markup and leaves ordinary prompts intact."""

import json

import pytest

from baselines.networks.prompt_cleaning import clean_prompt
from baselines.opensora.method import OpenSora
from baselines.opensora_plan.method import NEGATIVE_PROMPT, OpenSoraPlan
from tests.conftest import REPOSITORY

PROMPTS = REPOSITORY / "prompts"


def bundled_prompts() -> list[str]:
    lines = [line for file in sorted(PROMPTS.glob("*.jsonl")) for line in file.read_text(encoding="utf-8").splitlines()]
    texts = [json.loads(line)["text"] for line in lines]
    return [part for text in texts for part in ([text] if isinstance(text, str) else [timed["text"] for timed in text])]


def test_opensora_plan_template_and_negative_prompt_after_cleaning() -> None:
    positive = OpenSoraPlan().prompt_template.replace("{}", "a cat walks on the beach")
    assert clean_prompt(positive) == "masterpiece , best quality , ultra-detailed , a cat walks on the beach."
    assert clean_prompt(NEGATIVE_PROMPT) == NEGATIVE_PROMPT.replace("jpeg artifacts", "artifacts")


@pytest.mark.slow
def test_ordinary_prompts_are_only_lowercased() -> None:
    texts = bundled_prompts()
    assert len(texts) > 50
    for text in [*texts, *(text + OpenSora().prompt_suffix for text in texts)]:
        assert clean_prompt(text) == clean_prompt(text, keep_chinese=True) == " ".join(text.lower().split())


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("  A Red   ball. ", "a red ball."),
        ("", ""),
        ("a dog & a cat | [wide shot] {4k} #film *soft* 1/2", "a dog a cat wide shot 4k film soft 1 2"),
        ("a &lt;b&gt; &amp;amp; c", "a ; c"),
        ("a <b>bold</b> dog", "a bold dog"),
        ("a<!-- b --> <script>c</script>caf&eacute;", "a caf\u00e9"),
        ("fox.txt", "fox. txt"),
        ("a <person> at https://a.org/b and by @someone", "a person at and by"),
        ("photo_of_a_red_fox", "photo of a red fox"),
        ("a well-known, well-lit street", "a well-known, well-lit street"),
        ("\u201chello\u201d \u2014 it\u2019s", '"hello" - it\'s'),
        ("img.png of a fox, 1920x1080, free shipping", "of a fox,"),
    ],
)
def test_cleaning_rules(text: str, expected: str) -> None:
    assert clean_prompt(text) == expected


def test_chinese_is_kept_on_request() -> None:
    text = "\u732b a cat"
    assert clean_prompt(text) == "a cat"
    assert clean_prompt(text, keep_chinese=True) == text
