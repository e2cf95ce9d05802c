"""Switch times are read or rejected, and a field that may hold them or a further prompt is named."""

import json
import re
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.comfyui import parse_graph
from bench.inputs.manifest import VideoEntry
from bench.inputs.prompt_lists import list_packaged_sets, load_prompts
from bench.inputs.prompt_schedules import SCHEDULE_ADVICE
from tests.conftest import shared_data

pytestmark = pytest.mark.usefixtures("workdir")


FPS = 8
RAIN_THEN_SUN = [(0, "rain"), (40, "sun")]


def load(name: str, text: str, every: str = "") -> list[list[tuple[int, str]]]:
    """Return the frames and prompts of each video in a list."""
    Path(name).write_text(text)
    prompts = load_prompts(name, FPS, every, num_frames=120).prompts
    return [[(0, prompt.text), *((change.at, change.text) for change in prompt.changes)] for prompt in prompts]


def collect_folder(files: dict[str, str], path: str = "m", every: str = "") -> list[VideoEntry]:
    """Collect the empty videos `m/a.mp4` and `m/b.mp4`, after writing these files."""
    Path("m").mkdir()
    for name, text in {"m/a.mp4": "", "m/b.mp4": "", **files}.items():
        Path(name).write_text(text)
    return collect([path], "", "", switch_every=every)


def list_warnings(capsys: pytest.CaptureFixture[str]) -> list[str]:
    return [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning")]


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.csv", "id,start,end,prompt\n0,0s,5s,rain\n0,5s,15s,sun\n"),
        ("p.csv", "id,at,end,prompt\n0,0,0:05,rain\n0,0:05,0:15,sun\n"),
        ("p.csv", "Start Time,prompt\n0,rain\n5.0,sun\n"),
        ("p.csv", "at,prompt\n0,rain\n40,sun\n"),
        ("p.csv", "id,shot,duration,prompt\nx,1,5 sec,rain\nx,2,10 sec,sun\n"),
        ("p.csv", "id,prompt_index,duration_frames,prompt\nx,1,80,sun\nx,0,40,rain\n"),
        ("p.csv", 'prompts,start_seconds\n"[""rain"", ""sun""]","0, 5"\n'),
        ("p.csv", 'prompt,start_seconds\n"[""rain"", ""sun""]","0, 5"\n'),
        ("p.csv", """text\n"[{'text': 'rain', 'at': 0}, {'text': 'sun', 'at': '5s'}]"\n"""),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "switch_frames": [40]}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "at": [0, "5s"]}'),
        ("p.jsonl", '{"prompts": [{"at": "0:00", "text": "rain"}, {"at": "0:05", "text": "sun"}]}'),
        ("p.json", '{"prompts": ["rain", "sun"], "start_frames": [0, 40]}'),
        ("p.json", '{"segments": [{"start": "0:00", "prompt": "rain"}, {"start": "0:05", "prompt": "sun"}]}'),
        ("p.json", '{"5s": "sun", "0s": "rain"}'),
        ("p.csv", "start_seconds;prompt\n0;rain\n5,0;sun\n"),
        ("p.txt", "[0s:\xa0rain]\xa0[5s:\xa0sun]"),
        ("p.yaml", "prompts:\n  0:00: rain\n  0:05: sun\n"),
        ("p.txt", "[0s: rain] [5s: sun]"),
        ("p.txt", "[0s: rain]\n[5s: sun]"),
        ("p.txt", "[00:00-00:05] rain [00:05-00:15] sun"),
        ("p.txt", "0-5s: rain | 5-15s: sun"),
    ],
)
def test_times_with_a_clear_meaning_are_read(capsys, name, text):
    assert load(name, text) == [RAIN_THEN_SUN]
    assert not list_warnings(capsys)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.csv", "video,start_frame,prompt\na,0,rain\nb,0,snow\na,40,sun\n"),
        ("p.csv", "start,prompt\n0s,rain\n5s,sun\n0s,snow\n"),
        ("p.txt", "[0s: rain] [5s: sun]\n[0s: snow]\n"),
    ],
)
def test_each_video_keeps_its_own_prompts(capsys, name, text):
    assert load(name, text) == [RAIN_THEN_SUN, [(0, "snow")]]
    assert not list_warnings(capsys)


