"""Train a streaming network from a base model and captioned clips.

Repeat the command to resume it. See docs/guides/train-streaming-t2v.md for examples.
"""

import argparse
import copy
import importlib
import io
import json
import re
import sys
import time
import zlib
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from contextlib import redirect_stderr
from dataclasses import asdict, replace
from datetime import timedelta
from pathlib import Path
from typing import Any, get_args

import torch
from accelerate import PartialState
from safetensors import SafetensorError
from torch import Tensor

from generators.checkpoints import CheckpointError
from generators.components.loading import (
    find_component,
    load_codec,
    load_image_encoder,
    load_scheduler,
    load_text_encoder,
)
from generators.pipelines import PipelineSettings
from generators.streaming_t2v import loading, training_setup
from generators.streaming_t2v.apm_warm_up import warm_up_apm
from generators.streaming_t2v.denoising import (
    Rehearsal,
    StreamingTask,
    TrainedParts,
    WindowPredictor,
    parameter_table,
    set_trainable,
    warm_up_frame_encoder,
)
from generators.streaming_t2v.network import NetworkConfig, ShortTerm, StreamingNetwork
from generators.streaming_t2v.training_samples import ClipDataset, EncodedClips, Sample, SampleSource, size_multiple
from generators.streaming_t2v.training_setup import Clips
from generators.supervision.lost_readers import ignore_lost_readers
from generators.training import (
    Recipe,
    Schedule,
    StepRandom,
    check_run_settings,
    latest_checkpoint,
    train,
    use_training_device,
)
from generators.video_files import VideoFileError
from generators.weights import MissingWeightsError

DEFAULT_SIZE = 256
HELD_OUT_WINDOWS = 32


def build_parser() -> argparse.ArgumentParser:
    """Build the command-line parser."""
    parser = argparse.ArgumentParser(
        prog="python -m generators.streaming_t2v.train", description=__doc__, fromfile_prefix_chars="@"
    )
    add = parser.add_argument
    add("--base", required=True, help="weights location of the base text-to-video pipeline")
    add("--images", default="", help="weights location of an image_encoder, if the base pipeline has none")
    add("--config", type=Path, help="JSON file with the network configuration (default: the official architecture)")
    add("--init", default="", help="weights location of a trained network to start from, instead of the base model")
    data = parser.add_mutually_exclusive_group(required=True)
    data.add_argument("--data", default="", help="folder of videos, table of their captions, or module:function")
    data.add_argument(
        "--samples",
        default="",
        help="module:function that takes a NetworkConfig and returns a training_samples.SampleSource",
    )
    add("--size", type=int, help=f"training resolution (default: {DEFAULT_SIZE}, or the clips' for module:function)")
    fps_help = "sample the folder's videos at this frame rate: 3 for the pretrained model (default: every frame)"
    add("--fps", type=float, help=fps_help)
    add("--held-out", type=int, help="number of the folder's videos to hold out (default: a fifth, at most 8)")
    add("--out", type=Path, required=True, help="folder for checkpoints and logs; an existing run is resumed")
    add("--export", type=Path, help="also save the network here, in float16 without the base's unchanged tensors")
    add("--short-term", choices=get_args(ShortTerm), help="override the short-term memory of --config (ablation)")
    add("--no-long-term", action="store_true", help="omit the long-term memory, APM (ablation)")
    add("--cam-positions", action="store_true", help="add positional encodings to CAM's attention (ablation)")
    trained_help = (
        "released: all but the base's temporal layers (default); memories: CAM and APM; miniature: for toys; "
        "short-term: like miniature, but with the short-term memory's encoder half and without APM"
    )
    add("--trained", choices=get_args(TrainedParts), default="released", help=trained_help)
    add("--steps", type=int, required=True, help="number of optimizer steps")
    add("--batch", type=int, default=1, help="samples per forward pass and process (default: %(default)s)")
    add("--accumulate", type=int, default=8, help="forward passes per optimizer step (default: %(default)s)")
    add("--learning-rate", type=float, default=5e-5, help="peak learning rate (default: %(default)s)")
    add("--schedule", choices=get_args(Schedule), default="constant", help="learning rate schedule after the warm-up")
    add("--noise-draws", type=int, default=1, help="sample each timestep as the maximum of this many uniform samples")
    add("--warmup", type=int, default=0, help="number of learning rate warm-up steps")
    add("--frame-encoder-steps", type=int, default=0, help="pretrain the frame encoder alone for this many steps")
    add("--apm-steps", type=int, default=0, help="open APM's gates and pretrain APM alone for this many steps")
    add("--apm-learning-rate-factor", type=float, default=1.0, help="APM's learning rate relative to the others'")
    rehearsal_help = "weight of the loss that keeps the predictions of --init for complete captions (default: off)"
    add("--rehearsal-weight", type=float, default=0.0, help=rehearsal_help)
    add("--ema-decay", type=float, default=0.999, help="decay of the moving average of the weights")
    add("--mixed-precision", choices=("no", "fp16", "bf16"), default="no", help="mixed-precision mode")
    add("--seed", type=int, default=0, help="random seed")
    add("--save-every", type=int, default=500, help="steps between checkpoints (default: %(default)s)")
    add("--device", default="cpu", help="device to train on, such as cpu or cuda")
    add("--weights-dir", default="", help="folder with downloaded weights (default: the Hugging Face cache)")
    add("--keep-encoded", action="store_true", help="cache encoded clips in memory")
    return parser


