"""The inputs of the training command, checked before any weights are loaded, and the command to evaluate its result."""

import argparse
import json
import math
import os
import shlex
import subprocess
import sys
import zlib
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import torch

from generators.mini.renderer import FPS as TOY_FPS
from generators.streaming_t2v import loading
from generators.streaming_t2v.method import StreamingT2V
from generators.streaming_t2v.network import NetworkConfig
from generators.training_data.captions import find_captioned_videos
from generators.training_data.skipped_inputs import MAX_EXAMPLES, SkippedInputs, warn
from generators.video_files import VideoFile, VideoFileError
from generators.weights import resolve_weights

MINIMUMS = dict.fromkeys(("batch", "accumulate", "save_every", "noise_draws", "size"), 1)
MINIMUMS |= dict.fromkeys(("steps", "seed", "learning_rate", "ema_decay", "apm_learning_rate_factor", "held_out"), 0)

PRETRAINED_FPS = 3.0
"""The frame rate at which the paper's base model and memories were trained (section 3, and the appendix)."""

MAX_RATE_FACTOR = 1.5
"""Videos that are faster or slower than the model's frame rate by more than this factor get a warning."""

RATE_TOLERANCE = 0.01
"""The fraction by which a video may be slower than `--fps` without a warning, as 29.97 is slower than 30."""

GUIDE = "docs/guides/train-streaming-t2v.md"

Clips = list[tuple[VideoFile, str]]


def check_options(options: argparse.Namespace) -> None:
    """Raise ValueError if an option is out of range, or names a folder or a device that cannot be used."""
    for name, minimum in MINIMUMS.items():
        value = getattr(options, name)
        if value is not None and not value >= minimum:
            raise ValueError(f"--{name.replace('_', '-')} must be at least {minimum}, got {value}")
    if options.fps is not None and not 0 < options.fps < math.inf:
        raise ValueError(f"--fps must be a positive number, got {options.fps}")
    for folder in filter(None, (options.out, options.export)):
        existing = next(path for path in (folder, *folder.parents) if path.exists())
        if not existing.is_dir() or not os.access(existing, os.W_OK):
            raise ValueError(f"cannot write to {folder}: {existing} is not a writable folder")
    try:
        torch.empty(1, device=options.device)
    except (RuntimeError, AssertionError) as error:
        raise ValueError(f"--device {options.device} is not available. Pass cpu or cuda") from error


def find_models(options: argparse.Namespace) -> tuple[list[Path], NetworkConfig]:
    """Return the folders of the frozen models, and the architecture. Raise ValueError if the base model differs."""
    locations = [options.base, options.images] if options.images else [options.base]
    folders = [resolve_weights(location, options.weights_dir) for location in locations]
    file = folders[0] / "unet" / "config.json"
    unet = json.loads(file.read_text(encoding="utf-8")) if file.is_file() else {"_class_name": "no U-Net"}
    if unet.get("_class_name") not in (None, "UNet3DConditionModel"):
        raise ValueError(
            f"--base {options.base} has {unet['_class_name']}, but StreamingT2V extends only a UNet3DConditionModel, "
            f"such as {StreamingT2V.base_weights} or mini:text_to_video"
        )
    if (folders[-1] / "streaming_t2v.ckpt").is_file():  # The official checkpoint contains an image encoder.
        folders.append(loading.streaming_folder(str(folders[-1]), options.weights_dir))
    config = loading.read_config(options.config) if options.config else NetworkConfig()
    if options.init:
        folders.append(loading.streaming_folder(options.init, options.weights_dir))
        config = loading.streaming_config(folders[-1])
    if unet.get("cross_attention_dim") not in (None, config.unet.cross_attention_dim):
        raise ValueError(
            f"--base {options.base} has other sizes than the network. Pass a matching --config, or a network that was "
            f"trained on this base as --init (mini:streaming_t2v for the toy)"
        )
    return folders, config


def find_variant(folders: Sequence[Path]) -> str:
    """Return "fp16" if the base model has only such files, as after `bench fetch`, and otherwise ""."""
    files = list((folders[0] / "unet").glob("*.safetensors"))
    return "fp16" if files and all(".fp16" in file.name for file in files) else ""


def find_model_fps(options: argparse.Namespace, config: NetworkConfig) -> float:
    """Return the frame rate at which the model was trained: the `--fps` of the run in `--init`, if it had one."""
    if options.init:
        file = resolve_weights(options.init, options.weights_dir) / "run.json"
        if file.is_file() and (fps := json.loads(file.read_text(encoding="utf-8")).get("sizes", {}).get("fps")):
            return float(fps)
    return PRETRAINED_FPS if has_official_sizes(config) else TOY_FPS


def has_official_sizes(config: NetworkConfig) -> bool:
    """Return whether a network extends the paper's base model, and not a toy model."""
    return config.unet == NetworkConfig().unet


