"""Update the toy results in the manual and the README, or their scorecard, animation or pictures.

Usage:
    python -m bench.studies.readme results/published/mini-50.zip
    python -m bench.studies.readme --scorecard results/published/five-models.zip
    python -m bench.studies.readme --frames results/published/mini-50.zip
    python -m bench.studies.readme --terminal results/published/mini-50.zip
    python -m bench report results/published/five-models.zip --out page
    python -m bench.studies.readme --picture page

After a new run of the toy benchmark, update its bundle, the source of the README's table and curves, and then the rest:
    python -m bench.studies.publish results/mini-50 results/published/mini-50.zip --showcase mini-03
    python -m bench.studies.readme results/published/mini-50.zip
    python -m bench.studies.paper_curves results/mini-50 --out docs/studies/toy-benchmark/curves.png
"""

import argparse
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory

import numpy as np
from PIL import Image, ImageDraw
from rich.console import Console
from rich.text import Text

from bench.analysis.loader import Selection, load_results
from bench.analysis.protocols.published_table_1 import find_published_row
from bench.errors import ConfigError
from bench.report_content.sections.build import build_run_report
from bench.report_content.sections.report import Report
from bench.reporting.figures.table_1_curves import WINDOWS_FIGURE, draw_table_1_curves
from bench.reporting.folder import ReportFolder
from bench.reporting.renderers.markdown import to_markdown
from bench.reporting.tables.display import arrange_for_figures, label_toy_models
from bench.reporting.tables.mean_scores import tabulate_means
from bench.reporting.tables.scorecard_table import build_scorecard_table
from bench.reporting.tables.table import MODEL_COLUMN, Cell, Column, Table
from bench.store.bundles import open_records, open_runs
from bench.store.store import Store
from generators.api import Frames
from metrics import read_frames

PAGE = Path("docs/studies/toy-benchmark.md")
README = Path("README.md")
VALIDATION_PAGE = Path("docs/reference/validation-status.md")
CURVES = Path("docs/assets/curves.svg")
ANIMATION = Path("docs/assets/toys.webp")
TERMINAL = Path("docs/assets/terminal.svg")
REPORT_PICTURE = Path("docs/assets/report.png")

WINDOW_SIZE = "1100,650"
"""The width and height of the picture of the report, in pixels. It ends below the scorecard."""

TERMINAL_LINES, TERMINAL_COLUMNS = 24, 80

TERMINAL_SVG = """<svg viewBox="0 0 {width} {height}" width="720" xmlns="http://www.w3.org/2000/svg">
<style>text {{ font-family: monospace; font-size: {char_height}px }} {styles}</style>
<defs>{lines}</defs>{chrome}<g transform="translate({terminal_x}, {terminal_y})">{backgrounds}{matrix}</g>
</svg>
"""
"""The template for rich's export. Its default template loads a font from the web."""

TILE_SIZE, TILE_GAP, LINE_HEIGHT = 96, 4, 24
"""The animation's layout, in pixels."""

SPEEDUP, WEBP_QUALITY = 2, 50
"""These keep the animation below 1 MB. A GIF would be several times as large."""

BEGIN_MARK = "<!-- table: begin -->\n"
TABLE_1_MARK = "<!-- table 1: begin -->\n"
END_MARK = "<!-- end -->\n"

TOY_METRICS = ("mawe", "mawe_script", "scuts", "clip", "seams")
"""The metrics that the page on the toy benchmark shows."""

RATINGS = {
    "reward_forcing": "3.75",
    "longlive": "2.75",
    "self_forcing": "1.27",
    "skyreels": "not rated",
    "causvid": "1.87",
}
"""Each model's overall rating in table 4 of Reward Forcing's supplement."""

README_BASELINES = ("pan", "still")
"""The trivial baselines in the README's table. They show that its metrics can be gamed."""


def format_readme_scorecard(store: Store) -> str:
    """Return the scorecard of the five real models as Markdown, with people's ratings as a further column."""
    table = build_scorecard_table(build_run_report(load_results([store])))
    ratings = {method: Cell(rating) for method, rating in RATINGS.items()}
    return _format_with_bold_answer(table.add_column(Column("People's rating, 1 to 4"), ratings))


