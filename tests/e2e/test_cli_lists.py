"""Tests of `list`, `doctor` and `fetch`."""

import re
import shlex
from dataclasses import fields
from pathlib import Path

import pytest

from bench.analysis.protocols.published_table_1 import find_published_row
from bench.cli import machine_report, main
from bench.config.catalog import PAPER_MODELS, find_plugins
from bench.config.plugin import find_section, strip_description
from bench.config.presets import load_presets
from bench.config.profile import load_profile
from bench.config.settings import resolve_settings, shared_settings
from bench.reporting.terminal.screen import Screen
from generators.weights import required_weights, weights_table
from metrics.cards import QUESTIONS, load_cards
from tests.support.fake_gpus import report_gpus
from tests.support.tiny_grid import BRIGHTNESS

ROOT = Path(__file__).resolve().parents[2]


def lines(capsys: pytest.CaptureFixture[str], *words: str) -> list[str]:
    main(list(words))
    return capsys.readouterr().out.splitlines()


def test_every_model_of_the_published_table_is_listed(capsys: pytest.CaptureFixture[str]) -> None:
    rows = {line.split()[0]: line for line in lines(capsys, "list", "methods")}
    assert len([name for name in rows if find_published_row(name).values]) == 9
    assert "ready" in rows["still"]


def test_metrics_prompts_and_profiles_are_listed(capsys: pytest.CaptureFixture[str]) -> None:
    assert any(line.startswith("mawe ") and "lower" in line for line in lines(capsys, "list", "metrics"))
    assert any(line.startswith("long50 ") and " 50 " in line for line in lines(capsys, "list", "prompts"))
    profiles = [line.split()[0] for line in lines(capsys, "list", "profiles")]
    files = sorted(file.stem for file in (ROOT / "bench" / "config" / "profiles").glob("*.toml"))
    assert profiles == ["name", *files]
    assert {"mini", "paper", "modern", "vbench"} <= set(files)


