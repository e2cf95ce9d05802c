"""Export scores in the format of VBench's leaderboard script, as one `MODEL_eval_results.json` per model.

A run that follows a protocol with VBench-Long's metrics is exported with those metrics, in VBench-Long's format.
"""

import json
from collections.abc import Sequence
from dataclasses import replace

from bench._system.console import join_words, log_message
from bench.analysis.results import Results
from bench.analysis.temporal.windows import VIDEO
from bench.config.profile import load_profile
from bench.config.protocol import MOVING, Column, Protocol, get_protocol
from bench.errors import ConfigError
from bench.inputs.result_files.suites import OTHER_SUITES, get_suite
from bench.report_content.sections.protocol_results.build import protocol_row
from bench.report_content.sections.protocol_results.lookup import find_protocol
from bench.report_content.sections.protocol_results.values import select_videos, without_other_suites
from bench.report_content.sections.report import Report
from bench.reporting.interchange.data_files import list_video_files
from metrics.vbench.dimensions import DIMENSIONS

LONG_CONSISTENCIES = frozenset({"subject_consistency_long", "background_consistency_long"})


def build_vbench_files(report: Report) -> dict[str, str]:
    """Return the content of each file by name, including imported scores.

    Missing dimensions are reported in a note, because VBench's script counts them as 0.

    Raises:
        ConfigError: No model has a score for any VBench dimension, or an import from another suite.
    """
    results = report.results
    is_long = _follows_vbench_long(results)
    protocol = _build_protocol(results, is_long)
    texts = {}
    for model in report.rows:
        if not model.ok:
            continue
        row = protocol_row(protocol, results, model)
        content = {}
        missing = []
        for dimension in DIMENSIONS:
            if dimension not in row.values:
                missing.append(dimension)
                continue
            mean = row.values[dimension] / protocol.full
            videos = select_videos(results, model.method, dimension if protocol.own_prompts else "")
            entries = _list_video_results(results, videos, protocol.columns[dimension])
            if dimension in row.imported and not entries:
                all_videos = select_videos(results, model.method, "")
                entries = _list_video_results(results, all_videos, Column(title=dimension, metric=dimension))
            # VBench-Long has a list of clips before its list of videos. Scripts read either one.
            content[dimension] = [mean, entries, entries] if is_long else [mean, entries]
        if not content:
            continue
        file_name = f"vbench/{model.method}_eval_results.json"
        texts[file_name] = json.dumps(content, indent=1, ensure_ascii=False, allow_nan=False)
        if missing:
            log_message(f"note: {row.title} has no score for {', '.join(missing)}. VBench's script counts these as 0.")
    suites = {get_suite(score) for record in results.records for score in record.scores.values()}
    if other_suites := sorted(suites.intersection(OTHER_SUITES)):
        log_message(f"warning: --export vbench leaves out the scores imported from {join_words(other_suites)}.")
    elif not texts:
        raise ConfigError("--export vbench: no model has VBench scores. Score the videos with --metrics vbench first.")
    return texts


def _follows_vbench_long(results: Results) -> bool:
    """Return whether the run's protocol uses VBench-Long's consistencies or, without one, the run has only those."""
    protocol = find_protocol(replace(results.sources, imported=None))
    if protocol is not None and "subject_consistency" in protocol.columns:
        return protocol.columns["subject_consistency"].metric in LONG_CONSISTENCIES
    scored = {name for record in results.records for name, score in record.scores.items() if score.value is not None}
    return bool(scored & LONG_CONSISTENCIES) and not scored & {"subject_consistency", "background_consistency"}


def _build_protocol(results: Results, is_long: bool) -> Protocol:
    """Return a protocol with all of VBench's dimensions that selects metrics and videos as the run's table does."""
    short = get_protocol(load_profile("vbench"))
    selected = get_protocol(load_profile("vbench-long" if is_long else "vbench"))
    assert short is not None
    assert selected is not None
    own_prompts = (find_protocol(results.sources) or selected).own_prompts
    return replace(short, columns={**short.columns, **selected.columns}, own_prompts=own_prompts)


def _list_video_results(results: Results, videos: Sequence[int], column: Column) -> list[dict[str, object]]:
    """Return the values behind the mean of a column, in VBench's format. `videos` are indices of records."""
    videos = without_other_suites(results, videos, column.metric)
    scores = results.scores
    scores = scores[(scores["reading"] == VIDEO) & (scores["metric"] == column.metric) & scores["video"].isin(videos)]
    files = list_video_files(results)
    entries = []
    for index, value in scores[["video", "value"]].dropna().itertuples(index=False):
        if results.records[index].status != "ok":
            continue
        score = results.records[index].scores.get(column.metric)
        result = score.parts.get("dynamic") if score is not None and column.reading == MOVING else value
        entries.append({"video_path": files[index], "video_results": result})
    return entries
