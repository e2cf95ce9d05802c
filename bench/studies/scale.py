"""Measure how the CPU time and peak memory of commands, and the size of the report, grow with the number of videos.

The runs consist of copies of the published records of five models, whose videos last one minute. There are no video
files, so reports have no previews. To measure another release in the same sitting, pass its tree with `--source`.

`--resumed` measures a `score` command that has nothing left to do. It needs video files, so it uses copies of ten tiny
videos. `--planned` measures a dry run. `--models` measures each plot of a sweep, whose values are copies of the
published toy models. It always uses this source tree.

Example:
    $ python -m bench.studies.scale --videos 65 650 4730 --resumed 10000 --planned 100000
    $ python -m bench.studies.scale --models 9 90
"""

import argparse
import shutil
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from itertools import cycle, pairwise
from operator import attrgetter
from pathlib import Path

import pandas as pd

from bench._system.grouping import group_by
from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import Sources
from bench.config.prompt import Prompt, serialize_prompt
from bench.inputs.collection import collect
from bench.planning.grid import run_info
from bench.planning.prepare import prepare_scoring
from bench.planning.run_options import ScoreOptions
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report import Report
from bench.report_content.sections.report_options import ReportOptions
from bench.report_content.sections.timelines import summarize_time_windows
from bench.reporting.figures.time_curves import DATA_FILE as TIME_WINDOWS_FILE
from bench.reporting.folder import ReportFolder
from bench.reporting.write import draw_plots
from bench.store.bundles import open_records
from bench.store.external_videos import video_digest
from bench.store.file_operations import make_folders
from bench.store.json_files import nan_to_none
from bench.store.records import ChunkTime, Record, append_checksum, serialize_record, write_record
from bench.store.store import Store
from bench.studies.report_speed import SOURCE_TREE, Usage, measure_command, measure_megabytes
from bench.studies.speed import moving_texture
from bench.validation.invariances import write_h264
from bench.validation.templating import markdown_table

FIVE_MODELS = SOURCE_TREE / "results" / "published" / "five-models.zip"
TOY_MODELS = FIVE_MODELS.with_name("mini-50.zip")

PLACEHOLDER = "NUMBER_OF_THE_COPY"

NUM_TINY_MODELS = 10
NUM_SEEDS = 5
TINY_FRAMES = 64
TINY_SIDE = 64

SWEEP_METHODS = ("streaming_t2v", "svd", "seine")
NUM_SWEEP_PROMPTS = 3


