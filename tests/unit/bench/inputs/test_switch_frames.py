"""The prompt files of interactive generators give their true switch frames and requested cuts.

The expected frames follow from each generator's block arithmetic. All prompts are made up.
"""

import json
import pickle
import re
from pathlib import Path
from typing import Any

import numpy as np
import pytest

import bench
from bench.config.prompt import Prompt
from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.prompt_lists import load_prompts
from bench.planning.prepare import prepare_scoring
from bench.planning.run_options import ScoreOptions
from bench.store.ffv1 import VideoWriter
from bench.store.store import Store
from metrics.api import PromptSchedule
from metrics.errors import SettingError

pytestmark = pytest.mark.usefixtures("workdir")


STORY = ["A fox sleeps.", "A fox wakes.", "A fox runs.", "A fox swims.", "A fox eats.", "A fox yawns."]
SVI_NAME = "i2v_fox_natural_cfgt5.0_step50_20250101_120000"
DITCTRL = "args:\n  seed: 42\n{settings}  prompts:\n" + "".join(f'  - "{text}"\n' for text in STORY[:3])


def save(name: str, text: str) -> str:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    Path(name).write_text(text)
    return name


def film(name: str, num_frames: int, fps: float = 16) -> str:
    Path(name).parent.mkdir(parents=True, exist_ok=True)
    with VideoWriter(Path(name), fps) as video:
        video.write(np.full((num_frames, 16, 16, 3), sum(name.encode()) % 256, np.uint8))
    return name


def plan(*paths: str, prompts: str = "", **options: Any) -> list[Prompt]:
    """Return the prompt that `score` would store for each video."""
    settings = ScoreOptions(metrics=["exposure"], out="out", **options)
    videos = collect(paths, prompts, "", switch_every=settings.switch_every)
    return [cell.prompt for cell in prepare_scoring(videos, settings).grid.cells]


def starts(prompt: Prompt) -> list[int]:
    return [change.at for change in prompt.changes]


@pytest.mark.parametrize(
    ("num_frames", "fps", "every", "segments", "switches"),
    [
        (957, 16, "", [160, 320, 480, 640, 800], (165, 321, 477, 645, 801)),  # LongLive, MemFlow
        (477, 16, "5s", [80, 160, 240, 320, 400], (81, 165, 237, 321, 405)),  # SWIFT
        (957, 16, "160", [160, 320, 480, 640, 800], (160, 320, 480, 640, 800)),  # frames are exact
        (960, 16, "", [160, 320, 480, 640, 800], (160, 320, 480, 640, 800)),  # no published setting
    ],
)
def test_published_settings_keep_their_segments_and_get_exact_switches(num_frames, fps, every, segments, switches):
    listed = save("p.jsonl", json.dumps({"prompts": STORY}))
    (prompt,) = plan(film("a.mkv", num_frames, fps), prompts=listed, switch_every=every)
    assert (starts(prompt), prompt.switch_frames, prompt.cuts) == (segments, switches, ())


@pytest.mark.parametrize(
    ("num_prompts", "segments", "switches"),
    [
        (6, [240, 480, 720, 960, 1200, 1386], (264, 495, 726, 957, 1188, 1386)),
        (5, [240, 480, 720, 960, 1155], (264, 495, 726, 957, 1155)),
    ],
)
def test_helios_switches_one_chunk_late_and_returns_to_its_first_prompt(capsys, num_prompts, segments, switches):
    listed = save("p.jsonl", json.dumps({"prompts": STORY[:num_prompts]}))
    (prompt,) = plan(film("a.mkv", 1449, 24), prompts=listed)
    assert (starts(prompt), prompt.switch_frames) == (segments, switches)
    assert prompt.texts == (*STORY[:num_prompts], STORY[0])
    assert f"return to the first prompt at frame {switches[-1]}" in capsys.readouterr().err
    assert prompt.text_hash == load_prompts(listed, fps=24).prompts[0].text_hash  # It is paired with other models.


def test_switches_do_not_depend_on_truncation_and_follow_resampling(capsys):
    listed, video = save("p.jsonl", json.dumps({"prompts": STORY})), film("a.mkv", 957)
    assert plan(video, prompts=listed, num_frames=200)[0].switch_frames == (165, 321, 477, 645, 801)
    assert "warning" not in capsys.readouterr().err
    (resampled,) = plan(video, prompts=listed, rate=8)
    assert (starts(resampled), resampled.switch_frames) == ([80, 160, 240, 320, 400], (83, 161, 239, 323, 401))