def format_readme_table_1(report: Report) -> str:
    """Return the paper's models and two baselines as Markdown, with the three ranked means."""
    assert report.table_1 is not None
    rows = tuple(row for row in report.rows if row.published or row.method in README_BASELINES)
    table = tabulate_means(replace(report, rows=rows, original=report), report.table_1.columns, is_table_1=True)
    toy_columns = [replace(column, title=f"Toy {column.title}") for column in table.columns[1:]]
    table = replace(table, columns=[MODEL_COLUMN, *toy_columns], answer=report.table_1.answer)
    return _format_with_bold_answer(table)


def _format_with_bold_answer(table: Table) -> str:
    return f"**{table.answer}**\n\n{to_markdown(replace(table, answer='', notes=()))}"


def format_toy_table(report: Report) -> str:
    """Return the main metrics of the toy benchmark as Markdown."""
    table = tabulate_means(label_toy_models(report), [report.by_name[name] for name in TOY_METRICS])
    return to_markdown(replace(table, notes=()))


def draw_curves(run: Path, methods: list[str], path: Path) -> None:
    """Save the stability curves of some models of the toy benchmark as SVG."""
    report = build_run_report(load_results([open_records(str(run))], Selection(methods=",".join(methods))))
    assert report.table_1 is not None
    with TemporaryDirectory() as name:
        folder = ReportFolder(Path(name))
        figures = draw_table_1_curves(arrange_for_figures(report), report.table_1, folder)
        shutil.copyfile(folder.path / figures[WINDOWS_FIGURE].file, path)
    print(f"updated {path}")


def draw_animation(store: Store, path: Path) -> None:
    """Save a looping animation of the paper's models side by side, on the first prompt whose videos a run has."""
    sources = load_results([store]).stored
    viewable_keys = sources.viewable_keys
    videos = [video for video in sources.records if video.key in viewable_keys]
    videos = [video for video in videos if find_published_row(video.method).values]
    if not videos:
        raise ConfigError(f"{store.path} has no video of the paper's models. Generate them with `run --methods all`.")
    first = min(videos, key=lambda video: (video.prompt.id, video.seed))
    videos = [video for video in videos if (video.prompt.id, video.seed) == (first.prompt.id, first.seed)]
    videos.sort(key=lambda video: find_published_row(video.method).position)
    files = [sources.preview(video) or sources.videos[video.key] for video in videos]
    clips = [np.concatenate(list(read_frames(file)))[::SPEEDUP] for file in files]
    caption = f'Toy models at {SPEEDUP}x speed: "{first.prompt.text}"'
    images = []
    for index, frames in enumerate(zip(*clips, strict=False)):
        clock = f"{index * SPEEDUP / first.fps:.0f} s"
        images.append(_draw_row(frames, [video.title for video in videos], caption, clock))
    images[0].save(
        path,
        save_all=True,
        append_images=images[1:],
        duration=round(1000 / first.fps),
        loop=0,
        quality=WEBP_QUALITY,
        kmax=0,  # Each further key frame would repeat the text.
    )
    print(f"updated {path}")


def _draw_row(frames: Sequence[Frames], titles: Sequence[str], caption: str, clock: str) -> Image.Image:
    """Return frames [H, W, 3] side by side, with their titles above them, and the caption and the time below."""
    column_width = TILE_SIZE + TILE_GAP
    image = Image.new("RGB", (len(frames) * column_width + TILE_GAP, TILE_SIZE + 2 * LINE_HEIGHT), "white")
    draw = ImageDraw.Draw(image)
    for column, (frame, title) in enumerate(zip(frames, titles, strict=True)):
        left = TILE_GAP + column * column_width
        image.paste(Image.fromarray(frame).resize((TILE_SIZE, TILE_SIZE)), (left, LINE_HEIGHT))
        draw.text((left + TILE_SIZE / 2, LINE_HEIGHT / 2), title, "black", anchor="mm", font_size=12)
    last_line = image.height - LINE_HEIGHT / 2
    draw.text((TILE_GAP, last_line), caption, "black", anchor="lm", font_size=14)
    draw.text((image.width - TILE_GAP, last_line), clock, "black", anchor="rm", font_size=14)
    return image


