"""Read the prompt and the seed from the node graph that ComfyUI stores in its output files.

The graph maps node ids to nodes. Each node has `inputs`, which are constants or links `[node id, output index]`.

MP4, MOV, MKV, WebM, WebP and PNG files are read. A graph gives no prompt if it has several, or if a node computes it.
Only 16 videos per model are checked for the presence of a graph, and folders of frames are not.

Example:
    >>> parse_graph({
    ...     "6": {"class_type": "CLIPTextEncode", "inputs": {"text": "a tram"}},
    ...     "7": {"class_type": "CLIPTextEncode", "inputs": {"text": "blurry"}},
    ...     "3": {"class_type": "KSampler", "inputs": {"seed": 101, "positive": ["6", 0], "negative": ["7", 0]}},
    ... })
    Generation(prompt='a tram', seed=101)
"""

import json
import os
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from generators.paths import is_file
from generators.seeds import parse_seed
from metrics.decoding.images import pillow_errors

Inputs = Mapping[str, Any]
"""The inputs of one node, by name."""

SEARCHED_BYTES = 2**18
"""Bytes at either end of a file that are searched for signs of a graph, before its metadata is parsed."""

MAX_GRAPH_LENGTH = 2**23
"""Maximum length of a metadata tag, in characters. Longer tags are ignored."""

_MARKERS = (b"class_type", b"widgets_values")
"""Keys in the graph, and in the editor's workflow that is stored next to it."""

_CONTAINERS = "mov,mp4,matroska,webm,avi"
_EXIF_MAKE = 0x010F
_EXIF_MODEL = 0x0110

_POSITIVE_INPUTS = ("positive", "text_embeds", "hyvid_embeds")
"""Inputs through which samplers and guiders receive the prompt."""

_TEXT_INPUTS = ("text", "positive_prompt", "prompt", "t5xxl")
"""Inputs through which text encoders receive it."""

_CONSTANT_NODES = frozenset({"PrimitiveInt", "PrimitiveString", "PrimitiveStringMultiline", "String", "Text Multiline"})
"""Nodes that output their only input unchanged."""


@dataclass(frozen=True)
class Generation:
    """The prompt and seed of a video. Each is empty or None unless the graph has exactly one.

    Attributes:
        has_unread_prompts: True if the samplers receive several prompts, or one that a node computes.
    """

    prompt: str = ""
    seed: int | None = None
    has_unread_prompts: bool = field(default=False, compare=False, repr=False)

    @property
    def is_empty(self) -> bool:
        """True if the graph says nothing about prompts or seeds."""
        return not self.prompt and self.seed is None and not self.has_unread_prompts


def read_generation(path: Path) -> Generation:
    """Return the prompt and seed that ComfyUI stored in a video file. Other files and corrupt graphs give neither."""
    if not _may_contain_graph(path):
        return Generation()
    for tag in _read_tags(path):
        graph = _load_json(tag)
        if isinstance(graph, dict) and "prompt" in graph:  # VideoHelperSuite wraps the graph in a comment.
            graph = _load_json(graph["prompt"])
        if isinstance(graph, dict) and not (generation := parse_graph(graph)).is_empty:
            return generation
    return Generation()


def parse_graph(graph: Mapping[str, Any]) -> Generation:
    """Return the positive prompt and the seed of a graph's samplers."""
    nodes = {
        key: node for key, node in graph.items() if isinstance(node, dict) and isinstance(node.get("inputs"), dict)
    }
    prompts = set[str]()
    seeds = set[int | None]()
    for node in nodes.values():
        inputs = node["inputs"]
        names = (*_POSITIVE_INPUTS, "conditioning") if node.get("class_type") == "BasicGuider" else _POSITIVE_INPUTS
        prompts.update(_trace_prompt(inputs[name], nodes) for name in names if _is_link(inputs.get(name)))
        if inputs.get("add_noise") != "disable":  # The second stage of a two-stage sampler ignores its seed.
            values = (_resolve_constant(inputs[name], nodes) for name in ("seed", "noise_seed") if name in inputs)
            seeds.update(parse_seed(str(value)) for value in values)
    prompt = next(iter(prompts)) if len(prompts) == 1 else ""
    return Generation(prompt, seeds.pop() if len(seeds) == 1 else None, has_unread_prompts=bool(prompts) and not prompt)


