"""A section can name any method with `class`, and the rows of one method show the settings in which they differ."""

from pathlib import Path

import pytest

from bench import load
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import ConfigError, PluginError
from bench.planning.grid import plan
from tests.support.commands import call

pytestmark = pytest.mark.usefixtures("workdir", "shared_imports")


SMALL = (
    "--prompts 1 --frames 16 --metrics exposure --set video.height=16 --set video.width=16 --executor serial --quiet"
)

PLUGIN = """
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="gray", title="Gray", paper="", licence="none", continues_start=False, reads_start=False)
@dataclass
class Gray:
    level: int = 10

    def generate(self, request, start):
        yield np.full((request.num_frames, request.height, request.width, 3), self.level, np.uint8)
"""


def write_profile(sections, parent="mini"):
    Path("sweep.toml").write_text(f'extends = "{parent}"\nname = "sweep"\n[methods]\n{sections}')
    return "sweep.toml"


def planned(sections, methods, parent="mini"):
    return plan(find_plugins(), load_profile(write_profile(sections, parent)), methods=methods, prompts="1")


def run(options, out="out"):
    assert call("run", *f"{SMALL} {options} --out {out}".split()) == 0


def titles(*folders, **options):
    return set(load(*folders, **options).title)


def test_section_inherits_the_settings_and_the_group_of_a_built_in_method():
    grid = planned('a = {class = "streaming_t2v", guidance_scale = 2}\nb = {class = "a", eta = 0.5}', "all")
    original = grid.methods["streaming_t2v"]
    assert original["weights"] == "mini:streaming_t2v"
    assert grid.methods["a"] == {**original, "guidance_scale": 2.0}
    assert grid.methods["b"] == {**original, "guidance_scale": 2.0, "eta": 0.5}
    assert (grid.titles["a"], grid.titles["b"], grid.sources["b"].owner) == ("a", "b", "benchmark")


def test_section_inherits_from_a_preset_and_merges_its_tables():
    section = 'a = {class = "wan22_ti2v_5b", conditioning = "nothing", arguments.guidance_scale = 1.5}'
    grid = planned(section, "wan22_ti2v_5b,a", parent="modern")
    preset = grid.methods["wan22_ti2v_5b"]
    assert grid.methods["a"]["arguments"] == {**preset["arguments"], "guidance_scale": 1.5}
    assert [source.info.continues_start for source in map(grid.sources.get, grid.methods)] == [True, False]
    assert grid.titles["a"] == "a"


def test_key_depends_on_the_class_even_if_the_settings_are_equal():
    settings = 'weights = "mini:streaming_t2v"'
    grids = [planned(f'a = {{class = "streaming_t2v_{name}", {settings}}}', "a") for name in ("no_cam", "no_apm")]
    assert grids[0].methods == grids[1].methods
    assert grids[0].cells[0].key != grids[1].cells[0].key


@pytest.mark.parametrize(
    ("sections", "message"),
    [
        ('a = {class = "b"}\nb = {class = "a"}', "leads back to itself"),
        ('a = {class = "streaming"}', "Did you mean streaming_t2v"),
        ('a = {class = "gray"}', "pass --plugin"),
        ('a = {class = "still", level = 1}', "methods.a: unknown setting 'level'"),
        ('a = {class = "still", title = 1}', "methods.a"),
        ('all = {class = "still"}', "already used by a group"),
    ],
)
def test_invalid_section_is_rejected(sections, message):
    with pytest.raises((ConfigError, PluginError), match=message):
        planned(sections, "a")


@pytest.mark.slow
def test_one_command_sweeps_a_plugin():
    Path("gray.py").write_text(PLUGIN)
    write_profile('dim = {class = "gray", level = 50}\nlight = {class = "gray", level = 200, title = "Light"}')
    run("--profile sweep.toml --plugin gray.py --methods gray,dim,light")
    assert titles("out") == {"Gray (level=10)", "dim (level=50)", "Light"}
    assert titles("out", methods="gray,light") == {"Gray (level=10)", "Light"}
    assert load("out").drop_duplicates("method").video.map(lambda video: Path(video).read_bytes()).nunique() == 3


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_earlier_row_shows_its_value_once_it_has_a_sibling_also_in_a_bundle():
    run("--methods truth")
    assert titles("out") == {"Rendered truth"}
    run("--methods short --set methods.short.class=truth --set methods.short.chunk=4")
    expected = {"Rendered truth (chunk=8)", "short (chunk=4)"}
    assert titles("out") == expected
    assert titles("out", methods="Rendered truth,short=Ours") == {"Rendered truth (chunk=8)", "Ours"}
    assert call("report", "out", "--bundle", "bundle.zip") == 0
    assert titles("bundle.zip") == expected


@pytest.mark.slow
def test_variants_keep_their_own_titles_and_are_selected_by_their_group():
    sections = [
        f'{name} = {{class = "truth", chunk = {len(name)}, title = "{name}!", group = "g"}}' for name in ("a", "bc")
    ]
    lines = "\n".join(sections)
    run(f"--profile {write_profile(lines)} --methods truth,g")
    assert titles("out") == {"Rendered truth", "a!", "bc!"}
    assert titles("out", methods="bc=B,g") == {"a!", "B"}
    with pytest.raises(ConfigError, match="table1: the results have no member"):
        load("out", methods="table1")


CHECKPOINT_PLUGIN = PLUGIN.replace("level: int = 10", "level: int = 10\n    checkpoint: str = ''")


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_checkpoints_with_one_file_name_get_a_row_and_a_title_each():
    """The commands replace each other, so the first two checkpoints are hidden videos."""
    Path("gray.py").write_text(CHECKPOINT_PLUGIN)
    for step in (500, 1000, 2000):
        run(f"--plugin gray.py --methods gray --set methods.gray.checkpoint=/logs/step_{step}/model.pt")
    expected = {f"Gray (checkpoint=step_{step}/model.pt)" for step in (500, 1000, 2000)}
    assert titles("out", all_runs=True) == expected
    assert set(load("out", methods="Gray (checkpoint=step_500/model.pt)").method) == {"gray_3"}
    assert call("report", "out", "--all-runs", "--bundle", "bundle.zip") == 0
    assert titles("bundle.zip") == expected


def test_rows_of_several_folders_show_their_values():
    run("--methods truth", out="first")
    run("--methods truth --set methods.truth.chunk=4", out="second")
    assert titles("first", "second") == {"Rendered truth (chunk=8)", "Rendered truth (chunk=4)"}
