"""Videos go to another tool and come back, and every score and sign belongs to its video."""

import json
import os
import random
import re
import shlex
import shutil
import time
import zlib
from dataclasses import replace
from itertools import count, product
from pathlib import Path

import numpy as np
import pytest

from bench.analysis.records.sources import gather
from bench.config.prompt import Prompt
from bench.errors import ConflictError
from bench.inputs.manifest import read_manifest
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
        self.numbers = count()
        self.generate()

    def generate(self):
        prompts = [Prompt(f"p{TEXTS.index(text)}", text) for text in self.texts]
        samples = {f"{self.version}-{own.id}-{seed}": (own, seed) for own, seed in product(prompts, self.seeds)}
        store = Store("run")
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

    def retrain(self, failures=()):
        self.version, self.failures = self.version + 1, set(failures)
        self.generate()

    def add(self, *, seed=42, text="a/b"):
        self.seeds, self.texts = sorted({*self.seeds, seed}), sorted({*self.texts, text})
        self.generate()

    def export(self, folder):
        assert call("export", "run", "--lossless", "--out", folder) == 0

    def evaluate(self, export, *, elsewhere=False):
        """Score a folder, or a copy that is gone afterwards. Like VBench-Long, reuse as many clips as videos."""
        folder = Path(shutil.copytree(Path(export, "ours"), Path("remote/ours").absolute())) if elsewhere else None
        folder = folder or Path(export, "ours")
        clips, videos = folder / "split_clip", sorted(folder.glob("*.mp4"))
        if len(list(clips.glob("*"))) != len(videos):
            for video in videos:
                (clips / video.stem).mkdir(parents=True, exist_ok=True)
                shutil.copy(video, clips / video.stem / f"{video.stem}_000.mp4")
        scores = {str(clip): score_pixels(next(read_frames(clip))) for clip in clips.glob("*/*.mp4")}
        assert sorted(scores.values()) == sorted(score_pixels(next(read_frames(video))) for video in videos)
        rows = [{"video_path": path, "video_results": score} for path, score in scores.items()]
        file = Path(f"eval/{next(self.numbers):03}_eval_results.json")
        file.parent.mkdir(exist_ok=True)
        file.write_text(json.dumps({DIMENSION: [np.mean([*scores.values()]), rows]}))
        renew(file)
        shutil.rmtree("remote", ignore_errors=True)
        return str(file)

    @property
    def truth(self):
        samples = set(product(self.texts, self.seeds)) - self.failures
        return {sample: score_pixels(draw(self.version, *sample)) for sample in samples}


def renew(file):
    """Give a file the exact current time, as a copy would."""
    os.utime(file, (time.time(), time.time()))


def read_scores(*imports, store=None):
    records = gather([store or Store("run")], imports=imports).records
    return {(own.prompt.text, own.seed): own.scores[DIMENSION].value for own in records if DIMENSION in own.scores}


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
            files[lab.evaluate(folder, elsewhere=choices.random() < 0.4)] = exports[folder]
        else:
            file = choices.choice(sorted(files)[-3:])
            if choices.random() < 0.3:
                renew(file)
            import_file(lab, file, is_current=files[file] == lab.version, stores=choices.random() < 0.5)
        assert read_scores().items() <= lab.truth.items()


def import_file(lab, file, *, is_current, stores):
    try:
        scores = read_scores(file)
    except ConflictError as error:
        imports = follow_advice(lab, error, is_current=is_current)
        scores = read_scores(*imports)
        assert scores == lab.truth or not imports
    else:
        assert is_current
        if stores:
            paste(f"python -m bench score --out run --import {file}")
    assert scores
    assert scores.items() <= lab.truth.items()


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
    file = lab.evaluate("videos", elsewhere=True)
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
    assert read_scores(lab.evaluate("videos", elsewhere=True), store=bundle) == lab.truth
    assert {entry.folder for entry in bundle.export_log.read()} == {""}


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
