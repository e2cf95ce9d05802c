"""A caption is short, says what the means cover, and loses no sentence that a paper's readers need."""

from bench.report_content.sentences.notes import make_remarks, make_scope_notes, make_warnings
from bench.reporting.renderers.caption import divide_sentences
from bench.reporting.tables.table import MODEL_COLUMN, Table


def test_the_scope_comes_first_and_verdicts_are_comments():
    warnings = [f"Warning {number} has nine words, and none is lost." for number in range(10)]
    notes = [
        *make_warnings(*warnings, in_caption=True),
        *make_remarks("A formula.", in_caption=True),
        *make_scope_notes("Toy models."),
    ]
    answer = "Unfinished. Ours leads. But it is frozen."
    table = Table("", "", [MODEL_COLUMN], {}, "Means.", answer, notes, status="Unfinished.", significance="A test.")
    parts = divide_sentences(table)
    assert parts.caption == ["Means.", "Unfinished.", "Toy models.", "A test.", *warnings[:5]]
    assert parts.below == [*warnings[5:], "A formula."]
    assert parts.comments == [answer]
