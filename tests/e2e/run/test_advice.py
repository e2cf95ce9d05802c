"""The advice at the end of a command follows from the cause, and the plan names what cannot work."""

from pathlib import Path

import numpy as np
import pytest

from tests.support.commands import call

pytestmark = pytest.mark.usefixtures("workdir")


QUICK = ("--metrics", "exposure", "--frames", "17", "--executor", "serial", "--out", "out")
ODD_SIZE = ("--prompts", "1", "--set", "video.height=20", "--set", "video.width=36")


def list_warnings(capsys: pytest.CaptureFixture[str]) -> list[str]:
    return [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning:")]


def test_a_prompt_that_a_model_rejects_needs_no_download(capsys):
    assert call("run", "--methods", "truth", "--prompts", "a kite above a field", *QUICK) == 1
    messages = capsys.readouterr().err
    assert "truth can only render prompts of the toy dataset" in messages
    assert "installed" not in messages


@pytest.mark.slow
def test_a_truncated_file_needs_no_retry_and_is_scored_once_it_is_complete(capsys):
    np.save("clip.npy", np.full((4, 16, 16, 3), 90, np.uint8))
    content = Path("clip.npy").read_bytes()
    Path("clip.npy").write_bytes(content[:-100])
    command = ("score", "clip.npy", "--fps", "8", "--metrics", "exposure", "--out", "out")
    assert call(*command) == 1
    messages = capsys.readouterr().err
    assert "Once the files or settings are corrected" in messages
    assert "--redo" not in messages
    Path("clip.npy").write_bytes(content)
    assert call(*command) == 0


def test_the_plan_names_each_model_that_cannot_generate_the_size(capsys):
    methods = "seine,freenoise,sparsectrl,i2vgen_xl,freenoise_animatediff,opensora_plan,"
    methods += "svd,truth,streaming_t2v,still"
    assert call("run", "--methods", methods, *QUICK, *ODD_SIZE, "--dry-run") == 0
    named = [warning.split(": ")[1] for warning in list_warnings(capsys)]
    assert named == [
        "seine, freenoise, sparsectrl, i2vgen_xl and freenoise_animatediff",
        "opensora_plan",
        "svd",
        "truth",
    ]


@pytest.mark.slow
def test_an_impossible_size_needs_no_retry(capsys):
    assert call("run", "--methods", "seine", *QUICK, *ODD_SIZE, "--set", "first_chunk.num_inference_steps=1") == 1
    assert "--redo" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("options", "readers"),
    [
        (["--methods", "svd,seine,still", "--metrics", "scuts"], "the toy models:"),
        (["--methods", "truth", "--metrics", "clip"], "the toy network of clip:"),
    ],
)
def test_toy_networks_warn_once_about_unknown_words(options, readers, capsys):
    Path("prompts.txt").write_text("A red circle spinning on sand.\na red kite\n风筝\n", encoding="utf-8")
    assert call("run", *options, "--prompts", "prompts.txt", "--dry-run") == 0
    (warning,) = (warning for warning in list_warnings(capsys) if "--score-prompt" not in warning)
    assert f"2 prompts have words outside the vocabulary of {readers} 'kite', '风筝'" in warning


def test_the_toy_prompts_have_no_unknown_words(capsys):
    assert call("run", "--methods", "svd", "--prompts", "all", "--dry-run") == 0
    assert not list_warnings(capsys)
