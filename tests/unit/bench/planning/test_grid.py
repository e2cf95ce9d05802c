import dataclasses
from pathlib import Path
from typing import Any

import cv2
import pytest
from hypothesis import given
from hypothesis import strategies as st

from bench.analysis.protocols.published_table_1 import find_published_row
from bench.config.catalog import find_plugins, load_plugin_file
from bench.config.profile import Profile, load_profile
from bench.config.settings import (
    NOT_INSTALLED,
    cache_key_settings,
    list_weight_locations,
    matches_settings,
    resolve_settings,
    score_settings,
    with_local_weights,
)
from bench.errors import ConfigError, PluginError
from bench.identity.keys import content_key
from bench.planning.grid import Grid, plan, run_name
from bench.planning.hardware import Machine
from bench.planning.prepare import note_if_too_short
from bench.planning.prompt_selection import choose_prompts
from bench.planning.readiness import list_obstacles
from generators.weights import MissingWeightsError, weights_table
from metrics import GROUPS

METHOD = """
from dataclasses import dataclass
import numpy as np
from generators.api import method

@method(name="grey", title="Grey", paper="", licence="none", continues_start=False, group="{group}")
@dataclass
class Grey:
    level: int = 128
    device: str = "cpu"
    weights_dir: str = ""

    def generate(self, request, start):
        yield np.full((request.num_frames, request.height, request.width, 3), self.level, np.uint8)
"""


@pytest.fixture
def prompts(tmp_path: Path) -> str:
    path = tmp_path / "prompts.txt"
    path.write_text("a red circle\na blue square\n")
    return str(path)


@pytest.fixture
def grey(tmp_path: Path) -> str:
    path = tmp_path / "grey.py"
    path.write_text(METHOD.format(group="table"))
    return str(path)


def profile(*overrides: str) -> Profile:
    return load_profile("mini", ['run.metrics=["scuts"]', *overrides])


def grid(file: str, prompts: str, *overrides: str, **choices: Any) -> Grid:
    options = {"methods": "grey", "prompts": prompts, "plugins": [file]} | choices
    return plan(find_plugins([file]), profile(*overrides), **options)


def keys(spec: Grid) -> list[str]:
    return [cell.key for cell in spec.cells]


def test_grid_is_method_major_and_counts_flops_once_per_method(grey: str, prompts: str) -> None:
    spec = grid(grey, prompts, methods="grey,still", seeds=[0, 1])
    assert [cell.method for cell in spec.cells] == ["grey"] * 4 + ["still"] * 4
    assert [cell.counts_flops for cell in spec.cells] == [True, False, False, False] * 2
    assert len(set(keys(spec))) == 8


def test_methods_share_first_chunks(grey: str, prompts: str) -> None:
    spec = grid(grey, prompts, methods="grey,still", seeds=[0, 1])
    assert [cell.start_key for cell in spec.cells[:4]] == [cell.start_key for cell in spec.cells[4:]]
    assert len({cell.start_key for cell in spec.cells}) == 4


SECTIONS = """
extends = "mini"
[methods.shown]
class = "command"
takes = "image"
argv = ["make", "{start_image}", "{out}"]
[methods.alone]
class = "command"
argv = ["make", "{out}"]
[methods.text]
class = "diffusers_video"
pipeline = "WanPipeline"
takes = "nothing"
"""


def test_methods_that_ignore_the_first_chunk_do_not_require_it(tmp_path: Path) -> None:
    """This depends on the settings, not the class.

    The first chunk is not generated, and its weights are not required.
    """
    file, methods = tmp_path / "mine.toml", "shown,alone,text,freenoise,freenoise_animatediff"
    file.write_text(SECTIONS)
    settings = ["methods.freenoise_animatediff.shared_start=noised", "methods.freenoise_animatediff.linear_betas=true"]
    settings.append("methods.freenoise.shared_start=none")
    catalog, profile = find_plugins(), load_profile(str(file), settings)
    needs = {cell.method: bool(cell.start_key) for cell in plan(catalog, profile, methods=methods, prompts="1").cells}
    assert needs == {"shown": True, "alone": False, "text": False, "freenoise": False, "freenoise_animatediff": True}
    lacking = load_profile(str(file), ["first_chunk.weights=hub:nobody/nothing"])
    both = plan(catalog, lacking, methods="alone,shown")
    alone, shown = (list_obstacles(name, both, Machine((), 1.0)) for name in both.methods)
    assert (alone, "nobody/nothing" in shown[0]) == ([], True)


