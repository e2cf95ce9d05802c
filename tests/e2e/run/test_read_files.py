"""A file counts if the model reads it, however it is reached, and causes no refusal otherwise."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
import venv
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest

import bench
from bench.analysis.records.edited_files import format_run_command
from bench.errors import ConfigError
from bench.identity.comparison import IGNORED
from bench.identity.mixtures import describe_mixed_scores, describe_mixed_videos
from bench.store.bundles import open_records
from bench.store.store import Store
from bench.studies.publish import publish
from tests.support.repositories import define_method, define_metric, get_means, run, write

pytestmark = pytest.mark.usefixtures("shared_imports")

SCRIPT = """
import argparse, glob, json, os, sys
import sampler
glob.glob("*.tmp")
parser = argparse.ArgumentParser()
parser.add_argument("out")
parser.add_argument("--checkpoint", default="runs/1.pt")
parser.add_argument("--config")
options = parser.parse_args()
checkpoint = json.load(open(options.config))["checkpoint"] if options.config else options.checkpoint
level = int(open(checkpoint).read()) + sampler.OFFSET
pixels = bytes([level + 9] * 192 + [level - 9] * 192 + [level] * 384)
for number in range(2):
    open(f"{options.out}/{number}.ppm", "wb").write(b"P6 16 16 255 " + pixels)