def test_infinity_rope_lines():
    lines = [
        "A fox sleeps.[10s#] | A city.[7.5 s] | A fox runs.[5s@] | A lake.[5s#]; Sleep | City | Run | Lake",
        "A dancer spins.[40s]",
        "A kite rises.[0.1s] | A kite falls.[10.5s] | A kite rests.",
        'A sign reads "OPEN | CLOSED" [close-up]',
    ]
    videos = [film(f"m/{line}-0_ema.mkv", 441) for line in range(4)]
    first, second, third, plain = plan(*videos, prompts=save("p.txt", "\n".join(lines)))
    assert first.texts == ("A fox sleeps.", "A city.", "A fox runs.", "A lake.")
    assert (starts(first), first.switch_frames, first.cuts) == ([153, 273, 345], (153, 273, 345), (153, 345))
    assert second.texts == ("A dancer spins.",)
    assert third.switch_frames == (9, 177)
    assert plain.texts == (lines[3],)


def test_a_missing_duration_is_rejected_if_a_switch_depends_on_it():
    assert load_prompts(save("p.txt", "a[10s] | b[10s] | c")).prompts[0].texts == ("a", "b", "c")
    with pytest.raises(ConfigError, match=r"15\.75 s in Echo-Forcing"):
        load_prompts(save("p.txt", "a | b[10s] | c[10s]"))


def test_generators_with_the_same_nominal_times_are_paired():
    rope = save("rope.txt", " | ".join(f"{text}[10s]" for text in STORY))
    (first,) = plan(film("a.mkv", 957), prompts=rope)
    (second,) = plan("a.mkv", prompts=save("p.jsonl", json.dumps({"prompts": STORY})))
    assert first.switch_frames == (153, 309, 465, 621, 777)
    assert first.text_hash == second.text_hash


def test_durations_are_plain_seconds_at_another_frame_rate_and_for_generation():
    listed = save("p.txt", "rain[2s#] | sun[1s] | snow[1s]")
    for prompt in (*plan(film("a.mkv", 96, 24), prompts=listed), *load_prompts(listed, fps=24).prompts):
        assert (prompt.switch_frames, prompt.cuts) == ((48, 72), (48,))


@pytest.mark.parametrize(
    "text",
    ["a cat | a dog", "a [5s] timer | neon", "a countdown [10s]", "HOME | AWAY and a timer [10s]", "[wide] a cat #1"],
)
def test_plain_prompts_stay_plain(text):
    for source in (text, save("p.txt", f"{text}\na red fox\n")):
        assert load_prompts(source).prompts[0].texts == (text,)


def test_schedules_with_the_same_opening_stay_apart():
    listed = save("p.txt", "a fox[1s] | it runs[1s]\na fox[1s] | it sleeps[1s]\n")
    prompts = plan(film("m/0.mkv", 33), film("m/1.mkv", 33), prompts=listed)
    assert [prompt.texts[1] for prompt in prompts] == ["it runs", "it sleeps"]


def test_longlive_2_sidecars(capsys):
    lines = ["[0,1,2,3] A.", "[4] The scene transitions. B.", "[5,6,7] B.", "[8,9,10,11] C."]
    sidecar = save(
        "m/rank0-0-0_lora_prompts.txt", "\n".join([*lines, "[12] The scene transitions. C.", "[13,14,15] C."])
    )
    film("m/rank0-0-0_lora.mkv", 509, 24)
    for listed in ("", sidecar, "m"):
        (prompt,) = plan("m", prompts=listed)
        assert (prompt.texts, prompt.switch_frames, prompt.cuts) == (
            tuple(map("{}.".format, "ABCC")),
            (125, 253, 381),
            (125, 381),
        )
    assert "warning" not in capsys.readouterr().err


def test_numbered_lists_are_not_blocks():
    assert len(load_prompts(save("my_prompts.txt", "[0] a red fox\n[1] a blue kite\n")).prompts) == 2


@pytest.mark.parametrize(
    ("video", "file", "num_frames", "switches"),
    [
        (SVI_NAME, "list.txt", 233, (76, 152)),  # Film
        ("a", "prompt.txt", 241, (80, 160)),  # Shot
        ("a", "list.txt", 461, (152, 304)),  # two clips per prompt
    ],
)
def test_svi_assignments(video, file, num_frames, switches):
    text = '# a story\nprompts = [\n    "A fox sleeps.",  # calm\n    \'A fox wakes.\',\n    "A fox runs.",\n]\n'
    (prompt,) = plan(film(f"m/{video}.mkv", num_frames, 24), prompts=save(file, text))
    assert (prompt.texts, prompt.switch_frames) == (tuple(STORY[:3]), switches)


def test_svi_files_beside_the_videos_or_in_its_input_folders():
    for name, story in (("fox", STORY[:2]), ("kite", STORY[2:4])):
        film(f"m/{name}_1/{SVI_NAME.replace('fox', name)}.mkv", 157, 24)
        save(f"m/{name}_1/prompt.txt", f"prompts = {story}")
        save(f"data/{name}/prompt.txt", f"prompts = {story}")
    for listed in ("", "data"):
        prompts = plan("m/*/*.mkv", prompts=listed)
        assert [(list(p.texts), p.switch_frames) for p in prompts] == [(STORY[:2], (76,)), (STORY[2:4], (76,))]


