"""Images are not scored in place of the video files beside them."""

import shlex
from pathlib import Path

import pytest

from bench.errors import ConfigError
from bench.inputs.collection import collect

pytestmark = pytest.mark.usefixtures("workdir")

VIDEOS = ["ours/videos/0.mp4", "ours/videos/1.mp4"]
THUMBNAILS = ["ours/thumbnails/0.jpg", "ours/thumbnails/1.jpg"]
SAMPLES = ["ours/0/video.mp4", "ours/1/video.mp4"]


def touch(*names):
    for file in map(Path, names):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(str(file))


def read_advised_words(error):
    return shlex.split(str(error).partition("run: python -m bench score ")[2])


@pytest.mark.parametrize(
    ("videos", "images"),
    [
        (VIDEOS, THUMBNAILS),
        (VIDEOS, ["ours/teaser.png"]),
        (SAMPLES, [f"ours/{sample}/{name}.png" for sample in "01" for name in ("first", "last")]),
        (["ours/a b/0.mp4", "ours/a b/1.webm"], THUMBNAILS),
    ],
    ids=["thumbnails", "teaser", "stills", "two extensions"],
)
def test_the_advised_command_scores_the_skipped_videos_as_the_same_model(capsys, videos, images):
    touch(*videos, *images)
    with pytest.raises(ConfigError, match="without 2 video files") as error:
        collect(["ours"], ["a fox", "a kite"], "")
    advised = collect(read_advised_words(error.value), ["a fox", "a kite"], "")
    assert [(Path(video.path).as_posix(), video.model_folder.name) for video in advised] == [
        (video, "ours") for video in videos
    ]
    assert "warning" not in capsys.readouterr().err


def test_a_manifest_selects_the_images():
    touch(*VIDEOS, "ours/0.png", "ours/1.png")
    Path("m.csv").write_text("path\nours\n")
    assert [video.path for video in collect(["m.csv"], "", "")] == ["ours"]


def test_the_command_keeps_the_other_models_and_options(run_command):
    touch(*VIDEOS, *THUMBNAILS, "theirs/0.mp4")
    words = read_advised_words(run_command("score theirs --reference ours --metrics psnr --dry-run", code=2).err)
    glob = str(Path("ours/*/*.mp4"))
    assert words == ["theirs", glob, "--metrics", "psnr", "--reference", glob, "--dry-run"]
    assert "warning" not in run_command("score", *words).err


@pytest.mark.parametrize(
    ("others", "arguments"),
    [
        ([], ["ours"]),
        (VIDEOS, ["ours", "ours/videos"]),
        (VIDEOS, ["ours/thumbnails"]),
        (["ours/.cache/0.mp4"], ["ours"]),
        (["ours/out/run.json", "ours/out/cells/ours/0.mkv"], ["ours"]),
    ],
    ids=["only frames", "both scored", "frames named", "hidden", "results folder"],
)
def test_frames_without_skipped_videos_are_accepted(capsys, others, arguments):
    touch(*THUMBNAILS, *others)
    collect(arguments, "", "")
    assert "warning" not in capsys.readouterr().err