print(level)
"""


@pytest.fixture(autouse=True)
def _project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "path", [*sys.path])
    write({"repo/sample.py": SCRIPT, "repo/sampler.py": "OFFSET = 0", "repo/train.py": "", "repo/train.yaml": ""})
    write({"repo/runs/1.pt": 100, "repo/other/1.pt": 1})


def go_on_training():
    write({"repo/runs/2.pt": 2, "repo/other/1.pt": 2, "repo/other/2.pt": 2})
    write({"repo/train.py": "EDITED = True", "repo/train.yaml": "steps: 2"})


def run_plugin(**options):
    return get_means(run("ours", "model.py", **options))["ours"]


def run_program(*argv, python=sys.executable, cwd="repo", requires="[]", **options):
    section = f'class = "command"\ncwd = "{cwd}"\nresult = "out"\nrequires = {requires}\n'
    section += f"python = {json.dumps(python)}\nargv = {json.dumps(argv)}"
    write({"mine.toml": f'extends = "mini"\nname = "mine"\n[methods.ours]\n{section}'})
    return get_means(run("ours", profile="mine.toml", **options))["ours"]


def assert_watched(file, content, repeat):
    before = Path(file).read_text()
    write({file: content})
    with pytest.raises(ConfigError, match=f"from before .*{Path(file).name}.* changed"):
        repeat()
    write({file: before})


PROGRAMS = {
    "default argument": ["python", "sample.py", "{out_dir}"],
    "configuration": ["python", "sample.py", "{out_dir}", "--config", "experiment.json"],
    "shell": ["sh", "-c", "export A=1 && python sample.py {out_dir} > /dev/null"],
    "script": ["sh", "start.sh", "{out_dir}"],
    "unseen default": ["sh", "-c", "PYTHONPATH=. python sample.py {out_dir}"],
    "unseen shell": ["sh", "-c", "cd ../repo; PYTHONPATH=. python sample.py {out_dir} --checkpoint=runs/1.pt"],
}


@pytest.mark.slow
@pytest.mark.parametrize("way", PROGRAMS)
def test_a_program_is_identified_by_what_it_reads(way):
    configuration = {"checkpoint": "runs/1.pt", "output_dir": "runs"}
    write({"repo/experiment.json": json.dumps(configuration | {"logs": "other", "resume": "other/1.pt"})})
    write({"repo/start.sh": 'python sample.py "$1"'})
    assert run_program(*PROGRAMS[way]) == 100
    go_on_training()
    assert run_program(*PROGRAMS[way], seeds=[0, 1]) == 100
    assert_watched("repo/runs/1.pt", 200, lambda: run_program(*PROGRAMS[way]))
    assert_watched("repo/sampler.py", "OFFSET = 1", lambda: run_program(*PROGRAMS[way]))


@pytest.mark.slow
def test_a_requirement_counts_even_if_the_reads_are_not_seen():
    def repeat():
        return run_program(
            "python", "-E", "sample.py", "{out_dir}", requires='[{path = "runs", read_by = "sample.py"}]'
        )

    repeat()
    assert_watched("repo/runs/1.pt", 200, repeat)


@pytest.mark.slow
def test_a_module_that_becomes_a_package_with_other_code_is_a_change():
    run_program("python", "-m", "sample", "{out_dir}")
    Path("repo/sample.py").unlink()
    write({"repo/sample/__main__.py": SCRIPT.replace("sampler.OFFSET", "1")})
    with pytest.raises(ConfigError, match=r"sample.py changed"):
        run_program("python", "-m", "sample", "{out_dir}")


STARTS = {
    "inherited variables": "check_output([sys.executable, 'sample.py', '.'], cwd='repo')",
    "own PYTHONPATH": "check_output([sys.executable, 'sample.py', '.'], cwd='repo', env={'PYTHONPATH': '.'})",
    "shell": "check_output(f'cd repo && \"{sys.executable}\" sample.py .', shell=True)",
    "unseen": "check_output([sys.executable, '-E', 'sample.py', '.', '--checkpoint', 'runs/1.pt'], cwd='repo')",
}


@pytest.mark.slow
@pytest.mark.parametrize("way", STARTS)
def test_a_script_that_a_plugin_starts_is_watched(way):
    write({"model.py": define_method("ours", f"level = int({STARTS[way]})", "from subprocess import check_output\n")})
    assert run_plugin() == 100
    go_on_training()
    assert run_plugin(seeds=[0, 1]) == 100
    assert_watched("repo/runs/1.pt", 200, run_plugin)
    assert_watched("repo/sampler.py", "OFFSET = 1", run_plugin)


READS = {
    "thread": "ThreadPoolExecutor().submit(Path('repo/runs/1.pt').read_text).result()",
    "other program": "check_output(['cat', 'repo/runs/1.pt'])",
}


@pytest.mark.parametrize("way", READS)
def test_a_file_that_a_plugin_does_not_open_itself_is_watched(way):
    top = "from concurrent.futures import ThreadPoolExecutor\nfrom subprocess import check_output\n"
    write({"model.py": define_method("ours", f"level = int({READS[way]})", top)})
    run_plugin()
    assert_watched("repo/runs/1.pt", 200, run_plugin)


@pytest.mark.slow
@pytest.mark.parametrize("executor", ["serial", "processes"])
def test_only_the_opened_files_of_a_named_folder_count(executor):
    body = "sys.path.insert(0, self.repo); import sampler; level = int(Path(self.repo, 'runs/1.pt').read_text())"
    write({"model.py": define_method("ours", body, fields="repo: str = 'repo'; output_dir: str = 'repo/other'")})
    run_plugin(executor=executor)
    go_on_training()
    assert run_plugin() == 100
    assert_watched("repo/runs/1.pt", 200, run_plugin)
    assert_watched("repo/sampler.py", "OFFSET = 1", run_plugin)


@pytest.mark.parametrize("folder", ["repo", "repo/runs"])
def test_a_new_checkpoint_counts_only_in_the_folder_that_the_model_has_listed(folder):
    body = "level = int(max(Path('repo/runs').iterdir()).read_text())"
    write({"model.py": define_method("ours", body, fields=f"folder: str = '{folder}'")})
    run_plugin()
    write({"repo/other/2.pt": 2})
    run_plugin()
    write({"repo/runs/2.pt": 2})
    with pytest.raises(ConfigError, match=r"runs/2.pt \(new\)"):
        run_plugin()


@pytest.mark.parametrize("file", ["anchor.png", "schedule.csv"])
def test_an_image_or_a_table_counts_unless_the_model_adds_to_it(file):
    append = "Path('times.csv').write_text(Path('times.csv').read_text() + '1')"
    write({"model.py": define_method("ours", f"{append}; level = int(Path('{file}').read_text())")})
    write({file: 100, "times.csv": "0"})
    run_plugin()
    assert run_plugin(seeds=[0, 1]) == 100
    assert_watched(file, 200, run_plugin)


@pytest.mark.slow
def test_a_folder_that_a_plugin_passes_to_a_tool_is_not_read():
    body = "import os; os.system('mkdir -p repo'); level = int(Path('repo/runs/1.pt').read_text())"
    write({"model.py": define_method("ours", body)})
    run_plugin()
    go_on_training()
    assert run_plugin() == 100


@pytest.mark.slow
def test_a_checkpoint_that_training_saves_while_the_model_starts_is_watched():
    save = "os.link('next.pt', 'repo/runs/2.pt') if request.seed == 0 else None"  # A link raises no event of a write.
    body = f"import os; {save}; level = int(max(Path(self.folder).iterdir()).read_text())"
    write({"model.py": define_method("ours", body, fields=f"folder: str = {str(Path('repo/runs').absolute())!r}")})
    write({"next.pt": 120})
    assert run_plugin() == run_plugin(seeds=[0, 1]) == 120
    assert_watched("repo/runs/2.pt", 200, run_plugin)


SAVES_AT_EXIT = """
import atexit
def load():
    calls = int(Path('calls.json').read_text())
    atexit.register(Path('calls.json').absolute().write_text, str(calls + 1))