def load_function(name: str, option: str) -> Callable[..., Any]:
    """Import the function given as `module:function`. `option` is the option's name, for the error message."""
    module, _, function = name.partition(":")
    try:
        loaded: Callable[..., Any] = getattr(importlib.import_module(module), function)
    except (ImportError, AttributeError, ValueError) as error:
        raise ValueError(f"cannot load {option} {name}: expected module:function ({error})") from error
    return loaded


def apply_config_options(config: NetworkConfig, options: argparse.Namespace) -> NetworkConfig:
    """Return the network configuration with the command-line overrides applied."""
    return replace(
        config,
        short_term=options.short_term or config.short_term,
        long_term=config.long_term and not options.no_long_term,
        cam_positions=config.cam_positions or options.cam_positions,
    )


def create_network(options: argparse.Namespace, base: Mapping[str, Tensor]) -> StreamingNetwork:
    """Return the network to train: the one that `--init` names, or a new one derived from the base model."""
    if options.init:
        folder = loading.streaming_folder(options.init, options.weights_dir)
        return loading.read_network(find_component("network", [folder]), base=base)
    config = loading.read_config(options.config) if options.config else NetworkConfig()
    return loading.new_network(apply_config_options(config, options), base)


def load_samples(
    options: argparse.Namespace, config: NetworkConfig, folders: Sequence[Path], clips: ClipDataset | None = None
) -> SampleSource:
    """Return the training samples: those from `--samples`, or samples cut from `clips` or from those of `--data`."""
    if options.samples:
        source: SampleSource = load_function(options.samples, "--samples")(config)
        return source
    settings = PipelineSettings(device=options.device, variant=training_setup.find_variant(folders))
    return EncodedClips(
        clips or load_function(options.data, "--data")(),
        load_codec(folders, settings, batch=16),
        load_text_encoder(folders, settings),
        load_image_encoder(folders, settings) if config.long_term else None,
        config,
        keep=options.keep_encoded,
        size=options.size or (DEFAULT_SIZE if clips else 0),
        shortened=0.5 if options.apm_steps or options.rehearsal_weight else 0.0,
    )


def has_shortened_captions(samples: SampleSource, seed: int, count: int = 200) -> bool:
    """Return whether any of `count` random samples has a shortened caption."""
    rng = StepRandom.of("shortened_captions", 0, seed=seed).scenes
    return any(samples.sample(rng).full_text is not None for _ in range(count))