def test_metrics_are_grouped_by_question_and_plugins_come_last(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    plugin = tmp_path / "mine.py"
    plugin.write_text(BRIGHTNESS)
    output = "\n".join(lines(capsys, "list", "metrics", "--plugin", str(plugin)))
    groups = {heading: rows for heading, *rows in map(str.splitlines, output.split("\n\n# ")[1:])}
    assert list(groups) == [*QUESTIONS.values(), "From plugins"]
    first, second, *_, last = groups["Does it move?"]
    assert first.split()[:4] == ["stagnation", "Stagnation", "start", "here"]
    assert second.split()[:3] == ["stillness", "Frozen", "frames"]
    assert "to reproduce" in last
    assert [row.split()[0] for row in groups["From plugins"]] == ["brightness"]


def test_metric_settings_are_listed_with_default_and_description(capsys: pytest.CaptureFixture[str]) -> None:
    text = " ".join(" ".join(lines(capsys, "list", "metrics", "clip")).split())
    assert '--set metrics.clip.model="ViT-B-32-quickgelu" An open_clip model' in text
    assert text.partition("Settings:")[2].count("--set metrics.clip.") == 6
    catalog = find_plugins()
    for name in catalog.choose_metrics(["all"]):
        listed = [line for line in lines(capsys, "list", "metrics", name) if line.startswith("  --set ")]
        settings = [field.name for field in fields(catalog.metrics[name].cls) if field.init]
        assert [line.split("=")[0].rpartition(".")[2] for line in listed] == settings
        assert all(len(line.split()) > 2 for line in listed), name


def test_every_metric_prints_its_card_as_plain_text(run_command):
    output = "".join(run_command(f"list metrics {name}").out for name in ("all", "time_to_failure", "mawe_script"))
    headings = ["What it measures:", "Formula:", "Range:", "Source:", "Advice and blind spots:", "Settings:"]
    assert [line for line in output.splitlines() if line in headings] == headings * len(load_cards())
    assert not re.search(r"[$\\]|```|\]\(|\*\*|\|---", output)
    assert "10 log_(10)(255^2 / mean((x - y)^2)) over all frames" in output
    definition = find_plugins().metrics["mawe"].info.definition
    assert run_command("list metrics mawe").out.startswith(f"mawe: {definition}\n")


@pytest.mark.parametrize(("column", "source"), [("switch_response", "clip"), ("blur", "exposure")])
def test_derived_column_names_its_source_unless_a_plugin_has_its_name(run_command, workdir, column, source):
    assert f"from {source}" in run_command(f"list metrics {column}").out
    Path("mine.py").write_text(BRIGHTNESS.replace('"brightness"', f'"{column}"'))
    assert "Settings:" in run_command(f"list metrics {column} --plugin mine.py").out


def test_plugin_with_the_name_of_a_built_in_metric_gets_no_card(run_command, workdir):
    Path("mine.py").write_text(BRIGHTNESS.replace('"brightness"', '"stagnation"'))
    output = run_command("list metrics stagnation --plugin mine.py").out
    assert "Settings:" in output
    assert "Formula:" not in output


IDEAS = '''
from dataclasses import dataclass, field

from generators.api import method
from generators.streaming_t2v.method import StreamingT2V

INFO = dict(paper="", licence="none", continues_start=True)


@method(name="faded", title="Faded", based_on="streaming_t2v", **INFO)
@dataclass(kw_only=True)
class Faded(StreamingT2V):
    """Fade the anchor.

    Args:
        fade (float): Weight of the
            anchor frame.

    Example:
        eta: not a description
    """

    fade: float = 0.5
    eta: float = 0.25

    def choose_anchor_frame(self, frames):
        return frames[-1]


@method(name="remote", title="Remote", **INFO)
@dataclass
class Remote:
    api_key: str = "open-sesame"
    env: dict = field(default_factory=lambda: {"PLAIN": "private-value"})

    def __post_init__(self):
        raise RuntimeError("loads weights")

    def generate(self, request, start):
        yield start.frames
'''


def test_subclass_is_described_with_inherited_values_and_descriptions(run_command, workdir):
    Path("ideas.py").write_text(IDEAS)
    text = " ".join(run_command("list methods faded --plugin ideas.py").out.split())
    assert text.startswith("faded: Faded Fade the anchor. Subclass of streaming_t2v. ")
    assert "methods.faded.fade=0.5 Weight of the anchor frame. " in text
    assert "methods.faded.eta=0.25 DDIM's eta" in text
    assert 'methods.faded.weights="mini:streaming_t2v"' in text
    assert re.search(r"Faded in ideas.py may override: .*choose_anchor_frame\(self, frames\) Return", text)
    assert "conditioning frames belongs to the weights" in text
    assert " get_denoiser(self) " in text
    assert " prepare_conditioning(self, frames, start) " in text
    pretrained = run_command("list methods faded --plugin ideas.py --profile table1").out
    assert 'methods.faded.weights="hub:PAIR/StreamingT2V"' in pretrained


@pytest.mark.parametrize(("takes", "offers_draw"), [("image", False), ("nothing", True)])
def test_only_a_text_to_video_pipeline_offers_draw(run_command, workdir, takes, offers_draw):
    section = f'[methods.own]\nclass = "diffusers_video"\npipeline = "WanPipeline"\nweights = "."\ntakes = "{takes}"\n'
    Path("mine.toml").write_text(f'extends = "mini"\n{section}')
    assert ("draw(self, request)" in run_command("list methods own --profile mine.toml").out) == offers_draw


def test_describing_a_method_hides_secrets_and_runs_no_constructor(run_command, workdir):
    Path("ideas.py").write_text(IDEAS)
    output = run_command("list methods remote --plugin ideas.py").out
    assert 'methods.remote.api_key="<hidden-' in output
    assert "open-sesame" not in output
    assert "private-value" not in output


def test_preset_is_described_in_a_profile_that_can_run_it(run_command):
    output = run_command("list methods wan22_i2v_a14b").out
    assert "Settings in the profile paper:" in output
    assert 'wan22_i2v_a14b.device="cuda"' in output


def test_method_description_spells_out_choices(run_command):
    text = " ".join(run_command("list methods seine").out.split())
    assert 'one of "float32", "float16" or "bfloat16"' in text
    assert " predict_guided(self, " in text


@pytest.mark.parametrize("profile", ["mini", pytest.param("paper", marks=pytest.mark.slow)])
def test_every_listed_option_has_a_description_and_sets_the_listed_value(run_command, profile):
    original = load_profile(profile)
    catalog = find_plugins().with_sections(original.methods)
    output = run_command(f"list methods {','.join(catalog.methods)} --profile {profile}").out
    entries = re.findall(r"^  --set (\S+?=(?:'.*'|\".*?\"|\S+))(?=\s)(.*(?:\n {6}.*)*)", output, re.MULTILINE)
    assert len(entries) == output.count("\n  --set ")
    assert [option for option, description in entries if not description.strip()] == []
    options = [shlex.split(option)[0] for option, _ in entries if "not stored" not in option]
    changed = load_profile(profile, options)
    for name, plugin in catalog.methods.items():
        before, after = (
            resolve_settings(plugin.cls, strip_description(find_section(plugin, each)), shared_settings(each.run), name)
            for each in (original, changed)
        )
        assert after == before


def test_protocol_is_listed_with_its_requirements(capsys: pytest.CaptureFixture[str]) -> None:
    listed = {line.split()[0]: re.split(r"  +", line) for line in lines(capsys, "list", "profiles")}
    assert listed["mini"][2:] == ["240 frames", "64x64", "10", "4 of mini", "1"]
    assert listed["memflow-interactive"][2:] == [
        "957 frames",
        "832x480",
        "16",
        "100: MemFlow's interactive prompts",
        "1",
    ]
    assert listed["rolling-forcing"][2:] == [
        "501 frames",
        "832x480",
        "16",
        "200: its selection of the extended MovieGen prompts",
        "unknown",
    ]
    assert listed["vbench-long"][2:] == ["5 s or more", "unknown", "unknown", "any", "5"]


def test_models_defined_in_profiles_are_listed(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    own = tmp_path / "own.toml"
    own.write_text(
        'extends = "mini"\nname = "own"\n[methods.mine]\nclass = "diffusers_video"\ntitle = "Mine, at last"\n'
        'pipeline = "WanPipeline"\nweights = "here"\n'
    )
    rows = {line.split()[0]: line for line in lines(capsys, "list", "methods", "--profile", str(own))}
    assert " modern " in rows["wan22_i2v_a14b"]
    assert "untested" in rows["self_forcing"]
    assert "modern_programs" in rows["self_forcing"]
    assert "Mine, at last" in rows["mine"]
    assert " sections " in rows["mine"]


@pytest.mark.slow
def test_model_with_a_missing_weights_directory_is_not_ready(
    capsys: pytest.CaptureFixture[str], tmp_path: Path
) -> None:
    own, folder = tmp_path / "own.toml", tmp_path / "weights"
    own.write_text(
        'extends = "mini"\nname = "own"\n[methods.mine]\nclass = "diffusers_video"\npipeline = "WanPipeline"\n'
        f'weights = "{folder.as_posix()}"\n'
    )
    for listed, examined in (("weights missing", "cannot run here"), ("ready", "can run here")):
        (row,) = (line for line in lines(capsys, "list", "methods", "--profile", str(own)) if line.startswith("mine "))
        assert listed in row
        assert lines(capsys, "doctor", "mine", "--profile", str(own))[0] == f"mine: {examined}"
        folder.mkdir(exist_ok=True)
        (folder / "model_index.json").write_text("{}")


@pytest.mark.slow
def test_method_is_ready_once_its_weights_exist(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    own = tmp_path / "own.toml"
    own.write_text(
        f'extends = "mini"\nname = "own"\n[run]\nweights_dir = "{tmp_path.as_posix()}"\n'
        '[methods.mine]\nclass = "diffusers_video"\npipeline = "WanPipeline"\nweights = "hub:nobody/nothing"\n'
    )
    for state in ("weights missing", "ready"):
        rows = {
            line.split()[0]: re.split(r"  +", line) for line in lines(capsys, "list", "methods", "--profile", str(own))
        }
        assert rows["mine"][2] == state
        assert rows["svd"][2] == "ready"  # with toy weights
        (tmp_path / "nobody" / "nothing").mkdir(parents=True, exist_ok=True)
        (tmp_path / "nobody" / "nothing" / "model_index.json").write_text("{}")


@pytest.mark.parametrize(
    ("command", "first"),
    [
        ("run", "methods prompts frames seeds metrics profile join out"),
        ("score", "prompts manifest method title metrics out"),
    ],
)
def test_help_lists_the_main_options_first(capsys: pytest.CaptureFixture[str], command: str, first: str) -> None:
    sections = re.split(r"^\S.*:$", "\n".join(lines(capsys, command, "--help")), flags=re.MULTILINE)
    found = [re.findall(r"^  (?:-h, )?--([a-z-]+)", section, re.MULTILINE) for section in sections[1:]]
    assert found[0] == [*first.split(), "help"]
    assert len({option for names in found for option in names}) == sum(map(len, found)) > 15


def test_doctor_starts_with_what_can_be_scored(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(tmp_path))
    output = lines(capsys, "doctor")
    groups = {title.strip(): names.replace(",", "").split() for title, _, names in (x.partition(":") for x in output)}
    assert {"degradation", "scuts", "stillness"} <= set(groups["ready, by default"])
    assert "clip" in groups["not ready, by default"]
    assert any("metrics.clip.model=hub:google/siglip" in line for line in output)
    assert len(output) < 24


@pytest.mark.parametrize("command", ["doctor", "doctor svd", "run --methods still --prompts 1 --dry-run"])
def test_a_driver_that_is_too_old_is_explained(
    capsys: pytest.CaptureFixture[str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, command: str
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("torch.cuda.is_available", lambda: False)
    monkeypatch.setattr("torch.cuda.device_count", lambda: 1)
    text = " ".join(lines(capsys, *command.split(), "--profile", "mini", "--set", "run.device=cuda"))
    assert "this machine has a GPU, but its driver cannot start CUDA" in text
    assert "no CUDA GPU" not in text


def test_doctor_reports_a_gpu_that_pytorch_does_not_support(
    capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    report_gpus(monkeypatch, [32], capability=(7, 0))
    text = " ".join(lines(capsys, "doctor", "svd", "--profile", "mini", "--set", "run.device=cuda"))
    assert "svd: cannot run here" in text
    assert "has compute capability 7.0" in text


def test_doctor_lists_packages_and_weights(capsys: pytest.CaptureFixture[str]) -> None:
    text = "\n".join(lines(capsys, "doctor", "--all", "--set", "methods.svd.weights=mini:nowhere"))
    assert "torch" in text
    assert "stabilityai/stable-video-diffusion-img2vid-xt" in text
    assert "licence" in text
    assert re.search(r'^svd +svd\.weights: no toy weights "mini:nowhere"', text, re.MULTILINE)
    assert "mini:raft" not in text
    assert max(map(len, text.partition("\npackage ")[2].partition("\nmethod ")[0].splitlines())) <= 100
    assert all(re.search(rf"^{name} +\S", text, re.MULTILINE) for name in find_plugins().methods)


@pytest.mark.parametrize(
    ("profile", "width", "lists_presets"), [("table1", 200, False), ("table1", None, False), ("modern", 200, True)]
)
def test_doctor_leads_with_the_models_of_the_profile(
    monkeypatch: pytest.MonkeyPatch, profile: str, width: int | None, lists_presets: bool
) -> None:
    monkeypatch.setattr(machine_report, "detect_screen", lambda: Screen(width))
    monkeypatch.setattr(machine_report, "_summarize_obstacles", lambda *_: "can run")
    text = machine_report.describe_methods(find_plugins(), load_profile(profile))
    names = re.findall(r"(?m)^(\w+) +can run", text)
    leading = [*load_presets()] if profile == "modern" else PAPER_MODELS
    assert set(names[: len(leading)]) == set(leading)
    assert set(names) == {*find_plugins().methods, *(load_presets() if lists_presets else ())}
    assert text.endswith(f"{len(load_presets())} presets of other models: `doctor --profile modern`") != lists_presets


@pytest.mark.parametrize("section", ["", 'class = "wan22_ti2v_5b"', 'class = "diffusers_video"\nweights = "hub:{}"'])
def test_doctor_lists_only_the_models_and_weights_of_a_profile(run_command, monkeypatch, workdir, section):
    monkeypatch.setattr(machine_report, "_summarize_obstacles", lambda *_: "can run")
    (wan,) = required_weights("wan22_ti2v_5b")
    Path("own.toml").write_text(f'extends = "table1"\nname = "own"\n[methods.mine]\n{section.format(wan.repository)}')
    text = run_command(f"doctor --profile {'own.toml' if section else 'table1'} --all").out
    methods = set(re.findall(r"(?m)^(\w+) +can run", text))
    assert methods == {*find_plugins().methods, *(["mine"] if section else [])}
    users = (*PAPER_MODELS, "first_chunk", "mawe", "clip", "degradation", *(["wan22_ti2v_5b"] if section else []))
    listed = set(re.findall(r"(?m)^(\S+) +[\d.]+ +\S+ +(?:missing|present|damaged)$", text))
    assert listed == {entry.repository for entry in weights_table() if {*entry.methods} & {*users}}


def test_fetch_rejects_names_without_weights(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as ended:
        main(["fetch", "still"])
    assert ended.value.code == 2
    assert "nothing to fetch for 'still'. Weights are available for" in capsys.readouterr().err


def test_fetch_table1_downloads_what_its_members_need(run_command, monkeypatch, workdir):
    monkeypatch.setattr("generators.weights.download.fetch_weights", lambda weights, folder: folder)
    named = run_command(f"fetch mawe clip first_chunk {' '.join(PAPER_MODELS)} --weights-dir weights").out
    assert "PAIR/StreamingT2V" in named
    assert run_command("fetch table1 --weights-dir weights").out == named


def test_the_list_of_methods_names_the_toys(run_command):
    note = run_command("list methods").err
    assert re.search("toy weights.* svd", note)
    assert "still" not in note
    assert "toy" not in run_command("list methods --profile table1").err
