"""Tests of the built-in profiles, and of loading profiles."""

from pathlib import Path

import msgspec
import pytest

from bench.config.catalog import find_plugins
from bench.config.profile import load_profile, packaged_profiles
from bench.config.protocol import packaged_protocols
from bench.config.resolved_settings import metric_settings
from bench.errors import ConfigError
from metrics.vbench.dimensions import QUALITY
from tests.conftest import REPOSITORY


def test_built_in_profiles_match_the_paper() -> None:
    assert {"mini", "mini-refined", "modern", "modern-1min", "paper"} <= set(packaged_profiles())
    assert load_profile("mini").video == msgspec.structs.replace(load_profile("paper").video, height=64, width=64)
    assert load_profile("paper").video.num_frames == 240
    assert load_profile("mini").run.metrics[:3] == ("mawe", "scuts", "clip")


@pytest.mark.parametrize("name", packaged_profiles())
def test_metrics_do_not_inherit_the_half_precision_of_the_generators(name: str) -> None:
    catalog = find_plugins()
    with_dtype = [metric for metric, plugin in catalog.metrics.items() if hasattr(plugin.cls, "dtype")]
    settings = metric_settings(catalog, load_profile(name, {"run.metrics": with_dtype}))
    assert "aesthetic_quality" in settings
    assert {settings[metric]["dtype"] for metric in with_dtype} == {"float32"}


@pytest.mark.parametrize("name", packaged_profiles())
def test_only_vbench_long_protocols_score_reencoded_clips(name: str) -> None:
    profile = load_profile(name)
    is_long = "subject_consistency_long" in profile.run.metrics
    for metric, settings in metric_settings(find_plugins(), profile).items():
        for key in settings.keys() & {"reencode", "clip_seconds"}:
            assert bool(settings[key]) == is_long, metric
    assert profile.run.color_conversion == "fast" or not is_long


def test_moviegen_128_has_the_seven_quality_dimensions_and_no_published_rows() -> None:
    protocol = packaged_protocols()["moviegen-128"]
    assert protocol.published == ()
    assert protocol.columns.keys() == {*QUALITY, "quality"}
    assert set(load_profile("moviegen-128").run.metrics) == {*load_profile("vbench-long").run.metrics, "flickering"}


@pytest.mark.parametrize("name", ["mini", "mini-refined", "paper"])
def test_naive_has_the_settings_of_the_first_chunk(name: str) -> None:
    profile = load_profile(name)
    naive = dict(profile.methods["naive"])
    naive.pop("batch", None)  # affects speed only, not the frames
    assert naive == profile.first_chunk


@pytest.mark.parametrize("name", ["mini", "mini-refined", "paper"])
def test_every_value_states_its_source(name: str) -> None:
    path = REPOSITORY / "bench" / "config" / "profiles" / f"{name}.toml"
    copies = {"[methods.naive]", "[metrics.seams]", "[metrics.stillness]"}  # their header comment names the original
    section = head = ""
    for line in path.read_text(encoding="utf-8").splitlines():
        if line.startswith("["):
            section, _, head = line.partition(" #")
        elif line and not line.startswith("#") and "=" in line and section not in copies and "otherwise" not in head:
            assert " #" in line or line.startswith(("name =", "about =", "dtype =")), line


@pytest.mark.parametrize("change", ["no_apm", "no_cam", "concat", "sparse"])
def test_ablations_differ_from_the_method_in_their_weights_only(change: str) -> None:
    methods = load_profile("mini").methods
    name = f"streaming_t2v_{change}"
    assert methods[name] == {**methods["streaming_t2v"], "weights": f"mini:{name}"}


def test_refined_method_differs_only_in_the_refiner() -> None:
    methods = load_profile("mini").methods
    changed = methods["streaming_t2v_refined"].items() - methods["streaming_t2v"].items()
    assert {name.partition("_")[0] for name, _ in changed} == {"refiner", "refined", "canvas"}


def test_refined_profile_uses_the_same_refiner_for_first_chunks() -> None:
    profile, wanted = load_profile("mini-refined"), load_profile("mini").methods["streaming_t2v_refined"]
    assert (profile.video.height, profile.video.width) == (wanted["refined_height"], wanted["refined_width"])
    assert profile.first_chunk["refiner"] == wanted["refiner_weights"]
    for name in ("refiner_start", "refiner_steps", "refiner_guidance_scale", "canvas_height", "canvas_width"):
        assert profile.first_chunk[name] == wanted[name]
    assert "streaming_t2v_refined" in profile.run.also


@pytest.mark.parametrize("name", ["mini", "paper"])
def test_streaming_opensora_differs_only_in_its_memories(name: str) -> None:
    methods = load_profile(name).methods
    ours, own = methods["streaming_opensora"], {"memories", "image_weights"}
    assert {setting: value for setting, value in ours.items() if setting not in own} == methods["opensora"]


