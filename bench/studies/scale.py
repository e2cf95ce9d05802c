"""Measures what commands cost as a run grows: CPU seconds, peak memory, and the size of the report.

A run of any size is made from ten videos that are scored in earnest: each further video is one of them with a few bytes
more, and has its scores, each moved a little.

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

NUM_MODELS, NUM_SEEDS = 10, 5
FRAMES, SIDE = 64, 64

SCORE_NOISE = 0.1
"""Standard deviation of the factor by which scores of copies differ from the original's."""

LAUNCHER = """
import resource, subprocess, sys
code = subprocess.call([sys.executable, *sys.argv[1:]], stdout=sys.stderr)
spent = resource.getrusage(resource.RUSAGE_CHILDREN)
kilobytes = spent.ru_maxrss / (1024 if sys.platform == "darwin" else 1)  # macOS reports bytes
print(f"{spent.ru_utime + spent.ru_stime:.1f} s, {kilobytes / 1e6:.2f} GB")
sys.exit(code)
"""
"""Starts a command from a small process: a process takes over the peak memory of the one that starts it."""


def measure_command(words: Sequence[str], folder: Path) -> str:
    """Returns the CPU seconds and the peak memory of a Python process in a folder."""
    launched = [sys.executable, "-c", LAUNCHER, *words]
    done = subprocess.run(launched, cwd=folder, capture_output=True, text=True)  # noqa: S603 - ours
    if done.returncode:
        raise SystemExit(done.stderr)
    return done.stdout.strip()


def make_videos(folder: Path, videos: int) -> Path:
    """Makes so many videos of ten rows and returns the path of their manifest."""
    entries, manifest = [], folder / f"{videos}.csv"
    for row in range(NUM_MODELS):
        write_h264(original := folder / f"row{row}.mp4", moving_texture(FRAMES, SIDE, SIDE + 2 * row))
        for number in range(videos // NUM_MODELS):
            path = folder / f"row{row}-{number}.mp4"
            # An empty box at the end of the file: the same frames, another file.
            path.write_bytes(original.read_bytes() + (16).to_bytes(4) + b"free" + number.to_bytes(8))
            entries.append((path, f"A paper crane over sea {number // NUM_SEEDS}", f"row{row}", number % NUM_SEEDS))
    pd.DataFrame(entries, columns=["path", "prompt", "method", "seed"]).to_csv(manifest, index=False)
    return manifest


def build_score_command(manifest: Path, run: Path) -> list[str]:
    """Returns the command that scores the videos of a manifest."""
    return ["-m", "bench", "score", "--manifest", str(manifest), "--out", str(run), "--profile", "mini"]


def copy_scores(scored: Sequence[Record], manifest: Path, run: Path) -> None:
    """Writes the run that `score` would make of a manifest, with scores near those of each row's first video."""
    originals = {record.method: record for record in scored}
    chance = np.random.default_rng(0)
    work = prepare_scoring(collect((), "", str(manifest)), ScoreOptions(out=str(run), profile="mini"))
    store = Store(run)
    store.open(run_info(work.grid, work.catalog, run.name))
    for cell in work.grid.cells:
        assert cell.external is not None
        original, path = originals[cell.method], Path(cell.external.path)
        text = serialize_prompt(cell.prompt.scored_text)
        scores = {
            name: replace(
                score,
                value=score.value * chance.normal(1, SCORE_NOISE) if score.value else score.value,
                text=text if score.text else "",
            )
            for name, score in original.scores.items()
        }
        record = replace(original, key=cell.key, prompt=cell.prompt, seed=cell.seed, scores=scores)
        record = replace(record, source=str(path), content=cell.external.content, video_bytes=path.stat().st_size)
        write_record(store.record_path(record), replace(record, video_sha256=video_digest(path)))


def write_judgement(run: Path, file: Path) -> None:
    """Writes judgements of one pair of videos, as the page exports them."""
    keys = dict(cell.split("/") for cell in reversed(Store(run).info().cells))  # the first of every row
    answer = {"a": keys["row0"], "b": keys["row1"], "answer": "a", "id": "1"}
    file.write_text(json.dumps({"format": JUDGEMENT_FORMAT, "answers": [answer]}))


def measure_planning(folder: Path, videos: int) -> str:
    """Returns what it costs to say what a `run` of so many videos would do."""
    prompts = folder / "prompts.txt"
    prompts.write_text("".join(f"A paper crane over sea {number}\n" for number in range(videos // (2 * NUM_SEEDS))))
    seeds = ",".join(map(str, range(NUM_SEEDS)))
    words = ["-m", "bench", "run", "--methods", "still,pan", "--prompts", str(prompts), "--seeds", seeds, "--dry-run"]
    return measure_command(words, folder)


def measure_commands(folder: Path, scored: Sequence[Record], videos: int) -> dict[str, str]:
    """Returns what each command costs on a run of so many videos."""
    run, answers = folder / f"run-{videos}", folder / "answers.json"
    manifest = make_videos(folder, videos)
    copy_scores(scored, manifest, run)
    measure_command(build_score_command(manifest, run), folder)  # a run that was scored in earnest has its index
    write_judgement(run, answers)
    commands = {
        "report": ["-m", "bench", "report", "--out", str(run), "--quiet"],
        "score again, all done": build_score_command(manifest, run),
        "load": ["-c", f"import bench; bench.load({str(run)!r})"],
        "judge": ["-m", "bench", "judge", str(answers), "--out", str(run)],
    }
    costs = {name: measure_command(words, folder) for name, words in commands.items()}
    sizes = {path.relative_to(run).as_posix(): path.stat().st_size / 1e6 for path in run.glob("report/**/*.*")}
    shutil.rmtree(run)
    return costs | {"report folder": f"{sum(sizes.values()):.0f} MB", "page": f"{sizes['report/index.html']:.2f} MB"}


def main() -> None:
    """Prints the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--videos", type=int, nargs="+", default=[100, 1000, 10_000])
    parser.add_argument("--planned", type=int, default=100_000)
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
