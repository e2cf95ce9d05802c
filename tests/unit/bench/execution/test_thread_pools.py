"""The limit on `tokenizers` works with any version. tests/platforms/test_large_node.py counts real threads."""

import importlib
import os
import sys

import pytest

from bench.execution.thread_pools import TOKENIZERS_MODULE, TOKENIZERS_VARIABLES, PoolLimit

WITHOUT_FAST_ENCODING = """
import os


class Tokenizer:
    def decode_batch(self, tokens):
        return os.environ.get("RAYON_NUM_THREADS")
"""


@pytest.fixture
def import_with_limit(tmp_path, monkeypatch):
    """Return a function that imports the source of a module in place of the library."""
    for name in TOKENIZERS_VARIABLES:
        monkeypatch.delenv(name, raising=False)
    for name in ("tokenizers", TOKENIZERS_MODULE):
        monkeypatch.setitem(sys.modules, name, None)  # The real module, or its absence, is restored afterwards.
        del sys.modules[name]

    def import_source(source):
        (tmp_path / "tokenizers").mkdir()
        (tmp_path / "tokenizers/__init__.py").touch()
        (tmp_path / "tokenizers/tokenizers.py").write_text(source)
        monkeypatch.syspath_prepend(tmp_path)
        with PoolLimit(3).apply():
            return importlib.import_module(TOKENIZERS_MODULE)

    return import_source


def test_only_the_first_batch_of_an_old_version_sees_the_limit(import_with_limit):
    tokenizer = import_with_limit(WITHOUT_FAST_ENCODING).Tokenizer()
    assert [tokenizer.decode_batch([]) for _ in range(2)] == ["3", None]
    assert "RAYON_NUM_THREADS" not in os.environ
    assert not hasattr(tokenizer, "encode_batch_fast")


def test_another_package_of_that_name_is_imported(import_with_limit):
    assert import_with_limit("VOCABULARY = 7").VOCABULARY == 7
