"""Run the README's two commands with every default model, using the toy weights and few steps."""

import dataclasses
from pathlib import Path

import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.store.store import Store
from tests.support.commands import call

STEPS = {"opensora_plan": 4, "seine": 2}
"""The minimum number of solver steps, for methods that have one."""


def few_steps() -> list[str]:
    """Return overrides that reduce every default method to the fewest solver steps."""
    catalog, profile = find_plugins(), load_profile("mini")
    settings = ["first_chunk.num_inference_steps=2"]
    for name in catalog.choose_methods("all", profile.run.also):
        fields = {field.name for field in dataclasses.fields(catalog.methods[name].cls)}
        own = profile.methods.get(name, {})
        if "num_inference_steps" in fields:
            settings.append(f"methods.{name}.num_inference_steps={STEPS.get(name, 1)}")
        elif "num_inference_steps" in own.get("arguments", {}):
            settings.append(f"methods.{name}.arguments.num_inference_steps=1")
    return [word for setting in settings for word in ("--set", setting)]


@pytest.mark.usefixtures("blank_figures")
def test_every_default_model_is_generated_and_reported(tmp_path: Path) -> None:
    out = str(tmp_path / "run")
    size = ["--prompts", "1", "--frames", "20", "--metrics", "scuts,clip", "--executor", "serial"]
    assert call("run", "--methods", "all", *size, *few_steps(), "--out", out) == 0
    rows = {record.method: (record.status, record.reason) for record in Store(out).records()}
    assert set(rows) == set(find_plugins().choose_methods("all", load_profile("mini").run.also))
    assert set(rows.values()) == {("ok", "")}
    assert call("report", "--out", out) == 0
    page = (tmp_path / "run" / "report" / "index.html").read_text(encoding="utf-8")
    assert all(record.title in page for record in Store(out).records())
