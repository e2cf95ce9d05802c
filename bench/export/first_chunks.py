"""Export the shared first chunks, so that a model that runs elsewhere can continue them."""

from collections.abc import Sequence
from io import BytesIO
from pathlib import Path

from PIL import Image

from bench._system.console import count_noun, escape_text, log_message
from bench.errors import ConfigError
from bench.export.encoding import copy_losslessly
from bench.inputs.export_names import FIRST_CHUNKS_FOLDER
from bench.store.ffv1 import encode_video
from bench.store.records import Record
from bench.store.store import Store


def list_first_chunks(store: Store, records: Sequence[Record]) -> list[Record]:
    """Describe the first chunk of each prompt and seed as a video of a model named `FIRST_CHUNKS_FOLDER`.

    Its `video_sha256` is the hash of the chunk's frames, and its `start` is the chunk's key.
    """
    profile_fps = store.info().settings.get("video", {}).get("fps", 0.0)
    chunks = []
    for key, video in store.first_chunks.find_continued(records).values():
        chunk = Record(
            key=video.key,
            method=FIRST_CHUNKS_FOLDER,
            title="First chunk",
            prompt=video.prompt,
            seed=video.seed,
            status="ok",
            start=key,
            fps=video.fps or profile_fps,
            video_sha256=video.start,
        )
        chunks.append(chunk)
    return chunks


def select_first_chunks(store: Store, chunks: Sequence[Record], selected: Sequence[Record]) -> list[Record]:
    """Return the chunks for the prompts and seeds of some videos. Raise ConfigError if there are none."""
    samples = {(record.prompt_key, record.seed) for record in selected}
    found = [chunk for chunk in chunks if (chunk.prompt_key, chunk.seed) in samples]
    if not found:
        raise ConfigError(
            f"{escape_text(str(store))}: has no first chunk for these videos. Pass a results folder in which `run` has "
            "generated a model that continues the first chunk, such as `--methods still`"
        )
    if len(found) < len(samples):
        lacking = count_noun(len(samples) - len(found), "prompt and seed has", "prompts and seeds have")
        log_message(f"warning: {lacking} no stored first chunk. `run` with `--methods still` generates them")
    return found


def write_first_chunk(store: Store, chunk: Record, target: Path) -> None:
    """Write all frames of a first chunk to an MP4 file without loss."""
    frames = store.first_chunks.load(chunk.start)[0].frames
    for _ in copy_losslessly(BytesIO(encode_video(frames, chunk.fps)), target, chunk.fps):
        pass


def write_last_frame(store: Store, chunk: Record, target: Path) -> None:
    """Write the last frame of a first chunk to a PNG file."""
    frames = store.first_chunks.load(chunk.start)[0].frames
    Image.fromarray(frames[-1]).save(target, format="PNG")
