"""Videos go to another tool and come back, and every score and sign belongs to its video."""

import json
import os
import random
import re
import shlex
import shutil
import time
import zipfile
import zlib
from dataclasses import replace
from itertools import count, product
from pathlib import Path

import numpy as np
import pandas as pd
import pytest

from bench.analysis.records.sources import gather
from bench.config.prompt import Prompt
from bench.errors import ConflictError, StoreError
from bench.inputs.manifest import read_manifest
from bench.store.backends import Folder
from bench.store.bundles import open_records
from bench.store.ffv1 import VideoWriter, frames_digest
from bench.store.file_operations import file_digest
from bench.store.run_info import VideoSet
from bench.store.store import Store, open_store
from generators.api import InitialChunk
from metrics.decoding.reader import read_frames
from tests.support.commands import call
from tests.support.protocol_runs import build_report
from tests.support.stores import SCROLL_PLUGIN, info, record
from tests.support.tables import read_notes

pytestmark = pytest.mark.usefixtures("workdir")

DIMENSION = "aesthetic_quality"
DIMENSIONS = (DIMENSION, "motion_smoothness", "subject_consistency")
TEXTS = ("a b", "a/b", "A fox")
"""The first two compete for one file name."""


def draw(*identity):
    return np.random.default_rng(zlib.crc32(repr(identity).encode())).integers(0, 256, (2, 16, 16, 3), np.uint8)


def score_pixels(frames):
    return zlib.crc32(frames.tobytes()) / 2**32


class Lab:
    """A results folder with one model, as `run` would leave it, and a stand-in for VBench-Long."""

    def __init__(self):
        self.version, self.texts, self.seeds, self.failures = 0, ["a/b"], [42], set()
        self.run, self.numbers = "run", count()
        self.generate()

    def generate(self):
        prompts = [Prompt(f"p{TEXTS.index(text)}", text) for text in self.texts]
        samples = {f"{self.version}-{own.id}-{seed}": (own, seed) for own, seed in product(prompts, self.seeds)}
        store = Store(self.run)
        store.open(
            replace(
                info("run", ["ours"], prompts=prompts),
                settings={},
                seeds=tuple(self.seeds),
                cells=tuple(f"ours/{key}" for key in samples),
                history=(VideoSet("ours", str(self.version), {}, tuple(samples)),),
            )
        )
        for key, (prompt, seed) in samples.items():
            video = record("ours", prompt, 0.0, 2, key=key, seed=seed, start="", scores={})
            if store.record_path(video).exists():
                continue
            if (prompt.text, seed) in self.failures:
                store.save(replace(video, status="failed", video_sha256=""))
                continue
            path = store.video_path(video)
            with VideoWriter(path, video.fps) as writer:
                writer.write(draw(self.version, prompt.text, seed))
            store.save(replace(video, video_sha256=file_digest(path), video_bytes=path.stat().st_size))
            renew(path)

    def retrain(self, failures=()):
        self.version, self.failures = self.version + 1, set(failures)
        self.generate()

    def start_over(self, run):
        """Retrain into an empty results folder."""
        shutil.rmtree(run, ignore_errors=True)
        self.run = run
        self.retrain()

    def add(self, *, seed=42, text="a/b"):
        self.seeds, self.texts = sorted({*self.seeds, seed}), sorted({*self.texts, text})
        self.generate()

    def export(self, folder):
        assert call("export", self.run, "--lossless", "--out", folder) == 0

    def evaluate(self, export, *, elsewhere="", dimension=DIMENSION, out="eval"):
        """Score a folder, or a copy `elsewhere` that is gone afterwards. Like VBench-Long, reuse the clips."""
        folder = Path(export, "ours")
        if elsewhere:
            folder = shutil.copytree(folder, Path("remote", elsewhere, "ours").absolute())
        clips, videos = folder / "split_clip", sorted(folder.glob("*.mp4"))
        if len(list(clips.glob("*"))) != len(videos):
            for video in videos:
                (clips / video.stem).mkdir(parents=True, exist_ok=True)
                shutil.copy(video, clips / video.stem / f"{video.stem}_000.mp4")
        scores = {str(clip): score_pixels(next(read_frames(clip))) for clip in clips.glob("*/*.mp4")}
        assert sorted(scores.values()) == sorted(score_pixels(next(read_frames(video))) for video in videos)
        rows = [{"video_path": path, "video_results": score} for path, score in scores.items()]
        file = Path(f"{out}/{next(self.numbers):03}_eval_results.json")
        file.parent.mkdir(exist_ok=True)
        file.write_text(json.dumps({dimension: [np.mean([*scores.values()]), rows]}))
        renew(file)
        shutil.rmtree("remote", ignore_errors=True)
        return str(file)

    @property
    def truth(self):
        samples = set(product(self.texts, self.seeds)) - self.failures
        return {sample: score_pixels(draw(self.version, *sample)) for sample in samples}


