"""`LocalModules` remembers which names it has examined, and still notices every import and removal."""

import random
import sys
from types import ModuleType

import pytest

from bench.config.importing.modules import LocalModules

NAMES = [f"drawn_module_{number}" for number in range(8)]


@pytest.mark.parametrize("seed", range(4))
def test_a_name_may_pass_between_installed_and_local_modules(seed, tmp_path, monkeypatch):
    monkeypatch.setattr("bench.config.importing.modules.sys", fake_sys := ModuleType("sys"))
    fake_sys.modules = {"sys": sys}
    rng = random.Random(seed)
    local_modules = LocalModules()
    expected = {}
    for _ in range(200):
        for name in rng.sample(NAMES, rng.randrange(3)):
            if name in fake_sys.modules:
                del fake_sys.modules[name]
                expected.pop(name, None)
                continue
            module = fake_sys.modules[name] = ModuleType(name)
            if rng.random() < 0.3:
                module.__file__ = str(tmp_path / f"{name}.py")
                expected[name] = module
        assert local_modules.list_loaded() == expected
