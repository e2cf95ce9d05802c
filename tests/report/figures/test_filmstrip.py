"""`filmstrip.pdf` with several prompts or chosen seconds."""

from dataclasses import replace
from itertools import combinations

import numpy as np
import pytest

from bench.config.prompt import Prompt
from bench.report_content.sections.report_options import ReportOptions
from bench.reporting import write_report
from bench.reporting.figures import filmstrip
from bench.reporting.figures.style import TEXT_WIDTH, paper_style
from bench.reporting.figures.wide_filmstrip import MAX_HEIGHT, WideFilmstrip
from bench.store.external_videos import ASSUMED_RATE_FLAG
from bench.store.ffv1 import VideoWriter
from bench.store.file_operations import file_digest
from bench.store.store import Store
from tests.support import stores
from tests.support.curve_runs import build_report, make_video

FOX, OWL = Prompt("fox", "A fox"), Prompt("owl", "An owl")


def write_run(folder, size=(16, 16), **changes):
    """Oak has 8 s at 2 fps, and Elm 4 s at 4 fps. Red is ten times the frame index, and green names the prompt."""
    store = Store(folder / "run")
    store.open(stores.info("run", ["oak", "elm"], prompts=(FOX, OWL), frames=16))
    for method, fps in (("oak", 2.0), ("elm", 4.0)):
        for prompt, green in ((FOX, 40), (OWL, 200)):
            video = stores.record(method, prompt, 1.0, frames=16, fps=fps, height=size[0], width=size[1], **changes)
            path = store.video_path(video)
            with VideoWriter(path, fps) as writer:
                for index in range(16):
                    writer.write(np.full((1, *size, 3), (10 * index, green, 90), np.uint8))
            store.save(replace(video, video_bytes=path.stat().st_size, video_sha256=file_digest(path)))
    return store


@pytest.fixture
def draw(monkeypatch, tmp_path):
    """A function that writes a report, and returns the filmstrip's figures by file name."""
    for name in ("draw_plots", "draw_sheets"):
        monkeypatch.setattr(f"bench.reporting.write.{name}", lambda *_: {})

    def draw(store, **options):
        figures = {}
        monkeypatch.setattr(filmstrip, "save_pdf", lambda figure, name, *_, **__: figures.update({name: figure}))
        write_report(store, folder=tmp_path / "run" / "report", options=ReportOptions(**options))
        return figures

    return draw


def read_cells(figure):
    """Return the prompt and the frame index of each picture, by the model beside it and the time below it."""
    (axes,) = figure.axes
    cells = {}
    for image in axes.images:
        left, right, bottom, top = image.get_extent()
        (model,) = (text.get_text() for text in axes.texts if top < text.get_position()[1] < bottom)
        (time,) = {text.get_text() for text in axes.texts if np.isclose(text.get_position()[0], (left + right) / 2)}
        red, green, _ = image.get_array()[0, 0]
        cells["owl" if green > 120 else "fox", model, time] = round(int(red) / 10)
    return cells


@pytest.mark.slow
def test_each_prompt_has_the_frames_of_the_chosen_seconds_and_none_beyond_its_end(draw, tmp_path, capsys):
    figures = draw(write_run(tmp_path), filmstrip=("owl", "fox"), filmstrip_at=(0, 2.5, 4, 4.1, 7, 60))
    frames = {("Oak", "0 s"): 0, ("Oak", "2.5 s"): 5, ("Oak", "4 s"): 8, ("Oak", "4.1 s"): 8, ("Oak", "7 s"): 14}
    frames |= {("Elm", "0 s"): 0, ("Elm", "2.5 s"): 10, ("Elm", "4 s"): 15}
    figure = figures["filmstrip.pdf"]
    assert read_cells(figure) == {(prompt, *cell): index for prompt in ("owl", "fox") for cell, index in frames.items()}
    assert [text.get_text() for text in figure.axes[0].texts if "“" in text.get_text()] == ["“An owl”", "“A fox”"]
    assert figure.get_figwidth() == TEXT_WIDTH
    assert "shortest video ends at 4 s" in capsys.readouterr().err


@pytest.mark.slow
def test_over_time_keeps_the_first_prompt(draw, store):
    figures = draw(store, filmstrip=("crane", "otter"))
    assert figures["over-time.pdf"].texts[0].get_text() == "“A paper crane”"
    assert figures["filmstrip.pdf"].get_figwidth() == TEXT_WIDTH


@pytest.mark.slow
def test_frames_come_from_the_videos_at_300_dpi_or_else_from_the_previews(draw, tmp_path):
    store = write_run(tmp_path, size=(200, 1000))
    options = {"filmstrip": ("owl",), "filmstrip_at": (1, 2, 3)}
    from_videos = draw(store, **options)["filmstrip.pdf"]
    for path in store.path.glob("cells/*/*.mkv"):
        path.unlink()
    from_previews = draw(store, **options)["filmstrip.pdf"]
    assert read_cells(from_previews) == read_cells(from_videos) != {}
    for image in from_videos.axes[0].images:
        left, right, _, _ = image.get_extent()
        assert 297 < image.get_array().shape[1] / (right - left) <= 300
    assert {image.get_array().shape[1] for image in from_previews.axes[0].images} == {384}


@pytest.mark.slow
def test_a_video_without_a_frame_rate_is_not_labeled_with_seconds(draw, tmp_path, capsys):
    cells = read_cells(draw(write_run(tmp_path, flags=(ASSUMED_RATE_FLAG,)), filmstrip_at=(1, 2))["filmstrip.pdf"])
    assert {time == f"#{index}" for (_, _, time), index in cells.items()} == {True}
    assert "--fps" in capsys.readouterr().err


@pytest.mark.slow
@pytest.mark.parametrize(
    ("num_prompts", "num_models", "num_times", "size"),
    [(1, 1, 1, (9, 16)), (1, 12, 2, (16, 9)), (3, 4, 4, (9, 16)), (4, 8, 10, (9, 16))],
)
def test_any_figure_fits_on_a_page_without_overlaps_or_distortion(num_prompts, num_models, num_times, size):
    prompts = [Prompt(f"p{number}", f"A long prompt {number} for $1 or $2. " * 20) for number in range(num_prompts)]
    names = [f"model_{number}_with_a_long_name" for number in range(num_models)]
    strips = [
        [replace(make_video(name, prompt=prompt), height=size[0], width=size[1]) for name in names]
        for prompt in prompts
    ]
    videos = [video for strip in strips for video in strip]
    frames = {video.key: [np.zeros((*size, 3), np.uint8)] * num_times for video in videos}
    frames[videos[0].key] = [np.zeros((8, 8, 3), np.uint8)] * num_times
    with paper_style():
        figure = WideFilmstrip(build_report(*strips[0]), strips, ["120 s"] * num_times).draw(frames)
    (axes,) = figure.axes
    assert figure.get_figheight() <= MAX_HEIGHT
    assert len(axes.images) == len(videos) * num_times
    pictures = [image.get_window_extent() for image in axes.images]
    shapes = [image.get_array().shape for image in axes.images]
    assert [box.width / box.height for box in pictures] == pytest.approx([shape[1] / shape[0] for shape in shapes])
    labels = [text.get_window_extent().padded(-1) for text in axes.texts]
    assert not any(first.overlaps(second) for first, second in combinations(labels, 2))
    assert not any(label.count_overlaps(pictures) for label in labels)
    assert all(figure.bbox.padded(1).count_contains(box.corners()) == 4 for box in (*labels, *pictures))
