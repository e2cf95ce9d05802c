"""Tests of the plugin API: the `check` command, the examples in the guide, and the registration of built-ins."""

import re
import sys
from pathlib import Path

import pytest

from bench.cli import main
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.errors import PluginError
from bench.execution.check import check_plugins
from generators.api import method

pytestmark = pytest.mark.usefixtures("shared_imports")


ROOT = Path(__file__).resolve().parents[2]

IMPORTS = """
from dataclasses import dataclass
import numpy as np
from generators.api import method
from metrics.api import Score, metric
"""

METHOD_TEMPLATE = (
    IMPORTS
    + """
@method(name="{name}", title="T", paper="", licence="none", continues_start=True)
@dataclass
class Candidate:
    level: int = 3
    def generate(self, request, start):
        missing = request.num_frames - len(start.frames)
        {body}
"""
)

METRIC_TEMPLATE = (
    IMPORTS
    + """
@metric(name="m", title="M", unit="u", better="lower", version="1")
@dataclass
class Candidate:
    def begin(self, prompt, fps):
        return State()
    def window(self, series, start, stop):
        return {window}

class State:
    def __init__(self):
        self.values = []
    def update(self, frames):
        {update}
    def compute(self, seams=()):
        return Score({value}, {{}}, {{"v": self.values}})
"""
)

VALID_BODY = "yield np.repeat(start.frames[-1:], missing, axis=0)"


def failed_checks(tmp_path: Path, source: str) -> dict[str, str]:
    file = tmp_path / "candidate.py"
    file.write_text(source)
    return {
        finding.check: finding.detail for finding in check_plugins(str(file), load_profile("mini")) if not finding.ok
    }


@pytest.mark.slow
def test_example_method_and_metric_in_the_guide_pass_all_checks(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    methods, metrics = (
        re.findall(r"```python\n(.*?)```", (ROOT / "docs/guides" / page).read_text(encoding="utf-8"), flags=re.DOTALL)
        for page in ("add-a-method.md", "add-a-metric.md")
    )
    names = ("zoom", "brightness", "frame_change", "prompt_color")
    for name, source, checks in zip(names, (methods[0], *metrics), (5, 7, 7, 7), strict=True):
        assert len(source.splitlines()) <= 40
        file = tmp_path / f"{name}.py"
        file.write_text(source)
        with pytest.raises(SystemExit) as exit_info:
            main(["check", str(file)])
        assert exit_info.value.code == 0
        out, err = capsys.readouterr()
        assert f"{checks} of {checks} checks passed" in out
        assert (out + err).count("its title is not empty") == 1
        catalog = find_plugins([str(file)])
        assert name in catalog.choose_methods("all") or name in catalog.choose_metrics(["all"])


def test_example_persistent_program_in_the_guide_passes_all_checks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    text = (ROOT / "docs/guides/other-models.md").read_text(encoding="utf-8")
    program, profile = re.findall(
        r"```(?:python|toml)\n(.*?)```", text.partition("## Keep the program loaded")[2], re.DOTALL
    )[:2]
    monkeypatch.chdir(tmp_path)
    Path("serve.py").write_text(program)
    Path("served.toml").write_text(profile.replace('"python"', f'"{sys.executable}"'))
    with pytest.raises(SystemExit) as exit_info:
        main(["check", "served.toml", "--size", "32"])
    assert exit_info.value.code == 0, capsys.readouterr().out
    assert "5 of 5 checks passed" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("body", "check", "expected_text"),
    [
        ("yield start.frames[:missing].astype(float)", "it yields uint8", "float64"),
        ("yield start.frames[:1]", "it yields uint8", "short"),
        ("yield np.repeat(start.frames[-1:], missing + 1, axis=0)", "it yields uint8", "too many"),
        ("yield start.frames[:, :-1]", "it yields uint8", "shape"),
        ("raise KeyError('x')", "it yields uint8", "c raised KeyError"),
        ("return None", "it yields uint8", "`generate` returned NoneType"),
        (
            "yield np.random.randint(0, 255, (missing, *start.frames.shape[1:])).astype(np.uint8)",
            "the same",
            "seed",
        ),
        ('yield start.frames[:missing] + len(vars(self).setdefault("text", request.prompt))', "the same", "no state"),
        ('yield vars(self).setdefault("memory", start.frames)[:missing]', "the same", "no state"),
        (f"start.frames[0] = 0; {VALID_BODY}", "it leaves the shared", "changed"),
        ("import os; os._exit(7)", "it yields uint8", "exit code 7"),
        ("import sys; sys.exit(0)", "it yields uint8", "SystemExit"),
    ],
)
def test_check_detects_a_faulty_method(tmp_path: Path, body: str, check: str, expected_text: str) -> None:
    failed = failed_checks(tmp_path, METHOD_TEMPLATE.format(name="c", body=body))
    assert any(check_name.startswith(check) and expected_text in detail for check_name, detail in failed.items()), (
        failed
    )


