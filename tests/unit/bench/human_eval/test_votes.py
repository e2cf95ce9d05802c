"""A person has the same weight on a pair, however often they answer and their answers are downloaded."""

import json
import random
from dataclasses import replace
from itertools import product
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.human_eval.judgements import load_exports, load_saved_judgements
from bench.human_eval.shared_answers import anonymize_exports
from bench.human_eval.votes import count_votes
from bench.reporting.tables.user_study import summarize_user_study
from bench.reporting.terminal.screen import PIPE
from bench.reporting.terminal.user_study import format_user_study
from bench.reporting.write import build_user_study_files
from tests.support.answer_tables import create_store, import_rows, join_answers, make_row
from tests.support.protocol_runs import build_report
from tests.support.reports import save_judgements
from tests.support.stores import PROMPTS

PERSON_COLUMNS = ("rater", "WorkerId", "PROLIFIC_PID", "Email Address", "What is your Prolific ID?", "E-Mail-Adresse")


def read_outputs(store):
    report = replace(build_report(store), questions=("Motion", "Color"))
    return build_user_study_files(report), format_user_study(summarize_user_study(report), PIPE)


def swap_sides(row):
    return row | {"a": row["b"], "b": row["a"], "answer": {"a": "b", "b": "a"}.get(row["answer"], "tie")}


@pytest.mark.parametrize("seed", range(6))
def test_repeating_reordering_splitting_and_downloading_again_never_change_the_table(workdir, seed):
    rng = random.Random(seed)
    tasks = rng.sample(list(product(range(4), PROMPTS, ("Motion", "Color"))), 20)
    rows = [
        make_row(rng.choice(["a", "b", "tie"]), prompt.id, criterion=question, **{PERSON_COLUMNS[seed]: f"p{person}"})
        for person, prompt, question in tasks
    ]
    clean = create_store("clean")
    import_rows(clean, "clean.csv", rows)

    rows += [rng.choice([dict, swap_sides])(row) for row in rng.choices(rows, k=15)]
    rng.shuffle(rows)
    rows = [row | {"Timestamp": f"1/4/2027 10:{number:02}:00"} for number, row in enumerate(rows)] if seed % 2 else rows
    first, second = sorted(rng.sample(range(1, len(rows)), 2))
    parts = [rows[:first], rows[first:second], rows[second:], rng.sample(rows, 12), rows[:second]]
    store = create_store()
    for number in rng.sample(range(len(parts)), len(parts)):
        import_rows(store, f"answers ({number}).csv", parts[number])
    assert read_outputs(store) == read_outputs(clean)


@pytest.mark.parametrize(
    "visits",
    [
        {"Timestamp": ["1/4/2027 10:02:11", "1/4/2027 10:40:00", "1/4/2027 10:02:11"]},
        {"WorkTimeInSeconds": [60, 45, 60]},
        {"HITId": ["H1", "H2", "H1"]},
        {"visit": [1, 2, 1]},
        {"code": ["x7", "k2", "m9"]},
    ],
    ids=lambda visits: next(iter(visits)),
)
def test_the_visits_of_a_person_are_no_questions(workdir, visits):
    ((column, values),) = visits.items()
    store = create_store()
    people = list(zip(("ann", "ann", "bob"), values, strict=True))
    rows = [make_row("a", prompt.id, rater=name, **{column: value}) for name, value in people for prompt in PROMPTS]
    import_rows(store, "answers.csv", rows)
    assert [vote.question for vote in count_votes(load_saved_judgements(gather([store]))[0])] == [""] * 6


@pytest.mark.parametrize(("stamps", "counted"), [(["1/4/2027 10:02:11", "1/4/2027 10:05:00"], "ab"), ("12", "aab")])
def test_a_second_download_without_names_is_recognized_by_its_timestamps(workdir, stamps, counted):
    store = create_store()
    rows = [make_row(word, Timestamp=stamp) for word, stamp in zip("ab", stamps, strict=True)]
    import_rows(store, "responses.csv", rows[:1])
    import_rows(store, "responses (1).csv", rows)
    assert join_answers(store) == counted


def share_answers(store, name, *, identifies_itself=True):
    """Return a results folder with the answers of `store` as a bundle has them."""
    bundle = create_store(name)
    (bundle.path / "judgements").mkdir()
    for file, content in anonymize_exports(load_exports(gather([store]))).items():
        kept = {field: value for field, value in content.items() if identifies_itself or field != "bundle"}
        (bundle.path / "judgements" / file).write_text(json.dumps(kept))
    return bundle


def count_judges(*folders):
    return len({vote.judge for vote in count_votes(load_saved_judgements(gather(folders))[0])})


@pytest.mark.parametrize("identifies_itself", [True, False])
def test_the_aliases_of_two_bundles_are_different_people(workdir, identifies_itself):
    bundles = []
    for name in ("ann", "bob"):
        store = create_store(name)
        for prompt in ("fox", "otter"):
            import_rows(store, f"{name}-{prompt}.csv", [make_row("a", prompt, **{"Email Address": f"{name}@lab.org"})])
        bundles.append(share_answers(store, f"bundle-{name}", identifies_itself=identifies_itself))
    assert count_judges(*bundles) == 2
    combined = create_store()
    for file in Path().glob("bundle-*/judgements/*.json"):
        assert "lab.org" not in file.read_text()
        save_judgements(file, gather([combined]), combined.path)
    assert (count_judges(combined), count_judges(share_answers(combined, "again"))) == (2, 2)


def test_a_person_in_an_earlier_and_a_later_bundle_of_one_study_is_one_judge(workdir):
    store = create_store()
    bundles = []
    for prompt in ("fox", "otter"):
        import_rows(store, f"{prompt}.csv", [make_row("a", prompt, rater="ann")])
        bundles.append(share_answers(store, prompt))
    assert (count_judges(*bundles), count_judges(*bundles[::-1]), count_judges(bundles[0], store)) == (1, 1, 1)
