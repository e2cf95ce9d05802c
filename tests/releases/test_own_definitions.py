"""A preset never changes a method that a user has defined under its name, and earlier results of both are found."""

from pathlib import Path

import pytest

import baselines
import bench
from baselines.adapters.program.installation import Requirement, find_missing_files
from bench.config.catalog import find_plugins
from bench.config.presets import load_presets
from bench.config.profile import load_profile
from bench.config.resolved_settings import metric_settings
from bench.errors import PluginError
from bench.planning import prepare
from bench.planning.grid import plan
from bench.planning.prepare import prepare_run
from bench.planning.programs import program_skip_reasons
from bench.planning.run_options import RunOptions
from tests.support.repositories import define_method, define_metric, write

pytestmark = pytest.mark.usefixtures("workdir")


PROGRAM = 'class = "command"\ncwd = "."\nargv = ["python", "sample.py", "{out_dir}", "{num_frames}"]\nresult = "out"\n'
PIPELINE = 'class = "diffusers_video"\npipeline = "WanImageToVideoPipeline"\nweights = "tuned"\n'

SCRIPT = """
import pathlib, sys
with open("calls", "a") as calls:
    print(sys.argv[2], file=calls)
for number in range(int(sys.argv[2])):
    pathlib.Path(sys.argv[1], f"{number:03}.ppm").write_bytes(b"P6 16 16 255 " + bytes(range(256)) * 3)
"""

SMALL = 'name = "lab"\nvideo = { num_frames = 4, height = 16, width = 16 }\nrun = { device = "cpu", num_prompts = 1 }\n'


def write_profile(sections, parent="modern"):
    """Write study.toml, which reaches a built-in profile only through another file."""
    text = "".join(f"[methods.{name}]\n{section}" for name, section in sections.items())
    write({"lab.toml": f'extends = "{parent}"\n{SMALL}', "study.toml": f'extends = "lab.toml"\n{text}'})
    return "study.toml"


def prepare_study(methods, **options):
    return prepare_run(RunOptions(methods=methods, profile="study.toml", metrics=["exposure"], **options))


@pytest.mark.parametrize("parent", ["modern", "table1"])
@pytest.mark.parametrize("section", [PROGRAM, PIPELINE], ids=["program", "pipeline"])
def test_a_definition_has_the_same_settings_under_the_name_of_any_preset(parent, section):
    names = ["control", *load_presets()]
    profile = load_profile(write_profile(dict.fromkeys(names, section), parent))
    grid = plan(find_plugins(), profile, methods=",".join(names))
    assert grid.methods == dict.fromkeys(names, grid.methods["control"])
    assert list(grid.titles.values()) == names


@pytest.mark.parametrize(
    "section",
    [
        PROGRAM.replace('cwd = "."\n', ""),
        PROGRAM.replace('result = "out"\n', ""),
        PROGRAM.replace("{num_frames}", "{latents}"),
        PROGRAM.replace("{num_frames}", "{file:long.yaml}"),
        PROGRAM.replace('class = "command"\n', ""),
        'class = "command"\n',
    ],
    ids=["no folder", "no result", "latents", "template", "no class", "no command"],
)
def test_a_section_that_needs_its_preset_in_modern_still_inherits(section):
    inherited = load_profile(write_profile({"self_forcing": section})).methods["self_forcing"]
    assert (inherited["block"], inherited["height"]) == (3, 480)


def test_a_plugin_gets_exactly_what_the_user_has_set():
    fields = "block: int = 1; conditioning: str = ''; files: dict | None = None"
    write({"causal.py": define_method("self_forcing", "", fields=fields)})
    own = 'conditioning = "depth"\nfiles = { a = "b" }\n'
    source = write_profile(
        {"self_forcing": own, "variant": 'class = "self_forcing"\nconditioning = "pose"\n'}, "vbench"
    )
    profile = load_profile(source, ["methods.self_forcing.block=3"])
    grid = plan(find_plugins(["causal.py"]), profile, methods="self_forcing,variant")
    assert grid.methods["self_forcing"] == {"block": 3, "conditioning": "depth", "files": {"a": "b"}}
    assert grid.methods["variant"] == {**grid.methods["self_forcing"], "conditioning": "pose"}


@pytest.mark.parametrize(("overrides", "seconds"), [({}, 0), ({"metrics.flickering.clip_seconds": 2}, 2)])
def test_a_metric_keeps_a_value_that_equals_the_built_in_one(overrides, seconds):
    write({"mine.py": define_metric(fields="clip_seconds: int = 0", name="flickering")})
    profile = load_profile("longlive-30s", overrides).with_metrics(["flickering"])
    assert metric_settings(find_plugins(["mine.py"]), profile) == {"flickering": {"clip_seconds": seconds}}


