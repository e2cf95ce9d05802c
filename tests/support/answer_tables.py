"""Import tables of pairwise answers into a results folder from `tests.support.stores`."""

from pathlib import Path

import pandas as pd

from bench.analysis.records.sources import gather
from bench.human_eval.judgements import load_saved_judgements
from tests.support import stores
from tests.support.reports import save_judgements


def create_store(name="out"):
    return stores.run(Path(name), stores.info(name, ["oak", "elm"]), {"oak": 1.0, "elm": 2.0})


def import_rows(store, name, rows):
    """Write dictionaries to a CSV file, and import it."""
    pd.DataFrame(rows).to_csv(name, index=False)
    save_judgements(Path(name), gather([store]), store.path)


def make_row(answer, prompt="fox", **cells):
    return {"a": f"oak-{prompt}-24", "b": f"elm-{prompt}-24", "answer": answer, **cells}


def join_answers(*folders):
    """Return the answers that count, in alphabetical order."""
    return "".join(sorted(judgement.answer for judgement in load_saved_judgements(gather(folders))[0]))
