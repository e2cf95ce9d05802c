"""`export` writes the videos that a report counts, and touches no other file."""

import json
from dataclasses import replace
from fractions import Fraction
from pathlib import Path

import av
import numpy as np
import pytest
from PIL import Image

from bench.config.prompt import Prompt
from bench.inputs.collection import collect
from bench.inputs.manifest import read_manifest
from bench.store.ffv1 import VideoWriter, frames_digest
from bench.store.file_operations import file_digest
from bench.store.store import Store
from generators.api import InitialChunk, TextChange
from metrics.decoding.reader import read_frames
from tests.support.protocol_runs import build_report
from tests.support.stores import SCROLL_PLUGIN, info, record

pytestmark = pytest.mark.usefixtures("workdir")

PROMPTS = (
    Prompt("fox", "A fox"),
    Prompt("sign", '=A sign: "café"'),
    Prompt("sky", "rain", changes=(TextChange(2, "sun"),), cuts=(2,)),
)
FPS = Fraction(30000, 1001)
FRAMES = np.full((4, 17, 33, 3), (220, 40, 90), np.uint8)


@pytest.fixture
def store():
    store = Store("run")
    store.open(replace(info("run", ["oak", "elm"], prompts=PROMPTS, frames=4), settings={}))
    for method in ("oak", "elm"):
        for prompt in PROMPTS:
            save_video(store, record(method, prompt, 0.0, frames=4, fps=float(FPS), height=17, width=33, seams=(2,)))
    return store


def save_video(store, video, frames=FRAMES):
    path = store.video_path(video)
    path.parent.mkdir(parents=True, exist_ok=True)
    with VideoWriter(path, video.fps) as writer:
        writer.write(frames)
    store.save(replace(video, video_sha256=file_digest(path), video_bytes=path.stat().st_size))


def find_record(store, method, prompt):
    return next(own for own in store.load_records()[0] if (own.method, own.prompt.id) == (method, prompt))


def list_videos():
    return sorted(path.relative_to("out").as_posix() for path in Path("out").glob("*/*.mp4"))


def test_the_default_is_tagged_h264_with_the_frame_rate_and_an_even_size(store, run_command):
    run_command("export run --out out --methods oak")
    path = Path("out/oak/A fox-0.mp4")
    with av.open(path) as container:
        stream = container.streams.video[0]
        codec = stream.codec_context
        assert (codec.name, codec.pix_fmt, stream.average_rate) == ("h264", "yuv420p", FPS)
        assert (codec.colorspace, codec.color_primaries, codec.color_trc, codec.color_range) == (6, 1, 13, 1)
    assert path.read_bytes().index(b"moov") < path.read_bytes().index(b"mdat")
    frames = np.concatenate(list(read_frames(path)))
    assert frames.shape == (4, 18, 34, 3)
    assert np.abs(frames - FRAMES[0, 0, 0].astype(int)).max() <= 2


def test_the_lists_have_every_full_prompt_and_a_models_folder_has_only_videos(store, run_command):
    run_command("export run --out out --methods oak")
    prompts = json.loads(Path("out/oak.prompts.json").read_text(encoding="ascii"))
    assert prompts == {"A fox-0.mp4": "A fox", "=A sign café-0.mp4": PROMPTS[1].text, "rain sun-0.mp4": "rain | sun"}
    assert {path.name for path in Path("out/oak").iterdir()} == prompts.keys()
    videos = read_manifest(Path("out/manifest.jsonl"))
    assert [(video.method, video.prompt, video.seams) for video in videos] == [("oak", p.text, (2,)) for p in PROMPTS]
    assert [(text.at, text.text, text.cut) for text in videos[2].texts] == [("0", "rain", False), ("2", "sun", True)]


