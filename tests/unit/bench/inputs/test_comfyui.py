"""Prompts that ComfyUI stores in files, and manifest columns that hide models."""

import json
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image, PngImagePlugin

from bench.errors import ConfigError
from bench.inputs.collection import collect
from bench.inputs.comfyui import Generation, parse_graph, read_generation
from tests.support.commands import call

pytestmark = pytest.mark.usefixtures("workdir")


PROMPTS = ["a red kite", "a tram in the rain", "an otter"]


def node(class_type, **inputs):
    return {"class_type": class_type, "inputs": inputs}


def graph(prompt, seed=7):
    return {
        "1": node("CLIPTextEncode", text="blurry"),
        "2": node("CLIPTextEncode", text=prompt),
        "3": node("KSampler", seed=seed, positive=["2", 0], negative=["1", 0]),
    }


def write_video(path, **tags):
    Path(path).parent.mkdir(exist_ok=True)
    with av.open(path, "w", options={"movflags": "use_metadata_tags"} if path.endswith(".mp4") else {}) as container:
        container.metadata.update(tags)
        stream = container.add_stream("mpeg4", rate=8, width=16, height=16)
        for level in (0, 90):
            container.mux(stream.encode(av.VideoFrame.from_ndarray(np.full((16, 16, 3), level, np.uint8))))
        container.mux(stream.encode())


@pytest.fixture
def requeued():
    """Write videos whose counter is not the order of the list, because the first job was queued again."""
    for counter, line in enumerate((1, 2, 0), start=1):
        write_video(f"videos/ComfyUI_{counter:05}_.mp4", prompt=json.dumps(graph(PROMPTS[line])))


@pytest.mark.parametrize("prompts", [PROMPTS, ""])
def test_videos_get_the_prompts_that_their_files_store(requeued, prompts):
    found = {Path(video.path).stem[-2]: video.prompt for video in collect(["videos"], prompts, "")}
    assert found == {"1": PROMPTS[1], "2": PROMPTS[2], "3": PROMPTS[0]}


@pytest.mark.parametrize(
    ("prompts", "names"), [(PROMPTS, "*"), (PROMPTS[:1], ""), (["snow falls", "a candle", "a boat"], "")]
)
def test_a_pairing_that_contradicts_the_files_is_rejected(requeued, prompts, names):
    with pytest.raises(ConfigError, match="the file states that it was generated from"):
        collect(["videos"], prompts, "", names=names)


def test_bytes_of_a_prompt_that_are_not_utf8_are_replaced():
    path = Path("a.mp4")
    write_video(path.name, prompt=json.dumps(graph("a cafe in Zürich"), ensure_ascii=False))
    path.write_bytes(path.read_bytes().replace(b"cafe", b"caf\xe9"))
    assert read_generation(path) == Generation("a caf\N{REPLACEMENT CHARACTER} in Zürich", 7)


def test_a_file_without_a_stored_prompt_is_named(requeued, capsys):
    write_video("videos/bare.mp4")
    collect(["videos"], "", "")
    assert capsys.readouterr().err == "warning: no prompt in the metadata of bare.mp4; scoring without a prompt\n"


def test_a_manifest_may_reword_prompts_but_not_swap_them(requeued, capsys):
    def listed(first, second):
        Path("m.csv").write_text(
            f"path,prompt\nvideos/ComfyUI_00001_.mp4,{first}\nvideos/ComfyUI_00002_.mp4,{second}\n"
        )
        return collect([], "", "m.csv")

    assert listed("a streetcar", PROMPTS[2])[0].prompt == "a streetcar"
    assert "differ from the prompts stored in" in capsys.readouterr().err
    with pytest.raises(ConfigError, match="the file states"):
        listed(PROMPTS[2], PROMPTS[1])