def find_clips(options: argparse.Namespace, config: NetworkConfig, folders: Sequence[Path]) -> tuple[Clips, Clips]:
    """Check the data options, and return the training clips and the held-out clips if `--data` is a path."""
    if options.size and options.size % size_multiple(config):
        raise ValueError(f"--size {options.size} must be a multiple of {size_multiple(config)}")
    for path in map(Path, filter(None, (options.data, options.out, options.export))):
        if re.match(r"\w{2,}:/", path.as_posix()) and not path.exists():
            raise ValueError(f"{path} is a URL, but training reads and writes only local folders. Pass a local path")
    if options.data and config.long_term and not any((folder / "image_encoder").is_dir() for folder in folders):
        raise ValueError("APM needs an image encoder: pass --images hub:PAIR/StreamingT2V, or mini:svd for the toy")
    if options.data and Path(options.data).exists():
        clips = training_setup.open_clips(Path(options.data), config.window + 1, options.fps)
        model_fps = training_setup.find_model_fps(options, config)
        training_setup.warn_about_frame_rates([video for video, _ in clips], options.fps, model_fps)
        return training_setup.split_clips(clips, options.held_out)
    if options.data and not options.data.partition(":")[2].isidentifier():
        raise ValueError(f"--data {options.data} does not exist. Pass a folder, a table of captions or module:function")
    if options.held_out or (options.size and options.samples):
        raise ValueError("--held-out needs a folder or a table as --data, and --size needs --data")
    if options.fps:
        raise ValueError("--fps needs a folder or a table as --data, because other clips have no timestamps")
    load_function(options.data or options.samples, "--data" if options.data else "--samples")
    return [], []


def train_with_progress(task: StreamingTask, folder: Path) -> None:
    """Train, and print the loss of each step, and the held-out loss with each checkpoint."""
    steps = task.recipe.steps
    times: deque[float] = deque(maxlen=50)  # when the latest steps ended
    for step, loss in train(task, folder, folder):
        times.append(time.monotonic())
        progress = f"{step / steps:.0%} of {steps}"
        if len(times) > 1:
            progress += f", {timedelta(seconds=round((times[-1] - times[0]) / (len(times) - 1) * (steps - step)))} left"
        print(f"step {step}: loss {loss:.4f} ({progress})", flush=True)
        if task.held_out and (step % task.recipe.save_every == 0 or step == steps) and PartialState().is_main_process:
            log = (folder / "log.jsonl").read_text(encoding="utf-8").splitlines()
            entries = [json.loads(line) for line in log if "held_out_loss" in line]
            first, last = entries[0], entries[-1]
            start = f"at step {first['step']}: {first['held_out_loss']:.4f}"
            if first["held_out_id"] != last["held_out_id"]:
                start = f"not comparable with step {first['step']}, which had other held-out videos or another --size"
            print(f"held-out loss {last['held_out_loss']:.4f} ({start})", flush=True)


def draw_held_out_samples(samples: EncodedClips, clips: Clips, fps: float | None) -> tuple[list[Sample], int]:
    """Return fixed samples of the held-out clips, and a checksum of everything that determines them."""
    source = replace(samples, clips=clips, dropout=0.0, shortened=0.0)
    held_out = [source.sample(StepRandom.of("held_out", index).scenes) for index in range(HELD_OUT_WINDOWS)]
    identity: list[object] = [samples.size, *((video.path.name, len(video), caption) for video, caption in clips)]
    if fps is not None:  # Appending None would change the checksum that existing checkpoints store.
        identity.append(fps)
    return held_out, zlib.crc32(json.dumps(identity).encode())


def create_recipe(options: argparse.Namespace) -> Recipe:
    """Return the hyperparameters that the command line specifies."""
    return Recipe(
        steps=options.steps,
        batch=options.batch,
        learning_rate=options.learning_rate,
        accumulate=options.accumulate,
        warmup=options.warmup,
        ema_decay=options.ema_decay,
        schedule=options.schedule,
        mixed_precision=options.mixed_precision,
        seed=options.seed,
        save_every=options.save_every,
    )


