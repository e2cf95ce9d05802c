"""Tests of methods that are defined in profile sections, and of prompts that change over time."""

import json
import re
from dataclasses import replace
from pathlib import Path
from typing import Any

import numpy as np
import pytest

from baselines.autoregressive import continue_video
from bench.analysis.exclusion_rules.flags import collect_flags
from bench.config.catalog import find_plugins
from bench.config.plugin import strip_description
from bench.config.profile import Profile, load_profile
from bench.config.prompt import Prompt
from bench.config.settings import cache_key_settings, list_weight_locations
from bench.errors import ConfigError, PluginError
from bench.execution.check import check_plugins
from bench.inputs.prompt_lists import load_prompts
from bench.planning.grid import Grid, plan, run_info, run_name
from bench.store.records import Record
from generators.api import MethodInfo, Request, TextChange
from metrics.alignment.clip import ClipScore
from metrics.api import PromptSchedule
from metrics.features.base import VideoFacts
from tests.conftest import REPOSITORY

WAN = 'class = "diffusers_video"\npipeline = "WanImageToVideoPipeline"\nweights = "w"\n'


def profile(tmp_path: Path, section: str, *overrides: str) -> Profile:
    file = tmp_path / "own.toml"
    file.write_text(f'extends = "mini"\nname = "own"\n[methods.mine]\n{section}')
    return load_profile(str(file), overrides)


def planned(tmp_path: Path, section: str, *overrides: str, **options: Any) -> Grid:
    return plan(find_plugins(), profile(tmp_path, section, *overrides), **{"methods": "mine", "prompts": "1"} | options)


def test_section_defines_a_model_with_settings_and_a_key(tmp_path: Path) -> None:
    metadata = 'title = "Mine"\npaper = "p"\nlicence = "l"\ngroup = "g"\n'
    spec = planned(tmp_path, WAN + metadata, "methods.mine.arguments.guidance_scale=3.5", "methods.mine.num_frames=17")
    assert spec.titles == {"mine": "Mine"}
    assert spec.methods["mine"]["arguments"] == {"guidance_scale": 3.5}
    assert spec.methods["mine"]["num_frames"] == 17
    assert "title" not in spec.methods["mine"]
    info = run_info(spec, find_plugins().with_sections(spec.profile.methods), "x").method_infos["mine"]
    assert (info.title, info.paper, info.licence, info.group, info.continues_start) == ("Mine", "p", "l", "g", True)
    assert "mine" in [cell.method for cell in planned(tmp_path, WAN + metadata, methods="g").cells]


@pytest.mark.parametrize(
    ("section", "overrides"),
    [
        (WAN + 'license = "MIT"\n', []),
        ('class = "command"\nargv = ["true"]\nlicense = "MIT"\n', []),
        (f'class = "parent"\nlicense = "MIT"\n[methods.parent]\n{WAN}licence = "other"\n', []),
        (WAN + 'licence = "other"\n', ["methods.mine.license=MIT"]),
    ],
)
def test_license_has_two_spellings(tmp_path: Path, section: str, overrides: list[str]) -> None:
    catalog = find_plugins().with_sections(profile(tmp_path, section, *overrides).methods)
    assert catalog.methods["mine"].info.licence == "MIT"


def test_configuration_of_a_plugin_keeps_a_setting_named_license(tmp_path: Path) -> None:
    section = profile(tmp_path, 'class = "zoom"\nlicense = "key.txt"\n').methods["mine"]
    assert strip_description(section) == {"license": "key.txt"}


def test_key_depends_on_settings_but_not_on_descriptions(tmp_path: Path) -> None:
    def key(section: str) -> str:
        return planned(tmp_path, section).cells[0].key

    plain = key(WAN)
    assert key(WAN + 'title = "Another"\nlicence = "x"\n') == plain
    assert key(WAN + 'license = "x"\n') == plain
    assert key(WAN + "num_frames = 17\n") != plain
    assert key(WAN + "arguments.guidance_scale = 2.0\n") != plain


@pytest.mark.parametrize(
    ("section", "sentence"),
    [
        ('class = "nobody"\n', "unknown method class 'nobody'. Available: .*diffusers_video"),
        ("class = 3\n", "class must be a string"),
        (WAN + "title = 3\n", "methods.mine.title: Expected 'str'"),
        (WAN + "guidance_scale = 5.0\n", "unknown setting 'guidance_scale'"),
        (WAN + "license = 'MIT'\nlicence = 'MIT'\n", "license and licence are the same setting"),
        ("class = 'svd'\nlicense = 'MIT'\n", "unknown setting 'license'. Available: .*. Did you mean licence\\?"),
        (WAN + "num_frames = 80\n", "use 77 or 81"),
        ('class = "diffusers_video"\n', "pipeline is missing"),
        ('class = "command"\n', "argv is missing"),
    ],
)
def test_invalid_section_is_rejected_before_the_run(tmp_path: Path, section: str, sentence: str) -> None:
    with pytest.raises(ConfigError, match=sentence):
        planned(tmp_path, section)