def test_an_assignment_with_one_video_per_prompt_stays_a_list():
    videos = [film(f"m/{number}.mkv", 157) for number in range(2)]
    prompts = plan(*videos, prompts=save("prompt.txt", f"prompts = {STORY[:2]}"))
    assert [prompt.texts for prompt in prompts] == [(STORY[0],), (STORY[1],)]


def test_an_assignment_of_several_schedules_is_an_ordinary_list():
    (prompt,) = plan(film("m/0.mkv", 170), prompts=save("prompt.txt", f"prompts = {[STORY[:2], STORY[2:4]]}"))
    assert (prompt.texts, prompt.switch_frames) == (tuple(STORY[:2]), (160,))


def test_ditctrl_output_folders_select_their_files():
    for name, num_frames in (("fox", 145), ("red_kite", 161)):
        save(f"cases/{name}.yaml", DITCTRL.format(settings="").replace("fox", name))
        film(f"outputs/{name}/MultiPrompt_frames{num_frames}.mkv", 2)
    videos = collect(["outputs/*/*.mkv"], "cases", "")
    assert [(video.prompt, video.seed) for video in videos] == [("A fox sleeps.", ""), ("A red_kite sleeps.", "")]


def test_ditctrl_settings_are_found_next_to_the_video():
    save("fox/params.yaml", DITCTRL.format(settings=""))
    film("fox/MultiPrompt_frames145.mkv", 145)
    (prompt,) = plan("fox")
    assert (prompt.texts, prompt.switch_frames) == (tuple(STORY[:3]), (47, 95))


def test_unused_svi_prompts_get_a_short_warning(capsys):
    listed = save("prompt.txt", f"prompts = {[f'Scene number {number}.' for number in range(177)]}")
    plan(film(f"{SVI_NAME}.mkv", 801, 24), prompts=listed)
    messages = capsys.readouterr().err
    assert "167 of 177 prompts are not scored, because SVI stopped after 801 frames" in messages
    assert "frames 80, 160, 240, 320, 400, 480, 560, 640, 720, as in" in messages
    assert len(messages) < 600


def test_svi_files_are_never_executed():
    listed = save("prompt.txt", "prompts = [open('ran', 'w').name, 'a fox']")
    with pytest.raises(ConfigError, match=r"prompt\.txt, line 1"):
        plan(film(f"{SVI_NAME}.mkv", 157), prompts=listed)
    assert not Path("ran").exists()


@pytest.mark.parametrize(
    ("settings", "num_frames", "switches"),
    [
        ("", 145, (47, 95)),  # The prompts' own windows are frames 0-48, 45-96 and 93-144.
        ("  overlap_size: 6\n  num_transition_blocks: 1 # as in the paper\n", 161, (51, 107)),
        ("  longer_mid_segment: 1\n", 161, (47, 111)),
    ],
)
def test_ditctrl_switches_in_the_middle_of_each_blend(capsys, settings, num_frames, switches):
    listed = save("cases/fox.yaml", DITCTRL.format(settings=settings))
    for source in (listed, "cases"):
        (prompt,) = plan(film(f"fox/MultiPrompt_frames{num_frames}.mkv", num_frames), prompts=source)
        assert (prompt.texts, prompt.switch_frames) == (tuple(STORY[:3]), switches)
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("name", "text", "num_frames", "problem"),
    [
        ("p.jsonl", json.dumps({"prompts": STORY[:3]}), 200, "too few for 3 prompts of 10s"),
        ("prompt.txt", f"prompts = {STORY[:3]}", 200, "not whole clips of SVI"),
        ("p.yaml", DITCTRL.format(settings=""), 105, "DiTCtrl settings give 145"),
    ],
)
def test_assumed_times_that_do_not_fit_the_length_are_rejected(run_command, name, text, num_frames, problem):
    command = f"score {film('a.mkv', num_frames)} --prompts {save(name, text)} --metrics scuts --dry-run"
    error = " ".join(run_command(command, code=2).err.split())
    assert problem in error
    for option in re.findall(r"--switch-every \w+", error):
        run_command(f"{command} {option}")


def test_a_video_that_is_not_whole_blocks_of_longlive_2_is_rejected():
    with pytest.raises(ConfigError, match="not 3 whole blocks"):
        plan(film("a.mkv", 50), prompts=save("a_prompts.txt", "[0,1] a\n[2] b"))