def replicate_run(original: Store, run: Path, videos: int) -> Store:
    """Write a results folder in which each model's records are repeated under new prompts, `videos` in total."""
    info = original.info()
    records = original.records()
    numbers = [f"{number:05}" for number in range(videos // len(info.methods))]
    cells = []
    for method in info.methods:
        templates = [_serialize_template(record) for record in records if record.method == method]
        make_folders(run, f"cells/{method}")
        for number, template in zip(numbers, cycle(templates)):
            cell = f"{method}/{number}-{method}"
            (run / "cells" / f"{cell}.json").write_text(append_checksum(template.replace(PLACEHOLDER, number)))
            cells.append(cell)
    store = Store(run)
    store.open(replace(info, prompts=tuple(map(_make_prompt, numbers)), cells=tuple(cells)))
    return store


def _serialize_template(record: Record) -> str:
    """Return the text of a record with `PLACEHOLDER` for the number of a copy. Serializing each copy takes minutes."""
    name = f"{PLACEHOLDER}-{record.method}"
    template = replace(record, key=name, prompt=_make_prompt(PLACEHOLDER), content=name, video_sha256=name)
    return serialize_record(nan_to_none(template))


def _make_prompt(number: str) -> Prompt:
    return Prompt(f"p{number}", f"Prompt {number}")


def measure_commands(store: Store, source: Path) -> dict[str, str]:
    """Return the cost of each command that reads a results folder, and the size of the report."""
    run = str(store.path)
    first, second, *_ = store.info().methods
    report = measure_command(["-m", "bench", "report", run], source)
    return {
        "report, until the summary": f"{report.seconds_to_output:.1f} s",
        "report": str(report),
        "compare": str(measure_command(["-m", "bench", "compare", f"{run}:{first}", f"{run}:{second}"], source)),
        "load": str(measure_command(["-c", f"import bench; bench.load({run!r})"], source)),
        "report folder": f"{measure_megabytes(store.path / 'report'):.0f} MB",
    }


def make_videos(folder: Path, videos: int) -> Path:
    """Write `videos` tiny video files, divided among ten models, and return the path of their manifest."""
    entries = []
    manifest = folder / f"{videos}.csv"
    for model in range(NUM_TINY_MODELS):
        original = folder / f"row{model}.mp4"
        write_h264(original, moving_texture(TINY_FRAMES, TINY_SIDE, TINY_SIDE + 2 * model))
        for number in range(videos // NUM_TINY_MODELS):
            path = folder / f"row{model}-{number}.mp4"
            # Appending an MP4 `free` box changes the file's hash but not its frames.
            path.write_bytes(original.read_bytes() + (16).to_bytes(4) + b"free" + number.to_bytes(8))
            entries.append((path, f"A paper crane over sea {number // NUM_SEEDS}", f"row{model}", number % NUM_SEEDS))
    pd.DataFrame(entries, columns=["path", "prompt", "method", "seed"]).to_csv(manifest, index=False)
    return manifest


def build_score_command(manifest: Path, run: Path) -> list[str]:
    """Return the Python arguments that score the videos of a manifest."""
    return ["-m", "bench", "score", "--manifest", str(manifest), "--out", str(run), "--profile", "mini"]


def copy_scores(scored: Store, manifest: Path, run: Path) -> None:
    """Write the results folder that `score` would produce, with copies of each model's real scores."""
    originals = {record.method: record for record in scored.records()}
    work = prepare_scoring(collect((), "", str(manifest)), ScoreOptions(out=str(run), profile="mini"))
    store = Store(run)
    store.open(run_info(work.grid, work.catalog, run.name))
    for cell in work.grid.cells:
        assert cell.external is not None
        original = originals[cell.method]
        path = Path(cell.external.path)
        text = serialize_prompt(cell.prompt.scored_text)
        scores = {name: replace(score, text=text if score.text else "") for name, score in original.scores.items()}
        record = replace(original, key=cell.key, prompt=cell.prompt, seed=cell.seed, scores=scores)
        record = replace(record, source=str(path), content=cell.external.content, video_bytes=path.stat().st_size)
        write_record(store.record_path(record), replace(record, video_sha256=video_digest(path)))


def measure_resuming(folder: Path, videos: int, source: Path) -> Usage:
    """Return the cost of repeating `score` on `videos` videos that are all scored."""
    measure_command(build_score_command(make_videos(folder, NUM_TINY_MODELS), folder / "scored"), source)
    manifest = make_videos(folder, videos)
    copy_scores(Store(folder / "scored"), manifest, folder / "resumed")
    command = build_score_command(manifest, folder / "resumed")
    measure_command(command, source)  # builds the index that a real run would have
    return measure_command(command, source)


def measure_planning(folder: Path, videos: int, source: Path) -> Usage:
    """Return the cost of `run --dry-run` for `videos` videos."""
    prompts = folder / "prompts.txt"
    prompts.write_text("".join(f"A paper crane over sea {number}\n" for number in range(videos // (2 * NUM_SEEDS))))
    seeds = ",".join(map(str, range(NUM_SEEDS)))
    options = ["--methods", "still,pan", "--prompts", str(prompts), "--seeds", seeds, "--out", str(folder / "planned")]
    return measure_command(["-m", "bench", "run", *options, "--dry-run"], source)


def build_sweep(original: Store, num_models: int) -> Report:
    """Return a report on copies of `SWEEP_METHODS`. Each chunk gets a time, so that the speed is plotted too."""
    info = original.info()
    prompts = info.prompts[:NUM_SWEEP_PROMPTS]
    templates = group_by([record for record in original.records() if record.prompt in prompts], attrgetter("method"))
    records, method_infos = [], {}
    for value, method in zip(range(num_models), cycle(SWEEP_METHODS)):
        name, title = f"sweep_{value}", f"Sweep (x={value})"
        method_infos[name] = replace(info.method_infos[method], name=name, title=title)
        for record in templates[method]:
            key = f"{name}-{record.key}"
            chunks = tuple(ChunkTime(frames=stop - start, seconds=stop / 10) for start, stop in pairwise(record.seams))
            records.append(replace(record, key=key, method=name, title=title, video_sha256=key, chunks=chunks))
    cells = tuple(f"{record.method}/{record.key}" for record in records)
    info = replace(info, methods=tuple(method_infos), method_infos=method_infos, prompts=prompts, cells=cells)
    places = {record.key: (original, record) for record in records}
    return build_full_report(LoadedResults(Sources(info, tuple(records), places)), ReportOptions())


class TimedFolder(ReportFolder):
    """A report folder that records each file's size, and the CPU time since the previous file."""

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.costs: list[dict[str, object]] = []
        self._previous_time = time.process_time()

    @contextmanager
    def replacing(self, name: str) -> Iterator[Path]:
        with super().replacing(name) as temporary:
            yield temporary
        path, now = self.path / name, time.process_time()
        self.costs.append({"plot": path.stem, "kB": path.stat().st_size / 1000, "s": now - self._previous_time})
        self._previous_time = now


def measure_plots(report: Report, path: Path) -> pd.DataFrame:
    """Return the size and the drawing time of each plot, summed over its file formats."""
    windows = summarize_time_windows(report.results)
    _ = report.summary, report.scorecard, report.model_events  # These are computed on first use, which is not drawing.
    if report.table_1 is not None:
        _ = report.table_1.curves.points
    folder = TimedFolder(path)
    draw_plots(report, {TIME_WINDOWS_FILE: windows}, folder)
    costs = pd.DataFrame(folder.costs).groupby("plot").sum()
    costs.loc["all"] = costs.sum()
    return costs


def compare_sweeps(folder: Path, few: int, many: int) -> pd.DataFrame:
    """Return the costs of each plot for two numbers of models, and their ratios."""
    original = open_records(str(TOY_MODELS))
    measure_plots(build_sweep(original, 1), folder / "warm-up")  # loads Matplotlib and its fonts
    small, large = (measure_plots(build_sweep(original, count), folder / f"sweep-{count}") for count in (few, many))
    ratios = (large / small).add_suffix(", ratio")
    return pd.concat([small.add_suffix(f", {few}"), large.add_suffix(f", {many}"), ratios], axis=1).round(1)


def main() -> None:
    """Print the measurements as a Markdown table."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--videos", type=int, nargs="+", default=[65, 650], help="run sizes to measure")
    parser.add_argument("--records", default=str(FIVE_MODELS), help="the results folder or bundle to copy")
    parser.add_argument("--source", type=Path, default=SOURCE_TREE, help="default: this source tree")
    parser.add_argument("--resumed", type=int, help="number of videos in the repeated `score`")
    parser.add_argument("--planned", type=int, help="number of videos in the dry run")
    parser.add_argument("--models", type=int, nargs=2, help="measure only the plots, for two numbers of models")
    options = parser.parse_args()
    if options.models:
        with tempfile.TemporaryDirectory() as scratch:
            print(markdown_table(compare_sweeps(Path(scratch), *options.models)))
        return
    original = open_records(options.records)
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        columns = {}
        for videos in options.videos:
            store = replicate_run(original, folder / f"run-{videos}", videos)
            columns[f"{videos:,} videos"] = measure_commands(store, options.source)
            shutil.rmtree(store.path)
        print(markdown_table(pd.DataFrame(columns)))
        if options.resumed:
            print(f"resuming {options.resumed:,} videos: {measure_resuming(folder, options.resumed, options.source)}")
        if options.planned:
            print(f"planning {options.planned:,} videos: {measure_planning(folder, options.planned, options.source)}")


if __name__ == "__main__":
    main()
