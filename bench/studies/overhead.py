"""Measure the benchmark's wall-clock overhead per video, or the speedup from a second Ray worker.

Example:
    $ python -m bench.studies.overhead --cells 500
    $ python -m bench.studies.overhead --second-worker seine,svd
"""

import argparse
import os
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd

from bench import run
from bench.errors import BenchError
from bench.validation.templating import markdown_table


def time_run(executor: str, workers: int, methods: str, *, prompts: int, seeds: int, frames: int) -> dict[str, float]:
    """Time a run without metrics.

    Returns:
        The seconds until the first video is written, and the seconds per video after every worker has finished one.
    """
    settings = {"run.executor": executor, "run.workers": workers, "run.metrics": []}
    with TemporaryDirectory() as folder:
        start = time.time()
        run(methods, prompts, frames=frames, seeds=range(seeds), out=folder, set=settings)
        finish_times = sorted(video.stat().st_mtime - start for video in Path(folder).glob("cells/*/*.mkv"))
    if len(finish_times) < prompts * seeds * len(methods.split(",")):
        raise BenchError(
            f"only {len(finish_times)} videos finished; to see why, run `longvideo-bench run --methods {methods}`"
        )
    return {
        "s to the first cell": finish_times[0],
        "s per further cell": (finish_times[-1] - finish_times[workers - 1]) / len(finish_times[workers:]),
    }


def main() -> None:
    """Print the timings as a Markdown table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cells", type=int, default=500, help="number of videos")
    parser.add_argument(
        "--second-worker", metavar="METHODS", default="", help="compare one and two Ray workers on these models"
    )
    options = parser.parse_args()
    if options.second_worker:  # 40 frames take most models several seconds, so the overhead is negligible
        rows = {f"ray, {n}": time_run("ray", n, options.second_worker, prompts=4, seeds=1, frames=40) for n in (1, 2)}
    else:  # `truth` renders its videos, so it needs neither a network nor a first chunk
        rows = {
            f"{executor}, {workers}": time_run(executor, workers, "truth", prompts=1, seeds=options.cells, frames=16)
            for executor, workers in (("serial", 1), ("processes", 2), ("ray", 2))
        }
    table = pd.DataFrame(rows).T.rename_axis("executor, workers")
    table["times as fast"] = table["s per further cell"].iloc[0] / table["s per further cell"]
    print(markdown_table(table, ".3g"))
    print(f"load average: {os.getloadavg()}; cores: {os.cpu_count()}")


if __name__ == "__main__":
    main()