def _trace_prompt(link: list[Any], nodes: Mapping[str, Any]) -> str:
    """Follow a link back to its text encoder. Return an empty prompt if texts are combined or computed on the way."""
    for _ in nodes:  # The limit guards against cycles in the graph.
        node_id, output = link
        inputs: Inputs = nodes.get(str(node_id), {}).get("inputs", {})
        if "positive" in inputs and "negative" in inputs and output != 0:
            return ""
        sources = [inputs[name] for name in (*_POSITIVE_INPUTS, "conditioning") if _is_link(inputs.get(name))]
        if not sources:
            text = next((_resolve_constant(inputs[name], nodes) for name in _TEXT_INPUTS if name in inputs), None)
            return " ".join(text.split()) if isinstance(text, str) else ""
        link = sources[0]
    return ""


def _resolve_constant(value: object, nodes: Mapping[str, Any]) -> object:
    """Return the value of an input, also if it is linked to a constant node; None if it is computed."""
    if not isinstance(value, list):
        return value
    node = nodes.get(str(value[0]), {}) if _is_link(value) else {}
    if str(node.get("class_type")) not in _CONSTANT_NODES or len(node["inputs"]) != 1:
        return None
    return next(iter(node["inputs"].values()))


def _is_link(value: object) -> bool:
    return isinstance(value, list) and len(value) == 2


def _load_json(value: object) -> object:
    """Parse a JSON string; return None if it is invalid or too large, and any other value unchanged."""
    if not isinstance(value, str):
        return value
    try:
        return json.loads(value) if len(value) <= MAX_GRAPH_LENGTH else None
    except ValueError, RecursionError:
        return None


def _may_contain_graph(path: Path) -> bool:
    """Search both ends of a file for a graph's keys, which is much faster than opening it as a video."""
    with suppress(OSError):  # An unreadable video fails later, with its reason.
        if is_file(path):
            with path.open("rb") as file:
                head = file.read(SEARCHED_BYTES)
                file.seek(max(len(head), os.fstat(file.fileno()).st_size - SEARCHED_BYTES))
                ends = head + file.read(SEARCHED_BYTES)
            return any(marker in ends for marker in _MARKERS)
    return False


def _read_tags(path: Path) -> Iterator[str]:
    """Yield the metadata entries of a file that may hold the graph."""
    if path.suffix.lower() in (".png", ".apng"):
        return _read_png_tags(path)
    return _read_webp_tags(path) if path.suffix.lower() == ".webp" else _read_container_tags(path)


def _read_container_tags(path: Path) -> Iterator[str]:
    import av

    from metrics.decoding.containers import open_container

    with suppress(av.FFmpegError, OSError), open_container(path, _CONTAINERS) as container:
        for name, value in container.metadata.items():
            if name.lower() in ("prompt", "comment"):
                # A prompt with surrogates could be neither stored nor printed.
                yield value.encode(errors="surrogateescape").decode(errors="replace")


def _read_webp_tags(path: Path) -> Iterator[str]:
    from PIL import Image

    with suppress(*pillow_errors()), Image.open(path) as image:
        exif = image.getexif()
        for value in (exif.get(_EXIF_MODEL), exif.get(_EXIF_MAKE)):
            if isinstance(value, str) and value.lower().startswith("prompt:"):
                yield value[len("prompt:") :]


def _read_png_tags(path: Path) -> Iterator[str]:
    """Yield the text chunks named `prompt`. In animated files they follow the frames, which are skipped unread."""
    with suppress(OSError), path.open("rb") as file:
        file.seek(8)  # The signature.
        while len(header := file.read(8)) == 8:
            size = int.from_bytes(header[:4])
            next_chunk = file.tell() + size + 4  # A checksum follows the content.
            if header[4:] in (b"tEXt", b"comf") and size <= MAX_GRAPH_LENGTH:
                name, _, text = file.read(size).partition(b"\0")
                if name == b"prompt":
                    yield text.decode("latin-1")
            file.seek(next_chunk)