@pytest.mark.parametrize(
    "override",
    ["methods.grey.level=3", "video.height=32", "video.num_frames=16", "first_chunk.num_frames=8", "run.threads=2"],
)
def test_settings_that_affect_frames_change_the_key(grey: str, prompts: str, override: str) -> None:
    assert not set(keys(grid(grey, prompts))) & set(keys(grid(grey, prompts, override)))


@pytest.mark.parametrize(
    "override", ["run.workers=7", "run.executor=serial", "run.weights_dir=/w", "run.prompts=long50"]
)
def test_settings_that_do_not_affect_frames_keep_the_key(grey: str, prompts: str, override: str) -> None:
    assert keys(grid(grey, prompts)) == keys(grid(grey, prompts, override))


def test_video_length_does_not_change_the_first_chunk_key(grey: str, prompts: str) -> None:
    long, short = grid(grey, prompts), grid(grey, prompts, "video.num_frames=16")
    assert [cell.start_key for cell in long.cells] == [cell.start_key for cell in short.cells]


def test_editing_a_plugin_changes_its_keys(grey: str, prompts: str) -> None:
    before = grid(grey, prompts)
    Path(grey).write_text(METHOD.format(group="table") + "# edited\n")
    assert not set(keys(before)) & set(keys(grid(grey, prompts)))


def test_same_command_gives_the_same_run_name(grey: str, prompts: str) -> None:
    name = run_name(grid(grey, prompts))
    assert (
        name == run_name(grid(grey, prompts, "run.workers=3")) == run_name(grid(grey, prompts, 'run.metrics=["clip"]'))
    )
    assert name.startswith("mini-")
    assert name != run_name(grid(grey, prompts, seeds=[5]))


@pytest.mark.parametrize(("methods", "frames", "said"), [("still,truth", 16, 1), ("still", 17, 0), ("truth", 16, 0)])
def test_videos_that_end_with_the_shared_first_chunk_are_named(methods: str, frames: int, said: int) -> None:
    catalog = find_plugins()
    notes = note_if_too_short(
        plan(catalog, load_profile("mini", [f"video.num_frames={frames}"]), methods=methods), catalog
    )
    assert len(notes) == said
    assert all("16 frames fit within" in note and "Still would generate nothing" in note for note in notes)


def test_methods_are_selected_by_group_or_name(tmp_path: Path) -> None:
    file = tmp_path / "ablation.py"
    file.write_text(METHOD.format(group="extras"))
    catalog = find_plugins([str(file)])
    assert "grey" not in catalog.choose_methods("all")
    assert {"still", "pan", "naive"} == set(catalog.choose_methods("floor")) < set(catalog.choose_methods("all"))
    assert "truth" not in catalog.choose_methods("all")
    assert "truth" in catalog.choose_methods("all", load_profile("mini").run.also)
    assert load_profile("paper").run.also == ()
    assert catalog.choose_methods("extras") == ["grey"]
    assert catalog.choose_methods("still,grey, still") == ["still", "grey"]
    with pytest.raises(
        ConfigError, match=r"unknown method 'stil'. Available: all, .*ablations, .*extras, .*. Did you mean still\?"
    ):
        catalog.choose_methods("stil")
    with pytest.raises(ConfigError, match="no method selected"):
        catalog.choose_methods(",")
    with pytest.raises(ConfigError, match=r"unknown metric 'mwae'. Available: .*mawe"):
        catalog.choose_metrics(["mwae"])


def test_metric_groups_expand_to_their_members() -> None:
    catalog = find_plugins()
    assert catalog.choose_metrics(["table1"]) == ["mawe", "scuts", "clip"]
    assert catalog.choose_metrics(["scuts", "table1", "drift"])[:4] == ["scuts", "mawe", "clip", "exposure"]
    assert catalog.choose_metrics(["all"]) == sorted({*catalog.metrics} - {"mawe_script"})
    assert set(GROUPS) >= {"table1", "drift", "vbench"}
    for group in GROUPS:
        assert set(catalog.choose_metrics([group])) == set(GROUPS[group])


def test_vbench_long_group_uses_clips_and_needs_no_other_weights() -> None:
    members = {*GROUPS["vbench-long"]}
    assert members == {"subject_consistency_long", "background_consistency_long"}
    assert all(members & {*weights.methods} for weights in weights_table() if "vbench-long" in weights.methods)


