"""Measures the overhead of the harness per cell, and the speed-up by a second Ray worker, in wall time.

Example:
    $ python -m bench.studies.overhead --cells 500
    $ python -m bench.studies.overhead --second-worker seine,svd
"""

from __future__ import annotations

import argparse
import os
import time
from pathlib import Path
from tempfile import TemporaryDirectory

import pandas as pd

from bench import run
from bench.errors import BenchError
from bench.validation.markdown import markdown_table


def time_run(executor: str, workers: int, methods: str, *, prompts: int, seeds: int, frames: int) -> dict[str, float]:
    """Returns the seconds to the first cell of a run without metrics, and per cell once every worker has made one."""
    settings = {"run.executor": executor, "run.workers": workers, "run.metrics": []}
    with TemporaryDirectory() as folder:
        began = time.time()
        run(methods, prompts, frames=frames, seeds=range(seeds), out=folder, set=settings)
        ends = sorted(video.stat().st_mtime - began for video in Path(folder).glob("cells/*/*.mkv"))
    if len(ends) < prompts * seeds * len(methods.split(",")):
        raise BenchError(f"only {len(ends)} videos were made; `python -m bench run --methods {methods}` says why")
    return {"s to the first cell": ends[0], "s per further cell": (ends[-1] - ends[workers - 1]) / len(ends[workers:])}


def main() -> None:
    """Prints the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--cells", type=int, default=500)
    parser.add_argument("--second-worker", metavar="METHODS", default="")
    options = parser.parse_args()
    if options.second_worker:  # two or three chunks of most methods: seconds a cell, so that the harness hardly counts
        rows = {f"ray, {n}": time_run("ray", n, options.second_worker, prompts=4, seeds=1, frames=40) for n in (1, 2)}
    else:  # the rendered truth needs neither networks nor a first chunk
        rows = {
            f"{executor}, {workers}": time_run(executor, workers, "truth", prompts=1, seeds=options.cells, frames=16)
            for executor, workers in (("serial", 1), ("processes", 2), ("ray", 2))
        }
    table = pd.DataFrame(rows).T.rename_axis("executor, workers")
    table["times as fast"] = table["s per further cell"].iloc[0] / table["s per further cell"]
    print(markdown_table(table, ".3g"))
    print(f"load of the machine in the last minutes: {os.getloadavg()}; cores: {os.cpu_count()}")


if __name__ == "__main__":
    main()