def test_a_title_for_an_existing_method_is_refused_with_the_way_to_set_one() -> None:
    with pytest.raises(ConfigError, match="new method with `class` can set `title`"):
        plan(find_plugins(), load_profile("mini", {"methods.pan.title": "Mine"}), methods="pan")


@pytest.mark.parametrize(("name", "error"), [("still", ConfigError), ("Mine", PluginError), ("ablations", PluginError)])
def test_taken_or_invalid_names_are_rejected(name: str, error: type[Exception]) -> None:
    other = {"class": "command", "argv": ["x"], "group": "modern"}
    with pytest.raises(error, match=name):
        find_plugins().with_sections({name: other})


def test_text_only_pipeline_does_not_continue_the_first_chunk() -> None:
    sections: dict[str, dict[str, Any]] = {
        "a": {"pipeline": "WanPipeline"}, "b": {"pipeline": "HeliosPipeline", "takes": "nothing"},
        "c": {"pipeline": "HeliosPipeline"},
    }  # fmt: skip
    found = find_plugins().with_sections({n: s | {"class": "diffusers_video"} for n, s in sections.items()}).methods
    assert [found[name].info.continues_start for name in "abc"] == [False, False, True]


def test_first_chunk_can_use_another_class(tmp_path: Path) -> None:
    own = tmp_path / "own.toml"
    own.write_text(
        'extends = "mini"\nname = "own"\n[first_chunk]\nclass = "diffusers_video"\npipeline = "WanPipeline"\n'
        'weights = "mini:svd"\nnum_frames = 21\n'
    )
    spec = plan(find_plugins(), load_profile(str(own)), methods="still", prompts="1")
    assert spec.first_chunk["pipeline"] == "WanPipeline"
    other = plan(find_plugins(), load_profile(str(own), ["first_chunk.num_frames=17"]), methods="still", prompts="1")
    assert spec.cells[0].start_key != other.cells[0].start_key
    with pytest.raises(ConfigError, match="cannot generate first chunks"):
        plan(find_plugins(), load_profile(str(own), ["first_chunk.class=command"]), methods="still", prompts="1")


def test_documented_first_chunk_uses_the_dtype_of_related_models(tmp_path: Path) -> None:
    guide = (REPOSITORY / "docs/reference/profiles.md").read_text(encoding="utf-8")
    *_, example = re.findall(r"```toml\n(.*?)```", guide, re.DOTALL)
    (tmp_path / "mine.toml").write_text(example)
    spec = plan(find_plugins(), load_profile(str(tmp_path / "mine.toml")), methods="still", prompts="1")
    sibling = load_profile("modern").methods["wan22_i2v_a14b"]
    for name in ("dtype", "part_dtypes"):
        assert spec.first_chunk[name] == sibling[name]


@pytest.mark.slow
def test_check_tests_the_sections_of_a_profile(tmp_path: Path) -> None:
    file = tmp_path / "own.toml"
    file.write_text(f'extends = "mini"\nname = "own"\n[methods.mine]\n{WAN}')
    checks = {check.check: check for check in check_plugins(str(file), load_profile(str(file)))}
    assert checks["it is a dataclass whose settings have defaults or are set in the profile"].ok
    assert 'no weights at "w"' in checks["it leaves the shared first chunk unchanged"].detail
    file.write_text('extends = "mini"\nname = "own"\n')
    with pytest.raises(PluginError, match="nothing to check"):
        list(check_plugins(str(file), load_profile(str(file))))


def test_weights_in_nested_tables_are_listed_and_hashed() -> None:
    settings = {"parts": {"vae": "mini:text_to_video/vae"}, "weights": "hub:a/b"}
    assert list_weight_locations({"methods.svd": settings}) == {
        "methods.svd.parts.vae": "mini:text_to_video/vae",
        "methods.svd.weights": "hub:a/b",
    }
    assert cache_key_settings(settings)["parts"]["vae"].startswith("mini:text_to_video/vae#")
    assert strip_description({"weights": "w"}) == {"weights": "w"}


# -- changing prompts --------------------------------------------------------------------------------------------------


def prompts(tmp_path: Path, *lines: object) -> Path:
    file = tmp_path / "p.jsonl"
    file.write_text("".join(json.dumps(line) + "\n" for line in lines))
    return file