@pytest.mark.parametrize(
    "name", ["../../evil", "Bad-Name", "", "a" * 65, "é", "all", "ablations", "first_chunk", "a/b", "a\\n"]
)
def test_invalid_and_reserved_names_are_rejected(tmp_path: Path, name: str) -> None:
    file = tmp_path / "candidate.py"
    file.write_text(METHOD_TEMPLATE.format(name=name, body=VALID_BODY))
    with pytest.raises(PluginError, match=r"candidate\.py"):
        find_plugins([str(file)])


@pytest.mark.parametrize(
    ("info", "expected_text"),
    [
        ('MethodInfo("../../evil", "T", "", "", True)', "name '../../evil'"),
        ('MethodInfo("c", 3, "", "", True)', "title: Expected 'str', got 'int'"),
        ('MethodInfo("c", "T\\udcff", "", "", True)', "title is "),
        ('MethodInfo("c", "T", "", "", "yes")', "continues_start: Expected 'bool'"),
        ('MethodInfo("c", "T", "", "", True, group="all")', "the group name 'all' is already used"),
        ('MethodInfo("c", "T", "", "", True, group="still")', "the method name 'still' is already used"),
        ('MetricInfo("../evil", "T", "u", "lower", "1")', "name '../evil'"),
        ('MetricInfo("c", "T", "u", "lower", 1)', "version: Expected 'str', got 'int'"),
    ],
)
def test_info_attached_without_the_decorator_is_validated(tmp_path: Path, info: str, expected_text: str) -> None:
    file = tmp_path / "candidate.py"
    imports = "from generators.api import MethodInfo\nfrom metrics.api import MetricInfo\n"
    file.write_text(f"{imports}class C:\n    info = {info}\n    def generate(self): ...\n")
    with pytest.raises(PluginError) as error:
        find_plugins([str(file)])
    assert expected_text in str(error.value)


def test_the_decorator_accepts_both_spellings_of_license() -> None:
    def declare(**spelling: str):
        return method(name="a", title="A", paper="", continues_start=True, **spelling)(type("A", (), {})).info

    assert declare(license="MIT") == declare(licence="MIT")
    assert declare(license="").licence == ""
    with pytest.raises(TypeError, match="needs `license`"):
        declare()
    with pytest.raises(TypeError, match="same argument"):
        declare(license="MIT", licence="GPL")


@pytest.mark.parametrize(
    ("update", "value", "window", "check"),
    [
        ("self.values.append(float(frames.mean()))", "float(len(self.values))", "0.0", "the score does not depend"),
        ("self.values.append(float(frames.mean()))", "float(np.mean(self.values))", "0.0", "the score does not depend"),
        ("self.values += [float(f.mean()) for f in frames]", "1.0", "2.0", "`window`"),
        ("pass", "'3.0'", "'3.0'", "value, parts and series"),
        ("pass", "None", "None", "a video of one frame"),
    ],
)
def test_check_detects_a_faulty_metric(tmp_path: Path, update: str, value: str, window: str, check: str) -> None:
    failed = failed_checks(tmp_path, METRIC_TEMPLATE.format(update=update, value=value, window=window))
    assert any(check_name.startswith(check) for check_name in failed), failed


@pytest.mark.parametrize(
    ("values", "num_failures"),
    [("np.r_[np.nan, np.abs(np.diff(gray, axis=0)).mean(axis=(1, 2))]", 1), ("gray.mean(axis=(1, 2))", 0)],
)
def test_check_fails_a_per_frame_metric_that_compares_frames(tmp_path: Path, values: str, num_failures: int) -> None:
    source = f"""{IMPORTS}
from metrics import PerFrame

@metric(name="m", title="M", unit="u", better="lower", version="1")
class Candidate(PerFrame):
    def measure(self, frames):
        gray = frames.mean(axis=3)
        return {values}
"""
    assert ["PerPair" in detail for detail in failed_checks(tmp_path, source).values()] == [True] * num_failures


