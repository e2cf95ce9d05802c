"""Run the scoring process of `Monitor` inside the test's process."""

import io
from collections.abc import Sequence

from bench.monitoring import client, scoring_process
from bench.monitoring.request import Request


def score_in_process(request: Request, videos: Sequence[client.ConvertedVideo]) -> dict[str, float]:
    """Replace `client.score_in_child`, whose imports take seconds."""
    stream = io.BytesIO()
    client._send(stream, request, videos)
    stream.seek(0)
    stream.readline()  # The request.
    return scoring_process._log(request, stream)
