"""Run three commands without locks, one storage operation at a time, and kill them on the way.

    python -m tests.chaos.interleaving folder|bucket STRIDE

Each writer is a forked process that waits for its turn before every operation, so a seed gives one interleaving.
From one round to the next, the kills come STRIDE writes later.
"""

import errno
import fcntl
import gc
import hashlib
import io
import itertools
import multiprocessing
import os
import random
import re
import shutil
import sys
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path

import fsspec
import numpy as np

import bench.store.file_operations
from baselines.still import Still
from bench.store.inspection.verify import verify
from bench.store.store import open_store
from generators.api import InitialChunk
from generators.first_chunk import FirstChunk
from tests.support.commands import call
from tests.support.tiny_grid import PROFILE, PROMPTS

FORK = multiprocessing.get_context("fork")
METHODS = ("one", "two", "three")
METRICS = ("flickering", "exposure")
WRITERS = (
    ("--shard", "1/3", "--metrics", "flickering"),
    ("--shard", "3/3", "--metrics", "flickering"),
    ("--methods", "two", "--metrics", "exposure"),
)
"""Each writer needs both first chunks. The last one also shares a video with each shard."""

COLLISION = re.compile(r"cells/two/.*`run` regenerates it|^1 x (flickering|exposure) has no score$", re.MULTILINE)
"""Without locks, one writer of a video can replace another's file or record, as `bench.store.coordination` describes.

The loser must say so, and `check` requires the repair.
"""


class Machine:
    """The state of this process: a number that changes its frames, and its connection to the scheduler."""

    number = 0
    connection = None


def take_turn(operation):
    if Machine.connection is not None:
        Machine.connection.send(operation)
        Machine.connection.recv()


def draw(self, request):
    take_turn("draw")
    frames = np.full((2, 16, 24, 3), len(request.prompt), np.uint8)
    frames[:, 0, 0] = Machine.number
    return InitialChunk(frames, frames[:, ::2, ::2])


def generate(self, request, start):
    frame = np.zeros((1, 16, 24, 3), np.uint8)
    frame[0, : Machine.number] = np.random.default_rng(0).integers(0, 256, (Machine.number, 24, 3))
    frame[0, -1, -1] = start.base[0, 0, 0]
    yield frame


class Bucket(fsspec.AbstractFileSystem):
    """S3's requests on the current folder. They are atomic, because only one writer runs at a time."""

    protocol = "s3"

    def describe(self, path):
        content = Path(path).read_bytes()
        return {"size": len(content), "ETag": hashlib.sha256(content).hexdigest()}

    def info(self, path):
        take_turn("read")
        return self.describe(path)

    def find(self, path, detail):
        take_turn("read")
        return {str(file): self.describe(file) for file in sorted(Path(path).rglob("*")) if file.is_file()}

    def get_file(self, path, local):
        take_turn("read")
        shutil.copyfile(path, local)

    def put_file(self, local, path):
        self.pipe_file(path, Path(local).read_bytes())

    def pipe_file(self, path, content, mode="overwrite", **condition):
        take_turn("write")
        if Path(path).exists() and (
            mode == "create" or condition not in ({}, {"IfMatch": self.describe(path)["ETag"]})
        ):
            raise FileExistsError
        Path(path).parent.mkdir(parents=True, exist_ok=True)
        Path(path).write_bytes(content)

    def rm_file(self, path):
        take_turn("write")
        Path(path).unlink()


def watch_folder(event, arguments):
    """Wait for a turn before each operation on a file that other writers use too."""
    if event in ("open", "os.remove", "os.rename", "os.link"):
        path = str(arguments[1 if event in ("os.rename", "os.link") else 0])
        if "shared-run/" in path and not Path(path).name.startswith((".tmp-", ".lock-")):
            take_turn("write" if event != "open" or arguments[2] & os.O_APPEND else "read")


def refuse_lock(*_):
    raise OSError(errno.ENOLCK, "No locks available")