def test_a_models_folder_is_scored_with_the_prompts_of_its_export(store, run_command):
    run_command("export run --out out")
    videos = collect(["out/oak"], "", "")
    assert [(video.model_folder.name, video.prompt) for video in videos] == [("oak", own.text) for own in PROMPTS]
    assert "no video has a prompt" not in run_command("score out/oak --profile mini --metrics clip --dry-run").text

    Path("out/oak").rename("oak")
    warning = "no video has a prompt, so clip cannot be scored. Pass --prompts"
    assert warning in run_command("score oak --profile mini --metrics clip,scuts --dry-run").text
    assert warning not in run_command("score oak --profile mini --dry-run").text


def test_a_second_export_writes_only_what_is_missing_and_keeps_every_other_file(store, run_command):
    run_command("export run --out out")
    untouched = Path("out/elm/A fox-0.mp4").stat().st_ino
    Path("out/oak/A fox-0.mp4").write_text("edited")
    Path("out/oak/rain sun-0.mp4").unlink()
    save_video(store, find_record(store, "elm", "sky"), 255 - FRAMES)
    assert "6 videos exported, of which 3 were" in run_command("export run --out out").text
    assert Path("out/elm/A fox-0.mp4").stat().st_ino == untouched
    assert [path.read_text() for path in Path("out").glob("*/*saved*")] == ["edited"]
    assert next(read_frames(Path("out/elm/rain sun-0.mp4")))[0, 0, 0, 0] < 50

    Path("fox.txt").write_text("A fox\n")
    assert "2 other videos" in run_command("export run --out out --methods elm --prompts fox.txt --lossless").text
    assert np.array_equal(next(read_frames(Path("out/elm/A fox-0.mp4"))), FRAMES)
    assert (len(list_videos()), len(read_manifest(Path("out/manifest.jsonl")))) == (7, 6)


def test_the_pixels_depend_on_no_number_of_cores(store, run_command, monkeypatch):
    frames = np.random.default_rng(0).integers(0, 256, (1, 20, 20, 3), np.uint8).repeat(8, 1).repeat(8, 2)
    frames = np.concatenate([np.roll(frames, 30 * step, axis=1) for step in range(4)])
    save_video(store, find_record(store, "oak", "fox"), frames)
    for cores in (1, 8):
        monkeypatch.setattr("bench.export.write.count_usable_cores", lambda cores=cores: cores)
        run_command(f"export run --out {cores} --methods oak")
    content = Path("1/oak/A fox-0.mp4").read_bytes()
    assert content == Path("8/oak/A fox-0.mp4").read_bytes()
    assert b" threads=1 " in content  # x264 stores its settings in the file.


def test_changed_names_are_noted_for_vbench_long(store, run_command):
    assert "VBench-Long takes its prompts from the names" in run_command("export run --out out").text
    for video in store.load_records()[0]:
        if video.prompt.id != "fox":
            store.record_path(video).unlink()
    assert "VBench-Long" not in run_command("export run --out other").text


def test_outdated_files_are_moved_and_all_others_stay(store, run_command):
    run_command("export run --out out")
    for name in ("split_clip/a/a.mp4", "subject_consistency_cat_firstframes_videos/a.mp4", "mine/a.mp4"):
        for method in ("oak", "elm"):
            Path("out", method, name).parent.mkdir(parents=True)
            Path("out", method, name).write_text(name)
    run_command("export run --out out")
    assert not Path("out/.outdated").exists()

    before = {path.relative_to("out") for path in Path("out").glob("*/**/*.mp4")}
    for method in ("oak", "elm"):
        for prompt in PROMPTS:
            store.record_path(find_record(store, method, prompt.id)).unlink()
            store.save(record(method, prompt, 0.0, frames=4, status="failed", video_sha256="", scores={}))
    assert "out/.outdated/1" in run_command("export run --out out --methods oak", code=2).text.replace("\\", "/")
    moved = {path.relative_to("out/.outdated/1") for path in Path("out/.outdated").rglob("*.mp4")}
    assert moved == {path for path in before if path.parts[0] == "oak" and path.parts[1] != "mine"}
    assert {video.method for video in read_manifest(Path("out/manifest.jsonl"))} == {"elm"}
    assert json.loads(Path("out/oak.prompts.json").read_text()) == {}