def test_overrides_reach_every_level() -> None:
    overrides = ["video.num_frames=32", "methods.svd.num_frames=4", "run.prompts=long50", "run.seeds=[1, 2]"]
    profile = load_profile("mini", overrides)
    assert profile.video.num_frames == 32
    assert profile.methods["svd"]["num_frames"] == 4
    assert profile.run.prompts == "long50"
    assert profile.run.seeds == (1, 2)


@pytest.mark.parametrize(
    ("override", "words"),
    [
        ("video.num_frames=0", "video.num_frames: Expected 'int' >= 1"),
        ("video.num_frames=-5", "video.num_frames: Expected 'int' >= 1"),
        ("video.num_frames=many", "Expected 'int', got"),
        ("video.num_frames=1.5", "Expected 'int', got"),
        ("video.fps=nan", "video.fps: Expected 'float' > 0"),
        ("video.height=true", "Expected 'int', got"),
        ("run.executor=threads", "Available: serial, processes, ray"),
        ("run.dtype=int8", "Available: float32"),
        ("run.threads=0", "run.threads: Expected 'int' >= 1"),
        ("run.workers=-1", "run.workers: Expected 'int' >= 0"),
        ("run.seeds=[-1]", "run.seeds[0]: Expected 'int' >= 0"),
        ("run.seeds=[]", "length >= 1"),
        ("run.metrics=mawe", "run.metrics: Expected 'array'"),
        ("video.colour=3", "unknown key 'colour'"),
        ("colour.x=3", "unknown key 'colour'"),
        ("methods=3", "methods: Expected 'object'"),
        ("methods.svd=3", "methods[...]: Expected 'object'"),
        ("name.x=3", "is a value, not a section"),
        ("name=../x", "name: Expected 'str' matching"),
        ("no equals sign", "write it as section.key=value"),
        ("=3", "write it as section.key=value"),
    ],
)
def test_invalid_settings_are_rejected(override: str, words: str) -> None:
    with pytest.raises(ConfigError) as error:
        load_profile("mini", [override])
    assert words in str(error.value)


def test_profile_files_are_validated(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"one of: .*mini, mini-refined, modern, .*paper"):
        load_profile("huge")
    with pytest.raises(ConfigError, match="no profile at"):
        load_profile(str(tmp_path / "missing.toml"))
    broken = tmp_path / "broken.toml"
    broken.write_text("[video\n")
    with pytest.raises(ConfigError, match="not valid TOML"):
        load_profile(str(broken))
    broken.write_text('name = "x"\n[video]\nnum_frames = 8\nheight = 8\nwidth = 8\n')
    with pytest.raises(ConfigError, match="video: missing required field 'fps'"):
        load_profile(str(broken))
    broken.write_bytes(b"\xfa\xfb")
    with pytest.raises(ConfigError, match="cannot be read"):
        load_profile(str(broken))


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "utf-16-le"])
def test_a_profile_may_have_any_unicode_encoding(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "own.toml").write_text('extends = "mini"\r\nname = "own"  # 万相\r\n', encoding=encoding, newline="")
    assert load_profile(str(tmp_path / "own.toml")).name == "own"


@pytest.mark.parametrize(("encoding", "name"), [("cp1252", "é"), ("gbk", "万相")])
def test_a_profile_in_another_encoding_gets_advice(tmp_path: Path, encoding: str, name: str) -> None:
    (tmp_path / "own.toml").write_text(f'extends = "mini"\nname = "{name}"\n', encoding=encoding)
    with pytest.raises(ConfigError, match=r"own\.toml.* the file as UTF-8"):
        load_profile(str(tmp_path / "own.toml"))


def test_a_profile_extends_another(tmp_path: Path) -> None:
    (tmp_path / "below.toml").write_text('extends = "mini"\nname = "below"\n[methods.svd]\nnum_frames = 9\n')
    (tmp_path / "above.toml").write_text(
        'extends = "below.toml"\nname = "above"\n[video]\nfps = 24.0\n[methods.svd]\narguments.motion_bucket_id = 5\n'
    )
    mini, above = load_profile("mini"), load_profile(str(tmp_path / "above.toml"))
    assert (above.name, above.video.fps, above.video.num_frames) == ("above", 24.0, mini.video.num_frames)
    assert above.methods["svd"]["num_frames"] == 9
    assert above.methods["svd"]["weights"] == mini.methods["svd"]["weights"]
    assert above.methods["svd"]["arguments"] == {**mini.methods["svd"]["arguments"], "motion_bucket_id": 5}
    (tmp_path / "below.toml").write_text('extends = "above.toml"\nname = "below"\n')
    with pytest.raises(ConfigError, match="leads back to itself"):
        load_profile(str(tmp_path / "above.toml"))