@pytest.mark.parametrize(
    ("name", "text", "named"),
    [
        ("p.csv", "id,time,prompt\n1,0,rain\n2,5,sun\n", "'time'"),
        ("p.csv", "Beginn,prompt\n0,rain\n5,sun\n", "'Beginn'"),
        ("p.csv", "id,prompt,then\n1,rain,the sun comes out\n", "'then'"),
        ("p.csv", "story,scene,prompt\nx,1,rain\nx,2,sun\n", "the prompts of 'x'"),
        ("p.csv", "0,heavy rain\n40,bright sun\n", "0, 40"),
        ("p.jsonl", '{"prompt": "rain", "shots": ["the sun comes out", "night falls again"]}', "'shots'"),
        ("p.json", '{"0": "rain", "120": "snow", "40": "sun", "note": "checked"}', "0, 120, 40"),
        ("p.csv", "start,prompt\n0,rain\n1m30s,sun\n", "'start'"),
        ("p.txt", "[0] rain\n[40] sun\n", "0, 40"),
        ("p.txt", "0:02 rain\n0:05 sun\n", "0:02, 0:05"),
        ("p.txt", 'rain {"seed": 3, "start": 5}', '"start"'),
        ("p.txt", "rain -> sun", "'->'"),
    ],
)
def test_anything_else_is_named_with_the_form_that_always_works(capsys, name, text, named):
    load(name, text)
    (warning,) = list_warnings(capsys)
    assert named in warning
    assert warning.endswith(SCHEDULE_ADVICE)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.csv", "start,end,prompt\n0,5,rain\n5,15,sun\n"),
        ("p.csv", "at,prompt\n3s,rain\n5s,sun\n"),
        ("p.csv", "id,prompt_index,num_frames,prompt\nx,0,81,rain\nx,1,81,sun\n"),
        ("p.csv", "prompt,prompt2,switch\nrain,sun,40\n"),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "durations": [5, 5]}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "switch_frame_indices": "40"}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "frames_per_prompt": 81, "num_frames": 162}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "marks": [40]}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "ranges": [[0, 40], [40, 80]]}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "meta": {"switch_at": 5}}'),
        ("p.jsonl", '{"prompts": ["rain", "sun"], "start_frames": [0, 40], "switch_frames": [50]}'),
        ("p.jsonl", '{"prompt": "rain", "prompt_map": {"0": "rain", "40": "sun"}}'),
        ("p.json", '{"prompts": ["rain", "sun"], "switch_every": "5s"}'),
        ("p.json", '{"prompts": {"frame_0": "rain", "frame_40": "sun"}}'),
        ("p.json", '{"0-5s": "rain", "5-10s": "sun"}'),
        ("p.txt", "0s | rain\n5s | sun\n"),
        ("p.txt", 'rain --seed 3 --switch_at 40 --prompt2 "a sun"'),
        ("p.txt", '"0": "rain", "40": "sun"'),
        ("p.txt", "rain (5s), then sun (5s)"),
        ("p.txt", "[0-3s] rain [5-10s] sun"),
        ("p.txt", "[0-5s]\nrain\n[5-10s]\nsun\n"),
        ("p.txt", "a roof [0s: rain] [5s: sun]"),
    ],
)
def test_switch_times_that_cannot_be_read_are_rejected(name, text):
    with pytest.raises(ConfigError, match=re.escape(SCHEDULE_ADVICE)):
        load(name, text)


@pytest.mark.parametrize("text", ["a car (80s), then a bike (90s)", "a [5s] timer", "Shot 1: rain. Shot 2: sun"])
def test_a_prompt_without_switch_times_is_accepted(text):
    assert load("p.txt", text) == [[(0, text)]]


def test_a_score_prompt_states_that_a_text_with_times_is_one_prompt():
    text = "rain (5s), then sun (5s)"
    with pytest.raises(ConfigError, match=r"add --score-prompt p\.txt"):
        load("p.txt", text)
    assert load_prompts("p.txt", score_prompt="p.txt").prompts[0].texts == (text,)
    with pytest.raises(ConfigError, match="the column `score_prompt`"):
        collect_folder({"v.csv": f'path,prompt\nm/a.mp4,"{text}"\n'}, "v.csv")
    Path("v.csv").write_text(f'path,prompt,score_prompt\nm/a.mp4,"{text}","{text}"\n')
    assert collect(["v.csv"], "", "")[0].prompt == text
    assert {video.prompt for video in collect(["m"], "p.txt", "", "p.txt")} == {text}


