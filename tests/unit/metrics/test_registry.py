"""Tests for declaring a metric with `@metric` and registering a built-in one in `metrics/cards`."""

import importlib
import pkgutil
import shutil
import subprocess
import sys

import pytest

import metrics
from bench.config.catalog import find_plugins
from metrics import BUILT_IN, MetricError, MetricInfo, metric
from metrics.cards import QUESTIONS, load_cards
from tests.conftest import REPOSITORY

NEW_CARD = """
class = "metrics.sharpness:Sharpness"
title = "Sharpness"
text = "Text."
formula = "Formula."
source = "Ours."
range = "0 to 1."
advice = "Advice."

[[validation]]
title = "edge strength"
settings = { size = "$flow_size" }
"""

NEW_METRIC = """
from dataclasses import dataclass
from metrics.api import metric

@metric(name="sharpness", title="Sharpness", unit="", better="higher", version="1")
@dataclass
class Sharpness:
    size: int = 0
"""


def declare(**overrides):
    arguments = {"name": "example", "title": "Example", "unit": "px", "better": "lower", "version": "1"}
    return metric(**arguments | overrides)(type("Example", (), {})).info


def test_every_metric_class_has_a_card_and_every_card_has_a_class():
    declared = {}
    for module in pkgutil.walk_packages(metrics.__path__, "metrics."):
        for value in vars(importlib.import_module(module.name)).values():
            if isinstance(value, type) and isinstance(vars(value).get("info"), MetricInfo):
                declared[value.info.name] = f"{value.__module__}:{value.__name__}"
    assert declared == BUILT_IN


def test_every_metric_has_one_display_title_that_no_other_metric_or_model_has():
    cards = load_cards()
    assert [name for name, card in cards.items() if not card.title.startswith(card.display_title)] == []
    titles = [card.display_title for card in cards.values()]
    assert len(set(titles)) == len(titles)
    assert set(titles).isdisjoint(plugin.info.title for plugin in find_plugins().methods.values())


@pytest.mark.parametrize("question", QUESTIONS)
def test_a_question_has_at_most_one_first_choice(question):
    assert sum(card.first_choice for card in load_cards().values() if card.question == question) <= 1


def test_validation_names_are_unique_and_reuse_only_scores_of_the_same_metric():
    names = [spec.name for card in load_cards().values() for spec in card.validation]
    assert len(names) == len(set(names))
    for card in load_cards().values():
        computed = {spec.name for spec in card.validation if not spec.score_from}
        assert {spec.score_from or spec.name for spec in card.validation} == computed


@pytest.mark.slow
def test_one_new_card_registers_describes_and_validates_a_metric(tmp_path):
    package = shutil.copytree(REPOSITORY / "metrics", tmp_path / "metrics")
    (package / "sharpness.py").write_text(NEW_METRIC)
    with (package / "cards" / "sharpness.toml").open("w", encoding="utf-8") as cards:
        cards.write(NEW_CARD)
    code = (
        "from bench.validation.metrics_under_test import MEASUREMENTS, create_metrics\n"
        "from metrics.cards import load_cards\n"
        "from metrics.registry import resolve_metrics\n"
        "print(resolve_metrics(['sharpness'])['sharpness'], load_cards()['sharpness'].advice)\n"
        "print(create_metrics()['sharpness'], [(m.title, m.better) for m in MEASUREMENTS if m.metric == 'sharpness'])"
    )
    process = subprocess.run([sys.executable, "-c", code], cwd=tmp_path, capture_output=True, text=True, check=True)
    assert process.stdout.splitlines() == [
        "Sharpness(size=0) Advice.",
        "Sharpness(size=128) [('edge strength', 'higher')]",
    ]


@pytest.mark.parametrize(
    ("reads", "stored", "inputs"),
    [
        ("", "", set()),
        ("fps", "fps", {"fps"}),
        ("prompt, fps", "prompt, fps", {"prompt", "fps"}),
        ("fps, reference", "fps, reference", {"fps", "reference"}),
        ({"fps", "prompt"}, "prompt, fps", {"prompt", "fps"}),
        ((), "", set()),
    ],
)
def test_reads_accepts_strings_and_collections(reads, stored, inputs):
    info = declare(reads=reads)
    assert (info.reads, info.inputs, info.needs_reference) == (stored, inputs, "reference" in inputs)


def test_inputs_are_not_matched_by_substring():
    assert "prompt" not in MetricInfo("example", "Example", "px", "lower", "1", reads="no_prompt").inputs


@pytest.mark.parametrize(
    "overrides", [{"name": "Two Words"}, {"better": "up"}, {"reads": "prompts"}, {"reads": ["seed"]}, {"reads": None}]
)
def test_invalid_declaration_is_a_metric_error_and_a_value_error(overrides):
    with pytest.raises(MetricError, match=next(iter(overrides))) as raised:
        declare(**overrides)
    assert isinstance(raised.value, ValueError)


def test_the_decorator_rejects_an_invalid_direction() -> None:
    with pytest.raises(ValueError, match="better must be one of lower, higher, neither, not 'up'"):
        metric(name="x", title="X", unit="px", better="up", version="1")  # type: ignore[arg-type]
