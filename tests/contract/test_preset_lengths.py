"""Every preset delivers every length. The adapters run with fakes that follow each model's frame arithmetic."""

import math
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import numpy as np
import pytest

from baselines.adapters.diffusers_pipeline import method as pipeline_adapter
from baselines.adapters.diffusers_pipeline.checks import check_frame_count
from baselines.adapters.program import command as program_adapter
from baselines.adapters.program.served import ProgramTiming
from bench.config.plugin import strip_description
from bench.config.profile_sections import CLASS_KEY
from bench.config.settings import construct, resolve_settings
from generators.api import InitialChunk, Request, UnsupportedRequestError
from tests.support.models.tiny_presets import SECTIONS

SHARED = np.zeros((16, 1, 1, 3), np.uint8)


def count_program_frames(name, values):
    """Return how many frames a repository's script writes."""
    latents = int(values["latents"])
    match name:
        case "magi1":  # Chunks of six latents, of which the conditioning fills the first four.
            return 4 * (6 * math.ceil((int(values["new_frames"]) // 4 + 4) / 6) - 4)
        case "causvid":
            return 72 * int(values["rollouts"])
        case "nova":
            return (latents - 1) // 4 * 16 + 1
        case "longcat_video":
            return 93
        case "fifo_diffusion":
            return int(values["num_frames"])
    assert latents % (8 if name == "longlive2" else 3) == 0
    return 4 * latents - 3


def count_pipeline_frames(adapter, num_frames, num_context):
    """Return how many frames a pipeline of diffusers returns."""
    if adapter.pipeline.startswith("Helios"):
        return (33 * math.ceil(num_frames / 33) - 1) // 4 * 4 + 1
    if "Framepack" in adapter.pipeline:
        return 36 * math.ceil(num_frames / 33) + 1
    check_frame_count(adapter.pipeline, num_frames, adapter.facts)
    return num_frames + (num_context if adapter.facts.drop == "twice" else 0)


def build(cls, name, **changes):
    settings = resolve_settings(cls, strip_description(SECTIONS[name]), {}, name)
    return construct(cls, settings | {"height": 0, "width": 0} | changes, name)


def fake_program(name, monkeypatch):
    adapter = build(program_adapter.Command, name, cwd="")
    output = SimpleNamespace(lossy=False, size=(1, 1), fps=0.0)

    def call(values, *_):
        output.frames = lambda: iter([SHARED[0]] * count_program_frames(name, values))
        return ProgramTiming([(1.0, 0)], None, cold=True)

    adapter._call = call
    monkeypatch.setattr(program_adapter, "WorkFolder", lambda: nullcontext(Path("unused")))
    monkeypatch.setattr(program_adapter, "ProgramOutput", lambda *_: output)
    monkeypatch.setattr("baselines.adapters.program.output.PART_FRAMES", 1000)
    for function in ("write_clip", "write_images", "find_newest_match", "find_secrets", "build_environment"):
        monkeypatch.setattr(program_adapter, function, lambda *_: {})
    for function in ("mkdir", "write_text"):
        monkeypatch.setattr(Path, function, lambda *_, **__: None)
    return adapter


def fake_pipeline(name, monkeypatch):
    adapter = build(pipeline_adapter.DiffusersVideo, name, size_multiple=1, offload="none")
    adapter._build_arguments = lambda request, prompt, context, seed, num_frames: {
        "length": count_pipeline_frames(adapter, num_frames, len(context))
    }
    adapter._pipeline = lambda length: SimpleNamespace(frames=np.zeros((length, 1, 1, 3), np.float32))
    for function in ("quiet_libraries", "forked_rng"):
        monkeypatch.setattr(pipeline_adapter, function, lambda *_: nullcontext())
    monkeypatch.setattr(pipeline_adapter, "to_frames", lambda video: SHARED[:1].repeat(len(video), axis=0))
    return adapter


@pytest.mark.slow
@pytest.mark.parametrize("name", SECTIONS)
def test_a_preset_delivers_every_length(name):
    fake = fake_program if SECTIONS[name][CLASS_KEY] == "command" else fake_pipeline
    with pytest.MonkeyPatch.context() as monkeypatch:
        adapter = fake(name, monkeypatch)
        num_shared = len(SHARED) if adapter.needs_start else 0
        for length in range(num_shared + 1, 1001):
            chunks = adapter.generate(Request("a ball", 0, length, 1, 1, 16.0), InitialChunk(SHARED, SHARED))
            assert num_shared + sum(map(len, chunks)) == length


@pytest.mark.parametrize(
    ("name", "changes", "longest"), [("self_forcing", {}, 4089), ("magi1", {"max_frames": 33}, 49)]
)
def test_a_length_limit_is_known_before_any_call(name, changes, longest):
    adapter = build(program_adapter.Command, name, **changes)
    adapter.check_length(Request("a ball", 0, longest, 1, 1, 16.0), len(SHARED))
    with pytest.raises(UnsupportedRequestError, match="at most"):
        adapter.check_length(Request("a ball", 0, longest + 1, 1, 1, 16.0), len(SHARED))