@pytest.mark.parametrize(
    ("name", "path"), [("v.jsonl", "v.jsonl"), ("m/metadata.jsonl", "m"), ("m/prompts.jsonl", "m")]
)
def test_switch_every_replaces_times_that_cannot_be_read(name, path):
    video = "a.mp4" if path == "m" else "m/a.mp4"
    rows = [{"path": video.replace("a.", f"{stem}."), "prompts": [stem, "sun"], "durations": [5, 5]} for stem in "ab"]
    with pytest.raises(ConfigError, match=r"'durations' cannot be read.*pass --switch-every"):
        collect_folder({name: "\n".join(map(json.dumps, rows))}, path)
    assert [len(video.texts) for video in collect([path], "", "", switch_every="5s")] == [2, 2]


def test_the_length_of_a_whole_video_is_not_a_switch_time():
    assert load("p.jsonl", '{"prompts": ["rain", "sun"], "duration": 15, "size": [480, 832]}') == [
        [(0, "rain"), (80, "sun")]
    ]


def test_the_advised_form_works():
    form, cut = re.search(r"with (.*)}\]\. Add (.*) to a prompt", SCHEDULE_ADVICE).groups()
    assert load("p.jsonl", "{" + form + "}]}") == [RAIN_THEN_SUN]
    Path("cut.jsonl").write_text("{" + form + ", " + cut + "}]}")
    assert load_prompts("cut.jsonl").prompts[0].cuts == (50,)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("p.csv", "id,prompt,duration,aspect_ratio\n0,rain,5s,9:16\n10,sun,10s,9:16\n"),
        ("p.csv", "prompt,negative_prompt,seed,num_frames,prompt_source\nrain,low quality,0,81,A B\nsun,,42,81,A B\n"),
        ("p.csv", "category,id,prompt\nweather,1,rain\nweather,2,sun\nanimals,3,a fox\n"),
        ("p.jsonl", '{"prompt": "rain", "start_image": "a.png", "timestamp": "2025-01-01", "size": [480, 832]}'),
        ("p.json", '{"0": "rain", "1": "sun"}'),
        ("p.csv", "prompt,extended_prompt,duration\nrain,heavy rain on a roof,5\nsun,the sun is rising,10\n"),
        ("p.csv", 'prompt,objects\nrain,"[""roof"", ""cloud"", ""drops of water""]"\n'),
        ("p.txt", "80s disco at 12:30, 16:9\n90s diner, a woman (late 30s) waits for 5 seconds\n"),
    ],
)
def test_fields_that_describe_a_whole_video_get_no_message(capsys, name, text):
    assert all(len(schedule) == 1 for schedule in load(name, text))
    assert not capsys.readouterr().err


def test_packaged_lists_get_no_warning(capsys):
    for name in list_packaged_sets():
        load_prompts(name, 16, num_frames=960)
    assert not list_warnings(capsys)


@pytest.mark.slow
def test_published_lists_get_no_warning(capsys):
    files = [file for file in shared_data("lists").glob("*_*.*") if "indices" not in file.name]
    assert files
    for file in files:
        load_prompts(str(file), 16, num_frames=960)
    assert not list_warnings(capsys)


@pytest.mark.parametrize("text", ["rain | sun\nsnow | fog\n", "rain||sun\nsnow||fog\n", "prompt\nrain|sun\nsnow|fog\n"])
def test_switch_every_splits_prompts_at_bars(capsys, text):
    assert load("p.txt", text, "0:05") == [RAIN_THEN_SUN, [(0, "snow"), (40, "fog")]]
    assert not list_warnings(capsys)


@pytest.mark.parametrize("every", ["", "5s"])
@pytest.mark.parametrize("line", ["|0|rain|1|sun", "| 0 | rain | 12 | sun", "0|rain|2|sun", "rain|1|sun", "|0|rain"])
def test_loop_numbers_are_rejected(line, every):
    with pytest.raises(ConfigError, match="loop numbers"):
        load("p.txt", f"{line}\nsnow\n", every)


def test_a_countdown_is_split_at_its_bars(capsys):
    assert load("p.txt", "ready | 2 | 1 | go\n", "5s") == [[(0, "ready"), (40, "2"), (80, "1"), (120, "go")]]
    assert not list_warnings(capsys)


def test_a_number_before_the_first_bar_is_a_prompt(capsys):
    assert load("p.txt", "3 | a rocket lifts off\n", "5s") == [[(0, "3"), (40, "a rocket lifts off")]]
    assert not list_warnings(capsys)