def test_prompt_file_may_contain_changing_prompts(tmp_path: Path) -> None:
    texts = [{"at": 0, "text": " rain "}, {"at": 40, "text": "sun"}]
    longer = [*texts, {"at": 50, "text": "night"}]
    first, second = load_prompts(str(prompts(tmp_path, texts, {"id": "b", "text": longer}))).prompts
    assert (first.text, first.changes) == ("rain", (TextChange(40, "sun"),))
    assert second.id == "b"
    assert first.text_hash != second.text_hash
    assert first.text_hash != load_prompts(str(prompts(tmp_path, {"text": "rain"}))).prompts[0].text_hash


@pytest.mark.parametrize(
    "texts",
    [
        [{"at": 1, "text": "a"}], [{"at": 0, "text": "a"}, {"at": 0, "text": "b"}], [{"at": 0, "text": " "}],
        [{"at": 0}], [{"at": 0, "text": "a"}, {"at": "soon", "text": "b"}],
        [{"at": True, "text": "a"}], [{"at": 0, "text": "a", "x": 1}],
        [{"at": 0, "text": "a"}, {"at": 30, "text": "b"}, {"at": 20, "text": "c"}],
    ],
)  # fmt: skip
def test_malformed_prompt_change_is_rejected(tmp_path: Path, texts: object) -> None:
    with pytest.raises(ConfigError, match=r"line 1: (a changing prompt|.*`at` must|'soon' is not a valid time)"):
        load_prompts(str(prompts(tmp_path, texts)))


def test_prompt_changes_affect_the_video_key_but_not_the_first_chunk_key(tmp_path: Path) -> None:
    def spec(*lines: object) -> Grid:
        return plan(find_plugins(), load_profile("mini"), methods="still", prompts=str(prompts(tmp_path, *lines)))

    plain, changing = spec({"text": "rain"}), spec([{"at": 0, "text": "rain"}, {"at": 40, "text": "sun"}])
    assert plain.cells[0].start_key == changing.cells[0].start_key
    assert plain.cells[0].key != changing.cells[0].key
    assert run_name(plain) != run_name(changing)
    assert changing.cells[0].prompt.scored_text == "rain"


def test_chunk_ends_where_the_prompt_changes() -> None:
    metadata: list[tuple[str, int]] = []

    def make(text: str, history: np.ndarray, seed: int, wanted: int) -> np.ndarray:
        metadata.append((text, wanted))
        return np.repeat(history[-1:], 8, axis=0)

    request = Request("a", 0, 40, 8, 8, 8.0, (TextChange(4, "b"), TextChange(20, "c"), TextChange(99, "d")))
    start = np.zeros((16, 8, 8, 3), np.uint8)
    chunks = continue_video(make, request, start, (8, 8), keep=1, pad="once", unpad=True)
    assert [len(chunk) for chunk in chunks] == [4, 8, 8, 4]
    assert metadata == [("b", 4), ("c", 20), ("c", 12), ("c", 4)]


def test_clip_compares_each_frame_with_the_active_prompt() -> None:
    metric = ClipScore()
    eye = np.eye(2, dtype=np.float32)
    arrays = {"image": eye[[0, 0, 1, 1]], "activation": np.array(["x"]), "truncated": np.array([False])}
    (feature,) = metric.features()

    def series(text: np.ndarray, prompt: str) -> list[float | None]:
        return list(metric.read({feature: arrays | {"text": text}}, VideoFacts(prompt, 8.0, 4)).series["cosine"])

    assert series(eye[0], "rain") == [1.0, 1.0, 0.0, 0.0]
    assert series(eye, PromptSchedule("rain", ((2, "sun"),))) == [1.0, 1.0, 1.0, 1.0]
    assert series(eye, PromptSchedule("rain", ((3, "sun"),))) == [1.0, 1.0, 0.0, 1.0]
    assert repr(PromptSchedule("rain", ((3, "sun"),))) != repr("rain")  # cached features are keyed by it


def test_model_is_flagged_for_ignoring_prompt_changes_and_for_its_note() -> None:
    changing = Prompt("p", "rain", changes=(TextChange(2, "sun"),))

    def words(info: MethodInfo, prompt: Prompt) -> list[str]:
        video = Record("k", "m", "M", prompt, 0, "ok", num_frames=4, fps=8.0)
        return [flag.word for flag in collect_flags([video], info)]

    stamp = MethodInfo("m", "M", "", "", continues_start=True, note="not run here")
    assert words(stamp, changing) == ["first text only", "not run here"]
    for other in (replace(stamp, follows_prompts=True), replace(stamp, group="floor")):
        assert words(other, changing) == ["not run here"]
    assert words(replace(stamp, note=""), Prompt("p", "rain")) == []
