"""Say how to make the scores of two versions comparable. Unlike `report`, `compare` cannot shorten videos."""

from collections.abc import Sequence

from bench._system.console import join_words
from bench.analysis.records.detector_labels import get_variant
from bench.analysis.records.first_frames import list_rates
from bench.analysis.records.mismatches import settings_labels
from bench.config.settings import COLOR_CONVERSION, get_color_conversion
from bench.store.records import Record
from metrics.decoding.rates import common_rate
from metrics.stability import DEGRADATION
from metrics.stability.variants import TEXTURE


def on_length(records: Sequence[Record], metric: str) -> str:
    """Return the advice on videos of different lengths."""
    return "score both with the same --frames, and the same --rate if needed"


def on_settings(records: Sequence[Record], metric: str) -> str:
    """Return the advice on scores that were computed with different settings, and list these."""
    advice = "rerun the command that produced the older scores"
    scores = (record.scores[metric] for record in records if record.source and metric in record.scores)
    if len({get_color_conversion(score.settings) for score in scores}) > 1:  # A results folder keeps this setting.
        advice = f"score both versions with the same `--set {COLOR_CONVERSION}=VALUE`"
    if len({get_variant(record.scores.get(metric)) for record in records} - {""}) > 1:
        advice = f"score both versions with the same `--set metrics.{DEGRADATION}.model={TEXTURE}`"
    return f"they are {' / '.join(settings_labels(records, metric))}, so {advice}"


def on_rate(records: Sequence[Record], metric: str) -> str:
    """Return the advice on different frame rates. It names no --rate that would cause judder."""
    rates = list_rates(records)
    advice = f"generate both versions at one frame rate, because no --rate suits {_join_rates(rates)}"
    if rate := common_rate(rates):
        advice = f"score both versions with --rate {rate:.6g}, which divides {_join_rates(rates)}"
    frame_counts = {(record.prompt_key, record.seed, record.num_frames) for record in records}
    if len(frame_counts) == len({key[:2] for key in frame_counts}):
        return f"the frame counts are equal, so correct a wrong frame rate with --fps, or else {advice}"
    return advice


def _join_rates(rates: Sequence[float]) -> str:
    return join_words([f"{rate:.4g}" for rate in rates]) + " fps"