def test_bars_without_switch_every_point_to_it(capsys):
    assert load("p.txt", "rain | sun\nsnow\n") == [[(0, "rain | sun")], [(0, "snow")]]
    assert list_warnings(capsys)[0].endswith("pass --switch-every")
    with pytest.raises(ConfigError, match="pass --switch-every"):
        load("p.txt", "rain | sun\nsnow | fog\n")


@pytest.mark.parametrize(
    ("text", "reason"), [("rain; sun", "no video has several prompts"), ("0s: rain; 2s: sun", "the prompts have their")]
)
def test_an_unused_switch_every_is_rejected(text, reason):
    with pytest.raises(ConfigError, match=f"--switch-every has no effect, because {reason}"):
        load("p.txt", text, "5s")


@pytest.mark.parametrize(("at", "every", "is_noted"), [(5, "", True), ("", "5", True), (40, "", False)])
def test_frames_that_may_be_meant_as_seconds_get_a_note(capsys, at, every, is_noted):
    load("p.jsonl", json.dumps({"prompts": ["rain", {"at": at, "text": "sun"}]}), every)
    assert ('it is read as frames. For seconds, write "5s"' in capsys.readouterr().err) == is_noted


@pytest.mark.parametrize(
    ("files", "path", "every"),
    [
        ({"v.csv": "path,start,prompt\nm/a.mp4,0s,rain\nm/b.mp4,0s,snow\nm/a.mp4,5s,sun\n"}, "v.csv", ""),
        ({"v.csv": "path,prompt\nm/a.mp4,rain | sun\nm/b.mp4,snow\n"}, "v.csv", "5s"),
        ({"m/a.txt": "0-5s: rain\n5-10s: sun\n", "m/b.txt": "snow"}, "m", ""),
        ({"m/a.json": '{"prompts": ["rain", "sun"], "start_frames": [0, 40]}', "m/b.txt": "snow"}, "m", ""),
        ({"m/prompts.txt": "rain | sun\nsnow\n"}, "m", "5s"),
    ],
)
def test_manifests_and_caption_files_follow_the_same_rules(capsys, files, path, every):
    first, second = collect_folder(files, path, every)
    assert ([segment.text for segment in first.texts], second.prompt, second.texts) == (["rain", "sun"], "snow", ())
    assert not list_warnings(capsys)


@pytest.mark.parametrize(
    ("files", "path", "named"),
    [
        ({"v.csv": "path,prompt,prompt_2,time\nm/a.mp4,rain,sun,33.2\n"}, "v.csv", ": 'prompt_2' may hold"),
        ({"v.csv": "path,prompt_index,prompt\nm/a.mp4,0,rain\nm/a.mp4,1,sun\n"}, "v.csv", "prompts of 'm/a.mp4'"),
        ({f"m/{name}.json": '{"prompt": "rain", "switch_at": 5}' for name in "ab"}, "m", "1 more: 'switch_at'"),
        ({f"m/{name}.json": '{"0": "rain", "40": "sun"}' for name in "ab"}, "m", "2 prompts are not used"),
        ({f"m/{name}.json": '{"prompts": ["rain", "sun"]}' for name in "ab"}, "m", "2 prompts are not used"),
    ],
)
def test_manifests_and_caption_files_get_one_warning(capsys, files, path, named):
    collect_folder(files, path)
    (warning,) = list_warnings(capsys)
    assert named in warning


def test_a_workflow_with_several_prompts_gets_a_warning(capsys, monkeypatch):
    graph = {text: {"inputs": {"text": text}} for text in ("rain", "sun")}
    graph |= {f"sampler {text}": {"inputs": {"positive": [text, 0]}} for text in ("rain", "sun")}
    monkeypatch.setattr("bench.inputs.embedded.read_generation", lambda _: parse_graph(graph))
    assert not any(video.prompt for video in collect_folder({}))
    assert "the stored workflow has several prompts" in list_warnings(capsys)[0]


@pytest.mark.parametrize(("other", "is_suspect"), [("OURS", True), ("Ours+", False)])
def test_model_names_that_differ_only_in_case_get_a_warning(capsys, other, is_suspect):
    collect_folder({"v.csv": f"path,method,prompt\nm/a.mp4,Ours,rain\nm/b.mp4,{other},sun\n"}, "v.csv")
    assert (f"'Ours' and '{other}' are scored as different models" in capsys.readouterr().err) == is_suspect