def renew(file, hours=0):
    """Give a file the exact current time, as a copy would, or that of a clock which is ahead by some hours."""
    os.utime(file, (time.time() + hours * 3600,) * 2)


def read_scores(*imports, store="run", dimension=DIMENSION, accepts_changes=False):
    store = Store(store) if isinstance(store, str) else store
    records = gather([store], imports=imports, accepts_changes=accepts_changes).records
    return {(own.prompt.text, own.seed): own.scores[dimension].value for own in records if dimension in own.scores}


def read_advice(output):
    """Return the printed command that confirms an import, without `python -m bench`."""
    (command,) = re.findall(r"python -m bench (.*--accept-changes.*)", output.err)
    return command


def paste(command):
    assert call(*shlex.split(command)[3:]) == 0


def follow_advice(lab, error, *, is_current):
    """Take the remedy that suits the user's knowledge, and return the values of `--import` for the next report."""
    *accept, export = error.remedies.values()
    if accept and is_current:
        paste(accept[0])
        return ()
    paste(f"{export} --lossless")
    lab.evaluate(shlex.split(export)[-1])
    return ("eval",)


@pytest.mark.parametrize(
    ("seed", "steps"), [(16, 10), *(pytest.param(seed, 40, marks=pytest.mark.slow) for seed in range(1, 5))]
)
def test_every_reported_score_is_its_videos_own(seed, steps):
    choices, lab = random.Random(seed), Lab()
    exports, files = {}, {}  # The version of the model in each.
    for _ in range(steps):
        action = choices.choice(["retrain", "add", "export", "export", "evaluate", "evaluate", "import", "import"])
        if action == "retrain":
            samples = sorted(product(lab.texts, lab.seeds))
            lab.retrain(choices.sample(samples, k=choices.randrange(min(2, len(samples)))))
        elif action == "add":
            lab.add(seed=choices.choice([0, 7, 42]), text=choices.choice(TEXTS))
        elif action == "export" or not exports:
            folder = choices.choice(["videos", "videos", "other"])
            if choices.random() < 0.2:
                shutil.rmtree(folder, ignore_errors=True)
            lab.export(folder)
            exports[folder] = lab.version
            if choices.random() < 0.5:
                files[lab.evaluate(folder)] = lab.version
            listed = read_manifest(Path(folder, "manifest.jsonl"))
            assert {
                (own.prompt, int(own.seed)): score_pixels(next(read_frames(own.path))) for own in listed
            } == lab.truth
            assert len(list(Path(folder, "ours").glob("*.mp4"))) == len(listed)
        elif action == "evaluate" or not files:
            folder = choices.choice(sorted(exports))
            files[lab.evaluate(folder, elsewhere=choices.choice(["", "", "", folder, "input"]))] = exports[folder]
        else:
            file = choices.choice(sorted(files)[-3:])
            if choices.random() < 0.3:
                renew(file)
            import_file(lab, file, is_current=files[file] == lab.version, stores=choices.random() < 0.5)
        assert read_scores().items() <= lab.truth.items()


def import_file(lab, file, *, is_current, stores):
    try:
        scores = read_scores(file, store=lab.run)
    except ConflictError as error:
        imports = follow_advice(lab, error, is_current=is_current)
        scores = read_scores(*imports, store=lab.run)
        assert scores == lab.truth or not imports
    else:
        assert is_current
        if stores:
            paste(f"python -m bench score --out {lab.run} --import {file}")
    assert scores
    assert scores.items() <= lab.truth.items()