"""
SERVED = """
import json, sys
calls = int(open("calls.json").read())
for line in sys.stdin:
    sys.argv[1:] = [json.loads(line)["out_dir"]]
    exec(open("sample.py").read())
    print(json.dumps({"done": True}), flush=True)
open("calls.json", "w").write(str(calls + 1))
"""


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["plugin", "served"])
def test_a_file_that_the_model_saves_when_it_exits_is_its_output(kind):
    write({"model.py": define_method("ours", "load(); level = 100", SAVES_AT_EXIT), "calls.json": 0})
    write({"repo/serve.py": SERVED, "repo/calls.json": 0})
    section = f'class = "command"\ncwd = "repo"\nresult = "out"\nserve = true\nargv = {[sys.executable, "serve.py"]}'
    write({"mine.toml": f'extends = "mini"\nname = "mine"\n[methods.ours]\n{section}'})
    command = [sys.executable, "-m", "bench", "run", "--methods", "ours", "--prompts", "1", "--frames", "2"]
    command += ["--metrics", "flickering", "--executor", "serial", "--out", "out", "--quiet"]
    command += ["--plugin", "model.py"] if kind == "plugin" else ["--profile", "mine.toml"]
    counter = Path("calls.json" if kind == "plugin" else "repo/calls.json")
    subprocess.run([*command, "--seeds", "0"], check=True)
    assert counter.read_text() == "1"
    counter.write_text("5")  # A manual run counts too.
    subprocess.run([*command, "--seeds", "0,1"], check=True)
    assert counter.read_text() == "6"


SAVES = {
    "open": "Path('cache.pt').write_bytes(pickle.dumps(known))",
    "rename": "Path('new.tmp').write_bytes(pickle.dumps(known)); Path('new.tmp').replace('cache.pt')",
    "torch": "torch.save(known, 'cache.pt')",
}
CACHE = """
def encode(seed):
    known = {load} if Path('cache.pt').exists() else set()
    if seed not in known:
        known.update([seed, str(seed) * 100])  # Weights that keep their size would count as converted.
        {save}
