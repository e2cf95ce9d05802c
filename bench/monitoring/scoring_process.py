"""The scoring process of `Monitor`: stores the videos that it receives, and scores their step."""

import json
import sys
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import IO

import msgspec

from bench._system.console import log_message
from bench.analysis.broken import describe_broken_videos, describe_suspect_videos
from bench.analysis.dataframes.summary import summarize_records
from bench.analysis.metric_names import MAWE
from bench.analysis.records.failure_column import add_time_to_failure
from bench.analysis.temporal.derived_scores import with_script_mawe
from bench.config.environment import stay_offline, use_file_backend
from bench.config.training_steps import format_step_name
from bench.errors import BenchError
from bench.execution.run import execute
from bench.identity.comparison import list_mixed_files
from bench.inputs.manifest import VideoEntry
from bench.monitoring.request import Reply, Request, read_has_nonfinite, read_video
from bench.monitoring.step_log import NewVideo, StepLog
from bench.monitoring.writer import find_video_folder
from bench.planning.prepare import check_scoring_device, prepare_scoring
from bench.planning.run_options import ScoreOptions
from bench.store.ffv1 import VideoWriter
from bench.store.file_locks import hold_lock
from bench.store.file_operations import file_digest, make_folders
from bench.store.records import Record
from metrics.arrays import frame_chunks
from metrics.errors import MetricError, VideoError
from metrics.failures.time_to_failure import TIME_TO_FAILURE, has_all_inputs
from metrics.runtime.standard_input import withhold_stdin


@withhold_stdin()
def serve(reply_path: str) -> None:
    """Read one request from standard input, process it, and write the reply."""
    stay_offline()
    use_file_backend()
    stream = sys.stdin.buffer
    request = msgspec.convert(json.loads(stream.readline()), Request)
    try:
        reply = Reply(_log(request, stream))
    except (BenchError, MetricError) as error:
        reply = _error_reply(error)
    Path(reply_path).write_bytes(msgspec.json.encode(reply))


def _error_reply(error: BenchError | MetricError) -> Reply:
    """Return a reply that names the closest public class of an error."""
    # The calling process raises the error again, and can look up only the classes of these two modules.
    public_classes = [cls for cls in type(error).__mro__ if cls.__module__ in ("bench.errors", "metrics.errors")]
    closest_class = public_classes[0]
    arguments = (error.reason, str(error)) if isinstance(error, VideoError) else (str(error),)
    return Reply(error=closest_class.__name__, arguments=arguments)


def _log(request: Request, stream: IO[bytes]) -> dict[str, float]:
    check_scoring_device(_build_options(request), 'device="cpu"')
    log = StepLog(find_video_folder(request.out), format_step_name(request.step))
    make_folders(log.folder)
    with TemporaryDirectory(dir=log.folder, prefix=".new-") as folder:
        new_videos = [
            _receive(stream, Path(folder, f"{number}.tmp"), prompt, request.fps)
            for number, prompt in enumerate(request.prompts)
        ]
        with hold_lock(log.lock_path, wait=True):
            log.add(new_videos, request.seed, request.writer)
            videos = log.videos(latest_run=True)
    # Ranks score in parallel. The second pass reuses those scores and writes the final list of videos.
    _score(request, videos)
    with hold_lock(log.lock_path, wait=True):
        means = _score(request, log.videos(latest_run=True), explain=True)
        if imbalance := log.describe_imbalance():
            log_message(f"warning: step {request.step} returns no means, because {imbalance}")
            return {}
        return means


def _receive(stream: IO[bytes], path: Path, prompt: str, fps: float) -> NewVideo:
    """Write the next video of the stream to a lossless file."""
    with VideoWriter(path, fps) as video:
        for chunk in frame_chunks(read_video(stream)):
            video.write(chunk)
    return NewVideo(path, prompt, file_digest(path), read_has_nonfinite(stream))


def _build_options(request: Request) -> ScoreOptions:
    return ScoreOptions(
        title=f"step {request.step}",
        out=request.out,
        profile=request.profile,
        overrides=request.overrides,
        device=request.device,
        metrics=request.metrics,
        cache=False,
    )


def _score(request: Request, videos: Sequence[VideoEntry], *, explain: bool = False) -> dict[str, float]:
    """Register `videos` as the step's videos, compute the missing scores, and return the mean of each metric.

    If `explain` is true, print why a score failed or a requested metric was skipped.
    """
    if not videos:
        return {}
    work = prepare_scoring(videos, _build_options(request))
    summary = execute(work)
    if explain and summary.exit_code:
        log_message("\n".join(summary.remarks()))
    elif explain and summary.mixed_files:
        log_message(f"warning: {' '.join(summary.mixed_files)}")
    records = tuple(filter(None, map(work.store.find_without_series, work.grid.cells)))
    info = work.store.info()
    info = replace(info, metrics=tuple(metric for metric in info.metrics if metric.name in work.grid.metrics))
    if MAWE in work.grid.metrics:
        info, records = with_script_mawe(info, records)
    metrics = info.metrics
    names = list(dict.fromkeys((*work.grid.metrics, *(metric.name for metric in metrics))))
    failed_fractions: dict[str, float] = {}
    if has_all_inputs(names):
        names.append(TIME_TO_FAILURE.name)
        metrics, records = add_time_to_failure(
            metrics, records, load_whole=lambda record: work.store.find(record) or record
        )
        failed_fractions = _count_failures(records)
    step_means = {name: summary.mean for (name, _), summary in summarize_records(records, metrics).items()}
    means = {name: step_means.get(name) for name in names if not _mixes_versions(name, records)} | failed_fractions
    num_broken = sum(bool(record.broken) for record in records)
    if num_broken:
        means["broken"] = num_broken / len(records)
    warnings = [*describe_broken_videos(records), *describe_suspect_videos(records)]
    if explain and warnings:
        log_message(f"warning: {' '.join(warnings)}")
    return {name: mean for name, mean in means.items() if mean is not None}


def _mixes_versions(metric: str, records: Sequence[Record]) -> bool:
    """Return whether a step's videos were scored with different versions of a metric's files."""
    return bool(list_mixed_files(record.scores[metric].fingerprints for record in records if metric in record.scores))


def _count_failures(records: Sequence[Record]) -> dict[str, float]:
    """Return the fraction of the checked videos that fail, in total and by the cause of their first failure."""
    name = TIME_TO_FAILURE.name
    causes = [record.scores[name].parts["cause"] for record in records if name in record.scores]
    if not causes:
        return {}
    counts = Counter(filter(None, causes))
    by_cause = {f"failed_{cause}": count / len(causes) for cause, count in counts.items()}
    return {"failed": counts.total() / len(causes), **by_cause}