@pytest.mark.parametrize(
    ("seed", "rounds"), [(0, 3), *(pytest.param(seed, 8, marks=pytest.mark.slow) for seed in range(1, 7))]
)
def test_no_round_gets_the_scores_of_an_earlier_one(seed, rounds):
    """The rounds differ in their results folder, in where VBench runs, and in whether they follow the guide."""
    choices, lab, files = random.Random(seed), Lab(), []
    for number in range(rounds):
        follows_guide = choices.random() < 0.5
        export, out = (f"round-{number}", f"eval-{number}") if follows_guide else ("videos", "eval")
        lab.export(export)
        elsewhere = choices.choice(["", f"scratch/{export}", *([] if follows_guide else ["input"])])
        file = lab.evaluate(export, elsewhere=elsewhere, out=out)
        if choices.random() < 0.3:
            shutil.rmtree(export)
        if choices.random() < 0.3:
            lab.run = shutil.copytree(lab.run, f"copy-{number}", copy_function=shutil.copyfile)

        for earlier in files:
            with pytest.raises(ConflictError):
                read_scores(earlier, store=lab.run)
        files.append(shutil.copy2(file, f"kept-{number}.json"))
        if follows_guide:
            renew(file)
            assert read_scores(out, store=lab.run) == lab.truth
        import_file(lab, out, is_current=True, stores=choices.random() < 0.5)

        if run := choices.choice(["", lab.run, f"run-{number}"]):
            lab.start_over(run)
        else:
            lab.retrain()
        assert not read_scores(store=lab.run)


@pytest.mark.parametrize("time_of_day", ["10:20:30", "10_20_30"])
def test_the_time_in_the_name_dates_a_file_that_was_copied(time_of_day):
    lab = Lab()
    lab.export("videos")
    file = Path(lab.evaluate("videos"))
    file = file.rename(f"results_2025-01-31-{time_of_day}_eval_results.json")
    with pytest.raises(ConflictError, match="older"):
        read_scores(str(file))
    westernmost = time.strftime("%Y-%m-%d-%H:%M:%S", time.gmtime(time.time() + 1 - 12 * 3600))
    for stamp in (westernmost, "2025-13-99-10:20:30"):
        assert read_scores(shutil.copy(file, f"results_{stamp}_eval_results.json")) == lab.truth


def test_a_new_results_folder_finds_the_export_that_a_file_names():
    lab = Lab()
    lab.export("videos-1")
    lab.start_over("second")
    lab.export("videos-2")
    with pytest.raises(ConflictError, match="another version"):
        read_scores(lab.evaluate("videos-1", elsewhere="videos-1"), store="second")


def test_a_stored_import_outlives_another_runs_export_with_the_same_name():
    lab = Lab()
    lab.export("videos")
    shutil.rmtree("run/exports")  # Release 0.27.0 had no log.
    paste(f"python -m bench score --out run --import {lab.evaluate('videos', elsewhere='videos')}")
    scored = lab.truth
    shutil.rmtree("videos")
    lab.seeds = [0, 42]
    lab.start_over("second")
    lab.export("videos")
    assert read_scores() == scored


def evaluate_with_a_slow_clock():
    """Leave a folder with one outdated file, and with current ones that seem to be older than their export."""
    lab = Lab()
    lab.export("videos-1")
    renew(lab.evaluate("videos-1", dimension="dynamic_degree", out="my eval"), hours=-9)
    lab.retrain()
    lab.export("videos-2")
    for dimension in DIMENSIONS:
        renew(lab.evaluate("videos-2", dimension=dimension, out="my eval"), hours=-8)
    return lab


def test_the_advice_confirms_all_current_files_of_a_folder(run_command):
    lab = evaluate_with_a_slow_clock()
    run_command("score --out run --import 'my eval' --accept-changes", code=2)
    run_command(read_advice(run_command("score --out run --import 'my eval'", code=2)))
    assert [read_scores(dimension=dimension) for dimension in DIMENSIONS] == [lab.truth] * len(DIMENSIONS)
    assert not read_scores(dimension="dynamic_degree")


