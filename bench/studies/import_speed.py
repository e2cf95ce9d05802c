"""Measure the CPU time and the memory of `report --profile` on synthetic result files of VBench-Long.

Example:
    $ python -m bench.studies.import_speed --videos 128 1280
"""

import argparse
import json
import tempfile
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from bench.studies.report_speed import SOURCE_TREE, measure_command
from metrics.vbench.dimensions import QUALITY

NUM_CLIPS = 30
"""The clips in a video of 60 s."""

NAME_LENGTH = 100
"""Generators often cut a prompt to this many characters for its file name."""


def write_result_files(folder: Path, num_videos: int, rng: np.random.Generator) -> None:
    """Write one model's files, one per quality dimension, with the lists and the long paths of VBench-Long."""
    folder.mkdir()
    names = [f"{f'Prompt {number} ':x<{NAME_LENGTH}}-0" for number in range(num_videos)]
    for dimension in QUALITY:
        scale = 100 if dimension == "imaging_quality" else 1
        values = rng.uniform(0.5, 1, (num_videos, NUM_CLIPS))
        clips, videos = [], []
        for (video, clip), value in np.ndenumerate(scale * values):
            path = f"videos/{folder.name}/split_clip/{names[video]}/{names[video]}_{clip:03}.mp4"
            clips.append({"video_path": path, "video_results": value})
            videos.append({"video_path": f"{path}/{names[video]}.mp4", "video_results": value})
            if dimension.endswith("consistency"):
                videos[-1] |= {"inclip_score": value - 0.01, "mapped_clip2clip_score": value + 0.01}
        lists = [videos] if dimension.endswith("consistency") else [clips, videos]
        (folder / f"{dimension}_eval_results.json").write_text(json.dumps({dimension: [values.mean(), *lists]}))


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the measurements."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--models", type=int, default=8)
    parser.add_argument("--videos", type=int, nargs="+", default=[128], help="per model; one measurement for each")
    options = parser.parse_args(arguments)
    rng = np.random.default_rng(0)
    for num_videos in options.videos:
        with tempfile.TemporaryDirectory() as folder:
            command = ["-m", "bench", "report", "--profile", "vbench-long-quality", "--out", str(Path(folder, "table"))]
            for model in (f"model{number}" for number in range(options.models)):
                write_result_files(Path(folder, model), num_videos, rng)
                command += ["--import", f"{model}={Path(folder, model)}"]
            print(f"{options.models} models × {num_videos} videos: {measure_command(command, SOURCE_TREE)}")


if __name__ == "__main__":
    main()