def test_the_graph_is_found_in_each_output_format():
    text = json.dumps(graph("an otter"))
    write_video("v/helper_suite.mp4", comment=json.dumps({"prompt": text}))
    write_video("v/matroska.mkv", prompt=text)
    first, second = (Image.new("RGB", (16, 16), (level, 0, 0)) for level in (0, 90))
    exif = first.getexif()
    exif[0x0110] = f"prompt:{text}"
    first.save("v/animated.webp", save_all=True, append_images=[second], exif=exif)
    chunks = PngImagePlugin.PngInfo()
    chunks.add(b"comf", b"prompt\0" + text.encode(), after_idat=True)
    first.save("v/animated.png", save_all=True, append_images=[second], pnginfo=chunks)
    found = {path.name: read_generation(path) for path in Path("v").iterdir()}
    assert found == dict.fromkeys(found, Generation("an otter", 7))


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        (
            {
                "4": node("WanImageToVideo", positive=["2", 0], negative=["1", 0]),
                "3": node("KSamplerAdvanced", noise_seed=5, positive=["4", 0], negative=["4", 1]),
                "5": node("KSamplerAdvanced", add_noise="disable", noise_seed=0, positive=["4", 0], negative=["4", 1]),
            },
            Generation("an otter", 5),
        ),
        (
            {"4": node("FluxGuidance", conditioning=["2", 0]), "3": node("BasicGuider", conditioning=["4", 0])},
            Generation("an otter"),
        ),
        (
            {
                "2": node("WanVideoTextEncode", positive_prompt=["4", 0], negative_prompt="blurry"),
                "4": node("PrimitiveStringMultiline", value="a tram"),
                "3": node("WanVideoSampler", seed=3, text_embeds=["2", 0]),
            },
            Generation("a tram", 3),
        ),
        ({"2": node("CLIPTextEncode", text=["4", 0]), "4": node("PromptExtender", text="a tram")}, Generation("", 7)),
        ({"4": node("KSampler", seed=8, positive=["1", 0])}, Generation()),
        ({"2": node("FluxGuidance", conditioning=["2", 0])}, Generation("", 7)),
        ({"2": ["no node"], "3": node("KSampler", seed=[[], {}], positive=[{}, None])}, Generation()),
    ],
    ids=["two stages", "guider", "constant node", "computed text", "two samplers", "cycle", "malformed"],
)
def test_only_an_unambiguous_prompt_is_read(changes, expected):
    assert parse_graph(graph("an otter") | changes) == expected


def manifest(columns, cells):
    rows = [
        f"{index}{model}.mp4,{prompt},{cells(index, model)}" for index, prompt in enumerate(PROMPTS) for model in "ab"
    ]
    Path("m.csv").write_text("\n".join([f"path,prompt,{columns}", *rows]))
    return "m.csv"


@pytest.mark.parametrize(
    ("column", "values"),
    [
        ("checkpoint", ("wan_a", "wan_b")),
        ("Global Step", ("1000", "9000")),
        ("from", ("step1000", "step9000")),
        ("loaded", ("early.safetensors", "late.safetensors")),
    ],
)
def test_a_column_that_tells_models_apart_is_rejected(column, values):
    def cells(index, model):
        return f"{values[model == 'b']},j{index}{model},{int(model == 'b')}"

    with pytest.raises(ConfigError, match=f"the column '{column}' .*rename the column to `method`"):
        collect([], "", manifest(f"{column},job,seed", cells))
    assert {video.method for video in collect([], "", manifest("method,job,seed", cells))} == set(values)


def test_a_column_of_any_name_states_models_if_the_paths_repeat_it():
    rows = [f"{model}/{index}.mp4,prompt {index},{model}" for model in ("wan", "pika") for index in range(2)]
    Path("m.csv").write_text("\n".join(["path,prompt,Wersja", *rows]))
    with pytest.raises(ConfigError, match=r"'Wersja' \(wan, pika\)"):
        collect(["m.csv"], "", "")


@pytest.mark.parametrize(
    ("column", "values"), [("duration", ("5", "10")), ("gpu", ("A100", "H100")), ("step_time", ("0.4", "0.5"))]
)
def test_a_column_that_differs_but_names_no_model_is_accepted(column, values, capsys):
    collect([], "", manifest(column, lambda index, model: values[model == "b"]))
    assert "warning" not in capsys.readouterr().err


def test_the_column_is_named_if_the_seeds_collide(capsys):
    assert call("score", manifest("seed,Wersja", lambda index, model: f"0,wan_{model}"), "--dry-run") == 2
    assert "They differ in 'Wersja'" in capsys.readouterr().err


def test_columns_that_describe_the_prompt_give_no_warning(capsys):
    collect([], "", manifest("category", lambda index, model: f"kind {index}"))
    assert "warning" not in capsys.readouterr().err


@pytest.mark.parametrize("options", [["--dry-run"], ["--details"]])
def test_terminal_escape_codes_in_a_prompt_are_dropped_from_tables(capsys, options):
    write_video("videos/a.mp4")
    prompt = "\x1b]0;title\x07a \x1b[1;31mred\x1b[0m kite"
    Path("m.jsonl").write_text(json.dumps({"path": "videos/a.mp4", "prompt": prompt}))
    assert call("score", "m.jsonl", "--metrics", "flickering", *options) == 0
    output = capsys.readouterr()
    for text in (output.out, output.err):
        assert "a red kite" in text
        assert "31m" not in text
