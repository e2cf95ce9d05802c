"""Programs that follow the manual keep working: every Python name, flag and setting in it exists."""

import re
from importlib.metadata import entry_points

import pytest

from tests.conftest import REPOSITORY
from tests.support.documented_names import ENTRY_POINT_GROUPS, PAGES, find_missing_names

HISTORY = ("CHANGELOG.md", "upgrading.md")
"""These pages also name what a release has removed."""

DEVELOPER_PAGES = ("CONTRIBUTING.md", "tests/README.md")

OTHER_NAMES = {
    *("--dev_flag", "--output_path", "--static_filter_flag"),  # VBench
    *("--no-deps", "--ntasks", "--open-mode", "write_video"),  # pip, Slurm and torchvision
    *("annotator_email", "api_key", "load_model", "start_frame", "worker_id"),  # examples of the reader's own names
}


def test_every_name_flag_and_setting_in_the_manual_exists() -> None:
    missing = {}
    for page in PAGES:
        path = page.relative_to(REPOSITORY).as_posix()
        if page.name not in HISTORY and path not in DEVELOPER_PAGES:
            missing[path] = [name for name in find_missing_names(page.read_text("utf-8")) if name not in OTHER_NAMES]
    assert "docs/interface.md" in missing
    findings = [f"{path}: {name}" for path, names in missing.items() for name in names]
    assert not findings, "\n".join(findings)


@pytest.mark.parametrize(
    ("template", "existing"),
    [
        ("`bench.Monitor.{}`", "log"),
        ("`metrics.{}`", "read_frames"),
        ("```python\nfrom generators.api import {}\n```", "InitialChunk"),
        ("```python\nimport bench\nbench.score('videos', {}=8)\n```", "frames"),
        ("`python -m bench.studies.{}`", "references"),
        ("```bash\npython -m bench score videos --{} out\n```", "out"),
        ("`report --{}`", "all-runs"),
        ("`--{} N`", "held-out"),
        ("`--set run.{}=60`", "timeout"),
        ("`--set methods.svd.{}=none`", "offload"),
        ("`--set metrics.mawe.{}=dis`", "flow"),
        ('```toml\n[methods.mine]\nclass = "command"\n{} = "image"\n```', "conditioning"),
        ("```toml\n[video]\n{} = 8\n```", "fps"),
        ("`lora_{} = 1`", "scale"),
    ],
)
def test_a_missing_name_is_found(template: str, existing: str) -> None:
    assert find_missing_names(template.format(existing)) == []
    (missing,) = find_missing_names(template.format("vanished"))
    assert "vanished" in missing


def test_entry_point_groups_are_listed() -> None:
    page = (REPOSITORY / "docs/interface.md").read_text("utf-8")
    table = page.split("\n## Plugins\n")[1].split("\n## ")[0]
    assert set(re.findall(r"^\| `(.+?)` \|", table, re.MULTILINE)) == ENTRY_POINT_GROUPS
    # The built-in metrics need no entry point.
    assert all(entry_points(group=group) for group in ENTRY_POINT_GROUPS - {"bench.metrics"})
