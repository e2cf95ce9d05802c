"""What randomized blending does at chunk boundaries: the table and the pictures of docs/ablations.md (fig. 4).

Every variant refines the same videos of the miniature world: rendered at 64 pixels and worsened as a generator would
(`generators.mini.pairs`), so that the truth at 128 pixels is known. The refiner is that of the profile `mini`. Videos
and scores are cached in the folder.

Example:
    python -m bench.studies.blending results/blending              (the table; about half an hour of one core)
    python -m bench.studies.blending results/blending --draw       (the pictures, from what lies there)
"""

from __future__ import annotations

import argparse
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from pathlib import Path
from typing import Any, get_args

import numpy as np
import pandas as pd
import torch
from matplotlib.figure import Figure
from numpy.typing import NDArray
from PIL import Image
from torch import Tensor
from torch.nn.functional import interpolate

from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.grid.scoring_settings import metrics_of
from bench.studies.ablations import DOCUMENT, differences, means
from bench.videos.prompt_lists import load_prompts
from generators.api import Frames
from generators.frames import to_frames, to_tensor
from generators.mini.grammar import parse
from generators.mini.pairs import LARGE, worsened
from generators.mini.world import FPS, Clip
from generators.streaming_t2v import loading
from generators.streaming_t2v.blending import Blending, spans
from generators.streaming_t2v.method import StreamingT2VRefined
from generators.streaming_t2v.refiner import Refiner
from generators.training import StepRandom
from generators.weights import resolve_weights
from metrics.features.clip import ClipFeatures
from metrics.features.flow_statistics import FlowStatistics
from metrics.features.frame_statistics import frame_columns
from metrics.scoring import VideoScorer
from metrics.seams import contrasts, pair_signals

VARIANTS: tuple[Blending, ...] = ("independent", "shared_noise", "paper", "released")
CONTROLS = ("truth", "bilinear")
"""The rendered truth, and the refiner's input enlarged bilinearly."""

LUMA = np.array([0.299, 0.587, 0.114], dtype=np.float32)
"""Weights of R, G, B in luminance. Source: ITU-R BT.601."""


@dataclass
class BlendingStudy:
    """The videos of a folder, made when they are asked for.

    Attributes:
        folder: where videos, latents and scores are kept.
        num_frames: frames of a video.
    """

    folder: Path
    num_frames: int = 240

    @cached_property
    def method(self) -> StreamingT2VRefined:
        """The enhanced method as the profile `mini` sets it."""
        return StreamingT2VRefined(**load_profile("mini").methods["streaming_t2v_refined"])

    @cached_property
    def refiner(self) -> Refiner:
        """Its refiner, with its own blending."""
        method, base = self.method, [resolve_weights(self.method.base_weights)]
        parts = loading.load_refiner_parts(
            resolve_weights(method.refiner_weights),
            method,
            lambda: loading.load_codec(base, method, 1).vae,
            lambda: loading.load_text_encoder(base, method),
            method.refiner_dtype,
        )
        return Refiner(
            *parts,
            method.blending,
            method.refiner_chunk,
            method.refiner_overlap,
            LARGE,
            LARGE,
            method.refiner_start,
            method.refiner_steps,
            method.refiner_guidance_scale,
        )

    @cached_property
    def joins(self) -> list[int]:
        """First frame that each chunk but the first adds to the video."""
        chunks = spans(self.num_frames, self.method.refiner_chunk, self.method.refiner_overlap)
        return [stop for _, stop in chunks[:-1]]

    def video(self, prompt: Prompt, name: str) -> Frames:
        """Returns one video [num_frames, LARGE, LARGE, 3]: a control or a variant."""
        return kept(self.folder / prompt.id / f"{name}.npy", lambda: self._made(prompt, name))

    def _made(self, prompt: Prompt, name: str) -> Frames:
        if name == "truth":
            return Clip(parse(prompt.text), seed=0).render(0, self.num_frames, LARGE)
        if name == "bilinear":
            large = interpolate(to_tensor(self.small(prompt)), size=(LARGE, LARGE), mode="bilinear")
            return to_frames(large / 2 + 0.5)
        (variant,) = (variant for variant in get_args(Blending) if variant == name)
        refined = replace(self.refiner, blending=variant).denoise(self.latents(prompt), prompt.text, seed=0)
        return np.concatenate([to_frames(self.refiner.codec.decode(piece) / 2 + 0.5) for piece in refined])

    def small(self, prompt: Prompt) -> Frames:
        """Returns the worsened small video, the refiner's input."""

        def made() -> Frames:
            rendered = Clip(parse(prompt.text), seed=0).render(0, self.num_frames)
            random = StepRandom.of("blending", int(prompt.id.rpartition("-")[2]))
            return to_frames(worsened(to_tensor(rendered), replace(self.refiner.codec, batch=8), random) / 2 + 0.5)

        return kept(self.folder / prompt.id / "small.npy", made)

    def latents(self, prompt: Prompt) -> Iterator[Tensor]:
        """Yields the latents of the small video, enlarged; the same for all variants."""

        def made() -> NDArray[np.float32]:
            place = self.refiner.placement(LARGE, LARGE)
            return torch.stack([*self.refiner.latents(to_tensor(self.small(prompt)), place, seed=0)]).numpy()

        yield from torch.from_numpy(kept(self.folder / prompt.id / "latents.npy", made))

    def scores(self, prompt: Prompt, name: str) -> Mapping[str, float | None]:
        """Returns the scores of one video, by the heads of the table.

        Seams are where a chunk that is not blended would join the one before. Blending moves joins about, so for every
        overlap the largest contrast of any place in it counts, too.
        """
        path = self.folder / prompt.id / f"{name}-scores.json"
        if not path.exists():
            found = json.dumps(self._measured(prompt, name), indent=1)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(found + "\n", encoding="utf-8")
        scores: Mapping[str, float | None] = json.loads(path.read_text(encoding="utf-8"))
        return scores

    def _measured(self, prompt: Prompt, name: str) -> Mapping[str, float | None]:
        frames, truth = self.video(prompt, name), self.video(prompt, "truth")
        scorer = VideoScorer({}, prompt.text, FPS)
        scorer.add_all(metrics_of("mini", ["seams", "clip"]))
        scorer.update(frames)
        scores = scorer.compute(self.joins)
        tables = {type(feature): arrays for feature, arrays in scorer.tables.items()}
        pixels = frame_columns(scorer.tables, "colour", "difference")
        signals = pair_signals(tables[FlowStatistics], pixels, tables[ClipFeatures]["image"])
        shifted = [
            contrasts(signals, [join - shift for join in self.joins], self.num_frames)["contrast"]
            for shift in range(self.method.refiner_overlap + 1)
        ]
        return {
            "seam contrast ↓": scores["seams"].value,
            "largest in an overlap ↓": float(np.mean(np.max(np.array(shifted, dtype=float), axis=0))),
            "PSNR, dB ↑": None if name == "truth" else psnr(frames, truth),
            "CLIP ↑": scores["clip"].value,
            "sharpness, % of the truth's": 100 * steepness(frames) / steepness(truth),
        }