def test_settings_come_from_section_then_run_then_default(grey: str) -> None:
    (plugin,), _ = load_plugin_file(grey)
    offered = {"device": "cuda", "weights_dir": "", "dtype": "float16"}
    assert resolve_settings(plugin.cls, {"level": 7}, offered, "m") == {"level": 7, "device": "cuda", "weights_dir": ""}
    assert resolve_settings(plugin.cls, {"device": "cpu"}, offered, "m")["device"] == "cpu"
    with pytest.raises(ConfigError, match=r"unknown setting 'lvl'. Available: device, level, weights_dir"):
        resolve_settings(plugin.cls, {"lvl": 7}, {}, "m")
    with pytest.raises(ConfigError, match="level: Expected 'int'"):
        resolve_settings(plugin.cls, {"level": "high"}, {}, "m")


def test_classes_must_be_dataclasses_with_defaults() -> None:
    class Plain:
        pass

    @dataclasses.dataclass
    class Bare:
        level: int

    with pytest.raises(PluginError, match="not a dataclass"):
        resolve_settings(Plain, {}, {}, "methods.plain")
    with pytest.raises(PluginError, match="has no default"):
        resolve_settings(Bare, {}, {}, "methods.bare")


def test_wrong_sections_and_settings_stop_before_the_run(grey: str, prompts: str) -> None:
    with pytest.raises(ConfigError, match=r"unknown method in \[methods\.gray\].*set `class` to one of: command"):
        grid(grey, prompts, "methods.gray.level=3")
    with pytest.raises(ConfigError, match=r"unknown metric in \[metrics\.mwae\]"):
        grid(grey, prompts, "metrics.mwae.size=3")
    with pytest.raises(ConfigError, match="scuts: its settings raised SettingError"):
        grid(grey, prompts, "metrics.scuts.rule=newest")
    with pytest.raises(ConfigError, match="first_chunk: unknown setting 'steps'"):
        grid(grey, prompts, "first_chunk.steps=3")


@pytest.mark.parametrize("selection", ["0", "-1", "51"])
def test_impossible_numbers_of_prompts_are_refused(selection: str) -> None:
    with pytest.raises(ConfigError, match="choose 1 to 50 prompts"):
        choose_prompts(selection, profile("run.prompts=long50"))


def test_prompts_are_chosen_by_number_all_or_file(prompts: str) -> None:
    long50 = profile("run.prompts=long50", "run.num_prompts=3")
    assert len(choose_prompts("", long50).prompts) == 3
    assert len(choose_prompts("2", long50).prompts) == 2
    assert len(choose_prompts("all", long50).prompts) == 50
    assert [p.text for p in choose_prompts(prompts, long50).prompts] == ["a red circle", "a blue square"]
    labels = [choose_prompts(selection, long50).label for selection in ("", "2", "50", "all", prompts)]
    assert labels == ["first 3 of long50", "first 2 of long50", "long50", "long50", "prompts.txt"]


def test_cache_keys_omit_settings_that_do_not_affect_results() -> None:
    assert cache_key_settings({"device": "cuda:3", "weights_dir": "/w", "steps": 4}) == {"device": "cuda", "steps": 4}
    assert cache_key_settings({"weights": "mini:none_such"}) == {"weights": "mini:none_such#missing"}


def test_metric_weights_resolve_to_paths_or_give_a_fetch_hint() -> None:
    assert with_local_weights("mawe", {"flow": "dis", "size": 3}, "") == {"flow": "dis", "size": 3}
    with pytest.raises(MissingWeightsError, match="none_such"):
        with_local_weights("mawe", {"weights": "mini:none_such"}, "")
    assert list_weight_locations({"a": {"weights": "mini:x", "n": 3}, "b": {"w": "hub:y"}}) == {
        "a.weights": "mini:x",
        "b.w": "hub:y",
    }


@pytest.mark.slow
@given(st.dictionaries(st.text(), st.integers() | st.text() | st.lists(st.floats(allow_nan=False))))
def test_content_key_depends_on_content_alone(parts: dict[str, Any]) -> None:
    key = content_key(parts)
    assert len(key) == 16
    assert key == content_key(dict(reversed(parts.items())))
    assert key != content_key({**parts, "one more": 1})


