"""In 0.9.0, a large model got all of its prompts, however many of the first ones it refused."""

from pathlib import Path

import pytest

import bench
from tests.support.repositories import SETTINGS, define_method, define_metric, write

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("shared_imports")]


@pytest.mark.parametrize("num_refused", [3, 7])
def test_a_method_that_refuses_its_first_prompts_gets_the_others(num_refused, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("large.toml").write_text('extends = "mini"\nname = "large"\nkeep_models_loaded = false\n')
    body = "level = {True: 100}['man' not in request.prompt]"
    write({"hosted.py": define_method("hosted", body), "level.py": define_metric()})
    prompts = [*(f"a man of {age}" for age in range(num_refused)), "a red square", "a blue square"]
    options = {"frames": 2, "metrics": "level", "plugins": ["hosted.py", "level.py"], "set": SETTINGS, "out": "out"}
    for redo in ("", "failed"):
        scores = bench.run("hosted", prompts, "large.toml", executor="serial", redo=redo, **options)
    assert scores["value"].dropna().tolist() == [100, 100]