def test_one_command_confirms_all_omitted_files(run_command):
    lab = evaluate_with_a_slow_clock()
    lab.evaluate("videos-2", dimension="color", out="my eval")
    run_command(read_advice(run_command("score --out run --import 'my eval'")))
    assert [read_scores(dimension=dimension) for dimension in DIMENSIONS] == [lab.truth] * len(DIMENSIONS)
    assert not read_scores(dimension="dynamic_degree")


def test_a_report_confirms_no_file_that_can_be_stored(run_command):
    lab = evaluate_with_a_slow_clock()
    output = run_command("report run --import 'my eval/001_eval_results.json' --accept-changes", code=2)
    run_command(read_advice(output))
    assert read_scores() == lab.truth
    assert not list(Path("run").glob(".tmp*"))


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
@pytest.mark.parametrize("command", ["report run.zip --out report", "report run --out report", "score --out run"])
def test_a_report_confirms_the_files_of_a_bundle_or_a_read_only_run(command, run_command, monkeypatch):
    def refuse(*_):
        raise StoreError("read-only")

    lab = evaluate_with_a_slow_clock()
    run_command("report run --bundle run.zip --compact")
    if "zip" not in command:
        monkeypatch.setattr(Folder, "write_if_unchanged", refuse)  # Permissions do not stop root.
        assert "--out" in run_command("report run --import 'my eval'", code=StoreError.exit_code).err
    output = run_command(read_advice(run_command(f"{command} --import 'my eval'", code=2)))
    assert re.findall(r"warning: --accept-changes has confirmed (\d+)_eval", output.err) == ["001", "002", "003"]
    shown = pd.read_csv("report/videos.csv").set_index("metric")["value"].dropna().to_dict()
    assert shown == pytest.approx(dict.fromkeys(DIMENSIONS, lab.truth["a/b", 42]))


def test_a_program_is_told_the_arguments_that_confirm_an_import():
    lab = evaluate_with_a_slow_clock()
    Path("run/bundle.json").touch()
    files = [f"my eval/00{number}_eval_results.json" for number in (1, 2, 3)]
    with pytest.raises(ConflictError, match=re.escape(f"pass imports={files}, accept_changes=True")):
        read_scores("my eval")
    assert read_scores(*files, accepts_changes=True) == lab.truth


def test_a_new_folder_per_round_needs_no_option():
    lab = Lab()
    for folder in ("videos-1", "videos-2"):
        lab.export(folder)
        lab.evaluate(folder)
        lab.add(seed=0)
        shutil.rmtree(folder)
        paste("python -m bench score --out run --import eval")
        assert read_scores()[("a/b", 42)] == lab.truth["a/b", 42]
        assert not gather([Store("run")]).import_warnings
        lab.retrain()


def test_an_accepted_file_is_accepted_for_no_later_videos(run_command):
    lab = Lab()
    lab.export("videos")
    lab.retrain()
    lab.export("videos")
    file = lab.evaluate("videos")
    run_command(f"score --out run --import {file}", code=2)
    run_command(f"score --out run --import {file} --accept-changes --dry-run")
    assert not read_scores()
    run_command(f"score --out run --import {file} --accept-changes")
    assert read_scores() == read_scores(file) == lab.truth

    lab.retrain()
    lab.export("videos")
    run_command(f"score --out run --import {shutil.copy(file, 'renamed.json')} --accept-changes", code=2)
    assert not read_scores()


def test_receipts_suffice_for_a_run_that_cannot_record_the_export():
    lab = Lab()
    Path("run/exports").write_text("")  # Unlike permissions, this also stops root.
    lab.export("videos")
    file = lab.evaluate("videos")
    scored = lab.truth
    lab.add(seed=0)
    assert read_scores(file) == scored
    lab.retrain()
    with pytest.raises(ConflictError):
        read_scores(file)


def test_a_run_in_object_storage_records_its_exports_and_imports(run_command):
    lab = Lab()
    url = Path("run").absolute().as_uri()
    for _ in range(2):
        lab.retrain()
        run_command(f"export {url} --lossless --out videos")
    file = lab.evaluate("videos", elsewhere="input")
    run_command(f"score --out {url} --import {file}", code=2)
    run_command(f"score --out {url} --import {file} --accept-changes")
    assert read_scores(store=open_store(url)) == lab.truth


