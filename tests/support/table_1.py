"""Small reports that open with Table 1, and their text in every format."""

import re
from dataclasses import replace
from pathlib import Path

from bench.config.prompt import Prompt
from bench.reporting.html.page import render_page
from bench.reporting.html.previews import Previews
from bench.reporting.tables.display import arrange_for_display
from bench.reporting.tables.over_time import format_drift_markdown
from bench.reporting.terminal.report_summary import format_summary
from bench.reporting.terminal.screen import Screen
from bench.reporting.write import build_text_files
from bench.store.records import StoredScore
from bench.store.store import Store
from generators.api import MethodInfo
from metrics.api import MetricInfo
from tests.support import curve_runs
from tests.support.reports import make_report
from tests.support.sample_run import record, run_info
from tests.support.stable_runs import stability_run

COLUMNS = (
    MetricInfo("mawe", "MAWE", "grey levels² per pixel of motion", "lower", "1"),
    MetricInfo("scuts", "SCuts", "cuts", "lower", "1"),
    MetricInfo("clip", "CLIP", "100 × cosine", "higher", "1"),
    MetricInfo("seams", "Seams", "× inside of chunks", "lower", "1"),
)
TWO_MODELS = {"seine": (10, 10, 30, 5), "svd": (20, 20, 20, 5)}
TRIVIAL_BASELINES = ("naive", "pan", "still")
TERMINAL = Screen(80, details=False)
PROMPTS = tuple(Prompt(f"p{index}", f"Prompt {index}") for index in range(12))
STEADY = [5.0 + index / 10 for index in range(12)]


def build_report(means, num_prompts=12, variants=(), **changes):
    """Return a report whose models have these means. Neighboring models deviate by 1 in opposite directions."""
    prompts = tuple(Prompt(f"p{index}", f"Prompt {index}") for index in range(num_prompts))
    records = []
    for position, (model, values) in enumerate(means.items()):
        for index, prompt in enumerate(prompts):
            noise = (-1.0) ** (position + index)
            pairs = zip(COLUMNS, values, strict=True)
            scores = {column.name: StoredScore(value + noise, version="1") for column, value in pairs}
            scores["stillness"] = StoredScore(0.0, version="1")
            records.append(record(model, prompt, 0.0, scores=scores, **changes))
    cells = tuple(f"{video.method}/{video.key}" for video in records)
    info = replace(run_info(tuple(means), Path()), metrics=COLUMNS, prompts=prompts, cells=cells, plugins=())
    baselines = {name: MethodInfo(name, name, "", "none", True, "floor") for name in TRIVIAL_BASELINES}
    return make_report(replace(info, method_infos=baselines), records, variants=variants)


def build_from_values(mawe, *, planned=None):
    """Return a report from each model's MAWE per prompt. None is an error, and `planned` limits the grid."""
    records, cells = [], []
    for model, values in mawe.items():
        for prompt, value in zip(PROMPTS, values, strict=False):
            scores = {column.name: StoredScore(1.0, version="1") for column in COLUMNS}
            scores["stillness"] = StoredScore(0.0, version="1")
            video = record(model, prompt, 0.0, scores=scores | {"mawe": StoredScore(value, version="1")})
            records.append(video if value else replace(video, status="failed", reason="out of memory", scores={}))
        cells += [f"{model}/{index}" for index in range(planned or len(values))]
    info = replace(run_info(tuple(mawe), Path()), metrics=COLUMNS, prompts=PROMPTS, cells=tuple(cells), plugins=())
    own_start = {"own": MethodInfo("own", "Own", "", "none", continues_start=False)}
    return make_report(replace(info, method_infos=own_start), records)


def make_scored_video(model, number, values, *, flag="", flow=1.0, **changes):
    """Return a record from its MAWE, its script's MAWE, its SCuts and its CLIP."""
    mawe, script, cuts, clip = values
    scores = {
        "mawe": StoredScore(mawe, {"official": script, "mean_motion": flow}, version="1"),
        "scuts": StoredScore(cuts, version="1"),
        "clip": StoredScore(clip, version="1"),
        "stillness": StoredScore(0.0, {"flag": flag}, version="1"),
    }
    video = record(model, Prompt(f"p{number}", f"Prompt {number}"), 0.0, scores=scores, **changes)
    return replace(video, key=f"{video.key}-{video.seed}")


def make_scored_videos(model, values, numbers=range(12), **options):
    return [make_scored_video(model, number, values, **options) for number in numbers]


def build_from_videos(videos, **options):
    info = replace(
        run_info(tuple(dict.fromkeys(video.method for video in videos)), Path()),
        metrics=COLUMNS[:3],
        prompts=tuple(dict.fromkeys(video.prompt for video in videos)),
        cells=tuple(f"{video.method}/{video.key}" for video in videos),
        method_infos={name: MethodInfo(name, name, "", "none", True, "floor") for name in TRIVIAL_BASELINES},
        plugins=(),
    )
    return make_report(info, videos, **options)


def build_checked_report(videos, mawe=None):
    """Return a report whose videos were checked for failures. `videos` has each model's `stability_scores`."""
    scores = {}
    for model, own in videos.items():
        table_1 = {column.name: StoredScore(2.0, version="1") for column in COLUMNS[:3]}
        table_1["stillness"] = StoredScore(0.0, version="1")
        table_1["mawe"] = StoredScore((mawe or {}).get(model, 2.0), version="1")
        scores[model] = [table_1 | video for video in own]
    info, records = stability_run(scores)
    return make_report(replace(info, metrics=(*COLUMNS[:3], *info.metrics)), records)


def write_formats(report):
    """Return Table 1 in each format, without the comments of LaTeX and without the markup of the page."""
    files = {name: re.sub(r"(?m)^%.*", "", text) for name, text in build_text_files(report).items()}
    files |= {"drift.md": format_drift_markdown(report), "table1.txt": format_summary(report)}
    page = render_page(arrange_for_display(report), {}, Previews({}, ()), ((), ""), {})
    section = re.search(r'<section id="table-1">.*?</section>', page, re.DOTALL)[0]
    page_text = re.sub(r"<.*?>", " ", " ".join(section.split()).replace("</tr>", "\n"))
    return files | {"page": page_text, "terminal": format_summary(report, TERMINAL), "details": format_summary(report)}


def find_row(text, title):
    return next(line for line in text.splitlines() if line.lstrip("| ").startswith(title) and "rank (" not in line)


def save_run(path, videos, num_metrics=3):
    store = Store(path)
    info = curve_runs.describe_run(videos)
    store.open(replace(info, metrics=info.metrics[:num_metrics], plugins=(), settings={}))
    for video in videos:
        scores = {metric.name: video.scores[metric.name] for metric in store.info().metrics}
        store.save(replace(video, video_bytes=1, scores=scores))
    return store
