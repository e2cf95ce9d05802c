"""`move_to_device` accepts a pipeline that does not come from diffusers."""

from types import SimpleNamespace
from unittest.mock import Mock

from generators.pipelines import move_to_device


def test_sequential_offloading_needs_only_the_public_method():
    pipeline = Mock(spec=["enable_sequential_cpu_offload"])
    move_to_device(pipeline, SimpleNamespace(offload="sequential", device="cuda"))
    pipeline.enable_sequential_cpu_offload.assert_called_once_with(device="cuda")