def test_another_run_with_other_prompts_replaces_only_another_version():
    lab = Lab()
    lab.export("videos")
    for version, expected in ((0, 2), (1, 1)):
        shutil.rmtree("run")
        lab.version, lab.texts = version, ["A fox"]
        lab.generate()
        lab.export("videos")
        assert len(list(Path("videos/ours").iterdir())) == expected


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_bundle_knows_the_exported_names(run_command):
    lab = Lab()
    lab.export("videos")
    lab.add(seed=0)
    lab.export("videos")
    run_command("report run --bundle run.zip --compact")
    bundle = open_records("run.zip", whole=True)
    assert read_scores(lab.evaluate("videos", elsewhere="input"), store=bundle) == lab.truth
    assert {entry.folder for entry in bundle.export_log.read()} == {"videos"}


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures")
def test_a_bundle_has_no_folder_of_an_export_or_of_an_omitted_file(run_command):
    lab = Lab()
    Path("private").mkdir()
    for folder in ("private/videos-1", "private/videos-2"):
        lab.retrain()
        lab.export(folder)
        lab.evaluate(folder, out="private/eval")
    run_command("report run --import private/eval --bundle run.zip")
    with zipfile.ZipFile("run.zip") as bundle:
        content = b"".join(map(bundle.read, bundle.namelist()))
    assert b"000_eval_results.json" in content
    assert b"private/" not in content


def run_scroll(run_command, metric):
    Path("scroll.py").write_text(SCROLL_PLUGIN)
    options = f"--metrics {metric} --set metrics.mawe.flow=dis" if metric == "mawe" else f"--metrics {metric}"
    run_command(f"run --plugin scroll.py --methods scroll --prompts 1 --frames 8 --executor serial --out run {options}")
    return Store("run")


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures", "shared_imports")
def test_only_videos_that_begin_with_the_first_chunk_lose_the_dagger(run_command):
    store = run_scroll(run_command, "flickering")
    (video,) = store.records()
    scene = np.random.default_rng(0).integers(0, 256, (8, 8, 3), np.uint8).repeat(8, 0).repeat(8, 1)
    frames = np.stack([np.roll(scene, step, axis=1) for step in range(12)])
    store.first_chunks.publish("chunk", InitialChunk(frames[:4], frames[:4]), video.fps, {})
    store.amend_record(video, lambda own: replace(own, start=frames_digest(frames[:4])))
    for name, own in {"whole": frames[:8], "last": frames[3:11], "own": 255 - frames[:8]}.items():
        with VideoWriter(Path(f"{name}.mkv"), video.fps) as writer:
            writer.write(own)
        run_command(f"score {name}.mkv --method {name} --executor serial --out run --prompts", video.prompt.text)

    def find_marked(methods):
        report = build_report(Store("run"), methods=f"scroll,{methods}")
        return {row.method for row in report.rows if row.own_start} - {"scroll"}, " ".join(read_notes(report))

    marked, notes = find_marked("whole,own")
    assert marked == {"own"}
    assert "Generates its own first frames" in notes
    marked, notes = find_marked("last")
    assert marked == {"last"}
    assert "Prepend the chunk" in notes

    store = Store("run")
    (whole,) = (own for own in store.records() if own.method == "whole")
    store.amend_record(whole, lambda own: replace(own, opening=None))
    marked, notes = find_marked("whole")
    assert marked == {"whole"}
    assert "own first frames" not in notes


@pytest.mark.slow
@pytest.mark.usefixtures("without_figures", "shared_imports")
def test_the_note_on_compression_leads_to_a_comparison(run_command):
    store = run_scroll(run_command, "mawe")
    run_command("export run --out theirs")
    run_command("score theirs/scroll --method theirs --executor serial --out run")
    report = build_report(store)
    assert not all(row.is_compared_on("mawe") for row in report.rows)
    *commands, last = re.findall(r"`(python -m bench [^`]+)`", " ".join(read_notes(report)))[:3]
    for command in commands:
        paste(command)
    rows = build_report(Store("run"), methods=shlex.split(last)[-1]).rows
    assert [row.is_compared_on("mawe") and row.scores["mawe"].n for row in rows] == [1, 1]