def open_clips(source: Path, min_frames: int, fps: float | None) -> Clips:
    """Return the captioned videos of a folder or a table, sampled at `fps`. Warn about the unusable ones."""
    captions = find_captioned_videos(source)
    print(f"Captioned videos to check: {len(captions)}", file=sys.stderr)
    at_rate = "" if fps is None else f" at {fps:g} fps"
    skipped = SkippedInputs()
    clips = []
    with ThreadPoolExecutor(torch.get_num_threads()) as pool:
        for path, scan in [(path, pool.submit(VideoFile, path, fps)) for path in captions]:
            if isinstance(scan.exception(), VideoFileError):
                skipped.add("damaged videos", path, str(scan.exception()))
            elif len(scan.result()) < min_frames:
                reason = f"it has {len(scan.result())} frames{at_rate}, and training needs at least {min_frames}"
                skipped.add("videos that are too short", path, reason)
            else:
                clips.append((scan.result(), captions[path]))
    skipped.print_warnings()
    if not clips:
        duration = "" if fps is None else f" and of at least {min_frames / fps:.2g} s (--fps {fps:g})"
        raise ValueError(f"{source} has no usable video with a caption{duration}. See {GUIDE}")
    return clips


def warn_about_frame_rates(videos: Sequence[VideoFile], fps: float | None, model_fps: float) -> None:
    """Warn once about the videos that are slower than `fps`, or without it, about those far from the model's rate."""
    if fps is None:
        lowest, highest = model_fps / MAX_RATE_FACTOR, model_fps * MAX_RATE_FACTOR
        affected = [video for video in videos if not lowest <= video.stored_fps <= highest]
        problem = f"far from the model's {model_fps:g} fps"
        advice = f"Training uses every frame, so the model learns motion at the wrong speed. Pass --fps {model_fps:g}"
    else:
        affected = [video for video in videos if video.stored_fps < fps * (1 - RATE_TOLERANCE)]
        problem = f"below --fps {fps:g}"
        advice = "Their frames are repeated, so the model learns jerky motion. Remove them, or lower --fps"
    if affected:
        examples = ", ".join(f"{video.path.name!r} has {video.stored_fps:.4g}" for video in affected[:MAX_EXAMPLES])
        warn(f"the frame rate of {len(affected)} of {len(videos)} videos is {problem} ({examples}). {advice}")


def split_clips(clips: Clips, num_held_out: int | None) -> tuple[Clips, Clips]:
    """Return the clips for training, and the held-out ones. The split depends only on the file names."""
    count = min(len(clips) // 5, 8) if num_held_out is None else num_held_out
    if count >= len(clips):
        raise ValueError(f"--held-out {count} leaves none of the {len(clips)} usable videos to train on")
    clips = sorted(clips, key=lambda clip: zlib.crc32(os.fsencode(clip[0].path.name)))
    names = ", ".join(repr(video.path.name) for video, _ in clips[:count]) or "none"
    print(f"Training videos: {len(clips) - count}. Held out: {names}", file=sys.stderr)
    return clips[count:], clips[:count]


def suggest_run(options: argparse.Namespace, config: NetworkConfig, folders: Sequence[Path]) -> str:
    """Return the command that puts the result into Table 1, beside `--init` or else beside the base model (`naive`)."""
    classes: list[type[StreamingT2V]] = [*StreamingT2V.__subclasses__(), StreamingT2V]  # The last of a kind counts.
    methods = {(cls.short_term, cls.long_term): vars(cls)["info"].name for cls in classes if "info" in vars(cls)}
    method = methods.get((config.short_term, config.long_term))
    if method is None:
        return f"No built-in method runs this combination of ablations. The network is in {options.out}"
    encoder_folder = next((folder for folder in folders if (folder / "image_encoder").is_dir()), "")
    images = options.images if options.images.startswith("mini:") else encoder_folder
    inherited = {"weights": options.init, "base_weights": options.base, "image_weights": images}
    settings = {f"methods.{method}.{name}": value for name, value in inherited.items() if value}
    base_sections = [] if options.init else ["first_chunk", "methods.naive"]
    settings |= {f"{section}.weights": options.base for section in base_sections}
    if variant := find_variant(folders):
        settings |= {f"{section}.variant": variant for section in (f"methods.{method}", *base_sections)}
    settings |= {"methods.trained.class": method, "methods.trained.weights": (options.export or options.out).absolute()}
    words = ["python", "-m", "bench", "run", "--profile", "paper" if has_official_sizes(config) else "mini"]
    words += ["--methods", f"{method if options.init else 'naive'},trained"]
    words += ["--weights-dir", options.weights_dir] if options.weights_dir else []
    words += [word for key, value in settings.items() for word in ("--set", f"{key}={value}")]
    command = subprocess.list2cmdline(words) if os.name == "nt" else shlex.join(words)
    return f"To put the result into Table 1, beside the model that it started from:\n{command}"
