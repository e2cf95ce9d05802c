"""A table may name models and a prompt instead of keys."""

from dataclasses import replace
from pathlib import Path

import pytest

from bench.analysis.records.sources import gather
from bench.errors import ConfigError
from bench.human_eval.judgements import load_saved_judgements, read_judgements, remove_judgements
from tests.support import stores
from tests.support.answer_tables import create_store, import_rows, join_answers, make_row

FOX = stores.PROMPTS[0]


@pytest.fixture
def store(workdir):
    store = create_store()
    for number, record in enumerate(store.records()):
        store.save(replace(record, video_sha256=f"{number:064}"))
    return store


def name_row(answer="a", **cells):
    return {"rater": "ann", "a": "oak", "b": "elm", "prompt": "fox", "answer": answer} | cells


def list_pairs(store):
    return [(own.first.key, own.second.key) for own in load_saved_judgements(gather([store]))[0]]


def add_video(store, key, *, replaces="", **changes):
    store.save(stores.record("oak", FOX, 1.0, key=key, video_sha256="f" * 64, **changes))
    cells = [cell for cell in store.info().cells if cell != f"oak/{replaces}"]
    store.open(replace(store.info(), cells=(*cells, f"oak/{key}"), seeds=(0, 1)))


@pytest.mark.parametrize("cells", [{}, {"a": "OAK", "prompt": " a  fox."}, {"b": "elm-fox-24", "seed": 0.0}])
def test_a_model_and_a_prompt_name_a_video(store, cells):
    import_rows(store, "1.csv", [name_row(**cells), name_row(a="check", b="check"), name_row("", a="unknown")])
    assert list_pairs(store) == [("oak-fox-24", "elm-fox-24")]
    import_rows(store, "2.csv", [make_row("a", rater="ann")])
    assert join_answers(store) == "a"


@pytest.mark.parametrize(
    ("cells", "words"),
    [
        ({"b": "ash"}, "answer 2: 'ash' in the column `b` .* Available: oak, elm"),
        ({"prompt": "A wolf"}, "'A wolf' is unknown.* Available: .*otter"),
        ({"prompt": ""}, "no prompt"),
        ({"seed": 7}, "no video with the seed '7'.*: 0"),
    ],
)
def test_an_unknown_name_is_refused_with_the_choices(store, cells, words):
    with pytest.raises(ConfigError, match=words):
        import_rows(store, "1.csv", [name_row(), name_row(**cells)])
    assert join_answers(store) == ""


@pytest.mark.parametrize("text", ["A, fox!", "\u201cA fox\u201d"])
def test_the_punctuation_of_a_prompt_may_differ(store, text):
    import_rows(store, "1.csv", [name_row(prompt=text)])
    assert list_pairs(store) == [("oak-fox-24", "elm-fox-24")]


def test_several_seeds_need_the_column(store):
    add_video(store, "oak-second", seed=1)
    with pytest.raises(ConfigError, match=r"several videos.*`seed`: 0, 1"):
        import_rows(store, "1.csv", [name_row()])
    import_rows(store, "1.csv", [name_row(b="elm-fox-24", seed=1)])
    assert list_pairs(store) == [("oak-second", "elm-fox-24")]


def test_a_name_that_two_folders_use_is_ambiguous(store):
    other = stores.run(Path("other"), stores.info("other", ["oak"], frames=8), {"oak": 5.0}, frames=8)
    Path("2.csv").write_text("a,b,prompt,answer\noak,elm,otter,a")
    with pytest.raises(ConfigError, match="'oak' is ambiguous"):
        read_judgements(Path("2.csv"), gather([store, other]), store.path)


def retrain(store, key):
    add_video(store, key, replaces="oak-fox-24")


@pytest.mark.parametrize("key", ["oak-fox-24", "oak-new"])
@pytest.mark.parametrize("name", ["1.csv", "2.csv"])
def test_answers_never_follow_a_retrained_model(store, key, name):
    rows = [name_row("a"), name_row("b", prompt="otter")]
    import_rows(store, "1.csv", rows)
    retrain(store, key)
    rows.append(make_row("tie", "crane", rater="bob"))
    import_rows(store, name, rows)
    assert join_answers(store) == "btie"
    with pytest.raises(ConfigError, match="answer 4: the video of 'oak' for the prompt 'fox' has been replaced"):
        import_rows(store, name, [*rows, name_row(rater="cy")])


def test_a_correction_keeps_the_videos_of_its_first_import(store):
    import_rows(store, "1.csv", [name_row("a", id=1), name_row("b", id=2, prompt="otter")])
    retrain(store, "oak-new")
    import_rows(store, "1.csv", [name_row("b", id=1), name_row("tie", id=2, prompt="otter")])
    assert join_answers(store) == "tie"


@pytest.mark.parametrize("changes", [{"key": "oak-new"}, {"key": "oak-fox-24", "redo_id": "1"}])
def test_a_first_import_after_retraining_is_refused(store, changes):
    add_video(store, replaces="oak-fox-24", **changes)
    with pytest.raises(ConfigError, match="has been replaced"):
        import_rows(store, "1.csv", [name_row()])


def test_an_earlier_trial_of_another_length_is_no_other_version(store):
    store.save(stores.record("oak", FOX, 1.0, frames=8, video_sha256="f" * 64))
    import_rows(store, "1.csv", [name_row()])
    assert join_answers(store) == "a"


def test_rows_that_name_models_can_be_removed(store):
    import_rows(store, "1.csv", [name_row("a"), name_row("b", prompt="otter")])
    Path("unwanted.csv").write_text("rater,a,b,prompt,answer\nann,oak,elm,otter,b")
    assert (remove_judgements(Path("unwanted.csv"), store.path), join_answers(store)) == (1, "a")
