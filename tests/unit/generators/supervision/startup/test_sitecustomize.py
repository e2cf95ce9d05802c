"""A Python process behaves the same with the hook as without it, and reports its accesses."""

import os
import subprocess
import sys

import pytest

from generators.supervision.startup.sitecustomize import enable_tracing

STANDARD_LIBRARY = """
import copy, inspect, os, pathlib, pickle, shutil, subprocess, tempfile
class Accessor:
    readlink = os.readlink
os.chdir(tempfile.mkdtemp(dir="."))
os.mkdir("target")
os.symlink("target", "link")
print(Accessor().readlink("link"), os.readlink(path=b"link"), pathlib.Path("link").resolve().name)
print(inspect.isbuiltin(os.readlink))
print(os.readlink, os.readlink.__name__, os.readlink.__doc__, inspect.signature(os.readlink))
print(os.readlink in os.supports_dir_fd, pickle.loads(pickle.dumps(os.readlink)) is copy.deepcopy(os.readlink))
subprocess.run(["true"], env=os.environb, check=True)
os.makedirs("inner/most")
shutil.rmtree(os.getcwd())
shutil.rmtree(os.path.dirname(tempfile.mkdtemp(dir=tempfile.mkdtemp(dir=os.environ["SCRATCH"]))))
print(os.listdir("."))
"""

SAFETENSORS = """
import importlib, inspect, numpy
safe_open = importlib.import_module("safetensors").safe_open
from safetensors.numpy import save_file
save_file({"a": numpy.ones(1)}, "a.safetensors")
with safe_open(filename="a.safetensors", framework="np") as file:
    print(isinstance(file, safe_open), type(file) is safe_open, safe_open | None, inspect.signature(safe_open))
"""

TORCH = """
import torch
torch.save(torch.ones(1), "a.pt")
torch.export.save(torch.export.export(torch.nn.Identity(), (torch.load("a.pt"),)), "a.pt2")
torch.export.load("a.pt2")
"""


def run(program, folder, *, is_traced=True, python_path=""):
    variables = {**os.environ, "PYTHONPATH": python_path, "SCRATCH": str(folder)}
    if is_traced:
        enable_tracing(variables, str(folder / "trace"))
    return subprocess.check_output([sys.executable, "-c", program], env=variables, cwd=folder, text=True)


def list_accesses(folder, name):
    lines = (folder / "trace").read_text().splitlines()
    return list(dict.fromkeys(line.split()[0] for line in lines if line.endswith(f"/{name}".encode().hex())))


def test_the_standard_library_is_undisturbed(tmp_path):
    assert run(STANDARD_LIBRARY, tmp_path) == run(STANDARD_LIBRARY, tmp_path, is_traced=False)
    assert list_accesses(tmp_path, "link") == ["resolve"]


def test_safetensors_is_undisturbed_and_seen(tmp_path):
    assert run(SAFETENSORS, tmp_path) == run(SAFETENSORS, tmp_path, is_traced=False)
    assert list_accesses(tmp_path, "a.safetensors") == ["write", "read"]


@pytest.mark.slow
def test_the_files_of_torch_are_seen(tmp_path):
    run(TORCH, tmp_path)
    assert list_accesses(tmp_path, "a.pt") == list_accesses(tmp_path, "a.pt2") == ["write", "read"]


def test_a_child_keeps_its_own_sitecustomize(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("print('own')")
    assert run("", tmp_path, python_path=str(tmp_path)) == "own\n"