@pytest.mark.parametrize(
    ("name", "text", "num_frames", "warning"),
    [
        ("p.txt", "0s: a; 10s: b; 20s: c", 200, "1 of 3 prompts are not scored, because they start at frame 320"),
        ("prompt.txt", f"prompts = {STORY[:3]}", 157, "1 of 3 prompts are not scored, because SVI stopped after 157"),
    ],
)
def test_prompts_that_start_after_the_end_get_a_warning(capsys, name, text, num_frames, warning):
    plan(film("a.mkv", num_frames), prompts=save(name, text))
    (line,) = [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning")]
    assert warning in line
    assert line.endswith("(a.mkv)")


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.jsonl", '{"prompts": ["a", {"text": "b", "cut": true}, "c"]}'),
        ("p.json", '{"prompts": ["a", "b", "c"], "cut": [true, true, false]}'),
        ("p.jsonl", '{"prompts": ["a", "The scene transitions. b", "c"]}'),
        ("p.csv", "id,prompt_index,prompt,cut\nx,0,a,TRUE\nx,1,b,TRUE\nx,2,c,\n"),
        ("p.csv", 'prompts,cut\n"[""a"", ""b"", ""c""]","[0, 1, 0]"\n'),
        ("p.yaml", "- prompts:\n  - a\n  - {text: b, cut: yes}\n  - c\n"),
        ("p.txt", "a[1s]# | b #1[1s] | c[1s#]"),
    ],
)
def test_cut_marks(name, text):
    (prompt,) = load_prompts(save(name, text), fps=10, switch_every="" if "1s" in text else "1s").prompts
    assert (prompt.switch_frames, prompt.cuts) == ((10, 20), (10,))


@pytest.mark.parametrize(
    ("name", "text", "problem"),
    [
        ("p.txt", "a[1s] | b; c[1s]", "line 1: a prompt contains `;`"),
        ("p.txt", "a[1s] | [1s]", "line 1: prompt 2 is empty"),
        ("p.txt", "[0,1] a\n[3] b", r"line 2: expected consecutive block numbers .* `\[2,3\]"),
        ("p.jsonl", '{"prompts": ["a", "b"], "cut": [true]}', "`cut` has 1 values for 2 prompts"),
        ("p.jsonl", '{"prompts": ["a", {"text": "b", "cut": "soft"}]}', "`cut` must be true or false"),
        ("p.jsonl", '{"prompts": ["a", {"text": "b", "at": "1/0"}]}', "'1/0' is not a valid time"),
        ("p.yaml", DITCTRL.format(settings="  overlap_size: 13\n"), "`overlap_size` must be below 13"),
        ("p.yaml", DITCTRL.format(settings="  is_edit: True\n"), "each prompt has its own video"),
    ],
)
def test_invalid_schedules_are_rejected(name, text, problem):
    with pytest.raises(ConfigError, match=problem):
        load_prompts(save(name, text))


def test_a_schedule_survives_pickling_and_checks_its_cuts():
    copy = pickle.loads(pickle.dumps(PromptSchedule("a", ((160, "b"),), cuts=[165], switch_frames=[165])))
    assert (copy, copy.changes, copy.cuts, copy.switch_frames) == ("a", ((160, "b"),), (165,), (165,))
    with pytest.raises(SettingError, match="must be among the switch frames"):
        PromptSchedule("a", ((160, "b"),), cuts=[165])


PLUGIN = """
import dataclasses, time
from metrics.api import Score, metric

class Clock:
    def begin(self, prompt, fps):
        self.cuts = len(prompt.cuts)
        return self
    def update(self, frames): pass
    def compute(self, seams=()): return Score(time.perf_counter(), {"cuts": self.cuts})
    def window(self, series, start, stop): return None

for reads in ("switches", "prompt"):
    declare = metric(name=reads, title=reads, unit="s", better="higher", version="1", reads=reads)
    globals()[reads] = declare(dataclasses.dataclass(type(reads, (Clock,), {"__module__": __name__})))
"""


def test_only_metrics_that_read_switches_are_rescored_when_a_cut_changes():
    video, plugin = film("a.mkv", 24, 8), save("plugin.py", PLUGIN)

    def score(text: str, cut: bool) -> dict[str, Any]:
        listed = save("p.jsonl", json.dumps({"prompts": ["rain", {"at": 8, "text": text, "cut": cut}]}))
        bench.score(video, prompts=listed, metrics="switches,prompt", plugins=[plugin], out="out", executor="serial")
        (record,) = Store("out").records()
        assert record.scores["switches"].parts["cuts"] == len(record.prompt.cuts) == cut
        return {name: score.value for name, score in record.scores.items()}

    first, with_cut, reworded = score("sun", False), score("sun", True), score("snow", True)
    assert {name for name in first if first[name] != with_cut[name]} == {"switches"}
    assert {name for name in first if with_cut[name] != reworded[name]} == {"prompt"}