def kept(path: Path, made: Callable[[], NDArray[Any]]) -> NDArray[Any]:
    """Returns the array of a file, which is made first if it is missing."""
    if not path.exists():
        path.parent.mkdir(parents=True, exist_ok=True)
        part = path.with_suffix(".part.npy")
        np.save(part, made())
        part.replace(path)
    found: NDArray[Any] = np.load(path)
    return found


def psnr(frames: Frames, truth: Frames) -> float:
    """Returns the peak signal-to-noise ratio of a video in dB."""
    errors = [np.square(a.astype(np.float32) - b).mean() for a, b in zip(frames, truth, strict=True)]
    return float(10 * np.log10(255**2 / np.mean(errors)))


def steepness(frames: Frames) -> float:
    """Returns the mean length of the luminance's gradient over a video, in grey levels per pixel."""
    return float(np.mean([np.hypot(*np.gradient(frame @ LUMA)).mean() for frame in frames]))


def draw_slices(
    videos: Mapping[str, Frames], joins: Sequence[int], path: Path, first: int = 8, count: int = 96
) -> None:
    """Draws X-T slices: the middle row of every frame under that of the frame before, chunk boundaries marked.

    Source: the figure is StreamingT2V's fig. 4 (a) to (c).
    """
    figure = Figure(figsize=(2 * len(videos), 2.4), layout="constrained")
    for axes, (name, frames) in zip(figure.subplots(1, len(videos)), videos.items(), strict=True):
        rows = frames[first : first + count, frames.shape[1] // 2]
        axes.imshow(rows, extent=(0, rows.shape[1], first + count, first), aspect="auto", interpolation="nearest")
        axes.set_yticks([join for join in joins if first < join < first + count])
        axes.tick_params(labelsize=7)
        axes.set_xticks([])
        axes.set_title(name, fontsize=8)
    figure.savefig(path, dpi=130, metadata={"Software": None})


def draw_frames(videos: Mapping[str, Frames], times: Sequence[int], path: Path) -> None:
    """Draws the same frames of several videos, one video a row in the order given."""
    rows = [np.concatenate(list(frames[list(times)]), axis=1) for frames in videos.values()]
    Image.fromarray(np.concatenate(rows, axis=0)).save(path)


def main() -> None:
    """Prints the table and the differences from each ablation, or draws the pictures."""
    parser = argparse.ArgumentParser(prog="python -m bench.studies.blending", description=__doc__)
    parser.add_argument("folder", type=Path, help="where videos and scores are kept")
    parser.add_argument("--prompts", type=int, default=8, help="how many prompts of the suite `mini`")
    parser.add_argument("--threads", type=int, default=1)
    parser.add_argument("--draw", action="store_true", help="draw the pictures of the document instead")
    options = parser.parse_args()
    torch.set_num_threads(options.threads)
    study, prompts = BlendingStudy(options.folder), load_prompts("mini").prompts[: options.prompts]
    names = (*CONTROLS, *VARIANTS)
    if options.draw:
        for prompt in prompts[:2]:
            videos = {name: study.video(prompt, name) for name in names}
            draw_slices(videos, study.joins, DOCUMENT / f"slices-{prompt.id}.png")
            draw_frames(videos, (22, 23, 24, 25, 100, 180), DOCUMENT / f"refined-{prompt.id}.png")
        return
    places = [(name, prompt.id, 0) for prompt in prompts for name in names]
    index = pd.MultiIndex.from_tuples(places, names=["method", "prompt", "seed"])
    scores = pd.DataFrame([study.scores(prompt, name) for prompt in prompts for name in names], index, dtype=float)
    print(means(scores), *(differences(scores.loc[[name, *VARIANTS[2:]]]) for name in VARIANTS[:2]), sep="\n\n")


if __name__ == "__main__":
    main()
