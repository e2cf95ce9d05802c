"""Follow the tutorial's profile sections for a diffusers pipeline and for an external program."""

import json
import re
from pathlib import Path

import pytest

from baselines.adapters.program.command import Command
from bench.cli import main
from bench.config.plugin import strip_description
from bench.config.profile import load_profile
from tests.support import tiny_modern

ROOT = Path(__file__).resolve().parents[2]
GUIDE = (ROOT / "docs/guides/other-models.md").read_text(encoding="utf-8")
SECTION, PROGRAM = (
    re.findall(r"```toml\n(.*?)```", GUIDE.partition(heading)[2], flags=re.DOTALL)[0]
    for heading in ("## A diffusers pipeline", "## An external program")
)

pytestmark = pytest.mark.filterwarnings("ignore")


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures", "shared_network_imports")
def test_tutorial_section_generates_videos_and_a_report(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.chdir(tmp_path)
    folder = tiny_modern.save("wan22_a14b_i2v", tmp_path / "my-wan")
    assert '"/data/my-wan"' in SECTION
    assert "num_inference_steps = 20 " in SECTION
    Path("mine.toml").write_text(SECTION.replace("/data/my-wan", str(folder)))
    main(["list", "methods", "--profile", "mine.toml"])
    assert any(line.startswith("mine ") and "My Wan" in line for line in capsys.readouterr().out.splitlines())
    quick = ["--set", "methods.mine.arguments.num_inference_steps=2", "--set", "first_chunk.num_inference_steps=2"]
    quick += ["--frames", "40", "--metrics", "scuts", "--prompts", "prompts.jsonl", "--executor", "serial"]
    texts = [{"at": 0, "text": "a red circle"}, {"at": 30, "text": "a blue square"}]
    Path("prompts.jsonl").write_text(json.dumps(texts) + "\n")
    with pytest.raises(SystemExit) as ended:
        main(["run", "--profile", "mine.toml", "--methods", "mine,still", "--out", "run", *quick])
    assert ended.value.code == 0, capsys.readouterr().err
    (record,) = (json.loads(file.read_text()) for file in Path("run/cells/mine").glob("*.json"))
    assert (record["title"], record["num_frames"], record["seams"]) == ("My Wan", 40, [16, 30])
    main(["report", "--out", "run"])
    assert "My Wan" in Path("run/report/table1.txt").read_text()
    assert "first text only" not in Path("run/report/table1.txt").read_text()  # Still ignores the switch


def test_tutorial_program_can_be_constructed(tmp_path: Path) -> None:
    file = tmp_path / "program.toml"
    file.write_text(PROGRAM)
    section = load_profile(str(file)).methods["mine"]
    assert Command(**strip_description(section)).timeout == 3600
