"""The shortcuts around the garbage collector."""

import gc
import subprocess
import sys
import weakref

import pytest

from bench._system.garbage_collection import creating_long_lived_objects
from tests.conftest import REPOSITORY


class Cycle:
    def __init__(self):
        self.itself = self


def test_long_lived_objects_join_the_oldest_generation():
    with creating_long_lived_objects():
        reference = weakref.ref(Cycle())
    gc.collect(1)
    assert reference() is not None
    assert gc.isenabled()
    assert gc.get_freeze_count() == 0


@pytest.mark.slow
def test_skipping_the_final_collection_prints_nothing_after_importing_open_clip():
    pytest.importorskip("open_clip")
    code = "import open_clip; from bench._system import garbage_collection; garbage_collection.skip_final_collection()"
    result = subprocess.run([sys.executable, "-c", code], cwd=REPOSITORY, capture_output=True, text=True, check=True)
    assert "leaked" not in result.stderr
