"""A subclass gets its parent's settings with `based_on`, and its author learns of the settings that it misses."""

from pathlib import Path

import pytest

import bench
from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.profile import load_profile
from bench.config.subclass_review import describe_ignored_code, review_subclass
from bench.errors import PluginError
from bench.planning.grid import plan
from bench.store.store import Store

pytestmark = pytest.mark.usefixtures("workdir")


def write_subclass(parent, body="pass", *, based_on=None, decorator="@dataclass(kw_only=True)", more=""):
    cls = find_plugins().methods[parent].cls
    Path("mine.py").write_text(f"""
import dataclasses
from dataclasses import dataclass, field
from generators.api import method
from {cls.__module__} import {cls.__name__} as Parent

DETAILS = dict(paper=Parent.info.paper, licence="none", continues_start=Parent.info.continues_start)

@method(name="mine", title="Mine", based_on={parent if based_on is None else based_on!r}, **DETAILS)
{decorator}
class Mine(Parent):
    {body}
{more}""")


def resolve(name, profile="mini", *overrides):
    """Return a method's settings, and the messages on them."""
    catalog, settings = find_plugins(["mine.py"]), load_profile(profile, overrides)
    resolved = plan(catalog, settings.with_metrics([]), methods=name, prompts="1").methods[name]
    arguments = (catalog.with_sections(settings.methods).methods[name], settings, resolved)
    return resolved, [*review_subclass(*arguments), *describe_ignored_code(*arguments)]


@pytest.mark.parametrize("profile", ["mini", "paper"])
@pytest.mark.parametrize("parent", PAPER_MODELS)
def test_an_unchanged_subclass_has_its_parents_settings(parent, profile):
    write_subclass(parent)
    expected, _ = resolve(parent, profile)
    assert resolve("mine", profile) == (expected, [])
    methods = find_plugins(["mine.py"]).with_sections(load_profile(profile).methods).methods
    for name in ("continues_start", "follows_prompts"):
        assert getattr(methods["mine"].info, name) == getattr(methods[parent].info, name)


@pytest.mark.slow
@pytest.mark.parametrize("parent", PAPER_MODELS)
def test_an_unchanged_subclass_generates_its_parents_video(parent):
    write_subclass(parent)
    bench.run(
        f"{parent},mine", prompts="1", frames=20, metrics="scuts", plugins="mine.py", out="out", executor="processes"
    )
    store = Store("out")
    first, second = (b"".join(map(bytes, store.frames(record))) for record in store.records_without_series())
    assert first == second


def test_declared_defaults_rank_between_the_parents_section_and_the_own():
    write_subclass("opensora", 'dtype: str = "float32"; num_inference_steps: int = 30; guidance_scale: float = 2.0')
    overrides = ["opensora.num_inference_steps=4", "opensora.fps=12", "mine.guidance_scale=3"]
    settings, _ = resolve("mine", "paper", *(f"methods.{override}" for override in overrides))
    names = ("dtype", "num_inference_steps", "guidance_scale", "fps")
    assert [settings[name] for name in names] == ["float32", 30, 3, 12]


def test_a_declared_table_is_merged_with_the_parents_section():
    write_subclass("svd", 'arguments: dict = field(default_factory=lambda: {"decode_chunk_size": 1})')
    expected = resolve("svd")[0]["arguments"] | {"decode_chunk_size": 1}
    assert resolve("mine")[0]["arguments"] == expected


CHILD = """
@method(name="child", title="Child", based_on="{}", **DETAILS)
@dataclass
class Child(Mine):
    pass
"""


def test_settings_pass_on_to_a_further_subclass_and_to_a_variant():
    write_subclass("streaming_t2v", "eta: float = 0.5", more=CHILD.format("mine"))
    overrides = ("methods.mine.vae_batch=2", "methods.variant.class=child")
    expected = resolve("streaming_t2v")[0] | {"eta": 0.5, "vae_batch": 2}
    assert resolve("child", "mini", *overrides) == resolve("variant", "mini", *overrides) == (expected, [])


def test_based_on_must_name_a_parent():
    write_subclass("svd", based_on="SVD")
    with pytest.raises(PluginError, match='Write based_on="svd"'):
        find_plugins(["mine.py"])


def test_without_based_on_the_settings_stay_and_a_note_names_those_that_differ():
    write_subclass("opensora", "num_inference_steps: int = 3", based_on="")
    settings, (note,) = resolve("mine", "paper")
    assert settings["dtype"] == "float16"
    assert '[methods.opensora]: dtype. To inherit them, add based_on="opensora"' in note
    assert resolve("mine", "paper", "methods.mine.dtype=float32")[1] == []


