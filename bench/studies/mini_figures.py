"""Draw contact sheets of rendered toy videos and of generated first chunks for the documentation.

A loss curve is also saved next to each training log in the cache.

Example:
    python -m bench.studies.mini_figures --out docs/studies/toy-benchmark
"""

import argparse
from collections.abc import Mapping, Sequence
from pathlib import Path

import matplotlib as mpl
import numpy as np
import pandas as pd
from matplotlib.figure import Figure
from matplotlib.layout_engine import ConstrainedLayoutEngine
from PIL import Image

from bench.config.profile import load_profile
from bench.reporting.figures.saving import OMITTED_METADATA, TRUETYPE
from generators.api import Frames, Request
from generators.first_chunk import FirstChunk
from generators.mini.grammar import Scene, caption, random_scene
from generators.mini.renderer import FPS, SIZE, Clip
from generators.mini.train import PACKAGE_DIR


def save_figure(figure: Figure, path: Path, dpi: int) -> None:
    """Save a figure in the format of the file extension, and print its path."""
    path.parent.mkdir(parents=True, exist_ok=True)
    omitted_fields = OMITTED_METADATA.get(path.suffix.lower(), ("Software",))
    with mpl.rc_context({"pdf.fonttype": TRUETYPE}):
        figure.savefig(path, dpi=dpi, metadata=dict.fromkeys(omitted_fields))
    print(f"wrote {path}")


def draw_loss_curve(log: Path, path: Path) -> None:
    """Plot the loss of every twentieth step in a training log, and its running median."""
    losses = pd.read_json(log, lines=True).set_index("step").loss.iloc[19::20]
    figure = Figure(figsize=(5, 2.6), layout="constrained")
    axes = figure.subplots()
    axes.plot(losses, color="0.8", linewidth=0.8)
    axes.plot(losses.rolling(15, min_periods=1, center=True).median(), color="tab:blue", linewidth=1.6)
    axes.set(yscale="log", xlabel="step", ylabel="loss", title=log.parent.name)
    save_figure(figure, path, dpi=110)


def draw_contact_sheet(videos: Sequence[Frames], path: Path, columns: int = 8, scale: int = 2) -> None:
    """Save an image with one row per video and `columns` evenly spaced frames per row, and print its path."""
    strips = [
        np.concatenate(list(video[np.linspace(0, len(video) - 1, columns).round().astype(int)]), 1) for video in videos
    ]
    sheet = Image.fromarray(np.concatenate(strips, 0))
    path.parent.mkdir(parents=True, exist_ok=True)
    sheet.resize((sheet.width * scale, sheet.height * scale), Image.Resampling.NEAREST).save(path)
    print(f"wrote {path}")


def draw_frames_and_slices(videos: Mapping[str, Frames], path: Path, columns: int = 6) -> None:
    """Save one labeled row per video: evenly spaced frames, and the middle pixel row over time, which shows cuts."""
    ratios = [1] * columns + [4]
    layout = ConstrainedLayoutEngine(w_pad=0.01, h_pad=0.02, wspace=0, hspace=0)
    figure = Figure(figsize=(0.75 * sum(ratios) + 1.2, 0.75 * len(videos) + 0.35), layout=layout)
    grid = figure.subplots(len(videos), columns + 1, width_ratios=ratios, squeeze=False)
    for row, (title, frames) in zip(grid, videos.items(), strict=True):
        indices = np.linspace(0, len(frames) - 1, columns).round().astype(int)
        images = [(f"{index / FPS:.0f} s", frames[index]) for index in indices]
        images.append(("The middle row of pixels over time", frames[:, frames.shape[1] // 2].transpose(1, 0, 2)))
        for axes, (header, image) in zip(row, images, strict=True):
            axes.imshow(image, aspect="auto", interpolation="nearest")
            axes.set(xticks=[], yticks=[], frame_on=False)
            if axes.get_subplotspec().is_first_row():
                axes.set_title(header, fontsize=9)
        row[0].set_ylabel(title, rotation=0, ha="right", va="center", fontsize=10)
    save_figure(figure, path, dpi=96)


def generate_first_chunks(rng: np.random.Generator, count: int, two_object_rate: float) -> list[tuple[Scene, Frames]]:
    """Sample random scenes and generate their first chunks with the `mini` profile.

    `two_object_rate` is the probability that a scene has two objects.
    """
    model = FirstChunk(**load_profile("mini").first_chunk)
    scenes = [random_scene(rng, two_object_rate) for _ in range(count)]
    requests = [Request(caption(scene), seed, 16, SIZE, SIZE, FPS) for seed, scene in enumerate(scenes)]
    return [(scene, model.draw(request).frames) for scene, request in zip(scenes, requests, strict=True)]


def main() -> None:
    """Save the loss curves and the contact sheets."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.mini_figures", description=__doc__)
    parser.add_argument("--out", type=Path, help="output folder (default: results/mini-figures)")
    options = parser.parse_args()
    out: Path = options.out or Path("results/mini-figures")
    for log in (PACKAGE_DIR / "cache").glob("*/log.jsonl"):  # includes the logs of the baselines
        draw_loss_curve(log, log.parent.with_suffix(".png"))
    rng = np.random.default_rng(0)
    draw_contact_sheet([Clip(random_scene(rng, 0.3), seed).render(0, 48) for seed in range(6)], out / "world.png")
    scenes, chunks = zip(*generate_first_chunks(rng, 8, two_object_rate=0.2), strict=True)
    draw_contact_sheet(chunks, out / "first-chunks.png")
    (out / "first-chunks.txt").write_text("\n".join(map(caption, scenes)) + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