"""


@pytest.mark.slow
@pytest.mark.parametrize("way", SAVES)
def test_a_cache_that_the_model_updates_is_its_output(way, capsys):
    load = "torch.load('cache.pt')" if way == "torch" else "pickle.loads(Path('cache.pt').read_bytes())"
    top = ("import torch" if way == "torch" else "") + CACHE.format(load=load, save=SAVES[way])
    write({"model.py": define_method("ours", "encode(request.seed); level = 100", top)})
    run_plugin(out="trial")
    run_plugin(out="read")
    run_plugin(out="updated", seeds=[0, 1])
    assert run_plugin(out="read", seeds=[0, 1]) == 100
    shutil.rmtree(Path(os.environ["XDG_CACHE_HOME"], "longvideo-bench", "updated"))
    assert run_plugin(out="updated", seeds=[0, 1, 2]) == 100
    assert "different versions" not in capsys.readouterr().err


def download(commit, files):
    """Leave what `hf download lab/model` leaves in the cache."""
    repository = Path("hub/models--lab--model")
    for name, content in files.items():
        blob = repository / "blobs" / hashlib.sha256(content.encode()).hexdigest()
        if not blob.exists():
            write({blob: content})
        (repository / "snapshots" / (commit * 40)).mkdir(parents=True, exist_ok=True)
        (repository / "snapshots" / (commit * 40) / name).symlink_to(blob.absolute())
    write({repository / "refs/main": commit * 40})


def write_hub_model(revision="None"):
    top = "from huggingface_hub import hf_hub_download\n"
    top += f"OPTIONS = dict(cache_dir='hub', local_files_only=True, revision={revision})\n"
    top += "def load(name): return int(Path(hf_hub_download('lab/model', name, **OPTIONS)).read_text())\n"
    write({"model.py": define_method("ours", "level = load('model.pt') + load('config.json')", top)})


UPDATES = {
    "model.pt": {"model.pt": "200", "config.json": "0"},
    "config.json": {"model.pt": "100", "config.json": "1"},
    "model.pt ": {"model.safetensors": "200", "config.json": "0"},
}


@pytest.mark.slow
@pytest.mark.parametrize("file", UPDATES)
def test_a_repository_in_the_hub_cache_is_followed_through_its_branch(file):
    write_hub_model()
    download("a", {"model.pt": "100", "config.json": "0"})
    run_plugin()
    download("b", {"model.pt": "100", "config.json": "0", "README.md": "new"})
    assert run_plugin(seeds=[0, 1]) == 100
    download("c", UPDATES[file])
    with pytest.raises(ConfigError, match=f"2 videos of ours from before hub:lab/model@main/{file}"):
        run_plugin()


@pytest.mark.slow
def test_a_pinned_commit_does_not_follow_the_branch():
    write_hub_model(revision="'a' * 40")
    download("a", {"model.pt": "100", "config.json": "0"})
    run_plugin()
    download("b", UPDATES["model.pt"])
    assert run_plugin(seeds=[0, 1]) == 100


@pytest.mark.slow
def test_another_environment_is_refused_but_not_an_alias_or_a_moved_one():
    def use(python, **options):
        return run_program("python", "sample.py", "{out_dir}", python=str(Path(python).absolute()), **options)

    for name in ("old", "new"):
        venv.create(f"envs/{name}", symlinks=True)
    use("envs/old/bin/python")
    use("envs/old/bin/python3")
    with pytest.raises(ConfigError, match="its Python environment"):
        use("envs/new/bin/python", seeds=[0, 1])
    use("envs/new/bin/python", accept_changes=True)
    assert [change.files for change in Store("out").info().accepted_changes] == [("its Python environment",)]
    use("envs/new/bin/python")
    Path("envs/new").rename("envs/moved")
    use("envs/moved/bin/python")
    assert [record.unkeyed_settings["python"].split("/")[-3] for record in Store("out").records()] == ["old"]


@pytest.mark.slow
def test_a_setting_that_names_another_environment_is_no_move():
    write({"model.py": define_method("ours", "level = 100 + ('envs/new' in self.python)", fields="python: str = ''")})
    for name, level in (("old", 100), ("new", 101)):
        venv.create(f"envs/{name}", symlinks=True)
        assert run_plugin(set={"methods.ours.python": str(Path(f"envs/{name}/bin/python").absolute())}) == level


def prepend_to_script(code):
    write({"repo/sample.py": f"import os, sys\n{code}\n{SCRIPT}"})


def run_sample(*options, **settings):
    return run_program("python", "sample.py", "{out_dir}", *options, **settings)


def run_shell_script(text, **settings):
    write({"repo/start.sh": text})
    return run_program("sh", "start.sh", "{out_dir}", **settings)


def list_mixtures(folder="out"):
    return describe_mixed_videos(Store(folder).records())


CONVERTS = """
text = open("runs/1.pt").read()
if {condition}:
    open("runs/1.pt", "w").write(text.lstrip("0"))
