"""A warning names the video files that are left out while images are scored."""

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


def read_advised_words(log):
    (warning,) = [line for line in log.splitlines() if line.startswith("warning:")]
    return shlex.split(warning.partition("run: python -m bench score ")[2])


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
    scored = collect(["ours"], "", "")
    log = capsys.readouterr().err
    assert all(Path(video.path).is_dir() for video in scored)
    assert "2 video files are skipped" in log
    assert "not videos" not in log

    advised = collect(read_advised_words(log), "", "")
    assert [(Path(video.path).as_posix(), video.model_folder.name) for video in advised] == [
        (video, "ours") for video in videos
    ]
    assert "warning" not in capsys.readouterr().err


def test_the_warning_precedes_the_error_on_prompts(capsys):
    touch(*VIDEOS, *THUMBNAILS)
    with pytest.raises(ConfigError):
        collect(["ours"], ["a fox", "a kite"], "")
    assert len(collect(read_advised_words(capsys.readouterr().err), ["a fox", "a kite"], "")) == 2


def test_the_command_keeps_the_other_models_and_options(run_command):
    touch(*VIDEOS, *THUMBNAILS, "theirs/0.mp4")
    words = read_advised_words(run_command("score theirs --reference ours --metrics psnr --dry-run").err)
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
def test_frames_without_skipped_videos_get_no_warning(capsys, others, arguments):
    touch(*THUMBNAILS, *others)
    collect(arguments, "", "")
    assert "warning" not in capsys.readouterr().err
