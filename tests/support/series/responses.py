"""Classify how a measurement responds to a distortion of increasing strength."""

import pandas as pd

from bench.validation.metrics_under_test import MEASUREMENTS_BY_NAME
from bench.validation.severity_responses import classify_response

LOWER, HIGHER = "mawe", "background"
"""A lower-is-better and a higher-is-better measurement, both without a minimum change."""


def classify_curves(curves, measurement=LOWER):
    """Classify one curve per scene. Each curve starts with the clean video's value."""
    return classify_response(pd.DataFrame(curves), MEASUREMENTS_BY_NAME[measurement])
