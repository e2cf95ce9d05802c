"""Render the metric cards again from their stored `numbers.json`, without measuring anything.

Run this after editing `metrics/cards/` or a template. The figures and `breaks.md` are left unchanged.

Example:
    $ python -m bench.validation.rerender docs/metric-cards
"""

from __future__ import annotations

import argparse
import json
from pathlib import Path

import pandas as pd

from bench.validation.pages import Tables, write_markdown
from bench.validation.results import FULL


def rerender_cards(folder: Path) -> None:
    """Overwrite the Markdown pages in `folder`, using the results and package versions in its `numbers.json`."""
    numbers = json.loads((folder / "numbers.json").read_text(encoding="utf-8"))
    tables = Tables(*(pd.DataFrame(numbers[name]) for name in Tables._fields))
    write_markdown(tables, numbers["versions"], folder, quick=tables.answers.scenes.max() < FULL.scenes)


def main() -> None:
    """Render the cards in the folder given on the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.rerender", description=__doc__)
    parser.add_argument("folder", type=Path, help="output folder of `python -m bench validate`")
    folder = parser.parse_args().folder
    if not (folder / "numbers.json").is_file():
        parser.error(f"{folder} has no numbers.json. Create it with `python -m bench validate --out {folder}`.")
    rerender_cards(folder)


if __name__ == "__main__":
    main()
