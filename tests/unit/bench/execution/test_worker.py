"""A worker does only the missing work of a task, and reports what happened to it."""

from dataclasses import replace
from pathlib import Path

from baselines.truth import Truth
from bench.config.catalog import find_plugins
from bench.config.profile import load_profile
from bench.execution.worker import Worker
from bench.planning.grid import plan
from bench.planning.task import Outcome, Task
from bench.store.records import Failure, write_record
from bench.store.store import Store
from generators.supervision.video_context import get_video_context


def test_a_worker_skips_work_that_another_command_finished(tmp_path: Path) -> None:
    catalog, store = find_plugins(), Store(tmp_path)
    spec = plan(catalog, load_profile("mini", ["run.metrics=['scuts']", "video.num_frames=4"]), methods="truth")
    cell, video = spec.cells[0], Task("video", spec.cells[0])
    made = Worker(spec, store).run(video).record
    written = store.video_path(made).stat().st_mtime_ns
    assert Worker(spec, store).run(video) == Outcome(video, "ok", record=store.find(cell))
    write_record(store.record_path(made), replace(made, scores={}))
    assert Worker(spec, store).run(video).record.scores == made.scores
    assert store.video_path(made).stat().st_mtime_ns == written


def test_a_success_after_a_lost_worker_names_the_loss(tmp_path):
    grid = plan(find_plugins(), load_profile("mini", ["run.metrics=['scuts']", "video.num_frames=4"]), methods="truth")
    task = Task("video", grid.cells[0], failures=(Failure("generating", "killed", "killed by SIGKILL"),))
    outcome = Worker(grid, Store(tmp_path)).run(task)
    assert outcome.status == "ok"
    assert outcome.warnings == ("a video succeeded at a later attempt, after: killed by SIGKILL",)


def test_a_method_learns_the_upcoming_prompts_unless_its_flops_are_counted(tmp_path, monkeypatch):
    generate, seen = Truth.generate, []

    def record_prompts(method, request, start):
        seen.append(get_video_context().upcoming_prompts)
        return generate(method, request, start)

    monkeypatch.setattr(Truth, "generate", record_prompts)
    grid = plan(find_plugins(), load_profile("mini", ["run.metrics=['scuts']", "video.num_frames=4"]), methods="truth")
    worker = Worker(grid, Store(tmp_path))
    for cell in grid.cells[:3]:
        worker.run(Task("video", cell))
    texts = tuple(prompt.text for prompt in grid.prompts)
    assert seen == [(), texts[1:], texts[2:]]