def run_training(
    options: argparse.Namespace, recipe: Recipe, folders: Sequence[Path], clips: Clips, held_out: Clips
) -> None:
    """Load the models, run the warm-ups unless the run is resumed, train, and export the network."""
    use_training_device(options.device)
    torch.set_float32_matmul_precision("high")  # use TF32 on GPUs that support it
    base = loading.load_base(folders, PipelineSettings(variant=training_setup.find_variant(folders)))
    torch.manual_seed(options.seed)
    network = create_network(options, base).to(options.device)
    rehearsal = None
    if options.rehearsal_weight:
        rehearsal = Rehearsal(WindowPredictor(copy.deepcopy(network)), options.rehearsal_weight)
    set_trainable(network, options.trained)
    for row in parameter_table(network):
        print(f"{row.part:32} {row.parameters:>14,} parameters, {row.trained:>14,} trained")
    samples = load_samples(options, network.config, folders, clips)
    if (options.apm_steps or options.rehearsal_weight) and not has_shortened_captions(samples, options.seed):
        build_parser().error(
            "--apm-steps and --rehearsal-weight learn from shortened captions, but the training samples have none. "
            "Pass --data, or --samples with a source that sets Sample.full_text, or omit both options"
        )
    scheduler = load_scheduler(folders)
    if latest_checkpoint(options.out) is None:
        for error in warm_up_frame_encoder(network, samples, options.frame_encoder_steps, recipe.batch, recipe.seed):
            print(f"frame encoder: error {error:.4f}", flush=True)
        for error in warm_up_apm(network, samples, scheduler, options.apm_steps, recipe.seed):
            print(f"APM: error {error:.4f}", flush=True)
    else:
        print(f"Resuming from the checkpoint in {options.out}, up to step {recipe.steps}", file=sys.stderr)
    task = StreamingTask(
        network,
        samples,
        scheduler,
        recipe,
        trained=options.trained,
        noise_draws=options.noise_draws,
        apm_learning_rate_factor=options.apm_learning_rate_factor,
        rehearsal=rehearsal,
        fps=options.fps,
    )
    if held_out and isinstance(samples, EncodedClips):
        task.held_out, task.held_out_id = draw_held_out_samples(samples, held_out, options.fps)
    train_with_progress(task, options.out)
    PartialState().wait_for_everyone()
    if options.export and PartialState().is_main_process:
        loading.read_network(options.out / "network").save_pretrained(options.export / "network", torch.float16, base)


def main(arguments: list[str]) -> None:
    """Run the training command. It prints the loss after every step, and finally the command for Table 1."""
    parser = build_parser()
    options = parser.parse_args(arguments)
    if options.init and (options.config or options.short_term or options.no_long_term or options.cam_positions):
        parser.error(
            "--init determines the architecture: omit --config, --short-term, --no-long-term and --cam-positions"
        )
    if options.rehearsal_weight and not options.init:
        parser.error("--rehearsal-weight preserves the predictions of a trained network: name it with --init")
    process = PartialState(cpu=options.device == "cpu")
    if options.device == "cuda":
        options.device = str(process.device)  # in distributed training, each process has its own GPU
        if process.device.type == "cpu":
            print("warning: no GPU was found, so training runs on the CPU", file=sys.stderr)
    recipe = create_recipe(options)
    try:
        training_setup.check_options(options)
        folders, config = training_setup.find_models(options)
        config = apply_config_options(config, options)
        with redirect_stderr(sys.stderr if process.is_main_process else io.StringIO()):  # Warn only once.
            clips, held_out = find_clips(options, config, folders)
        if process.is_main_process:
            sizes = asdict(config) | {"trained": options.trained, "fps": options.fps}
            check_run_settings(options.out, recipe, sizes, earlier_sizes={"fps": None})
    except (ValueError, OSError, MissingWeightsError) as error:
        parser.exit(2, f"error: {error}\n")
    try:
        run_training(options, recipe, folders, clips, held_out)
    except (
        CheckpointError,
        MissingWeightsError,
        SafetensorError,
        VideoFileError,
        OSError,
        FloatingPointError,
    ) as error:
        parser.exit(2, f"error: {error}\n")
    process.print(training_setup.suggest_run(options, config, folders))


if __name__ == "__main__":
    ignore_lost_readers()
    try:
        main(sys.argv[1:])
    except KeyboardInterrupt:
        print("Interrupted. Run the same command again to resume from the last checkpoint.", file=sys.stderr)
        sys.exit(130)
