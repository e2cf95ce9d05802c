"""Tests of `list`, `doctor` and `fetch`."""

from __future__ import annotations

import re
from dataclasses import fields
from pathlib import Path

import pytest

from bench.analysis.protocols.table_1 import find_published_row
from bench.cli import main
from bench.config.catalog import PAPER_MODELS, find_plugins
from metrics.cards import QUESTIONS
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
    assert text.count("--set metrics.clip.") == 6
    catalog = find_plugins()
    for name in catalog.choose_metrics(["all"]):
        listed = [line for line in lines(capsys, "list", "metrics", name) if line.startswith("  --set ")]
        settings = [field.name for field in fields(catalog.metrics[name].cls) if field.init]
        assert [line.split("=")[0].rpartition(".")[2] for line in listed] == settings
        assert all(len(line.split()) > 2 for line in listed), name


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
        ("run", "methods prompts frames seeds metrics profile out"),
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
