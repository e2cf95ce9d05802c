"""A program that hands an existing H.264 file to `run`, so that both commands can be given the same video."""

import json
import sys
from pathlib import Path

import av
import numpy as np

WIDTH, HEIGHT, FPS, NUM_FRAMES = 96, 64, 8, 96
OWN_FORMAT = f"video = {{ width = {WIDTH}, height = {HEIGHT}, fps = {FPS}, num_frames = {NUM_FRAMES} }}"


def write_clip(path: Path) -> None:
    """Write twelve seconds of a colored texture that pans for four seconds, and then freezes."""
    texture = np.random.default_rng(0).integers(0, 256, (8, 32, 3), np.uint8).repeat(8, axis=0).repeat(8, axis=1)
    path.parent.mkdir(parents=True, exist_ok=True)
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=FPS)
        stream.codec_context.width, stream.codec_context.height = WIDTH, HEIGHT
        stream.codec_context.pix_fmt = "yuv420p"
        for number in range(NUM_FRAMES):
            left = 3 * min(number, 4 * FPS)
            frame = np.ascontiguousarray(texture[:, left : left + WIDTH])
            container.mux(stream.encode(av.VideoFrame.from_ndarray(frame, format="rgb24")))
        container.mux(stream.encode())


def write_profile(
    clip: Path, *, extends: str = "modern", video: str = OWN_FORMAT, settings: str = "", device: str = "cpu"
) -> str:
    """Write a profile with the method `copy` into the current folder, and return its name."""
    argv = [sys.executable, "-S", "-c", "import shutil, sys; shutil.copy(*sys.argv[1:])", str(clip.absolute()), "{out}"]
    lines = [f'extends = "{extends}"', 'name = "own"', video, f'run = {{ threads = 1, device = "{device}" }}']
    lines.append("keep_models_loaded = true")  # Otherwise every run would start a worker process.
    lines += ["[methods.copy]", 'class = "command"', 'title = "Copy"', f"argv = {json.dumps(argv)}", settings]
    Path("own.toml").write_text("\n".join(lines), encoding="utf-8")
    return "own.toml"
