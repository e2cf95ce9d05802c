"""Every imported package is declared in pyproject.toml, and in requirements-light.txt unless only networks need it."""

import ast
import configparser
import re
import sys
import tomllib
from functools import cache
from importlib.metadata import packages_distributions

import pytest
from packaging.requirements import Requirement

from generators.weights.entries import READER_VERSIONS
from metrics.errors import NETWORK_PACKAGES
from tests.conftest import REPOSITORY

OWN_PACKAGES = ("baselines", "bench", "generators", "metrics", "prompts")
PROJECT = tomllib.loads((REPOSITORY / "pyproject.toml").read_text("utf-8"))["project"]
EXTRAS = [line for name, lines in PROJECT["optional-dependencies"].items() if name != "dev" for line in lines]
LIGHT = [
    line for line in (REPOSITORY / "requirements-light.txt").read_text("utf-8").splitlines() if not line.startswith("#")
]

INSTALLED_SEPARATELY = {"ptlflow", "triton"}
"""ptlflow would pull in a second OpenCV. PyTorch installs the Triton that it needs, and the kernels are optional."""


def normalize(requirement):
    """Return the canonical distribution name of a requirement."""
    return re.sub(r"[-_.]+", "-", re.match(r"[\w.-]+", requirement)[0]).lower()


def find_imports(package):
    """Yield the top-level name and the file of every import in a package, including imports inside functions."""
    for path in (REPOSITORY / package).rglob("*.py"):
        for node in ast.walk(ast.parse(path.read_text("utf-8"))):
            if isinstance(node, ast.Import):
                yield from ((alias.name.partition(".")[0], path) for alias in node.names)
            elif isinstance(node, ast.ImportFrom) and not node.level:
                yield node.module.partition(".")[0], path


@cache
def third_party_imports(package):
    ignored = {*sys.stdlib_module_names, *OWN_PACKAGES, *INSTALLED_SEPARATELY}
    return {
        module: str(path.relative_to(REPOSITORY)) for module, path in find_imports(package) if module not in ignored
    }


def find_undeclared(packages, requirements):
    """Return the imported modules that no requirement provides, each with a file that imports it."""
    declared = set(map(normalize, requirements))
    providers = packages_distributions()
    return {
        module: file
        for package in packages
        for module, file in third_party_imports(package).items()
        if declared.isdisjoint(map(normalize, providers.get(module, [module])))
    }


def test_every_imported_package_is_declared():
    assert find_undeclared(OWN_PACKAGES, PROJECT["dependencies"] + EXTRAS) == {}


@pytest.mark.slow
def test_the_light_installation_lacks_only_packages_for_networks():
    missing = find_undeclared(("bench", "metrics"), LIGHT + EXTRAS)
    assert {module: file for module, file in missing.items() if module not in NETWORK_PACKAGES} == {}


def test_the_light_installation_has_the_version_bounds_of_the_full_one():
    assert set(LIGHT) <= set(PROJECT["dependencies"])


def test_the_guide_installs_the_safety_checker_whose_weights_are_fetched():
    guide = (REPOSITORY / "docs/guides/other-models.md").read_text("utf-8")
    major, minor, patch = READER_VERSIONS["cosmos_guardrail"]
    assert f"'cosmos_guardrail>={major}.{minor}.{patch},<{major}.{minor + 1}'" in guide


def test_pyav_is_capped_below_its_next_major_version():
    (pyav,) = (Requirement(line) for line in PROJECT["dependencies"] if normalize(line) == "av")
    assert list(pyav.specifier.filter(["18.1.0", "19.2.0", "20.0.0"])) == ["19.2.0"]


def test_neither_the_package_nor_an_extra_replaces_a_newer_pytorch():
    lines = [line for line in PROJECT["dependencies"] + EXTRAS if normalize(line) in ("torch", "torchvision")]
    assert {bound.operator for line in lines for bound in Requirement(line).specifier} == {">="}


def test_diffusers_is_capped_above_the_tested_versions():
    (diffusers,) = (Requirement(line) for line in PROJECT["dependencies"] if normalize(line) == "diffusers")
    assert list(diffusers.specifier.filter(["0.43.0", "0.44.0", "0.45.0"])) == ["0.44.0"]


def test_the_ptlflow_extra_excludes_the_parser_that_breaks_it():
    (parser,) = (Requirement(line) for line in EXTRAS if normalize(line) == "jsonargparse")
    assert "5.0.0" not in parser.specifier


def test_tox_installs_with_the_users_cache_and_certificates():
    tox = configparser.ConfigParser(interpolation=None)
    tox.read(REPOSITORY / "tox.ini", encoding="utf-8")
    assert {"XDG_CACHE_HOME", "SSL_CERT_*"} <= set(tox["testenv"]["passenv"].split())
