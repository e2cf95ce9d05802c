"""Results folders with chosen scores of the built-in metrics, without videos."""

from dataclasses import replace
from pathlib import Path

from bench.config.catalog import find_plugins
from bench.config.prompt import Prompt
from bench.store.records import StoredScore
from bench.store.store import Store
from tests.support.sample_run import record, run_info

BUILT_IN_METRICS = {name: plugin.info for name, plugin in find_plugins().metrics.items() if plugin.is_built_in}


def write_scored_run(folder, means, *, plugins=(), counts=None, settings=None, **changes):
    """Store 12 videos per model, or as many as `counts` says. `means` has each model's approximate means by metric."""
    known = BUILT_IN_METRICS | {metric.name: metric for metric in plugins}
    prompts = tuple(Prompt(f"p{number:02}", f"Prompt {number}") for number in range(12))
    records = []
    for model, own_means in means.items():
        for number, prompt in enumerate(prompts[: (counts or {}).get(model)]):
            scores = {}
            for name, mean in own_means.items():
                value = mean * (1 + (number - 5.5) / 1000)
                parts = {"mawe": {"paper": 3 * value, "official": value}, "dynamic_degree": {"dynamic": value > 1}}
                scores[name] = StoredScore(value, parts.get(name, {}), version=known[name].version)
            key = f"{len(records):016x}"
            records.append(record(model, prompt, 0.0, key=key, start="", video_bytes=1, scores=scores, **changes))
    info = replace(
        run_info(tuple(means), Path()),
        metrics=tuple(known[name] for name in records[0].scores),
        prompts=prompts,
        cells=tuple(f"{video.method}/{video.key}" for video in records),
        settings=settings or {},
        plugins=(),
    )
    store = Store(folder)
    store.open(info)
    for video in records:
        store.save(video)
    return store