def test_a_video_that_a_redo_with_new_weights_has_kept_is_outdated(store, run_command):
    def set_weights(prompt, digest, **changes):
        video = find_record(store, "oak", prompt)
        store.amend_record(video, lambda own: replace(own, fingerprints={"last.pt": digest}, **changes))

    for prompt in PROMPTS:
        set_weights(prompt.id, "1a")
    set_weights("fox", "1a", redo_id="again")
    assert "3 videos exported" in run_command("export run --out out --methods oak").text
    set_weights("fox", "2b", redo_id="retrained")
    assert "lacks 2 failed videos" in run_command("export run --out out --methods oak").text
    assert list_videos() == ["oak/A fox-0.mp4"]


def test_first_chunks_are_lossless_and_leave_the_videos_alone(store, run_command):
    assert "has no first chunk" in run_command("export run --first-chunks --out out", code=2).text
    frames = np.random.default_rng(0).integers(0, 256, FRAMES.shape, np.uint8)
    store.first_chunks.publish("fox", InitialChunk(frames, frames), 8.0, {})
    store.amend_record(find_record(store, "oak", "fox"), lambda video: replace(video, start=frames_digest(frames)))
    run_command("export run --out out")
    run_command("export run --first-chunks --out out")
    folder = Path("out/first-chunks")
    row = json.loads((folder / "manifest.jsonl").read_text())
    assert (row["prompt"], row["seed"]) == ("A fox", 0)
    assert np.array_equal(next(read_frames(folder / row["path"])), frames)
    with Image.open(folder / row["last_frame"]) as image:
        assert np.array_equal(image, frames[-1])
    assert len(read_manifest(Path("out/manifest.jsonl"))) == 6


def test_missing_videos_are_named_and_stop_no_other(store, run_command):
    store.video_path(find_record(store, "oak", "fox")).write_bytes(b"corrupt")
    store.record_path(find_record(store, "oak", "sky")).unlink()
    store.save(replace(find_record(store, "elm", "fox"), joined_from="table"))
    store.record_path(find_record(store, "elm", "sky")).unlink()
    store.save(record("elm", PROMPTS[2], 0.0, frames=4, status="failed", reason="boom", scores={}))
    text = run_command("export run --out out", code=4).text
    for words in ("Oak, prompt fox, seed 0", "pending video (sky, seed 0)", "failed video (sky, seed 0): boom"):
        assert words in text
    assert text.count("Joined rows") == 1
    assert list_videos() == ["elm/=A sign café-0.mp4", "oak/=A sign café-0.mp4"]


def test_a_bundle_and_scored_videos_are_refused(store, run_command):
    assert "a bundle has no videos" in run_command("export run.zip --out out", code=2).text
    for video in store.load_records()[0]:
        store.save(replace(video, source=f"/videos/{video.key}.mp4"))
    assert "were only scored" in run_command("export run --out out", code=2).text
    assert not Path("out").exists()


@pytest.mark.slow
@pytest.mark.usefixtures("shared_network_imports")
def test_scoring_a_lossless_export_gives_the_same_table(run_command):
    Path("scroll.py").write_text(SCROLL_PLUGIN)
    options = "--profile mini --metrics flickering,scuts,seams --executor serial"
    run_command(f"run {options} --plugin scroll.py --methods scroll --prompts 1 --seeds 3,7 --frames 12 --out run")
    run_command("export run --lossless --out out")
    run_command(f"score out/manifest.jsonl {options} --out again")
    stored, again = ({row.method: row.scores for row in build_report(Store(name)).rows} for name in ("run", "again"))
    assert again == stored
    assert stored["scroll"]["seams"].n == 2
