import pytest
import torch


@pytest.fixture(params=[True, False], ids=["oneDNN", "without oneDNN"])
def backend(request, monkeypatch):
    """Run a test with oneDNN's private operators where they exist, and with their fallback."""
    monkeypatch.setattr(torch.backends.mkldnn, "enabled", request.param)


@pytest.fixture(autouse=True)
def one_thread():
    torch.manual_seed(0)
    threads = torch.get_num_threads()
    torch.set_num_threads(1)
    yield
    torch.set_num_threads(threads)
