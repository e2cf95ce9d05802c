"""Print the result of a blind comparison: its table, the strengths, and the agreement of the metrics."""

from dataclasses import replace

from bench._system.console import count_noun, escape_text, pluralize
from bench.reporting.renderers.plain_text import to_text
from bench.reporting.tables.user_study import QuestionResult, UserStudy, build_agreement_table, build_user_study_table
from bench.reporting.terminal.screen import Screen


def format_user_study(study: UserStudy, screen: Screen) -> str:
    """Return the text that `judge` prints."""
    paragraphs = []
    if study.votes:
        table = build_user_study_table(study)
        paragraphs.append(to_text([replace(table, title=table.caption)], screen))
        paragraphs += [_format_strengths(study, question) for question in study.questions]
    agreement = build_agreement_table(study)
    if agreement.rows:
        paragraphs.append(to_text([replace(agreement, title=agreement.caption)], screen))
    if study.num_others:
        subject = count_noun(study.num_others, "judgement is", "judgements are")
        verb = pluralize(study.num_others, "does", "do")
        paragraphs.append(f"{subject} about videos that this table does not show, and {verb} not count")
    return "\n\n".join(paragraphs)


def _format_strengths(study: UserStudy, question: QuestionResult) -> str:
    lines = ["Bradley-Terry strengths" + (f": {question.title}" if len(study.questions) > 1 else "")]
    for method, strength in question.strengths.items():
        lines.append(f"{study.titles[method]}: {strength.value:+z.2f}, {count_noun(strength.judgements, 'judgement')}")
    return "\n".join(map(escape_text, lines))
