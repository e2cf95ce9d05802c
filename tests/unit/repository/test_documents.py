"""The documentation is accurate: links resolve, and the files that it mentions exist."""

import ast
import re
import shlex
import tomllib
from pathlib import Path

import pytest

from bench.studies.references import render_references
from metrics.cards import QUESTIONS, load_cards, metrics_for_question
from tests.conftest import REPOSITORY
from tests.support.documented_names import COMMAND, PAGES, find_unknown_commands

CODE = re.compile(r"^```(\w*)\n(.*?)^```", re.MULTILINE | re.DOTALL)
FILE = re.compile(r"`((?:bench|baselines|generators|metrics|prompts|tests)/[\w/.-]+)")
BUILT = ("generators/mini/cache", "baselines/slide.py", "baselines/zoom.py", "baselines/color_match.py")
"""Files that the training scripts or the reader create."""

SOURCE_FOLDERS = ("baselines", "bench", "generators", "metrics", "prompts", ".github")
TEXTS = (".py", ".j2", ".toml", ".js", ".md", ".yml")
MANUAL_PATH = re.compile(r"(?<![\w/])(?:docs/[\w/.-]*\w|\w+/README\.md)")
OTHER_PATHS = {
    ("docs/CausalVideoVAE.md", "baselines/opensora_plan/training.py"),  # in Open-Sora-Plan's repository
    ("docs/metric-cards/breaks.md", "bench/validation/breaks.py"),  # the output of that study
}


def anchors(page: Path) -> set[str]:
    """Return the anchors that GitHub generates for the headings of a page."""
    headings = re.findall(r"^#+ (.+)$", CODE.sub("", page.read_text(encoding="utf-8")), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(REPOSITORY)))
def test_page_has_valid_links_and_files(page: Path) -> None:
    text = page.read_text(encoding="utf-8")
    broken_links = []
    for target in re.findall(r"\]\(([^)\s]+)\)", CODE.sub("", text)):
        path, _, anchor = target.partition("#")
        linked_path = (page.parent / path) if path else page
        if "://" not in target and not (linked_path.exists() and (not anchor or anchor in anchors(linked_path))):
            broken_links.append(target)
    broken_links += [
        file for file in FILE.findall(text) if not (REPOSITORY / file).exists() and not file.startswith(BUILT)
    ]
    broken_links += re.findall(r"pip install longvideo-bench.*", text)  # not on PyPI; extras use the installed copy
    for _, code in CODE.findall(text):
        broken_links += (
            ["sbatch refuses a script without #!"] if "#SBATCH" in code and not code.startswith("#!/") else []
        )
    assert broken_links == []


@pytest.mark.parametrize("page", ["CHANGELOG.md", "CONTRIBUTING.md", "tests/README.md", "docs/upgrading.md"])
def test_the_commands_outside_the_manual_are_valid(page: str) -> None:
    assert find_unknown_commands((REPOSITORY / page).read_text(encoding="utf-8")) == []


def test_different_reports_of_the_manual_have_different_folders() -> None:
    """A report deletes the files of the earlier report in its folder."""
    commands_by_folder: dict[str, set[str]] = {}
    for page in (*PAGES, REPOSITORY / "results/README.md"):
        for module, line in COMMAND.findall(page.read_text(encoding="utf-8").replace("\\\n", " ")):
            words = shlex.split(line)
            if module == "bench" and words[:1] == ["report"] and "--out" in words[:-1]:
                commands_by_folder.setdefault(words[words.index("--out") + 1], set()).add(" ".join(words))
    assert "tables" in commands_by_folder
    assert {folder: commands for folder, commands in commands_by_folder.items() if len(commands) > 1} == {}


def test_readme_has_one_line_that_runs_the_tests() -> None:
    text = (REPOSITORY / "README.md").read_text(encoding="utf-8")
    assert len(re.findall(r"^python3 -m venv .*bin/tox$", text, re.MULTILINE)) == 1  # .ci/run runs it


