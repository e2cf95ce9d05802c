"""Flow estimator classes and scoring functions that `metrics` had before 0.3.0."""

from __future__ import annotations

from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait
from pathlib import Path
from typing import Any

from metrics.api import Frames, Metric
from metrics.decoding.prefetch import read_ahead
from metrics.errors import WeightsError
from metrics.flow.api import FlowStream
from metrics.flow.estimators import load_estimator
from metrics.registry import resolve_metrics
from metrics.runtime.weights import file_sha256

Prepared = Mapping[Any, Future[Any]]
Submit = Callable[..., Future[Any]]


class DisFlow:
    """OpenCV's dense inverse search, which needs no weights."""

    weights_sha256 = ""
    device = "cpu"

    def stream(self) -> FlowStream:
        return load_estimator("dis").stream()


class PtlFlow:
    """A model of the ptlflow collection, loaded from a local checkpoint."""

    def __init__(self, name: str, checkpoint: str, device: str) -> None:
        self._estimator = load_estimator(f"ptlflow:{name}", checkpoint, device)
        self.device = device
        self.weights_sha256 = file_sha256(Path(checkpoint))

    def stream(self) -> FlowStream:
        return self._estimator.stream()


def metrics_by_name(metrics: Sequence[str | Metric]) -> dict[str, Metric]:
    """Return metric objects by name, in the given order."""
    results = {}
    for name, metric in resolve_metrics(metrics).items():
        if isinstance(metric, WeightsError):
            raise metric
        results[name] = metric
    return results


def prepare_ahead(
    chunks: Iterator[Frames], prepare: Callable[[Frames, Submit], Prepared]
) -> Generator[tuple[Frames, Prepared], None, None]:
    """Yield each chunk with the futures that `prepare` submitted for it, prefetching one chunk."""

    def submit_chunks() -> Iterator[tuple[Frames, Prepared]]:
        futures: Prepared = {}
        with ThreadPoolExecutor(max_workers=2) as pool:
            for frames in chunks:
                wait(futures.values())
                futures = prepare(frames, pool.submit)
                yield frames, futures

    return read_ahead(submit_chunks())
