"""Every output format of `compare` accepts comparisons in which any value is missing."""

import json
from typing import get_args
from xml.etree import ElementTree

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from bench.analysis.records.sources import Sources
from bench.analysis.results import Results
from bench.analysis.stats.sample_size import PromptEstimate
from bench.analysis.stats.significance import PairedTest
from bench.gate.gate import assemble_comparison
from bench.gate.metric_comparison import Margin, MarginTest, MetricComparison, Verdict
from bench.gate.output import full_table
from bench.gate.output.printout import format_comparison_text
from bench.gate.power import PowerAnalysis
from bench.gate.runs import SIDES
from bench.reporting.renderers.plain_text import to_text
from metrics.api import MetricInfo
from tests.support.stores import PROMPTS, info, record

RESULTS = Results(Sources(info("run", SIDES), tuple(record(side, PROMPTS[0], 1.0) for side in SIDES), {}))

NUMBERS = st.none() | st.floats(-1e6, 1e6)
PROBABILITIES = st.none() | st.floats(0, 1)
COUNTS = st.integers(0, 500)
REASONS = st.sampled_from([(), ("a reason",)])
MARGINS = st.builds(Margin, st.floats(0.1, 50), st.booleans())
METRICS = st.builds(
    MetricInfo,
    name=st.sampled_from(["psnr", "degradation", "stillness", "wobble"]),
    title=st.just("Title"),
    unit=st.sampled_from(["dB", "cosine", "px"]),
    better=st.sampled_from(["lower", "higher"]),
    version=st.just("1"),
)
COMPARISONS = st.builds(
    MetricComparison,
    metric=METRICS,
    old=NUMBERS,
    new=NUMBERS,
    videos=COUNTS,
    test=st.builds(PairedTest, NUMBERS, NUMBERS, NUMBERS, PROBABILITIES, COUNTS, st.booleans()),
    smallest=NUMBERS,
    missing=REASONS,
    obstacle=st.sampled_from(["", "an obstacle"]),
    margin=st.none() | st.builds(MarginTest, MARGINS, st.floats(0.1, 50), st.booleans(), st.none() | COUNTS),
    failures=REASONS,
    verdict=st.sampled_from(get_args(Verdict)),
    prompts_needed=st.none() | st.builds(PromptEstimate, COUNTS, COUNTS, st.none() | COUNTS),
)


def reject_constant(name):
    raise AssertionError(f"{name} is not valid JSON")


@pytest.mark.slow
@settings(max_examples=60)
@given(st.lists(COMPARISONS, min_size=1, max_size=3, unique_by=lambda one: one.metric.name), st.booleans())
def test_every_format_shows_every_metric_and_the_same_outcome(metrics, gate):
    comparison = assemble_comparison(RESULTS, metrics, [])
    failed = sum(bool(metric.failures) for metric in metrics)
    content = json.loads(full_table.format_comparison_json(comparison), parse_constant=reject_constant)
    assert content["passed"] == (not failed)
    assert [row["difference"] for row in content["metrics"]] == [metric.test.difference for metric in metrics]
    junit = full_table.format_comparison_junit(comparison)
    suite = ElementTree.fromstring(junit)
    assert (len(suite.findall("testcase")), len(suite.findall("testcase/failure"))) == (len(metrics), failed)
    texts = [format_comparison_text(comparison, gate), full_table.format_comparison_markdown(comparison, gate)]
    for text in texts:
        table = next(paragraph for paragraph in text.split("\n\n") if "minimum detectable" in paragraph)
        assert table.count("↓") + table.count("↑") == len(metrics)
        assert ("FAILS: " in text, "PASSES: " in text) == (gate and failed > 0, gate and not failed)
    assert not any(word in text for text in (*texts, junit) for word in ("None", "nan", "<NA>"))


@settings(max_examples=20)
@given(
    st.lists(
        st.builds(PowerAnalysis, METRICS, st.floats(-1e6, 1e6), st.dictionaries(MARGINS, st.none() | COUNTS)),
        max_size=3,
    )
)
def test_the_power_table_has_a_row_per_metric(analyses):
    text = to_text([full_table.build_power_table("old", analyses)])
    assert text.count("↓") + text.count("↑") == len(analyses)
    assert "None" not in text