def test_the_note_names_the_nearest_parent():
    write_subclass("streaming_t2v", more=CHILD.format(""))
    _, (note,) = resolve("child")
    assert 'based_on="mine"' in note


@pytest.mark.parametrize(
    ("body", "decorator", "line"),
    [
        ("eta = 0.5", "@dataclass", "eta: float = 0.5"),
        ("eta = 1.0", "@dataclass", "eta: float = 1.0"),  # The parent's default, but not its section's value.
        ('blending = "paper"', "@dataclass", "blending: str = 'paper'"),
        ("eta: float = 0.5", "", "eta: float = 0.5"),
        ("eta: float = field(default=0.5)", "", "eta: float = 0.5"),
    ],
)
def test_an_ignored_value_gets_the_line_that_applies_it(body, decorator, line):
    write_subclass("streaming_t2v", body, decorator=decorator)
    settings, (warning,) = resolve("mine")
    assert settings == resolve("streaming_t2v")[0]
    assert f"`{line}`" in warning
    assert ("@dataclass" in warning) == (not decorator)
    write_subclass("streaming_t2v", line)
    corrected, messages = resolve("mine")
    assert corrected != settings
    assert messages == []


@pytest.mark.parametrize(
    "body",
    ["long_term = True", "scale: int = 2", "eta = 0", "eta = 0.5\n    def __post_init__(self): self.eta = Mine.eta"],
)
def test_an_attribute_that_takes_effect_is_accepted(body):
    write_subclass("streaming_t2v", body, decorator="")
    assert resolve("mine")[1] == []


@pytest.mark.usefixtures("shared_imports")
@pytest.mark.parametrize(("command", "code"), [("check mine.py", 3), ("run --plugin mine.py --methods mine", 2)])
def test_the_commands_refuse_an_ignored_value(run_command, command, code):
    write_subclass("pan", "speed = 7")
    output = run_command(command, code=code)
    assert "Mine.speed would be ignored" in output.out + output.err
    assert not Path("results").exists()


@pytest.mark.parametrize(
    ("parent", "parameters", "more", "problem"),
    [
        ("svd", "frames, start", "", ""),
        ("svd", "frames", "", "must take (self, frames, start)"),
        ("pan", "frames, start", "", "would never be called"),
        ("pan", "frames", "def generate(self, request, start): yield self.prepare_conditioning(start.frames)", ""),
    ],
)
def test_an_override_that_the_model_cannot_call_is_refused(parent, parameters, more, problem):
    write_subclass(parent, f"def prepare_conditioning(self, {parameters}): return frames\n    {more}")
    assert [problem in message for message in resolve("mine")[1]] == [True] * bool(problem)


def test_a_setting_decides_instead_of_an_attribute():
    write_subclass("pan", "speed = 7")
    settings, messages = resolve("mine", "mini", "methods.mine.speed=3")
    assert (settings["speed"], messages) == (3, [])


@pytest.mark.usefixtures("without_downloaded_weights")
def test_the_plan_and_fetch_know_the_parents_weights(run_command, monkeypatch):
    write_subclass("dynamicrafter_xl")
    fetched = []
    monkeypatch.setattr("generators.weights.download.fetch_weights", lambda weights, folder: fetched.append(weights))
    needs = []
    for name in ("dynamicrafter_xl", "mine"):
        fetched.clear()
        run_command("fetch", name, "--plugin", "mine.py")
        printed = run_command("run", "--methods", name, "--plugin", "mine.py", "--profile", "paper", "--dry-run").out
        lines = [line for line in printed.splitlines() if line.startswith(("download:", "time:"))]
        assert fetched
        assert len(lines) == 2
        needs.append([*fetched, *lines])
    assert needs[0] == needs[1]


def test_a_mixin_may_hide_the_parents_fields():
    classes = """
import numpy as np

@dataclass
class Logs:
    _cache: dict = field(default_factory=lambda: {"a": np.zeros(2)}, init=False)
    sizes: tuple = (1, (2, 3))

@method(name="child", title="Child", **DETAILS)
class Child(Logs, Parent):
    _cache = {"a": np.ones(2)}
    sizes = (1, (2, 3))
"""
    write_subclass("pan", more=classes)
    assert resolve("child") == ({"sizes": (1, (2, 3))}, [])


def test_an_ignored_value_is_refused_with_a_command_that_applies_it(run_command):
    write_subclass("streaming_t2v", "guidance_scale = 3.5")
    output = run_command("run --plugin mine.py --methods mine --prompts 1 --dry-run", code=2)
    command = output.err.rpartition("python -m bench ")[2]
    assert "methods.mine.guidance_scale=3.5" in command
    run_command(command)