def test_readme_opens_with_two_commands() -> None:
    text = (REPOSITORY / "README.md").read_text(encoding="utf-8")
    (_, run), (_, tests) = CODE.findall(text.partition("\n## ")[0])
    *first_lines, last_line = run.splitlines()
    assert all(line.endswith(" &&") for line in first_lines)  # It is one command.
    assert max(map(len, run.splitlines())) <= 80
    assert first_lines[-1] == "  python -m bench run --methods all --prompts 1 --out results/toy &&"
    assert last_line == "  python -m bench report results/toy"
    assert tests.endswith("tox\n")
    assert f"run: {tests}" in (REPOSITORY / ".github/workflows/tests.yml").read_text("utf-8")


def test_metrics_page_lists_every_metric_under_its_question_with_its_use() -> None:
    text = (REPOSITORY / "docs/reference/metrics.md").read_text(encoding="utf-8").replace("**", "")
    sections = dict(section.split("\n", 1) for section in text.split("\n## ")[1:])
    cards = load_cards()
    for question, heading in QUESTIONS.items():
        entries = re.findall(r"^- \[?`(\w+)`(.*)", sections[heading], re.MULTILINE)
        assert [name for name, _ in entries] == metrics_for_question(question)
        for name, description in entries:
            use = re.search(r"Start here|to reproduce [\w-]+", description)
            assert (use[0] if use else "").lower() == cards[name].use.lower()
    assert sorted(re.findall(r"^- \[?`(\w+)`", text, re.MULTILINE)) == sorted(cards)


def test_command_and_python_references_are_current() -> None:
    pages = render_references(REPOSITORY / "docs/reference")
    assert len(pages) == 2
    for path, text in pages.items():
        assert ": begin -->" in text
        assert path.read_text(encoding="utf-8") == text, "run `python -m bench.studies.references`"


def test_sources_name_only_pages_that_exist() -> None:
    """Messages, reports, cards, templates and docstrings send users to these paths."""
    files = [file for folder in SOURCE_FOLDERS for file in (REPOSITORY / folder).rglob("*") if file.suffix in TEXTS]
    named = {
        (path, file.relative_to(REPOSITORY).as_posix())
        for file in files
        for path in MANUAL_PATH.findall(file.read_text(encoding="utf-8"))
    }
    assert ("docs/guides/gpus.md", "bench/_system/devices.py") in named
    assert {(path, file) for path, file in named if not (REPOSITORY / path).exists()} <= OTHER_PATHS


def test_the_architecture_opens_with_a_main_path_whose_functions_exist() -> None:
    heading, _, section = (REPOSITORY / "docs/architecture.md").read_text("utf-8").split("\n## ")[1].partition("\n")
    assert heading == "The main path"
    rows = [line for line in section.splitlines() if line.startswith("| ") and not line.startswith("| Step ")]
    steps = [re.findall(r"`([^`]+)`", row)[-2:] for row in rows]
    assert {"prepare_run", "Mawe.windows", "build_paper_table_1"} <= {function for _, function in steps}
    for file, function in steps:
        scope = ast.parse((REPOSITORY / file).read_text("utf-8"))
        for name in function.split("."):
            definitions = {node.name: node for node in scope.body if isinstance(node, ast.FunctionDef | ast.ClassDef)}
            assert name in definitions, f"{file} has no {function}"
            scope = definitions[name]


def test_changelog_and_citation_state_the_current_version() -> None:
    version = tomllib.loads((REPOSITORY / "pyproject.toml").read_text(encoding="utf-8"))["project"]["version"]
    assert (
        re.findall(r"^## (\d\S+)", (REPOSITORY / "CHANGELOG.md").read_text(encoding="utf-8"), re.MULTILINE)[0]
        == version
    )
    assert f"\nversion: {version}\n" in (REPOSITORY / "CITATION.cff").read_text(encoding="utf-8")


def test_the_map_of_the_tests_has_every_package_of_the_harness() -> None:
    text = (REPOSITORY / "tests/README.md").read_text(encoding="utf-8")
    packages = {file.parent.name for file in REPOSITORY.glob("bench/*/__init__.py")}
    assert [name for name in packages if f"`bench/{name}`" not in text] == []
