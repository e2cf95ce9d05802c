"""The last lines of `report`, which say where its main files are."""

from collections.abc import Sequence
from pathlib import Path, PurePath

from rich.cells import cell_len

from bench._system.console import join_words
from bench.reporting.paper_files import ABLATION_FILE, CATEGORY_PREFIX, TABLE_1_FILE
from bench.reporting.terminal.screen import Screen

PAGE_FILE = "index.html"

TABLE_1_FILES = {"Ablation": ABLATION_FILE, "LaTeX table": TABLE_1_FILE, "Curves": "curves.pdf"}
"""The files that are named under Table 1 on a terminal, by label."""


def format_paths(page: str, files: Sequence[str], bundle: Path | None, screen: Screen) -> str:
    """Return the lines that end the output. In a pipe, this is one line that ends with the page or the bundle.

    Args:
        page: The path or the URL of the page or, if the report has only tables, of any one of them.
        files: The names of the files for a paper. Without a page, the first one takes its place.
        bundle: The bundle that was written, if any.
        screen: Where the text is printed.
    """
    has_page = page.endswith(PAGE_FILE)
    folder = page.removesuffix(PurePath(page).name)
    main_file = page if has_page else folder + files[0]
    open_page = f"Open {main_file}; packed into {bundle}" if bundle else f"Open {main_file}"
    if len(files) < 2:
        return screen.wrap(open_page)
    if screen.width is None or TABLE_1_FILE not in files or not has_page:
        return screen.wrap(f"For a paper, take {join_words(files)} from the report's folder. {open_page}")

    names = {label: name for label, name in TABLE_1_FILES.items() if name in files}
    for name in files:
        if name.startswith(CATEGORY_PREFIX):
            names[f"By {name.removeprefix(CATEGORY_PREFIX).removesuffix('.tex')}"] = name
    paths = {"Page": page} | {label: folder + name for label, name in names.items()}
    label_width = max(map(len, paths)) + len(":")
    lines = [f"{label + ':':<{label_width}} {path}" for label, path in paths.items()]
    if bundle or max(map(cell_len, lines)) > screen.width:
        return screen.wrap(f"{open_page}\nIn the same folder: {join_words([*names.values()])}")
    return "\n".join(lines)
