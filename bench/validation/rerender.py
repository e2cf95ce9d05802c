"""Render metric cards again from the stored `numbers.json`.

The manual's site renders all cards when it is built. A few are also committed, so that they can be read on a git host.
Run this after editing one of those in `metrics/cards/`. After raising a metric's version, add `--measure`.

Example:
    $ python -m bench.validation.rerender docs/metric-cards mawe
"""

import argparse
from collections.abc import Collection
from pathlib import Path

from bench.errors import ConfigError
from bench.validation.pages import render_stored_pages
from bench.validation.remeasure import remeasure_metrics
from metrics.cards import load_cards


def rerender_cards(folder: Path, metrics: Collection[str] = ()) -> None:
    """Overwrite the cards of `metrics` in `folder`, or all generated pages if no metric is given."""
    pages = render_stored_pages(folder)
    for name in [f"{metric}.md" for metric in metrics] or pages:
        (folder / name).write_text(pages[name], encoding="utf-8")


def main() -> None:
    """Render the cards in the folder given on the command line."""
    parser = argparse.ArgumentParser(prog="python -m bench.validation.rerender", description=__doc__)
    parser.add_argument("folder", type=Path, help="output folder of `python -m bench validate`")
    parser.add_argument("metrics", nargs="*", help="the metrics whose cards to render; by default, all pages")
    parser.add_argument("--measure", action="store_true", help="first measure the named metrics again")
    arguments = parser.parse_args()
    folder = arguments.folder
    if not (folder / "numbers.json").is_file():
        parser.error(f"{folder} has no numbers.json. Create it with `python -m bench validate --out {folder}`.")
    if unknown := set(arguments.metrics) - set(load_cards()):
        parser.error(f"unknown metric {min(unknown)!r}. Available: {', '.join(load_cards())}")
    if arguments.measure:
        if not arguments.metrics:
            parser.error("--measure needs the names of metrics. `python -m bench validate` measures all of them.")
        try:
            remeasure_metrics(folder, arguments.metrics)
        except ConfigError as error:
            parser.error(str(error))
    rerender_cards(folder, arguments.metrics)


if __name__ == "__main__":
    main()