def draw_terminal(run: Path, path: Path) -> None:
    """Save a picture of what `report` prints for a results folder or bundle in a terminal. It writes to `page/`."""
    import termios  # POSIX only

    reader, terminal = os.openpty()
    termios.tcsetwinsize(terminal, (TERMINAL_LINES, TERMINAL_COLUMNS))
    command = [sys.executable, "-m", "bench", "report", str(run), "--out", "page"]
    output = b""
    with subprocess.Popen(command, stdout=terminal, env={**os.environ, "TERM": "xterm"}) as report:  # noqa: S603
        os.close(terminal)
        with suppress(OSError):  # Linux reports the end of a terminal's output as an error.
            while part := os.read(reader, 4096):
                output += part
    os.close(reader)
    if report.returncode:
        raise ConfigError(f"`report {run}` has failed. Correct its error, and repeat this command.")
    console = Console(record=True, width=TERMINAL_COLUMNS, file=StringIO())
    console.print(Text.from_ansi(output.decode().replace("\r\n", "\n").rstrip()))
    console.save_svg(str(path), title="python -m bench report", code_format=TERMINAL_SVG, unique_id="terminal")
    print(f"updated {path}")


def draw_page(report: Path, path: Path) -> None:
    """Save a picture of the top of a report's page."""
    chromium = shutil.which("chromium")
    if chromium is None:
        raise ConfigError("the picture of the report needs `chromium` on the PATH. Run tests/browser/install.")
    page = (report / "index.html").resolve(strict=True)
    with TemporaryDirectory() as profile:
        options = ["--headless", "--no-sandbox", "--hide-scrollbars", f"--user-data-dir={profile}"]
        options += [f"--window-size={WINDOW_SIZE}", f"--screenshot={path.absolute()}"]
        subprocess.run([chromium, *options, page.as_uri()], check=True)  # noqa: S603
    print(f"updated {path}")


def replace_table(readme: Path, table: str, begin_mark: str = BEGIN_MARK) -> None:
    """Replace the text between the two marks in a Markdown file with `table`.

    Raises:
        ConfigError: A mark is missing.
    """
    before, begin, rest = readme.read_text(encoding="utf-8").partition(begin_mark)
    _, end, after = rest.partition(END_MARK)
    if not begin or not end:
        raise ConfigError(f"{readme}: put {begin_mark.strip()!r} and {END_MARK.strip()!r} around the table")
    readme.write_text(f"{before}{begin}\n{table}\n{end}{after}", encoding="utf-8")
    print(f"updated {readme}")


def main() -> None:
    """Run the command."""
    parser = argparse.ArgumentParser(
        prog="python -m bench.studies.readme", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("run", type=Path, help="a bundle or a results folder; for --picture, a report's folder")
    parser.add_argument("--scorecard", action="store_true", help="update the scorecard of the five real models")
    parser.add_argument("--frames", action="store_true", help="update the animation from a bundle or a run")
    parser.add_argument("--terminal", action="store_true", help="update the guides' picture of the terminal")
    parser.add_argument("--picture", action="store_true", help="update the picture of the five real models' report")
    options = parser.parse_args()
    if options.picture:
        draw_page(options.run, REPORT_PICTURE)
        return
    if options.terminal:
        draw_terminal(options.run, TERMINAL)
        return
    if options.frames:
        with open_runs([str(options.run)], out=str(ANIMATION.parent)) as (store,):
            draw_animation(store, ANIMATION)
        return
    if options.scorecard:
        scorecard = format_readme_scorecard(open_records(str(options.run)))
        replace_table(VALIDATION_PAGE, scorecard)
        return
    report = build_run_report(load_results([open_records(str(options.run))]))
    replace_table(PAGE, format_toy_table(report))
    replace_table(README, format_readme_table_1(report), TABLE_1_MARK)
    draw_curves(options.run, [row.method for row in report.rows if row.published], CURVES)


if __name__ == "__main__":
    main()
