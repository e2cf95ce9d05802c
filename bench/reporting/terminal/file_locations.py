"""The last lines of `report`, which say where its main files are."""

from collections.abc import Collection
from pathlib import Path

from rich.cells import cell_len

from bench._system.console import join_words
from bench.reporting.paper_files import CATEGORY_PREFIX, TABLE_1_FILE, list_paper_files
from bench.reporting.terminal.screen import Screen

PAGE_FILE = "index.html"

TABLE_1_FILES = {"LaTeX table": TABLE_1_FILE, "Curves": "curves.pdf"}
"""The files that are named under Table 1 on a terminal, by label."""


def format_paths(page: str, files: Collection[str], bundle: Path | None, screen: Screen) -> str:
    """Return the lines that end the output. In a pipe, this is one line that ends with the page or the bundle.

    Args:
        page: The path or the URL of the page.
        files: The names of the report's files. Empty to name only the page.
        bundle: The bundle that was written, if any.
        screen: Where the text is printed.
    """
    open_page = f"Open {page}; packed into {bundle}" if bundle else f"Open {page}"
    if not files:
        return screen.wrap(open_page)
    if screen.width is None or TABLE_1_FILE not in files:
        paper_files = join_words([*list_paper_files(files)])
        return screen.wrap(f"For a paper, take {paper_files} from the report's folder. {open_page}")

    names = {label: name for label, name in TABLE_1_FILES.items() if name in files}
    if by_tag := [name for name in list_paper_files(files) if name.startswith(CATEGORY_PREFIX)]:
        names["Categories"] = by_tag[0]
    folder = page.removesuffix(PAGE_FILE)
    paths = {"Page": page} | {label: folder + name for label, name in names.items()}
    label_width = max(map(len, paths)) + len(":")
    lines = [f"{label + ':':<{label_width}} {path}" for label, path in paths.items()]
    if bundle or max(map(cell_len, lines)) > screen.width:
        return screen.wrap(f"{open_page}\nIn the same folder: {join_words([*names.values()])}")
    return "\n".join(lines)