"""


@pytest.mark.slow
@pytest.mark.parametrize("condition", ["text.startswith('0')", "True"], ids=["once", "each time"])
@pytest.mark.parametrize("trial", ["out", "trial"])
def test_a_checkpoint_that_the_model_has_converted_in_place_is_watched(trial, condition):
    prepend_to_script(CONVERTS.format(condition=condition))
    write({"repo/runs/1.pt": "000100"})
    run_sample(out=trial)
    assert run_sample(seeds=[0, 1]) == 100
    assert not list_mixtures()
    assert_watched("repo/runs/1.pt", 200, run_sample)


UPDATES_FILE = {
    "usage.json": "file = open('usage.json', 'r+'); n = int(file.read()); file.seek(0); file.write(str(n + 1))",
    "calls.pt": "n = int(open('calls.pt').read()); open('calls.pt', 'w').write(str(n + 1))",
    "texts.pt": "text = open('texts.pt').read(); open('texts.pt', 'w').write(text + '1')",
}


@pytest.mark.slow
@pytest.mark.parametrize("file", UPDATES_FILE)
def test_a_counter_or_cache_may_also_be_changed_by_a_manual_run(file):
    prepend_to_script(f"{UPDATES_FILE[file]}; file = None")
    write({f"repo/{file}": 0})
    seeds = [0, 1] if file == "calls.pt" else [0]  # One change of the same size looks like a conversion.
    run_sample(seeds=seeds)
    write({f"repo/{file}": 7})
    run_sample(seeds=[*seeds, 2])
    assert not list_mixtures()


@pytest.mark.slow
def test_a_checkpoint_that_is_opened_for_updating_but_left_alone_is_watched():
    prepend_to_script("open('other/1.pt', 'r+').close()")
    run_sample()
    assert_watched("repo/other/1.pt", 2, run_sample)


STAGES = {
    "both seen": "python first.py; python sample.py $1",
    "unseen writer": "PYTHONPATH=. python first.py; python sample.py $1",
    "named": "PYTHONPATH=. python first.py latents.pt; python sample.py $1",
    "both unseen": "export PYTHONPATH=.; python first.py; python sample.py $1 --config experiment.json",
    "named and unseen": "export PYTHONPATH=.; python first.py latents.pt; python sample.py $1",
}


@pytest.mark.slow
@pytest.mark.parametrize("way", STAGES)
def test_the_file_between_two_stages_is_an_output(way):
    def repeat(**options):
        return run_shell_script(STAGES[way], **options)

    prepend_to_script("open('latents.pt').read()")
    write({"repo/first.py": "import os; open('latents.pt', 'w').write(os.urandom(4).hex())"})
    write({"repo/experiment.json": '{"checkpoint": "runs/1.pt"}', "repo/latents.pt": "of a manual run"})
    repeat()
    write({"repo/latents.pt": "of another manual run"})
    repeat(seeds=[0, 1, 2])
    assert not list_mixtures()
    assert_watched("repo/runs/1.pt", 200, repeat)


TRAINS = {
    "before the read": "[ -e second ] && echo 120 > runs/1.pt; touch second; python sample.py $1",
    "unseen": "export PYTHONPATH=.; python hidden.py $1; [ -e second ] || echo 120 > runs/1.pt; touch second",
    "after each read": "python sample.py $1; echo $(($(cat runs/1.pt) + 1)) > next; mv next runs/1.pt",
    "next step": "python sample.py $1 --checkpoint $(ls runs/* | tail -1); echo 120 > runs/2.pt",
}


@pytest.mark.slow
@pytest.mark.parametrize("way", TRAINS)
def test_a_checkpoint_that_training_saves_during_a_run_mixes_the_row(way):
    write({"repo/hidden.py": "exec(open('sample' + '.py').read())"})
    write({"repo/start.sh": TRAINS[way].replace("runs/1.pt", "runs/1.p't'")})  # No script names the checkpoint.
    run_program("sh", "start.sh", "{out_dir}", seeds=[0, 1])
    assert "runs/1.pt" in list_mixtures()[0]


@pytest.mark.slow
def test_a_stated_checkpoint_counts_although_training_saves_it_before_every_read():
    prepend_to_script("os.system('echo $(($(cat runs/1.pt) + 1)) > next; mv next runs/1.pt')")
    run_sample("--checkpoint", "runs/1.pt", seeds=[0, 1])
    assert "runs/1.pt" in list_mixtures()[0]


@pytest.mark.slow
@pytest.mark.parametrize("argv", [["sample.py"], ["-E", "sample.py", "--config", "runs/x.json", "--checkpoint=runs"]])
def test_the_limit_on_files_drops_no_checkpoint(argv, monkeypatch):
    monkeypatch.setattr("bench.config.importing.file_log.MAX_DATA_FILES", 2)
    for module in ("named_files", "plugin_files"):
        monkeypatch.setattr(f"bench.identity.{module}.MAX_FOLDER_FILES", 2)
    write({f"repo/runs/0{number}.{extension}": 1 for number in range(3) for extension in ("pt", "txt")})
    write({"repo/runs/x.json": '{"checkpoint": "runs/1.p\\u0074"}'})
    prepend_to_script("[open(f'runs/0{n}.{extension}').read() for n in range(3) for extension in ('pt', 'txt')]")
    run_program("python", *argv, "{out_dir}")
    assert_watched("repo/runs/1.pt", 200, lambda: run_program("python", *argv, "{out_dir}"))


@pytest.mark.slow
@pytest.mark.parametrize("script", ["hidden.py", "$PWD/hidden.py"])
def test_an_unseen_script_makes_the_existing_checkpoints_count_until_one_is_required(script):
    def repeat(**options):
        return run_shell_script(f"export PYTHONPATH=.; python {script} $1", **options)

    write({"repo/hidden.py": "exec(open('sample' + '.py').read())"})
    repeat()
    write({"repo/runs/2.pt": 2})
    os.utime("repo/runs/1.pt", (0, 0))  # A copy of the project has other times.
    repeat(seeds=[0, 1])
    write({"repo/other/1.pt": 2})
    with pytest.raises(ConfigError, match=r"other/1\.pt changed.*requires = "):
        repeat()
    required = {"requires": '[{path = "runs/1.pt"}]'}
    repeat(seeds=[0, 1, 2], **required)
    assert not list_mixtures()
    with pytest.raises(ConfigError, match=r"other/1\.pt changed"):
        repeat()
    assert_watched("repo/runs/1.pt", 200, lambda: repeat(**required))


@pytest.mark.slow
def test_a_traced_model_without_weights_ignores_the_checkpoints_of_its_project():
    write({"repo/sample.py": SCRIPT.replace("int(open(checkpoint).read())", "100")})
    run_shell_script("python sample.py $1")
    go_on_training()
    write({"repo/runs/1.pt": 2})
    assert run_shell_script("python sample.py $1", seeds=[0, 1]) == 100


@pytest.mark.slow
def test_a_checkpoint_that_a_variable_selects_is_compared_before_any_work(monkeypatch):
    prepend_to_script("sys.argv += ['--checkpoint', os.environ['CKPT']]")
    write({"repo/runs/copy.pt": 100})
    monkeypatch.setenv("CKPT", "runs/1.pt")
    run_sample()
    monkeypatch.setenv("CKPT", "runs/copy.pt")
    run_sample(seeds=[0, 1])
    assert not list_mixtures()
    monkeypatch.setenv("CKPT", "other/1.pt")
    with pytest.raises(ConfigError, match=r"\$CKPT changed"):
        run_sample(prompts=2)


@pytest.mark.slow
def test_two_checkpoints_mix_a_row_but_the_files_of_single_prompts_do_not(monkeypatch):
    body = "own = Path('texts', f'{len(request.prompt)}.pt').read_text(); "
    body += "level = int(Path(f'repo/runs/{os.environ[\"STEP\"]}.pt').read_text())"
    write({"model.py": define_method("ours", body, "import os\n"), "repo/runs/2.pt": 120})
    write({f"texts/{length}.pt": length for length in range(1, 5)} | {"prompts.txt": "a\nbb\nccc\ndddd"})
    monkeypatch.setenv("STEP", "1")
    for shard in ("1/3", "2/3", "3/3"):
        run_plugin(prompts="prompts.txt", seeds=[0, 1], shard=shard, executor="processes")
    assert not list_mixtures()
    assert_watched("texts/3.pt", 0, lambda: run_plugin(prompts="prompts.txt"))
    monkeypatch.setenv("STEP", "2")
    run_plugin(prompts="prompts.txt", seeds=[0, 1, 2], executor="processes")
    assert "repo/runs/1.pt, repo/runs/2.pt" in list_mixtures()[0].replace(" and", ",", 1)
    run_plugin(prompts="prompts.txt", seeds=[0, 1, 2], executor="processes", accept_changes=True)
    assert not list_mixtures()


@pytest.mark.slow
def test_a_variable_does_not_select_a_checkpoint_that_the_command_line_names(monkeypatch):
    for checkpoint in ("runs/1.pt", "other/1.pt"):
        monkeypatch.setenv("CKPT", checkpoint)
        assert run_sample("--checkpoint", "runs/1.pt") == pytest.approx(100)


@pytest.mark.slow
@pytest.mark.parametrize("home", ["scratch", "repo/hf"])
def test_of_the_folder_of_the_hub_client_only_snapshots_count(home):
    snapshot = f"{home}/hub/models--lab--model/snapshots/{'a' * 40}/config.json"
    own_files = [f"{home}/{name}" for name in (".list.json", "list.json", "hub/models--lab--model/trees/a.json")]
    write(dict.fromkeys([snapshot, *own_files], 1))
    reads = f"[open('../' + name).read() for name in {[snapshot, *own_files]}]"
    prepend_to_script(f"os.environ['HF_HOME'] = '../{home}'; {reads}")
    run_sample()
    write(dict.fromkeys(own_files, 2))
    run_sample()
    assert_watched(snapshot, 2, run_sample)


@pytest.mark.slow
def test_no_command_is_printed_for_a_model_whose_variables_are_not_stored():
    for folder, settings in (("plain", {}), ("variables", {"methods.ours.env.SPEED": "3"})):
        run_sample(out=folder, set=settings)
        assert bool(format_run_command(Store(folder), Store(folder).records())) == (not settings)


@pytest.mark.slow
def test_a_bundle_has_no_hash_of_a_file_that_may_be_a_secret():
    secrets = {"token.txt": "hunter2", "credentials.json": "{}", "service.yaml": "api_key: hunter2hunter2"}
    secrets |= {"credentials.py": "WORD = 'hunter2'", "service.py": "PASSWORD = 'hunter2'"}
    write({f"repo/{name}": text for name, text in secrets.items()})
    prepend_to_script(f"import credentials, service; [open(name).read() for name in {[*secrets, 'train.yaml']}]")
    write({"repo/train.yaml": "steps: 1"})
    run_sample(seeds=[0, 1])
    store = Store("out")
    record = store.records()[0]
    store.save(replace(record, fingerprints={**record.fingerprints, "././token.txt": "0123456789abcdef"}))
    publish("out", 1, Path("out.zip"))
    with zipfile.ZipFile("out.zip") as bundle:
        text = b"".join(map(bundle.read, bundle.namelist())).decode(errors="replace")
    published = [name for name, content in secrets.items() if hashlib.sha256(content.encode()).hexdigest()[:16] in text]
    assert not published
    assert all(hashlib.sha256(content).hexdigest()[:16] in text for content in (b"steps: 1", b"OFFSET = 0"))
    assert describe_mixed_videos(open_records("out.zip").records())


@pytest.mark.slow
def test_a_path_with_the_word_cache_is_watched():
    write({"repo/hidden.py": "open('kv_cache/last' + '.pt').read(); exec(open('sample' + '.py').read())"})
    write({"repo/kv_cache/last.pt": 1, "cached/model.json": 1})
    prepend_to_script("open('../cached/model.json').read()")
    run_sample(out="seen")
    assert_watched("cached/model.json", 2, lambda: run_sample(out="seen"))
    run_shell_script("PYTHONPATH=. python hidden.py $1")
    assert_watched("repo/kv_cache/last.pt", 2, lambda: run_shell_script("PYTHONPATH=. python hidden.py $1"))


@pytest.mark.slow
def test_of_the_folders_of_tools_only_weights_and_named_files_count():
    def repeat():
        variables = "TRITON_CACHE_DIR=jit TORCHINDUCTOR_CACHE_DIR=../inductor"
        return run_program("env", *variables.split(), "python", "sample.py", "{out_dir}", requires=requires)

    requires = '[{path = "../models/ours"}]'
    own = ["repo/jit/K/kernel.json", "inductor/graph.pkl", "repo/wandb/settings", "models/list.json"]
    watched = ["repo/jit/last.pt", "models/ours/config.json", "repo/wandb/run-1/config.yaml"]
    write(dict.fromkeys([*own, *watched], 1))
    prepend_to_script(f"os.environ['HF_HOME'] = '../models'; [open('../' + n).read() for n in {[*own, *watched]}]")
    repeat()
    write(dict.fromkeys(own, 2))
    repeat()
    for file in watched:
        assert_watched(file, 2, repeat)


def list_unwatched(*entries):
    return {"set": {"run.unwatched": list(entries)}}


def read_suggestion(message):
    return tomllib.loads(re.search(r"unwatched = \[.*?\]", str(message))[0])["unwatched"]


@pytest.mark.slow
def test_the_suggested_setting_clears_a_row_until_it_is_removed():
    def repeat(**options):
        return run_shell_script("PYTHONPATH=. python hidden.py $1", **options)

    script = "open('texts' + '.pt', 'a').write(open('ne' + 'w').read()); exec(open('sample' + '.py').read())"
    write({"repo/hidden.py": script})
    write({"repo/texts.pt": "", "repo/new": ""})
    repeat()
    write({"repo/new": "fox"})
    repeat(seeds=[0, 1])
    (warning,) = list_mixtures()
    assert read_suggestion(warning) == ["texts.pt"]
    assert 'requires = [{ path = "other/1.pt" }, { path = "runs/1.pt" }]' in warning
    repeat(seeds=[0, 1, 2], **list_unwatched("texts.pt"))
    assert not list_mixtures()
    write({"repo/other/1.pt": 2})
    with pytest.raises(ConfigError, match=r"redo='all'.*unwatched = ") as refusal:
        repeat(**list_unwatched("texts.pt"))
    assert read_suggestion(refusal.value) == ["texts.pt", "other/1.pt"]
    repeat(accept_changes=True, **list_unwatched("repo/*s.pt"))
    assert_watched("repo/runs/1.pt", 200, lambda: repeat(**list_unwatched("texts.pt", "1.pt")))
    with pytest.raises(ConfigError, match=r"texts\.pt changed"):
        repeat()


@pytest.mark.slow
def test_a_plugin_is_not_advised_to_ignore_its_weights_or_to_use_requires():
    body = "Path('notes.json').read_text(); level = int(Path('repo/runs/1.pt').read_text())"
    write({"model.py": define_method("ours", body), "notes.json": 1})
    run_plugin()
    write({"notes.json": 2, "repo/runs/1.pt": 120})
    with pytest.raises(ConfigError) as refusal:
        run_plugin()
    assert read_suggestion(refusal.value) == ["notes.json"]
    assert "requires" not in str(refusal.value)


@pytest.mark.slow
def test_an_unwatched_file_of_a_metric_neither_repeats_nor_mixes_scores():
    write({"model.py": define_method("ours", "level = 100"), "scoring/offset.json": 1})
    write({"scoring/level.py": define_metric("levels += int((HERE / 'offset.json').read_text())")})
    run_plugin()
    write({"scoring/offset.json": 3})
    assert run_plugin(seeds=[0, 1], **list_unwatched("scoring/offset.json")) == 102
    assert not describe_mixed_scores(Store("out").records())
    with pytest.raises(ConfigError, match=r"1 score of level from before offset\.json changed"):
        run_plugin(seeds=[0, 1])


def run_with_loras(num_prompts, **options):
    """Run a program that selects a LoRA for each group of prompts, unless the variable LORA is set."""
    prepend_to_script("open('loras/%s.pt' % os.getenv('LORA', sys.argv.pop()[0])).read()")
    write({"prompts.txt": "\n".join(["0 foxes", "0 owls", "1 bus", "1 car", "0 cats"][:num_prompts])})
    run_sample("{prompt}", prompts="prompts.txt", **options)


@pytest.fixture
def _loras():
    write({f"repo/loras/{number}.pt": number for number in range(4)})


@pytest.mark.slow
@pytest.mark.usefixtures("_loras")
def test_a_bundle_keeps_the_verdict_on_chosen_weights_without_times_and_variables(monkeypatch):
    run_with_loras(2)
    run_with_loras(4)
    publish("out", 1, Path("chosen.zip"))
    assert not describe_mixed_videos(open_records("chosen.zip").records())
    monkeypatch.setenv("LORA", "3")
    run_with_loras(5)
    publish("out", 1, Path("mixed.zip"))
    assert describe_mixed_videos(open_records("mixed.zip").records())
    with zipfile.ZipFile("mixed.zip") as bundle:
        assert not re.search(rb'"LORA"|\b\d{19}\b(?<!\.\d{19})', b"".join(map(bundle.read, bundle.namelist())))


@pytest.mark.slow
def test_two_folders_with_other_weights_for_one_video_are_two_models():
    write({"repo/runs/2.pt": 120, "repo/choice.log": 1})
    prepend_to_script("sys.argv += ['--checkpoint', 'runs/%s.pt' % open('choice.log').read()]")
    run_sample(out="first")
    write({"repo/choice.log": 2})
    run_sample(out="second")
    assert sorted(get_means(bench.load("first", "second")).values()) == [100, 120]


@pytest.mark.slow
@pytest.mark.usefixtures("_loras")
def test_one_acceptance_covers_retrained_weights_and_they_stay_watched():
    run_with_loras(2)
    run_with_loras(4)
    write({"repo/loras/0.pt": 10})
    run_with_loras(5, accept_changes=True)
    assert not list_mixtures()
    assert_watched("repo/loras/0.pt", 20, lambda: run_with_loras(4))


@pytest.mark.slow
@pytest.mark.usefixtures("_loras")
def test_accepted_weights_whose_hashes_were_erased_are_watched_again(monkeypatch):
    run_with_loras(2)
    monkeypatch.setenv("LORA", "1")
    run_with_loras(4)
    run_with_loras(4, accept_changes=True)
    store = Store("out")
    for record in store.records():
        erased = {name: IGNORED for name in record.fingerprints if "loras/" in name}
        store.save(replace(record, fingerprints={**record.fingerprints, **erased}, weight_origins=None))
    run_with_loras(4)
    assert not list_mixtures()
    assert_watched("repo/loras/0.pt", 10, lambda: run_with_loras(4))