@pytest.mark.slow
def test_check_exits_with_the_plugin_error_code(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = tmp_path / "candidate.py"
    file.write_text(METHOD_TEMPLATE.format(name="c", body="yield start.frames[:1]"))
    with pytest.raises(SystemExit) as exit_info:
        main(["check", str(file)])
    assert exit_info.value.code == 3
    output = capsys.readouterr().out
    assert "FAIL c: it yields uint8 frames" in output
    assert "FAIL c: it leaves the shared first chunk unchanged: same as above" in output


def test_check_reports_a_construction_failure_once(tmp_path: Path) -> None:
    failed = failed_checks(
        tmp_path, METHOD_TEMPLATE.format(name="c", body=VALID_BODY).replace("level: int = 3", "level: int")
    )
    assert len(failed) == 1
    assert "c raised" not in "".join(failed.values())


@pytest.mark.parametrize("name", ["drift", "table1", "fidelity", "all"])
def test_a_metric_takes_precedence_over_a_group_of_the_same_name(tmp_path: Path, name: str) -> None:
    file = tmp_path / "candidate.py"
    file.write_text(
        METRIC_TEMPLATE.format(update="pass", value="1.0", window="1.0").replace('name="m"', f'name="{name}"')
    )
    assert find_plugins([str(file)]).choose_metrics([name]) == [name]


def test_duplicate_names_are_rejected(tmp_path: Path) -> None:
    file = tmp_path / "candidate.py"
    source_code = METHOD_TEMPLATE.format(name="c", body=VALID_BODY)
    file.write_text(source_code + "\n".join(source_code.splitlines()[6:]).replace("class Candidate", "class Other"))
    with pytest.raises(PluginError, match="the name 'c' is taken"):
        find_plugins([str(file)])


def test_check_rejects_the_name_of_a_built_in(tmp_path: Path) -> None:
    with pytest.raises(PluginError, match=r"the name 'naive' is taken by baselines\.naive:Naive"):
        failed_checks(tmp_path, METHOD_TEMPLATE.format(name="naive", body=VALID_BODY))


@pytest.mark.parametrize(
    ("source", "function"), [(METHOD_TEMPLATE, "generate"), (METRIC_TEMPLATE, "begin"), (METRIC_TEMPLATE, "window")]
)
def test_class_without_a_required_method_is_rejected(tmp_path: Path, source: str, function: str) -> None:
    file = tmp_path / "candidate.py"
    source_code = source.format(name="c", body=VALID_BODY, update="pass", value="1.0", window="1.0")
    file.write_text(source_code.replace(f"def {function}(", f"def {function}d("))
    with pytest.raises(PluginError, match=f"class Candidate has no `{function}`"):
        find_plugins([str(file)])


@pytest.mark.parametrize(
    ("broken", "line"),
    [("x = (\n", 1), ("\nimport json\njson.loads('')\n", 3), (METHOD_TEMPLATE.format(name="A", body=VALID_BODY), 7)],
)
def test_error_points_to_the_line_in_the_plugin_file(tmp_path: Path, broken: str, line: int) -> None:
    file = tmp_path / "candidate.py"
    file.write_text(broken)
    with pytest.raises(PluginError, match=rf"\(candidate\.py, line {line}\)"):
        find_plugins([str(file)])


def test_valid_metric_passes(tmp_path: Path) -> None:
    update = "self.values += [float(f.mean()) for f in frames]"
    assert not failed_checks(
        tmp_path, METRIC_TEMPLATE.format(update=update, value="sum(self.values)", window="sum(series['v'])")
    )


def test_built_ins_are_registered_through_the_plugin_api() -> None:
    catalog = find_plugins()
    assert {"still", "pan", "naive", "svd"} <= set(catalog.choose_methods("all"))
    assert {"mawe", "scuts", "clip"} <= catalog.metrics.keys()


@pytest.mark.slow
def test_check_accepts_a_method_that_changes_its_own_process(tmp_path: Path) -> None:
    body = f"import os; os.chdir('/'); np.seterr(all='ignore'); {VALID_BODY}"
    folder = Path.cwd()
    assert failed_checks(tmp_path, METHOD_TEMPLATE.format(name="c", body=body)) == {}
    assert Path.cwd() == folder


@pytest.mark.parametrize("error", ["UnsupportedRequestError", "KeyError"])
def test_blank_frames_get_a_warning_and_a_method_may_skip_the_other_prompt(tmp_path, capsys, error):
    body = f"""from generators.api import UnsupportedRequestError
        if "circle" not in request.prompt:
            raise {error}("only circles")
        yield start.frames[:missing] // 255"""
    assert failed_checks(tmp_path, METHOD_TEMPLATE.format(name="c", body=body)) == {}
    messages = capsys.readouterr().err
    assert "warning: c: its frames are blank" in messages
    assert ("only circles" in messages) == (error == "KeyError")
