"""Measure how the CPU time and peak memory of commands, and the size of the report, grow with the number of videos.

Only ten videos are actually scored. Larger runs consist of copies of these videos, each with a few bytes appended and
with randomly perturbed scores.

Example:
    $ python -m bench.studies.scale --videos 100 1000 10000 --planned 100000
"""

from __future__ import annotations

import argparse
import json
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np
import pandas as pd

from bench.analysis.human_eval.judgements import JUDGEMENT_FORMAT
from bench.config.prompt import serialize_prompt
from bench.inputs.collection import collect
from bench.planning.grid import run_info
from bench.planning.options import ScoreOptions
from bench.planning.prepare import prepare_scoring
from bench.store.external_videos import video_digest
from bench.store.records import Record, write_record
from bench.store.store import Store
from bench.studies.speed import moving_texture
from bench.validation.invariances import write_h264
from bench.validation.markdown import markdown_table

NUM_MODELS = 10
NUM_SEEDS = 5
FRAMES = 64
SIDE = 64

SCORE_NOISE = 0.1
"""Standard deviation of the random factor applied to the scores of a copy."""

LAUNCHER = """
import resource, subprocess, sys
code = subprocess.call([sys.executable, *sys.argv[1:]], stdout=sys.stderr)
spent = resource.getrusage(resource.RUSAGE_CHILDREN)
kilobytes = spent.ru_maxrss / (1024 if sys.platform == "darwin" else 1)  # macOS reports bytes
print(f"{spent.ru_utime + spent.ru_stime:.1f} s, {kilobytes / 1e6:.2f} GB")
sys.exit(code)
"""
"""Script that starts a command from a small process, because a child inherits its parent's peak memory."""


def measure_command(arguments: Sequence[str], folder: Path) -> str:
    """Run Python with the given arguments in `folder`. Return its CPU time and peak memory as text."""
    command = [sys.executable, "-c", LAUNCHER, *arguments]
    result = subprocess.run(command, cwd=folder, capture_output=True, text=True)  # noqa: S603 - runs this package
    if result.returncode:
        raise SystemExit(result.stderr)
    return result.stdout.strip()


def make_videos(folder: Path, videos: int) -> Path:
    """Write `videos` video files, divided among ten models, and return the path of their manifest."""
    entries = []
    manifest = folder / f"{videos}.csv"
    for model in range(NUM_MODELS):
        original = folder / f"row{model}.mp4"
        write_h264(original, moving_texture(FRAMES, SIDE, SIDE + 2 * model))
        for number in range(videos // NUM_MODELS):
            path = folder / f"row{model}-{number}.mp4"
            # Appending an MP4 `free` box changes the file's hash but not its frames.
            path.write_bytes(original.read_bytes() + (16).to_bytes(4) + b"free" + number.to_bytes(8))
            entries.append((path, f"A paper crane over sea {number // NUM_SEEDS}", f"row{model}", number % NUM_SEEDS))
    pd.DataFrame(entries, columns=["path", "prompt", "method", "seed"]).to_csv(manifest, index=False)
    return manifest


def build_score_command(manifest: Path, run: Path) -> list[str]:
    """Return the Python arguments that score the videos of a manifest."""
    return ["-m", "bench", "score", "--manifest", str(manifest), "--out", str(run), "--profile", "mini"]


def copy_scores(scored: Sequence[Record], manifest: Path, run: Path) -> None:
    """Write the results folder that `score` would produce, with perturbed copies of each model's real scores."""
    originals = {record.method: record for record in scored}
    rng = np.random.default_rng(0)
    work = prepare_scoring(collect((), "", str(manifest)), ScoreOptions(out=str(run), profile="mini"))
    store = Store(run)
    store.open(run_info(work.grid, work.catalog, run.name))
    for cell in work.grid.cells:
        assert cell.external is not None
        original = originals[cell.method]
        path = Path(cell.external.path)
        text = serialize_prompt(cell.prompt.scored_text)
        scores = {
            name: replace(
                score,
                value=score.value * rng.normal(1, SCORE_NOISE) if score.value else score.value,
                text=text if score.text else "",
            )
            for name, score in original.scores.items()
        }
        record = replace(original, key=cell.key, prompt=cell.prompt, seed=cell.seed, scores=scores)
        record = replace(record, source=str(path), content=cell.external.content, video_bytes=path.stat().st_size)
        write_record(store.record_path(record), replace(record, video_sha256=video_digest(path)))


def write_judgment(run: Path, file: Path) -> None:
    """Write a human judgment of one pair of videos, in the format that the report page exports."""
    keys = dict(cell.split("/") for cell in reversed(Store(run).info().cells))  # the first video of each model
    judgment = {"a": keys["row0"], "b": keys["row1"], "answer": "a", "id": "1"}
    file.write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": [judgment]}))


def measure_planning(folder: Path, videos: int) -> str:
    """Return the CPU time and peak memory of `run --dry-run` for `videos` videos."""
    prompts = folder / "prompts.txt"
    prompts.write_text("".join(f"A paper crane over sea {number}\n" for number in range(videos // (2 * NUM_SEEDS))))
    seeds = ",".join(map(str, range(NUM_SEEDS)))
    command = ["-m", "bench", "run", "--methods", "still,pan", "--prompts", str(prompts), "--seeds", seeds, "--dry-run"]
    return measure_command(command, folder)


def measure_commands(folder: Path, scored: Sequence[Record], videos: int) -> dict[str, str]:
    """Return the cost of each command, and the size of the report, for a run of `videos` videos."""
    run = folder / f"run-{videos}"
    judgments_file = folder / "answers.json"
    manifest = make_videos(folder, videos)
    copy_scores(scored, manifest, run)
    measure_command(build_score_command(manifest, run), folder)  # builds the index that a real run would have
    write_judgment(run, judgments_file)
    commands = {
        "report": ["-m", "bench", "report", "--out", str(run), "--quiet"],
        "score again, all done": build_score_command(manifest, run),
        "load": ["-c", f"import bench; bench.load({str(run)!r})"],
        "judge": ["-m", "bench", "judge", str(judgments_file), "--out", str(run)],
    }
    costs = {name: measure_command(command, folder) for name, command in commands.items()}
    sizes = {path.relative_to(run).as_posix(): path.stat().st_size / 1e6 for path in run.glob("report/**/*.*")}
    shutil.rmtree(run)
    return costs | {"report folder": f"{sum(sizes.values()):.0f} MB", "page": f"{sizes['report/index.html']:.2f} MB"}


def main() -> None:
    """Print the measurements as a Markdown table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--videos", type=int, nargs="+", default=[100, 1000, 10_000], help="run sizes to measure")
    parser.add_argument("--planned", type=int, default=100_000, help="number of videos in the dry run")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        measure_command(build_score_command(make_videos(folder, NUM_MODELS), folder / "scored"), folder)
        scored = Store(folder / "scored").records()
        columns = {f"{videos:,} videos": measure_commands(folder, scored, videos) for videos in options.videos}
        print(markdown_table(pd.DataFrame(columns)))
        print(f"planning {options.planned:,} videos: {measure_planning(folder, options.planned)}")


if __name__ == "__main__":
    main()