def run(out, *options):
    methods = () if "--methods" in options else ("--methods", ",".join(METHODS))
    common = ("--profile", "tiny.toml", "--prompts", "p.txt", "--frames", "3", "--quiet", "--out", out)
    with redirect_stdout(output := io.StringIO()), redirect_stderr(output):
        code = call("run", *methods, *common, *options)
    return code, output.getvalue()


def write(number, connection, out):
    Machine.number, Machine.connection = number, connection
    if "://" not in out:
        fcntl.flock = refuse_lock
        sys.addaudithook(watch_folder)
    connection.send(run(out, *WRITERS[number - 1]))


def interleave(out, rng, lifetimes):
    """Kill each writer before the write with its number in `lifetimes`. Return the results of the survivors."""
    writers = {}
    for number in lifetimes:
        connection, other_end = FORK.Pipe()
        process = FORK.Process(target=write, args=(number, other_end, out), daemon=True)
        process.start()
        other_end.close()
        writers[number] = process, connection, connection.recv()
    results = {}
    published = {}
    number = None
    switch_rate = rng.choice([1, 0.3, 0.05])
    while writers:
        # Drawing takes long, so the writers then race to publish their first chunks.
        ready = [other for other, (_, _, message) in sorted(writers.items()) if message != "draw"]
        if not ready:
            for other, (process, connection, _) in writers.items():
                connection.send(None)
                writers[other] = process, connection, connection.recv()
            continue
        if number not in ready or rng.random() < switch_rate:
            number = rng.choice(ready)
        process, connection, message = writers.pop(number)
        if isinstance(message, tuple):
            results[number] = message
        elif lifetimes[number] or message == "read":
            lifetimes[number] -= message == "write"
            connection.send(None)
            writers[number] = process, connection, connection.recv()
            for path in Path("shared-run/starts").glob("[!.]*") if message == "write" else ():
                content = path.read_bytes()
                assert published.setdefault(path, content) == content, f"{path} was overwritten"
            continue
        process.kill()
        process.join()
    return results


def check(out):
    code, output = run(out, "--metrics", ",".join(METRICS))
    assert code == 0, output
    store = open_store(out)
    assert verify(store).sentence() == "6 records, 6 videos, 2 first chunks: all intact"
    assert not list(Path("shared-run/starts").glob(".*"))
    records = store.records()
    assert len({record.start for record in records}) == 2
    for record in records:
        assert {name: score.status for name, score in record.scores.items()} == dict.fromkeys(METRICS, "ok")
        (frames,) = store.frames(record)
        assert frames[0, 0, 0, 0] == frames[-1, -1, -1, 0], "the frames and the base frames come from two machines"
    shutil.rmtree("shared-run")


def main(storage, stride):
    sections = "".join(f'[methods.{name}]\nclass = "still"\n' for name in METHODS)
    Path("tiny.toml").write_text(
        PROFILE + sections + '[first_chunk]\nweights = "mini:text_to_video"\nrefiner = ""\nnum_frames = 2\n'
    )
    Path("p.txt").write_text(PROMPTS)
    FirstChunk.draw, Still.generate = draw, generate
    bench.store.file_operations.sync_to_disk = lambda path: None
    fsspec.register_implementation("s3", Bucket, clobber=True)
    out = "s3://shared-run" if storage == "bucket" else "shared-run"
    check(out)  # This also imports everything once.
    gc.freeze()
    for step in itertools.count(step=int(stride)):
        print(f"step {step}", flush=True)
        rng = random.Random(step)
        # One writer always survives, and has to cope with what the others leave behind.
        lifetimes = {1: step, 2: step, 3: step} | {1 + step % 3: 10**6}
        results = interleave(out, rng, lifetimes)
        for code, output in results.values():
            assert code == 0 or COLLISION.search(output), output
        check(out)
        if len(results) == len(WRITERS):
            return


if __name__ == "__main__":
    main(*sys.argv[1:])
