"""Tests that pass only on an imitated machine. pytest collects them only when `test_other_machines.py` names them."""

import errno
import os
import resource
import subprocess
import sys
import warnings

import pytest
import torch


def read_stderr(program, *options):
    return subprocess.run([sys.executable, *options, "-c", program], capture_output=True, text=True, check=True).stderr


class TestOldDriver:
    QUERY = "import torch; torch.cuda.is_available()"

    def test_the_warning_is_not_recorded(self, recwarn):
        assert not torch.cuda.is_available()
        assert not recwarn.list

    def test_a_subprocess_warns_only_without_the_filter(self):
        assert read_stderr(self.QUERY) == ""
        assert "too old" in read_stderr(self.QUERY, "-E")

    def test_other_warnings_are_errors(self):
        with pytest.raises(UserWarning):
            warnings.warn("CUDA is slow", stacklevel=1)


@pytest.mark.slow
def test_a_gpu_is_visible():
    assert torch.cuda.is_available()


def test_the_machine_resembles_a_mac(tmp_path):
    (tmp_path / "É").touch()
    assert (tmp_path / "e\u0301").exists()
    assert sys.platform == "darwin"
    assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] == 256
    assert os.strerror(errno.ESTALE) == "Stale NFS file handle"
    assert torch.backends.mps.is_available()
    assert read_stderr("import av, cv2").count("is implemented in both") == 2