@pytest.mark.parametrize(
    ("parent", "group", "num_methods"),
    [("paper", "longlive", 1), ("paper", "modern_programs", 1), ("modern", "modern_programs", 14)],
)
def test_a_group_of_the_user_keeps_its_members(parent, group, num_methods):
    profile = load_profile(write_profile({"mine": f'{PROGRAM}group = "{group}"\n'}, parent))
    chosen = find_plugins().with_sections(profile.methods).choose_methods(group)
    assert (chosen[-1], len(chosen)) == ("mine", num_methods)


def test_no_preset_runs_in_place_of_a_method_that_cannot_be_imported(monkeypatch):
    write({"own/mine.py": define_method("longlive", "", top="import no_such_package\n")})
    monkeypatch.setattr(baselines, "__path__", [*baselines.__path__, str(Path("own").resolve())])
    with pytest.raises(PluginError, match="no_such_package"):
        plan(find_plugins(), load_profile("paper"), methods="longlive")


# -- stored results ----------------------------------------------------------------------------------------------------

FOLDERS = {
    "modern": {"0.10.0": "modern-65e5f271", "0.11.0": "modern-7cadd1e5"},
    "modern_programs": {"0.10.0": "modern-a911f090", "0.11.0": "modern-38fd07e6"},
}
"""The default folders of `run --profile modern --methods GROUP`, as these releases printed them."""

RUN_INFO = Path(__file__).with_name("89182ff8") / "run" / "run.json"


@pytest.mark.slow
@pytest.mark.parametrize("group", FOLDERS)
def test_a_group_continues_the_newest_of_its_earlier_folders(group):
    for folder in FOLDERS[group].values():
        write({f"results/{folder}/run.json": RUN_INFO.read_text()})
        assert prepare_run(RunOptions(methods=group, profile="modern")).store.path.name == folder


def test_a_preset_that_is_selected_by_name_does_not_join_an_earlier_folder():
    write_profile({})
    earlier = prepare_study("self_forcing").store.path
    write({earlier / "run.json": RUN_INFO.read_text()})
    assert prepare_study("self_forcing,reward_forcing").store.path != earlier


def load_inheriting_profile(source, overrides, inherited_presets):
    return load_profile(source, overrides, inherited_presets=["longlive"])


@pytest.mark.slow
@pytest.mark.parametrize("out", ["out", ""], ids=["named folder", "default folder"])
def test_videos_of_a_section_that_inherited_from_its_preset_are_continued(out, monkeypatch, capsys):
    def generate(**options):
        write({"calls": ""})
        bench.run("longlive,reward_forcing", 1, "study.toml", metrics="exposure", out=out, **options)
        return Path("calls").read_text().split()

    write({"sample.py": SCRIPT})
    write_profile({"longlive": PROGRAM, "reward_forcing": PROGRAM})
    with monkeypatch.context() as earlier_release:
        earlier_release.setattr(prepare, "load_profile", load_inheriting_profile)
        assert sorted(generate()) == ["4", "9"]  # Three latents are 9 frames.
    assert generate() == []
    assert "longlive keeps the settings of its stored videos" in capsys.readouterr().err
    assert generate(redo="all") == ["4", "4"]
    assert generate() == []


def test_a_new_folder_is_told_that_the_section_no_longer_inherits(capsys):
    write_profile({"longlive": PROGRAM, "reward_forcing": PROGRAM})
    prepare_study("longlive,reward_forcing")
    (note,) = (line for line in capsys.readouterr().err.splitlines() if "does not inherit" in line)
    assert "[methods.longlive]" in note


# -- checkpoints that only the preset's command reads ------------------------------------------------------------------


def test_a_program_does_not_need_the_checkpoint_of_a_template_that_it_never_gets():
    write({"sample.py": ""})
    write_profile(
        {
            "longlive": PROGRAM.replace('class = "command"\n', ""),
            "released": 'class = "longlive"\nargv = ["python", "{file:inference.yaml}"]\n',
        }
    )
    work = prepare_study("longlive,released")
    assert list(program_skip_reasons(work.grid, work.catalog)) == ["released"]


def test_a_checkpoint_in_a_comment_is_not_needed():
    template = "checkpoint: tuned.pt\n# checkpoint: released.pt\n"
    problems = find_missing_files(["python"], [template], [Requirement("tuned.pt"), Requirement("released.pt")], ".")
    assert [Path(problem.message.split()[0]).name for problem in problems] == ["tuned.pt"]
