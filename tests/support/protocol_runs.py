"""Results folders under a small protocol with one total, built from arrays of scores."""

import hashlib
import json
import zlib
from dataclasses import replace
from itertools import product
from pathlib import Path

import numpy as np

from bench.analysis.loader import LoadedResults
from bench.analysis.records.sources import gather
from bench.config.profile import load_profile
from bench.config.prompt import Prompt
from bench.inputs.result_files.saved_imports import save_results
from bench.report_content.sections.build import build_full_report
from bench.report_content.sections.report_options import ReportOptions
from bench.store.records import StoredScore
from bench.store.store import Store
from metrics.api import MetricInfo
from tests.support.stores import info, record

TABLE = {
    "title": "Ours",
    "columns": {
        "total": {"title": "Total"},
        "looks": {"title": "Looks", "metric": "look", "times": 100},
        "moves": {"title": "Moves", "metric": "move", "times": 100, "decimals": 1},
    },
    "totals": {"total": {"of": {"looks": 3, "moves": 1}}},
}


def draw_scores(seed, shift=0.0, num_prompts=12):
    """Return `look` and `move` by prompt. All models have the same easy and hard prompts."""
    prompts = np.random.default_rng(100).uniform(0.3, 0.7, (2, num_prompts))
    look, move = prompts + np.random.default_rng(seed).normal(shift, 0.01, prompts.shape)
    return {"look": look, "move": move}


def write_protocol_run(folder, scores, table=TABLE, published=(), tags=None, change=lambda video: video):
    """Write `scores[model][metric]`, arrays of [prompts] or [prompts, seeds]. A video with only NaN is left out."""
    names = list(dict.fromkeys(name for by_metric in scores.values() for name in by_metric))
    num_prompts = max(len(values) for by_metric in scores.values() for values in by_metric.values())
    prompts = [Prompt(f"p{n}", f"prompt {n}", tags=tuple(tags(n)) if tags else ()) for n in range(num_prompts)]
    videos = []
    for model, by_metric in scores.items():
        arrays = {name: np.reshape(values, (len(values), -1)) for name, values in by_metric.items()}
        for number, seed in np.ndindex(next(iter(arrays.values())).shape):
            values = {name: array[number, seed] for name, array in arrays.items()}
            stored = {name: StoredScore(float(x), version="1") for name, x in values.items() if not np.isnan(x)}
            if stored:
                video = record(model, prompts[number], 0.0, seed=seed, scores=stored, start="")
                name = f"{number}-{seed}"
                sha256 = f"{model}-{name}".encode().hex().ljust(64, "0")
                video = replace(video, key=f"{model}-{name}", source=f"/data/{model}/{name}.mp4", video_sha256=sha256)
                videos.append(change(video))
    run_info = info("run", list(scores), prompts=prompts)
    store = Store(folder)
    store.open(
        replace(
            run_info,
            metrics=tuple(MetricInfo(name, name, "", "higher", "1") for name in names),
            profile="own",
            seeds=tuple(sorted({video.seed for video in videos})),
            cells=tuple(video.cell_name for video in videos),
            settings={**run_info.settings, "table": table, "published": list(published)},
        )
    )
    for video in videos:
        store.save(video)
    return store


def import_long_results(store, model, dimensions, stated=None):
    """Save VBench-Long's results for a model, given fractions by dimension and prompt. `stated` overrides a mean."""
    content = {}
    for name, values in dimensions.items():
        scale = 100 if name == "imaging_quality" else 1
        videos = [{"video_path": f"{model}/{n}-0.mp4", "video_results": scale * x} for n, x in enumerate(values)]
        mean = stated[name] if stated and name in stated else float(np.mean(values))
        content[name] = [mean, videos, videos]
    path = store.path.parent / f"{model}_eval_results.json"
    path.write_text(json.dumps(content))
    save_results(model, path, store.path)


def build_report(store, **options):
    return build_full_report(LoadedResults(gather([store], options.get("methods", ""))), ReportOptions(**options))


LEVELS = {
    "subject_consistency": 0.94,
    "background_consistency": 0.95,
    "temporal_flickering": 0.96,
    "motion_smoothness": 0.97,
    "dynamic_degree": 0.5,
    "aesthetic_quality": 0.6,
    "imaging_quality": 66.0,
}
"""A typical value of a clip in each quality dimension."""

NAMES = tuple(f"{number}-0" for number in range(8))


def write_long_files(folder, names=NAMES, *, gain=0.0, videos=None, dev_flag=True, without=(), num_clips=2):
    """Write one file per dimension as VBench-Long does. `videos` is their folder."""
    folder = Path(folder)
    folder.mkdir(parents=True, exist_ok=True)
    rng = np.random.default_rng(zlib.crc32(folder.name.encode()))
    for minute, (dimension, level) in enumerate(LEVELS.items()):
        clips, last = [], []
        for name, clip in product(names, range(num_clips)):
            value = bool(clip % 2) if dimension == "dynamic_degree" else level * (1 + gain + rng.normal(0, 0.001))
            subfolder, _, stem = f"/data/{videos or folder.name}/{name}".rpartition("/")
            path = f"{subfolder}/split_clip/{stem}/{stem}_{clip:03}.mp4"
            clips.append({"video_path": path, "video_results": value})
            last.append({"video_path": f"{path}/{stem.split('_')[0]}.mp4", "video_results": float(value)})
            if "consistency" in dimension:
                mapped = 0.0 if "_" in stem else 0.975
                fused = (value + mapped) / 2 if mapped and dev_flag else value
                last[-1] |= {"inclip_score": value, "mapped_clip2clip_score": mapped, "video_results": fused}
        mean = np.mean([entry["video_results"] for entry in last]) / (100 if level > 1 else 1)
        if dimension not in without:
            content = {dimension: [mean, last] if "consistency" in dimension else [mean, clips, last]}
            (folder / f"results_{minute}_eval_results.json").write_text(json.dumps(content))
            (folder / f"results_{minute}_full_info.json").write_text("[]")
    return folder


def write_unscored_run(folder, models=("base", "ours"), profile="vbench-long-quality", version="", **fields):
    """Write a run whose videos have `NAMES`, only `scuts`, and these fields. `version` tells their content apart."""

    def change(video):
        sha256 = hashlib.sha256(f"{video.key} {version}".encode()).hexdigest()
        return replace(video, key=sha256[:16], video_sha256=sha256, **fields)

    scores = {model: {"scuts": np.zeros(len(NAMES))} for model in models}
    loaded = load_profile(profile)
    store = write_protocol_run(folder, scores, loaded.table, loaded.published, change=change)
    store.open(replace(store.info(), name=folder.name))
    return store
