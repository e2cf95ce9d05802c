"""A run keeps a program's output and its calls. A bundle has the calls without local paths, and no output."""

import json
import zipfile
from pathlib import Path

import bench
from bench.store.store import open_store
from tests.support.commands import call
from tests.support.tiny_grid import BRIGHTNESS, arguments, write_inputs

PROGRAM = """
echo "console output with $LICENSE and seed $2"
for number in 0 1; do printf 'P6 2 2 255 aaaaaaaaaaaa' > "$1/$number.ppm"; done
"""


def test_output_and_calls_are_stored_but_a_bundle_has_no_output(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    write_inputs(tmp_path, BRIGHTNESS, prompts="a fox\n")
    Path("program.sh").write_text(PROGRAM)
    argv = ["sh", str(tmp_path / "program.sh"), "{out_dir}", "{seed}"]
    with Path("tiny.toml").open("a") as profile:
        profile.write(f"\n[methods.mine]\nclass = 'command'\nresult = 'out'\nargv = {json.dumps(argv)}\n")
        profile.write("env.LICENSE = 'own-secret'\n")
    out = f"file://{tmp_path}/bucket"  # Object storage, to which the log must be uploaded.
    assert call(*arguments("--frames", "2", "--seeds", "0", methods="mine", out=out)) == 0

    (record,) = open_store(out).records()
    (program_call,) = record.calls
    assert program_call.argv == (*argv[:2], "{work}/out", str(program_call.seed))
    log = Path(f"bucket/logs/mine/{record.key}.log").read_text()
    assert log.endswith(f"console output with $LICENSE and seed {program_call.seed}\n")
    assert call("verify", "bucket") == 0

    bench.report("bucket", bundle="shared.zip")
    with zipfile.ZipFile("shared.zip") as bundle:
        content = b"".join(map(bundle.read, bundle.namelist()))
    assert str(program_call.seed).encode() in content
    assert [text for text in ("console output", "own-secret", str(tmp_path)) if text.encode() in content] == []