@pytest.mark.parametrize(
    ("source", "words"),
    [
        ("raise RuntimeError('out of cheese')", "import raised RuntimeError: out of cheese"),
        ("def f(:", "import raised SyntaxError"),
        ("x = 1", "has no class with @method or @metric"),
        (METHOD.format(group="table").replace("grey", "still"), "the name 'still' is taken by baselines.still"),
    ],
)
def test_broken_plugins_give_clear_errors(tmp_path: Path, source: str, words: str) -> None:
    file = tmp_path / "plugin.py"
    file.write_text(source)
    with pytest.raises(PluginError) as error:
        find_plugins([str(file)])
    assert words in str(error.value)
    assert str(file) in str(error.value)


def test_plugin_files_must_be_python_files(tmp_path: Path) -> None:
    with pytest.raises(PluginError, match="cannot be read"):
        find_plugins([str(tmp_path / "missing.py")])
    (tmp_path / "plugin.txt").write_text("")
    with pytest.raises(PluginError, match=r"end in \.py"):
        find_plugins([str(tmp_path / "plugin.txt")])


def test_dis_scores_record_the_opencv_version_and_stay_valid_without_it(monkeypatch: pytest.MonkeyPatch) -> None:
    catalog, settings = find_plugins(), {"flow": "dis", "size": 64}
    for name in ("mawe", "seams", "stillness"):
        stated = score_settings(catalog.metrics[name], settings)
        assert stated["opencv"] == cv2.__version__
        assert matches_settings({key: value for key, value in stated.items() if key != "opencv"}, stated)
        monkeypatch.setattr(cv2, "__version__", "4.12.0")
        other = score_settings(catalog.metrics[name], settings)
        monkeypatch.undo()
        assert not matches_settings(stated, other)
        assert "opencv" not in score_settings(catalog.metrics[name], {"flow": "raft_large"})


@pytest.mark.parametrize(
    ("model", "tag", "fitted"),
    [
        ("ViT-B-32-quickgelu", "openai", "crop"),  # the default, so stored scores stay valid
        ("ViT-B-16-SigLIP", "webli", "squash"),
        ("PE-Core-B-16", "meta", "squash"),
        ("ViT-B-32", "laion2b_s34b_b79k", "crop"),
    ],
)
def test_score_records_the_clip_preprocessing(model: str, tag: str, fitted: str) -> None:
    catalog = find_plugins()
    said = score_settings(catalog.metrics["clip"], {"model": model, "pretrained": tag, "preprocess": ""})
    assert said == {"model": model, "pretrained": tag, "preprocess": fitted}
    said = score_settings(catalog.metrics["seams"], {"clip_model": model, "clip_pretrained": tag, "flow": "raft_large"})
    assert said["clip_preprocess"] == fitted
    chosen = score_settings(catalog.metrics["clip"], {"model": model, "pretrained": tag, "preprocess": "pad"})
    assert chosen["preprocess"] == "pad"


def test_score_is_kept_if_its_package_is_not_installed() -> None:
    wanted = {"rule": "installed", "detector": NOT_INSTALLED}
    assert matches_settings({"rule": "installed", "detector": "1.0"}, wanted)
    assert not matches_settings({"rule": "other", "detector": "1.0"}, wanted)
    assert not matches_settings({"rule": "installed"}, wanted | {"detector": "1.0"})
    assert not matches_settings({"rule": "installed", "detector": NOT_INSTALLED}, wanted | {"detector": "1.0"})


@pytest.mark.parametrize(
    ("profile", "overrides", "methods", "together"),
    [
        ("mini", [], "all", True),
        ("paper", [], "still,svd", False),
    ],
)
def test_small_methods_stay_loaded_together(profile: str, overrides: list[str], methods: str, together: bool) -> None:
    grid = plan(find_plugins(), load_profile(profile, overrides), methods=methods, prompts="1")
    assert grid.keeps_methods_loaded is together


def test_table1_selects_the_papers_models_unless_the_user_has_that_name(tmp_path: Path) -> None:
    catalog = find_plugins()
    assert [find_published_row(name).position for name in catalog.choose_methods("table1")] == [*range(9)]
    assert catalog.with_sections({"table1": {"class": "still"}}).choose_methods("table1") == ["table1"]
    file = tmp_path / "mine.py"
    file.write_text(METHOD.format(group="table1"))
    assert find_plugins([str(file)]).choose_methods("table1") == ["grey"]
