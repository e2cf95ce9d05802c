"""A variant and its parent name the inherited settings in which they differ, and `compare` names a sweep's value."""

from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.analysis.records.sources import gather
from bench.gate.output.printout import format_comparison_text
from bench.gate.runs import open_versions
from bench.report_content.sentences.inherited_settings import describe_inherited_settings
from bench.reporting.terminal.screen import Screen
from generators.api import MethodInfo
from tests.support.stores import PROMPTS, info, record, run

pytestmark = pytest.mark.usefixtures("workdir")

PARENTS = {"ours": "base", "child": "ours"}


def store_models(folder, sections, *, parents=PARENTS, unkeyed_names=("cache",)):
    run_info = replace(
        info(folder, list(sections), prompts=PROMPTS[:1]),
        settings={"methods": sections},
        method_infos={name: MethodInfo(name, name, "", "", False, based_on=parents.get(name, "")) for name in sections},
        unkeyed_names=dict.fromkeys(sections, unkeyed_names) if unkeyed_names else {},
    )
    store = run(Path(folder), run_info, {})
    for name in sections:
        store.save(record(name, PROMPTS[0], 1.0, title=name))
    return store


def describe(*stores):
    return describe_inherited_settings(gather(stores))


@pytest.mark.parametrize(
    ("own", "inherited", "own_label", "inherited_label"),
    [
        ({"steps": 8, "eta": 0}, {"steps": 4, "eta": 1}, "eta=0 and steps=8", "eta=1 and steps=4"),
        ({"log_snr": 1}, {"log_snr": 2}, "log_snr=1", "log_snr=2"),
        ({"arguments": {"eta": 1}}, {"arguments": {}}, "arguments.eta=1", "arguments.eta=default"),
        ({"file": "/home/ada/a/m.pt"}, {"file": "/home/ada/b/m.pt"}, "file=a/m.pt", "file=b/m.pt"),
    ],
)
def test_both_values_are_named_across_two_folders(own, inherited, own_label, inherited_label):
    stores = store_models("a", {"base": inherited}), store_models("b", {"ours": own})
    assert describe(*stores) == [f"ours has {own_label}; its parent base has {inherited_label}."]
    expected = (f"b has {own_label}; its parent a has {inherited_label}.",)
    assert open_versions("a", "b").hidden_notes == open_versions("b", "a").hidden_notes == expected


@pytest.mark.parametrize(
    "change", [{}, {"strength": 2}, {"cache": "b"}, {"offload": "model"}, {"device": "cuda:1"}, {"file": "m.pt"}]
)
def test_own_settings_and_settings_that_change_no_frame_are_not_named(change):
    settings = {"cache": "a", "offload": "none", "device": "cuda:0", "file": "/logs/m.pt"}
    assert describe(store_models("out", {"base": settings, "ours": settings | change})) == []


def test_secrets_stay_hidden():
    sections = {name: {"api_key": f"sk-{name}0123456789abcdefXYZ"} for name in ("base", "ours")}
    [sentence] = describe(store_models("out", sections))
    assert "0123456789" not in sentence


def test_earlier_folders_get_a_note_only_if_they_name_the_parent():
    sections = {"base": {"steps": 4, "verbose": False}, "ours": {"steps": 8, "verbose": True}}
    assert describe(store_models("a", sections, parents={}, unkeyed_names=())) == []
    assert describe(store_models("b", sections, unkeyed_names=())) == ["ours has steps=8; its parent base has steps=4."]


@pytest.mark.parametrize("variant", ["child", "section"])
def test_a_variant_of_a_variant_is_compared_with_its_nearest_shown_ancestor(variant):
    section = {"class": "ours"} if variant == "section" else {}
    store = store_models("out", {"base": {"steps": 4}, "ours": {"steps": 8}, variant: {"steps": 8, **section}})
    assert len(describe(store)) == len(open_versions("out:base", f"out:{variant}").hidden_notes) == 1
    assert open_versions("out:ours", f"out:{variant}").hidden_notes == ()


def test_values_in_the_titles_are_not_repeated():
    store = store_models("out", {"base": {"steps": 4}, "fast": {"class": "base", "steps": 2}})
    assert describe(store) == []
    [sentence] = open_versions("out:base", "out:fast").hidden_notes
    assert "steps=2" in sentence


PLUGIN = """
from dataclasses import dataclass, field
import numpy as np
from generators.api import method

DETAILS = dict(paper="", licence="none", continues_start=False, reads_start=False)

@method(name="base", title="Base", **DETAILS)
@dataclass
class Base:
    speed: int = 1
    scratch: str = field(default="", metadata={"affects_frames": False})

    def generate(self, request, start):
        image = np.random.default_rng(0).integers(0, 255, (8, 8, 3), np.uint8).repeat(8, 0).repeat(8, 1)
        yield np.stack([np.roll(image, self.speed * index, 1) for index in range(request.num_frames)])

@method(name="ours", title="Ours", based_on="base", **DETAILS)
class Ours(Base):
    pass
"""
RUN = "run --plugin models.py --prompts 1 --frames 20 --metrics scuts --executor serial"


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports", "blank_figures")
def test_the_commands_name_inherited_and_swept_values(run_command):
    Path("models.py").write_text(PLUGIN)
    run_command(f"{RUN} --out out --methods base,ours --set methods.ours.speed=2")
    assert "selects" not in run_command("compare out:base out:ours --all-runs").text
    table = run_command(f"{RUN} --out out --methods ours --set methods.ours.speed=3").out
    assert "Ours has speed=3; its parent Base has speed=1." in table

    for all_runs in (False, True):
        comparison = bench.compare("out:base", "out:ours", all_runs=all_runs)
        text = format_comparison_text(comparison, screen=Screen(width=200, details=False))
        assert "out:ours selects speed=3. Also stored: ours_2 (speed=2)." in text
        assert "out:ours has speed=3; its parent out:base has speed=1." in text
    assert "out:ours_2 selects speed=2." in run_command("compare out:base out:ours_2").out
    for arguments in ("out out", "out:base out:other"):
        assert "base, ours (speed=3), ours_2 (speed=2)" in run_command(f"compare {arguments} --all-runs", code=2).err

    run_command("report out --all-runs --bundle sweep.zip")
    assert "selects Ours (speed=3)" in run_command("compare sweep.zip:base sweep.zip:ours").out


@pytest.mark.slow
@pytest.mark.usefixtures("shared_imports", "blank_figures")
def test_a_bundle_of_two_folders_names_only_the_settings_that_change_frames(run_command):
    Path("models.py").write_text(PLUGIN)
    run_command(f"{RUN} --out a --methods base")
    run_command(f"{RUN} --out b --methods ours --set methods.ours.speed=2 --set methods.ours.scratch=here")
    assert "Ours has speed=2; its parent Base has speed=1." in run_command("report a b --out c --bundle c.zip").text
    assert "c.zip:ours has speed=2; its parent" in run_command("compare c.zip:base c.zip:ours").out
